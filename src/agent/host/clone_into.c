/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/clone_into.h"

#include <errno.h>
#include <linux/sched.h>
#include <stdint.h>
#include <sys/syscall.h>

/* The child begins on its own stack, behind the system call, with the registers of its parent. It cannot return from
 * here: the frames of its parent are not on that stack. */
static long clone3_run(const struct clone_args *args, int (*run)(void *), void *arg) {
#if defined(__x86_64__)
    long ret;
    __asm__ volatile("syscall\n\t"
                     "test %%rax, %%rax\n\t"
                     "jnz 1f\n\t"
                     "xor %%ebp, %%ebp\n\t"
                     "mov %[arg], %%rdi\n\t"
                     "call *%[run]\n\t"
                     "ud2\n"
                     "1:"
                     : "=a"(ret)
                     : "a"(SYS_clone3), "D"(args), "S"(sizeof *args), [run] "r"(run), [arg] "r"(arg)
                     : "rcx", "r11", "memory", "cc");
    return ret;
#elif defined(__aarch64__)
    register long x0 __asm__("x0") = (long)(uintptr_t)args;
    register long x1 __asm__("x1") = sizeof *args;
    register long x8 __asm__("x8") = SYS_clone3;
    __asm__ volatile("svc #0\n\t"
                     "cbnz x0, 1f\n\t"
                     "mov x29, xzr\n\t"
                     "mov x0, %[arg]\n\t"
                     "blr %[run]\n\t"
                     "brk #0\n"
                     "1:"
                     : "+r"(x0)
                     : "r"(x1), "r"(x8), [run] "r"(run), [arg] "r"(arg)
                     : "memory", "cc");
    return x0;
#else
    (void)args, (void)run, (void)arg;
    return -ENOSYS;
#endif
}

pid_t clone_into(const struct clone_into *c, int *ret_pid_fd) {
    int pid_fd = -1;
    const struct clone_args args = {
        .flags = ((uint64_t)c->flags & ~(uint64_t)CSIGNAL) | CLONE_INTO_CGROUP,
        .exit_signal = (uint64_t)c->flags & CSIGNAL,
        .pidfd = (uintptr_t)&pid_fd,
        .stack = (uintptr_t)c->stack,
        .stack_size = c->stack_bytes,
        .cgroup = (uint64_t)c->group_fd,
    };
    long ret = clone3_run(&args, c->run, c->arg);
    if (ret < 0) {
        errno = (int)-ret;
        return -1;
    }
    *ret_pid_fd = pid_fd;
    return (pid_t)ret;
}

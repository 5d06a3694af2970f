/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/host/spawn.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/capability.h>
#include <sched.h>
#include <signal.h>
#include <stdint.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/prctl.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/host/clone_into.h"
#include "agent/common/crash_point.h"
#include "agent/common/preparer.h"
#include "agent/shim/shim.h"
#include "agent/host/spawn_mounts.h"
#include "agent/host/strays.h"
#include "agent/volumes/disk/locks.h"
#include "base/text_file.h"

#define STACK_BYTES 65536

/* This alias of glibc's clone bypasses ThreadSanitizer, which intercepts clone and treats shared memory as a copy. */
int bare_clone(int (*run)(void *), void *stack, int flags, void *arg, ...) __asm__("__clone");

/* Shared with the child, while the agent's thread waits until that has exec'd or ended. */
struct child {
    const struct spawn *spawn;
    const struct spawn_groups *groups;
    char *const *argv;
    const sigset_t *ignored;
    char uid_map[32], gid_map[32];
    bool in_v2;       /* the child is in its group of version 2 from the beginning */
    const char *step; /* that failed; NULL: none */
    int sys;
};

/* Maps only the agent's own user and group, because an unprivileged process may map no others. */
static int user_map(const struct child *child) {
    if (text_file_write("/proc/self/setgroups", "deny") != 0) return -1;
    if (text_file_write("/proc/self/uid_map", child->uid_map) != 0) return -1;
    return text_file_write("/proc/self/gid_map", child->gid_map);
}

/* The exec drops all capabilities of a user namespace but this one. With it the shim has more rights than its task, so
 * the kernel hides /proc/1/cwd from the task. That path leads to the work directory. */
static int capability_keep(void) {
    struct __user_cap_header_struct head = {.version = _LINUX_CAPABILITY_VERSION_3};
    struct __user_cap_data_struct sets[_LINUX_CAPABILITY_U32S_3];
    if (syscall(SYS_capget, &head, sets) != 0) return -1;
    sets[0].inheritable |= 1u << CAP_KILL;
    if (syscall(SYS_capset, &head, sets) != 0) return -1;
    return prctl(PR_CAP_AMBIENT, PR_CAP_AMBIENT_RAISE, CAP_KILL, 0, 0);
}

/* 0, 1 and 2 are /dev/null, SHIM_FD_NOTICE is the notice; everything else ends with the exec or by the shim. */
static int files_set(const struct spawn *s) {
    int null_fd = open("/dev/null", O_RDWR | O_CLOEXEC);
    if (null_fd < 0) return -1;
    for (int fd = 0; fd <= STDERR_FILENO; fd++)
        if (fd == null_fd ? fcntl(fd, F_SETFD, 0) < 0 : dup2(null_fd, fd) < 0) return -1;
    return dup2(s->notice_fd, SHIM_FD_NOTICE) < 0 ? -1 : 0;
}

/* The cache is opened before the mounts hide it. */
static int preparer_files_set(const struct spawn *s) {
    if (chdir(s->work) != 0 || (mkdir(CACHE_DIRECTORY, 0700) != 0 && errno != EEXIST)) return -1;
    int fd = open(CACHE_DIRECTORY, O_PATH | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0 || dup2(fd, PREPARER_FD_CACHE) < 0 || fcntl(PREPARER_FD_CACHE, F_SETFD, 0) != 0) return -1;
    return dup2(s->preparer_fd, PREPARER_FD_PROGRAM) < 0 ? -1 : 0;
}

/* Each shim gets an open file description of its own, because the locks belong to that. */
static int volume_locks_set(void) {
    int fd = open(VOLUME_LOCKS, O_RDWR | O_CREAT | O_CLOEXEC, 0600);
    return fd < 0 || dup2(fd, PREPARER_FD_VOLUMES) < 0 ? -1 : fcntl(PREPARER_FD_VOLUMES, F_SETFD, 0);
}

/* A process inherits the signals that it ignores, or ignores them as it starts. So one look is enough. */
static const sigset_t *signals_ignored(void) {
    static sigset_t ignored;
    static bool known;
    struct sigaction action;
    for (int sig = 1; !known && sig < NSIG; sig++)
        if (sigaction(sig, NULL, &action) == 0 && action.sa_handler == SIG_IGN) (void)sigaddset(&ignored, sig);
    known = true;
    return &ignored;
}

/* All signals stay blocked until the shim is ready for orders, and the exec resets the handlers. That leaves ignored
 * signals, and pending ones: a service manager may have sent them before this process left the agent's group.
 * The calls are raw, because ThreadSanitizer's would overwrite the agent's handlers in memory that the child shares. */
static void signals_reset(const sigset_t *ignored) {
    static const unsigned long by_default[8], ignore[8] = {1}; /* the kernel's own struct sigaction */
    sigset_t pending = {0};
    (void)syscall(SYS_rt_sigpending, &pending, NSIG / 8);
    for (int sig = 1; sig < NSIG; sig++) {
        bool waits = sigismember(&pending, sig) == 1;
        bool of_libc = sig > SIGSYS && sig < SIGRTMIN; /* sigaction does not show these */
        if (waits) (void)syscall(SYS_rt_sigaction, sig, ignore, NULL, NSIG / 8);
        if (waits || of_libc || sigismember(ignored, sig) == 1)
            (void)syscall(SYS_rt_sigaction, sig, by_default, NULL, NSIG / 8);
    }
}

static int groups_enter(const struct spawn_groups *groups, bool in_v2) {
    for (size_t i = 0; i < groups->v1_n; i++)
        if (write(groups->v1[i], "0", 1) < 0) return -1;
    if (!groups->has_v2 || in_v2) return 0;
    int fd = openat(groups->v2, "cgroup.procs", O_WRONLY | O_CLOEXEC);
    return fd < 0 || write(fd, "0", 1) < 0 ? -1 : close(fd);
}

int spawn_groups_enter(const struct spawn_groups *groups) {
    return groups_enter(groups, false);
}

/* The preparer returns to the host's network. Otherwise a task of the group could pose as a registry. */
static int network_join(int pid_fd) {
    int host = open("/proc/self/ns/net", O_RDONLY | O_CLOEXEC);
    if (host < 0 || setns(pid_fd, CLONE_NEWNET) != 0 || dup2(host, SHIM_FD_NETWORK) < 0) return -1;
    return fcntl(SHIM_FD_NETWORK, F_SETFD, 0);
}

static const char *steps_take(const struct child *child) {
    const struct spawn *s = child->spawn;
    char *replaceable = (char *)(s->replaceable ? STRAY_REPLACEABLE "1" : STRAY_REPLACEABLE "0");
    char *const envp[] = {s->mark, s->network_mark, replaceable, crash_point_variable(), NULL};
    if (setsid() < 0) return "creating a session";
    if (groups_enter(child->groups, child->in_v2) != 0) return "entering the shim cgroup";
    if (s->containment->user_namespace && user_map(child) != 0) return "mapping the user";
    if (s->containment->user_namespace && capability_keep() != 0) return "keeping a capability";
    if (s->network_fd && network_join(s->network_fd) != 0) return "joining the executor's network";
    if (s->notice_fd >= 0 && files_set(s) != 0) return "setting up files";
    if (s->preparer_fd && preparer_files_set(s) != 0) return "opening the cache";
    if (s->preparer_fd && s->volumes && volume_locks_set() != 0) return "opening the volume locks";
    if (s->secrets_fd && dup2(s->secrets_fd, SHIM_FD_SECRETS) < 0) return "passing the secrets";
    if (chdir(s->directory) != 0) return "entering the launch directory";
    const char *failed = s->containment->namespaces ? spawn_mounts_make(s) : NULL;
    if (failed || s->program_fd < 0) return failed;
    signals_reset(child->ignored);
    (void)CRASH_POINT("shim", syscall(SYS_execveat, s->program_fd, "", child->argv, envp, AT_EMPTY_PATH));
    return "running the shim";
}

/* Only system calls from here to the exec. It calls exit_group directly, because a sanitizer's _exit would look for its
 * own stack. */
static int child_main(void *arg) {
    struct child *child = arg;
    child->step = steps_take(child);
    child->sys = child->step ? errno : 0;
    (void)syscall(SYS_exit_group, child->step ? 127 : 0);
    return 0;
}

static pid_t child_clone(struct child *child, char *stack, int flags, int *ret_pid_fd) {
    const struct clone_into into = {.flags = flags,
                                    .stack = stack,
                                    .stack_bytes = STACK_BYTES,
                                    .group_fd = child->groups->v2,
                                    .run = child_main,
                                    .arg = child};
    child->in_v2 = child->groups->has_v2;
    if (child->in_v2) {
        pid_t pid = clone_into(&into, ret_pid_fd);
        if (pid >= 0 || errno != ENOSYS) return pid;
        child->in_v2 = false;
    }
    return bare_clone(child_main, stack + STACK_BYTES, flags, child, ret_pid_fd);
}

static int child_make(struct child *child, pid_t *ret_pid, int *ret_pid_fd, struct err *err) {
    const struct containment *c = child->spawn->containment;
    int flags = CLONE_VM | CLONE_VFORK | CLONE_PIDFD | SIGCHLD;
    if (c->namespaces) flags |= CLONE_NEWPID | CLONE_NEWNS | CLONE_NEWIPC;
    if (c->user_namespace) flags |= CLONE_NEWUSER;
    char *stack = mmap(NULL, STACK_BYTES, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS | MAP_STACK, -1, 0);
    if (stack == MAP_FAILED) return err_sys(err, errno, "allocating a stack");
    sigset_t all, before; /* a handler of ours must not run in the child */
    (void)sigfillset(&all);
    (void)pthread_sigmask(SIG_SETMASK, &all, &before);
    int pid_fd = -1;
    pid_t pid = child_clone(child, stack, flags, &pid_fd);
    int sys = errno;
    (void)pthread_sigmask(SIG_SETMASK, &before, NULL);
    (void)munmap(stack, STACK_BYTES);
    if (pid < 0)
        return err_sys(err, sys, c->namespaces ? "creating a process in new namespaces" : "creating a process");
    *ret_pid = pid;
    *ret_pid_fd = pid_fd;
    return 0;
}

static int spawn_run(const struct spawn *spawn, pid_t *ret_pid, int *ret_pid_fd, struct err *err) {
    char *const argv[] = {(char[]){"conclave"}, (char[]){"shim"}, (char[]){"--dir"},
                          (char *)(uintptr_t)spawn->directory, NULL};
    const struct spawn_groups none = {0};
    struct child child = {.spawn = spawn, .groups = spawn->groups ? spawn->groups : &none, .argv = argv};
    if (spawn->program_fd >= 0) child.ignored = signals_ignored();
    if (spawn->containment->user_namespace) {
        (void)snprintf(child.uid_map, sizeof child.uid_map, "%u %u 1", (unsigned)geteuid(), (unsigned)geteuid());
        (void)snprintf(child.gid_map, sizeof child.gid_map, "%u %u 1", (unsigned)getegid(), (unsigned)getegid());
    }
    int rc = child_make(&child, ret_pid, ret_pid_fd, err);
    if (rc || (!child.step && spawn->program_fd >= 0)) return rc;
    (void)waitpid(*ret_pid, NULL, 0);
    (void)close(*ret_pid_fd);
    return child.step ? err_sys(err, child.sys, "%s", child.step) : 0;
}

int spawn_shim(const struct spawn *spawn, pid_t *ret_pid, int *ret_pid_fd, struct err *err) {
    return spawn_run(spawn, ret_pid, ret_pid_fd, err);
}

int spawn_secrets_open(const void *bytes, size_t size) {
    int memory = memfd_create("secrets", MFD_CLOEXEC | MFD_ALLOW_SEALING), fd = -1;
    if (memory < 0) return -1;
    bool allocated = fallocate(memory, 0, 0, (off_t)size) == 0;
    void *to = !allocated ? MAP_FAILED : mmap(NULL, size, PROT_WRITE, MAP_SHARED, memory, 0);
    if (to != MAP_FAILED) {
        memcpy(to, bytes, size);
        (void)munmap(to, size);
        if (fcntl(memory, F_ADD_SEALS, F_SEAL_SHRINK | F_SEAL_GROW | F_SEAL_WRITE | F_SEAL_SEAL) == 0)
            fd = fcntl(memory, F_DUPFD_CLOEXEC, SPAWN_FD_MIN);
    }
    int sys = errno;
    (void)close(memory);
    errno = sys;
    return fd;
}

int spawn_probe(const struct containment *c, const char *work, const char *directory, struct err *err) {
    const struct spawn probe = {.work = work,
                                .directory = directory,
                                .sandbox = directory,
                                .tmp = directory,
                                .program_fd = -1,
                                .notice_fd = -1,
                                .containment = c};
    pid_t pid;
    int pid_fd;
    return spawn_run(&probe, &pid, &pid_fd, err);
}

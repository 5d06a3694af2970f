/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/socket_mark.h"

#include <errno.h>
#include <fcntl.h>
#include <linux/bpf.h>
#include <stddef.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <unistd.h>

static int bpf(enum bpf_cmd command, union bpf_attr *attr) {
    return (int)syscall(SYS_bpf, command, attr, sizeof *attr);
}

/* The program is: socket->mark = mark; return 1. */
static int program_load(uint32_t mark) {
    const struct bpf_insn code[] = {{.code = BPF_ALU | BPF_MOV | BPF_K, .dst_reg = BPF_REG_2, .imm = (int32_t)mark},
                                    {.code = BPF_STX | BPF_MEM | BPF_W,
                                     .dst_reg = BPF_REG_1,
                                     .src_reg = BPF_REG_2,
                                     .off = offsetof(struct bpf_sock, mark)},
                                    {.code = BPF_ALU64 | BPF_MOV | BPF_K, .dst_reg = BPF_REG_0, .imm = 1},
                                    {.code = BPF_JMP | BPF_EXIT}};
    union bpf_attr attr;
    memset(&attr, 0, sizeof attr);
    attr.prog_type = BPF_PROG_TYPE_CGROUP_SOCK;
    attr.expected_attach_type = BPF_CGROUP_INET_SOCK_CREATE;
    attr.insns = (uintptr_t)code;
    attr.insn_cnt = sizeof code / sizeof *code;
    attr.license = (uintptr_t) "Apache-2.0";
    memcpy(attr.prog_name, "conclave_mark", sizeof "conclave_mark");
    return bpf(BPF_PROG_LOAD, &attr);
}

int socket_mark_attach(int group_fd, uint32_t mark) {
    union bpf_attr attr;
    memset(&attr, 0, sizeof attr);
    attr.query.target_fd = (uint32_t)group_fd;
    attr.query.attach_type = BPF_CGROUP_INET_SOCK_CREATE;
    if (bpf(BPF_PROG_QUERY, &attr) != 0) return errno;
    if (attr.query.prog_cnt) return 0;
    int program = program_load(mark);
    if (program < 0) return errno;
    memset(&attr, 0, sizeof attr);
    attr.target_fd = (uint32_t)group_fd;
    attr.attach_bpf_fd = (uint32_t)program;
    attr.attach_type = BPF_CGROUP_INET_SOCK_CREATE;
    attr.attach_flags = BPF_F_ALLOW_MULTI; /* Those of the groups above still run. */
    int sys = bpf(BPF_PROG_ATTACH, &attr) == 0 ? 0 : errno;
    (void)close(program);
    return sys;
}

int socket_mark_pass(const char *group) {
    uint32_t mark = 0;
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return errno == EAFNOSUPPORT ? 0 : errno;
    (void)getsockopt(fd, SOL_SOCKET, SO_MARK, &mark, &(socklen_t){sizeof mark});
    (void)close(fd);
    if (!(mark & SOCKET_MARK_MASK)) return 0;
    if ((fd = open(group, O_RDONLY | O_DIRECTORY | O_CLOEXEC)) < 0) return errno;
    int sys = socket_mark_attach(fd, mark);
    (void)close(fd);
    return sys;
}

/* SPDX-License-Identifier: Apache-2.0
 * The pause guard is the process that freezes and thaws the writers of a volume, usually for a snapshot. It thaws them
 * at the deadline, and as soon as the copier or the agent goes away.
 *
 * It must outlive both. It therefore has its own session, lives in the shims' cgroups instead of the agent's, blocks
 * all signals, mounts no replica, and uses no disk. */
#ifndef CONCLAVE_AGENT_COMMON_PAUSE_GUARD_H
#define CONCLAVE_AGENT_COMMON_PAUSE_GUARD_H

#include "agent/common/cgroup.h"

#define CAPTURE_GROUPS_MAX 4096

struct capture_group {
    char path[CGROUP_PATH_MAX];
};

struct group_list {
    uint32_t count;
    struct capture_group groups[CAPTURE_GROUPS_MAX];
};

enum pause_state {
    PAUSE_HELD,
    PAUSE_EXPIRED, /* the deadline has passed */
    PAUSE_BROKEN,  /* something else has thawed or removed a group, or has killed the guard */
    PAUSE_REFUSED  /* the kernel did not freeze a group */
};

struct pause_result {
    enum pause_state state;
    int sys; /* for PAUSE_REFUSED */
    uint64_t pause_us;
};

struct pause_guard { /* private */
    pid_t pid;
    int fd;
};

/* Call it before mounting anything. The guard joins the cgroups `homes`, and watches the socket `agent_fd`. The agent
 * passes -1 if it takes the copier's part itself. */
int pause_guard_start(const struct group_list *homes, int agent_fd, struct pause_guard *ret, struct err *err);
/* Waits until all processes are frozen. Only after PAUSE_HELD are they still frozen, and pause_end must follow. */
struct pause_result pause_begin(const struct pause_guard *guard, const struct group_list *writers, uint64_t limit_ms);
/* PAUSE_HELD: no writer has run since pause_begin returned. */
struct pause_result pause_end(const struct pause_guard *guard, const struct group_list *writers);
void pause_guard_stop(const struct pause_guard *guard);

/* These transfer a whole message on a stream socket, and return false if the peer has gone. */
bool message_send(int fd, const void *data, size_t len);
bool message_receive(int fd, void *ret, size_t len);
bool group_list_receive(int fd, struct group_list *ret);

#endif

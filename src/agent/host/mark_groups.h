/* SPDX-License-Identifier: Apache-2.0
 * The control groups of version 2 that mark the sockets of tasks (common/socket_mark.h), one for each mark. A shim
 * begins in one, so its preparer's downloads are marked too. The groups limit nothing, and lie below the one in which
 * shims would otherwise live. They work also on a host that has mounted only version 1. */
#ifndef CONCLAVE_AGENT_HOST_MARK_GROUPS_H
#define CONCLAVE_AGENT_HOST_MARK_GROUPS_H

#include "agent/host/spawn.h"

struct mark_groups {
    int parent_fd;      /* 0: sockets get no marks */
    struct err failure; /* why not */
};

/* Finds out whether this host permits it. Only root can. */
void mark_groups_open(struct mark_groups *g, const struct spawn_groups *shims);
/* Returns the directory of the group for that mark, at SPAWN_FD_MIN or above; or an error. */
int mark_groups_get(const struct mark_groups *g, uint32_t mark, struct err *err);
/* Removes the groups that are empty. */
void mark_groups_close(struct mark_groups *g);

#endif

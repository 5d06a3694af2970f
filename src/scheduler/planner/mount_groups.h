/* SPDX-License-Identifier: Apache-2.0
 * Finds the volumes that some service or job needs on one machine. Pure.
 *
 * The state has claims only for writers (volume_companions). A mount group also covers readers, jobs between their
 * runs, and services that share a network namespace. It is the leader's policy, and never delays a failover. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_MOUNT_GROUPS_H
#define CONCLAVE_SCHEDULER_PLANNER_MOUNT_GROUPS_H

#include "base/slab.h"
#include "scheduler/state/volumes/replicas.h"

struct mount_groups {          /* private */
    struct slab_table parents; /* a union-find forest; each volume name has the number of its oldest volume */
    uint64_t index, replicated, due_ms;
    bool has_local_volumes;
};

void mount_groups_init(struct mount_groups *groups);
/* Frees the groups. They can be refreshed again. */
void mount_groups_clear(struct mount_groups *groups);
/* Groups only replicated volumes. It reads all services if the state has changed: once per second, or at once for a new
 * replicated volume. */
void mount_groups_refresh(struct mount_groups *groups, const struct state *state, uint64_t now_ms);
/* Groups local volumes too. The result is valid until the state changes. */
void mount_groups_read_all(struct mount_groups *groups, const struct state *state);
/* Returns the next volume name in the volume's group, or NULL. Start with a cursor of 0. */
const struct volume_list *mount_groups_next(const struct mount_groups *groups, const struct state *state,
                                            const struct volume *volume, uint64_t *cursor);
/* Whether both volumes are in one group. A volume that is only mounted alone is in none. `groups` may be NULL. */
bool mount_groups_join(const struct mount_groups *groups, const struct volume *a, const struct volume *b);

#endif

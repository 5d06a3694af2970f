/* SPDX-License-Identifier: Apache-2.0
 * Spares are the control groups of ended tasks, which later tasks with the same limits take over. In version 1 a task
 * has three groups, and to make and free them costs more than a short command does. Version 2 cannot rename a group.
 *
 * A shim takes and gives back a spare by a rename, so it has one owner without any lock. Anybody may remove spares at
 * any time. The agent deals out their numbers in turn, and a shim that finds none makes a new group. */
#ifndef CONCLAVE_AGENT_COMMON_CGROUP_SPARES_H
#define CONCLAVE_AGENT_COMMON_CGROUP_SPARES_H

#include <stdbool.h>
#include <stdint.h>

#include "agent/common/cgroup.h"

/* Each returns whether it has renamed the spare of this spec to the task's group `dir`, or back. */
bool cgroup_spare_take(const char *dir, const struct spec *spec);
bool cgroup_spare_give(const char *dir, const struct spec *spec);
/* Removes those below the group of all tasks. */
void cgroup_spares_remove(const char *base);

struct cgroup_spares { /* in the agent; begins as zeros */
    unsigned dealt;
    unsigned idle_s, unswept_s;
    bool swept; /* No task has begun or ended since. */
};

/* Returns a value for spec.spare. */
unsigned cgroup_spares_deal(struct cgroup_spares *s);
/* Notes that a task has ended which may have left a spare. */
void cgroup_spares_stir(struct cgroup_spares *s);
/* Call it once a second. It removes all spares after a pause of the tasks, and now and then without one. */
void cgroup_spares_tick(struct cgroup_spares *s, const struct cgroup_host *host);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What agents must be told of volumes. It all follows from the state, so a new leader goes on with any move. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_VOLUME_ORDERS_H
#define CONCLAVE_SCHEDULER_AGENTS_VOLUME_ORDERS_H

#include "conclave/link.pb-c.h"
#include "scheduler/state/volumes/volumes.h"
#include "wire/arena.h"
#include "wire/container_request.h"

struct volume_uses { /* borrows from the state */
    size_t count;
    Conclave__Link__VolumeUse *list[CONTAINER_LIST_MAX], items[CONTAINER_LIST_MAX];
    char writer[SERVICE_NAME_MAX + 22];
};

/* Makes Launch.volumes. That has the volumes of a copy or a run from feature level 2 on, and persistent volumes. */
void volume_uses_make(const struct state *state, const struct task *task, struct volume_uses *ret);
/* Replaces the TaskInfo or ExecutorInfo of a task with one whose container mounts its persistent volumes. False: the
 * arena is full, and the task must not start without them. */
bool volume_mounts_add(const struct state *state, const struct task *task, struct arena *arena, struct bytes *info);

/* Fills in `orders` of the message, from the arena and the state. Tokens follow from `secret`. False: no memory. */
bool volume_orders_make(const struct state *state, const struct agent *agent, const uint8_t secret[16],
                        struct arena *arena, Conclave__Link__VolumeOrders *ret);

/* Returns why the volume's move cannot be completed (static text), or NULL. */
const char *volume_move_hopeless(const struct state *state, const struct volume *volume);
/* Whether the masters were rolled back to before the volume's last move, at a level that cannot move it again. */
bool move_lowers_generation(const struct state *state, const struct volume *volume);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The tasks that write a volume, as a snapshot sees them: their freezer groups, and their pauses. */
#ifndef CONCLAVE_AGENT_VOLUMES_WRITERS_H
#define CONCLAVE_AGENT_VOLUMES_WRITERS_H

#include "agent/store/task_table.h"

struct brief_pause;
struct volume;
struct volumes;

struct writer_pause { /* part of a task's claim */
    char *group;      /* owned; NULL: the task cannot be frozen */
    bool active;
    uint64_t changed_ms, total_ms;
};

/* Finds the task's group, and thaws it in case the pause guard was killed together with an earlier agent. */
void writer_pause_init(struct writer_pause *pause, int work_fd, const struct instance *task);

/* Appends a struct capture_group for each writer that the list lacks. ERR_BUSY: a writer has not created its group yet.
 * ERR_INCOMPATIBLE: one cannot be frozen. */
int writers_list(const struct volume *volume, struct buf *ret_groups, struct err *err);
/* While a volume is held, new writers wait, and the running ones count as paused. Releasing it also thaws them. */
void writers_hold(struct volume *volume, bool held);

/* Freezes the writers for a moment, while the caller blocks the event loop. A pause guard thaws them after `limit_ms`,
 * or when the agent dies. Returns NULL if they are not frozen, which writers_resume accepts. */
struct brief_pause *writers_pause(const struct volume *volume, uint64_t limit_ms);
void writers_resume(struct brief_pause *pause);

/* Whether the task was paused at any time from `since_ms` until now. */
bool writer_was_paused(const struct instance *task, uint64_t since_ms);
/* Returns the length of its completed pauses. */
uint64_t writer_paused_ms(const struct instance *task);

/* These two are in claims.c. The first returns NULL for a task without named volumes. */
struct writer_pause *claim_pause(const struct instance *task);
/* Iterates over the tasks that write the volume and no longer wait for it. NULL starts and ends the iteration. */
const struct instance *claims_next_writer(const struct volume *volume, const struct instance *after);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What an answer is written from: a state, and a copy of what no log has. Nothing of it changes meanwhile. */
#ifndef CONCLAVE_SCHEDULER_READER_VIEW_H
#define CONCLAVE_SCHEDULER_READER_VIEW_H

#include <stdatomic.h>

#include "scheduler/reader/soft.h"
#include "scheduler/state/sight.h"
#include "wire/arena.h"
#include "wire/json_write.h"

struct view { /* borrowed */
    const struct state *state;
    const struct soft *soft;
    const struct caller *caller; /* who asks; answer_write sets it */
    struct routing *routing;     /* what one answer has found out about Traefik's labels; answer_write sets it */
    struct needs *needs;         /* the same about dependencies (services/needs.h); NULL: they are not followed */
    struct risks *risks;         /* the same about x-failover (survival/risks.h); NULL: it is not checked */
    uint64_t index;              /* the newest entry that the state has as a whole */
    const atomic_bool *stop;     /* ends the writing early, with an answer that is cut off; NULL: nobody will */
    bool of_event;               /* `soft` is empty: a command was just applied, and records say who is connected */
};

/* False: the rest of the rows is not wanted, for the buffer is full or the reader stops. */
bool view_goes_on(const struct view *view, const struct json_writer *w);
bool view_has_room(const struct view *view, const struct buf *out); /* the same for any writer */
/* The answer cannot be whole, for want of memory: it is refused rather than cut short. */
void view_fail(struct json_writer *w);
/* Returns how long it is until that cluster time, or 0. */
uint64_t view_ms_until(const struct view *view, uint64_t cluster_ms);
/* Tells whether the agent has no link or is stalled, so that its tasks are unconfirmed. Only a leader knows that. */
bool view_agent_silent(const struct view *view, uint32_t agent);
/* Returns the text that came with the task's state, or NULL. */
char *view_task_message(const struct view *view, const struct task *task, struct arena *arena);

#endif

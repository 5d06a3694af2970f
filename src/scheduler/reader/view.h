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
    uint64_t index;              /* the newest entry that the state has as a whole */
    const atomic_bool *stop;     /* ends the writing early, with an answer that is cut off; NULL: nobody will */
};

/* False: the rest of the rows is not wanted, for the buffer is full or the reader stops. */
bool view_goes_on(const struct view *view, const struct json_writer *w);
/* The answer cannot be whole, for want of memory: it is refused rather than cut short. */
void view_fail(struct json_writer *w);
/* Returns how long it is until that cluster time, or 0. */
uint64_t view_ms_until(const struct view *view, uint64_t cluster_ms);
/* Tells whether the agent has no link. Only a leader knows that. */
bool view_agent_silent(const struct view *view, uint32_t agent);
/* Returns the text that came with the task's state, or NULL. */
char *view_task_message(const struct view *view, const struct task *task, struct arena *arena);

/* Each writes one member of an object. The caller ends an array or an object. */
void member_string(struct json_writer *w, const char *key, const char *value);
void member_text(struct json_writer *w, const char *key, const struct buf *text);
void member_u64(struct json_writer *w, const char *key, uint64_t value);
void member_bool(struct json_writer *w, const char *key, bool value);
void member_message(struct json_writer *w, const char *key, const ProtobufCMessage *message);
void member_array(struct json_writer *w, const char *key);
void member_object(struct json_writer *w, const char *key);

#endif

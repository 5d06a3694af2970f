/* SPDX-License-Identifier: Apache-2.0
 * What a framework must still be sent: a queue of small notes, not of events. Each event is built from the current
 * state when it is sent. So a slow reader costs bytes, not megabytes. Pure. */
#ifndef CONCLAVE_SCHEDULER_FRAMEWORKS_NOTES_H
#define CONCLAVE_SCHEDULER_FRAMEWORKS_NOTES_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"

#define NOTES_BYTES_MAX (4u << 20) /* the names of the largest RECONCILE fit */

enum note_kind {
    NOTE_TASK,     /* the latest update of the task `number` */
    NOTE_NAME,     /* the status of the task `task_id` (of `agent_id`, may be NULL): explicit reconciliation */
    NOTE_ALL,      /* the status of every live task: implicit reconciliation */
    NOTE_STATUS,   /* a master-generated status, made from the note alone, as for a launch that was refused */
    NOTE_RESCIND,  /* the offer `number` is void */
    NOTE_EXIT,     /* the executor `task_id` of the agent `number` has ended with the wait status `reason` */
    NOTE_FAILURE,  /* the agent `number` was lost */
    NOTE_FINISHED, /* the status of the operation `number`, to be acknowledged */
    NOTE_LISTED,   /* the same in an implicit reconciliation */
    NOTE_ASKED,    /* the status of the operation with the id `task_id` (of `agent_id`, may be NULL) */
    NOTE_OPERATION /* the operation with the id `task_id` is in the OperationState `state`: `message` */
};

struct note {
    enum note_kind kind;
    uint64_t number;
    uint32_t state; /* STATUS */
    int32_t reason;
    const char *task_id, *agent_id, *message; /* NULL: none */
};

struct notes {
    struct buf bytes; /* packed notes */
    size_t head;      /* where the first one begins */
    size_t first_bytes;
};

void notes_init(struct notes *q);
void notes_done(struct notes *q);
bool notes_empty(const struct notes *q);
/* Bytes that a note takes. */
size_t note_size(const struct note *note);
/* Bytes that its notes take, and those that are left for others. */
size_t notes_size(const struct notes *q);
size_t notes_room(const struct notes *q);
/* Puts a copy at the end. ERR_LIMIT or ERR_NOMEM: nothing has changed. */
int notes_push(struct notes *q, const struct note *note);
/* The first one; its texts are borrowed until the next push or pop. False: there is none. */
bool notes_first(struct notes *q, struct note *ret);
/* Drops the one that notes_first gave. Returns the bytes that it took. */
size_t notes_pop(struct notes *q);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * A second copy of the state, on a thread of its own, from which long answers are written.
 *
 * The state thread feeds it: first the bytes of a snapshot, then each command that was applied since that snapshot
 * began. A job is queued among the commands, so its answer shows the position at which it was queued. No command is
 * applied while the answer is written. All functions are called on the loop's thread, and so are the events. None waits
 * for the other thread.
 *
 *   copy_open -> copy_snapshot.. (last) -> loaded -> copy_job -> answered ..
 *   copy_stop, or a failure -> answered for each job that is left (ERR_CLOSED) -> ended, and the copy is gone */
#ifndef CONCLAVE_SCHEDULER_READER_COPY_H
#define CONCLAVE_SCHEDULER_READER_COPY_H

#include <uv.h>

#include "consensus/replica.h"
#include "scheduler/reader/answer.h"

#define COPY_NICE 10 /* its thread gives way to the state thread */

struct copy; /* opaque */

struct copy_job {
    struct question question;
    struct soft soft;
    size_t bytes_max; /* of the answer */
    struct buf body;  /* it comes here; may have memory of an earlier one */
    /* rc: 0, ERR_LIMIT (it is larger than bytes_max), ERR_NOMEM, ERR_CLOSED (nobody wrote it) */
    int rc;
    uint64_t index; /* the newest entry that it has as a whole, as the state thread said with the question */
    uint64_t us;    /* how long it took to write */
};

struct copy_events {
    void (*loaded)(void *ctx);
    void (*answered)(void *ctx, struct copy_job *job);
    /* Brings the events (operator_events.h) of the commands behind a job in FORM_SUBSCRIBED. It may take the bytes. */
    void (*happened)(void *ctx, struct buf *events);
    /* err->code: 0 copy_stop; ERR_NOMEM memory is short; ERR_CORRUPT it is not, or is no longer, what the state is. */
    void (*ended)(void *ctx, const struct err *err);
    void *ctx;
};

/* The copy ends with ERR_NOMEM rather than leave less than `spare` bytes of memory. ERR_NOMEM: no thread. */
int copy_open(uv_loop_t *loop, const struct copy_events *events, uint64_t spare, struct copy **ret);
/* Ends it soon, whatever it does. Calling it again is harmless. */
void copy_stop(struct copy *c);

/* Hands over what is in `bytes`, which is empty afterwards; `last`: the snapshot is whole. */
void copy_snapshot(struct copy *c, struct buf *bytes, bool last);
/* Appends one command, or the end of an entry with the hash of the state behind it, to a buffer for copy_commands. */
void copy_command_add(struct buf *commands, struct position at, const uint8_t *command, size_t len);
void copy_entry_add(struct buf *commands, uint64_t index, struct hash128 hash);
/* Hands over what is in `commands`, likewise. */
void copy_commands(struct copy *c, struct buf *commands);
/* Takes the job until `answered`. */
void copy_job(struct copy *c, struct copy_job *job);
/* Ends the writing of events, until the next job in FORM_SUBSCRIBED. */
void copy_quiet(struct copy *c);
/* Bytes handed over that it has not dealt with. */
size_t copy_commands_behind(const struct copy *c);
size_t copy_snapshot_behind(const struct copy *c);

#endif

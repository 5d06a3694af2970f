/* SPDX-License-Identifier: Apache-2.0
 * The functions through which the records of batches change, for the files of the pure core only. Each keeps in step
 * what is derived. A record that the current command has changed cannot be dropped. */
#ifndef CONCLAVE_SCHEDULER_STATE_BATCHES_CHANGE_H
#define CONCLAVE_SCHEDULER_STATE_BATCHES_CHANGE_H

#include "scheduler/state/silence.h"
#include "scheduler/state/state_private.h"

#define PART_WORDS        (BATCH_PART_PLACES / 64)
#define CELL_BYTES        4
#define INPUT_OFFSET_STEP 64 /* lines between two offsets of an input */

/* A cell is little endian. From its lowest bit it has 2 bits of state, 9 of cause, 7 of failures and 14 of attempts. */
static inline struct batch_cell cell_load(const uint8_t *at) {
    uint32_t word = load_u32(at);
    return (struct batch_cell){(enum place_state)(word & 3), word >> 2 & 511, word >> 11 & 127, word >> 18};
}

/* Returns the part that has the place, or NULL. */
static inline struct batch_part *batch_part_at(const struct batch *batch, uint32_t place) {
    return place / BATCH_PART_PLACES < batch->part_count ? batch->parts[place / BATCH_PART_PLACES] : NULL;
}

/* Returns how many places the part has that begins at `first`. */
static inline uint32_t batch_part_places(const struct batch *batch, uint32_t first) {
    return batch->count - first < BATCH_PART_PLACES ? batch->count - first : BATCH_PART_PLACES;
}

static inline bool batch_task_alive(const struct task *task) {
    return task->in_batch && !task->kill_wanted && !task_state_terminal(task->latest_state);
}

/* Whether the task is an attempt on an unreachable machine. It has left its batch, and its place waits. It may return
 * with its machine: apply/batches/returns.c. */
static inline bool batch_task_away(const struct state *state, const struct task *task) {
    return task->state == TASK_UNREACHABLE && state_framework(state, task->framework)->of_batches &&
           state_agent(state, task->agent)->status == AGENT_UNREACHABLE_STATUS;
}

/* Whether a running attempt would be batch_task_away if its machine became unreachable, and not lost. A gang cannot
 * wait for one member, and with no_requeue the place must not wait for another attempt. */
static inline bool batch_attempt_may_return(const struct state *state, const struct task *task) {
    const struct batch_attempt of = batch_attempt_of(state, task);
    return state_knows_silence(state) && !of.batch->parsed->gang && !of.batch->parsed->no_requeue &&
           of.attempt < BATCH_ATTEMPTS_MAX;
}

/* ---- change.c ---- */

/* A record joins after the caller has created it with record_put and filled it in. */
bool batch_join(struct state *state, struct batch *batch); /* false: its terms are not valid */
void batch_range_places(const Conclave__Batches__Terms *terms, uint32_t *ret);
void batch_part_derive(const struct batch *batch, struct batch_part *part);
void batch_part_join(struct batch *batch, struct batch_part *part);
void batch_input_join(struct batch *batch, struct batch_input *input, uint32_t count); /* of its lines */
void batch_note_join(struct batch *batch, const struct batch_note *note);
void batch_task_join(struct batch *batch, struct task *task);
void batch_task_leave(struct batch *batch, struct task *task);

struct batch *batch_change(struct state *state, uint64_t number); /* touches it */
/* The place's part must not have succeeded as a whole. */
void batch_cell_set(struct state *state, struct batch *batch, uint32_t place, struct batch_cell cell);
/* Returns how many lines these are; 0: they are not what a BatchInput may have. */
uint32_t batch_lines_count(struct bytes lines);

void batch_note_drop(struct state *state, struct batch *batch, uint64_t number);
void batch_input_drop_last(struct state *state, struct batch *batch);
void batch_drop(struct state *state, uint64_t number); /* with its parts and notes; it has no input and no task */
/* Holds the batches that have not ended, because what ran after the backup would run again. */
void batches_begin_incarnation(struct state *state);
/* These free the derived members of a record. */
void batch_release(void *record);
void batch_input_release(void *record);

/* ---- invariants.c: each returns NULL, or what is wrong ---- */

const char *batches_link(struct state *state); /* lets the records of a snapshot join, before its tasks do */
const char *batches_fault(const struct state *state);

#endif

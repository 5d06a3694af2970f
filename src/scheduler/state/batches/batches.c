/* SPDX-License-Identifier: Apache-2.0
 * Reads batches: their phases, their attempts, and what is due for them. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/number.h"
#include "base/released_text.h"
#include "scheduler/state/batches/change.h"

#define ID_PREFIX "batch-"

const struct batch *state_batch(const struct state *state, uint64_t number) {
    return slab_get(&state->batches, number);
}

const struct batch *state_batch_next(const struct state *state, uint64_t number) {
    return slab_next(&state->batches, number + 1, &number);
}

uint64_t state_batch_count(const struct state *state) {
    return slab_count(&state->batches);
}

uint64_t batch_dependent_after(const struct batch *batch, uint64_t number) {
    return bits_next(&batch->dependents, number);
}

const struct batch_note *batch_note_after(const struct state *state, const struct batch *batch,
                                          const struct batch_note *note) {
    return slab_get(&state->batch_notes, bits_next(&batch->notes, note ? note->number : 0));
}

const char *batch_role(const struct state *state, const struct batch *batch) {
    return framework_get(state, batch->framework)->roles[0];
}

const char *batch_user(const struct batch *batch) {
    const char *account = batch->parsed->spec->user;
    return *batch->owner || !account ? batch->owner : account;
}

enum batch_phase batch_phase(const struct batch *batch) {
    if (batch->succeeded == batch->count) return BATCH_SUCCEEDED;
    if (batch->cancelled) return batch->running ? BATCH_CANCELLING : BATCH_CANCELLED;
    if (batch->received < batch->parsed->lines) return BATCH_RECEIVING;
    if (batch->broken_by || (batch->succeeded + batch->failed == batch->count && !batch->retry_next))
        return BATCH_FAILED;
    if (batch->held) return BATCH_HELD;
    return batch->launches ? BATCH_RUNNING : BATCH_WAITING;
}

const char *batch_phase_name(enum batch_phase phase) {
    static const char *const names[] = {"new",        "receiving", "waiting", "running",  "held",
                                        "cancelling", "succeeded", "failed",  "cancelled"};
    return names[phase];
}

const char *batch_limits_text(const struct batch *batch, char ret[BATCH_LIMITS_BYTES]) {
    char time[32] = "none", running[16] = "none";
    if (batch_time_limit_ms(batch))
        (void)snprintf(time, sizeof time, "%" PRIu64 " s", (batch_time_limit_ms(batch) + 999) / 1000);
    if (batch_max_running(batch)) (void)snprintf(running, sizeof running, "%" PRIu32, batch_max_running(batch));
    (void)snprintf(ret, BATCH_LIMITS_BYTES, "time limit %s, concurrency limit %s", time, running);
    return ret;
}

const char *batch_cause_text(uint32_t cause, char ret[BATCH_CAUSE_BYTES]) {
    static const char *const texts[BATCH_CAUSES - CAUSE_MEMORY] = {RELEASED_CAUSE_OUT_OF_MEMORY,
                                                                   "out of disk",
                                                                   RELEASED_CAUSE_TIME_LIMIT,
                                                                   "could not start",
                                                                   RELEASED_CAUSE_KILLED,
                                                                   RELEASED_CAUSE_LOST,
                                                                   "another member of the gang failed",
                                                                   "unknown cause",
                                                                   RELEASED_CAUSE_CANCELLED,
                                                                   "machine failed or was drained",
                                                                   "preempted"};
    if (cause == CAUSE_NONE || cause >= CAUSE_MEMORY)
        (void)snprintf(ret, BATCH_CAUSE_BYTES, "%s", cause && cause < BATCH_CAUSES ? texts[cause - CAUSE_MEMORY] : "");
    else
        (void)snprintf(ret, BATCH_CAUSE_BYTES, "%s %u", cause < CAUSE_SIGNAL ? "exit status" : RELEASED_CAUSE_SIGNAL,
                       cause % CAUSE_SIGNAL);
    return ret;
}

/* ---- attempts. Ids are written and read for each task, so neither printf nor strtoul is used. ---- */

static char *number_put(char *at, uint64_t number, char end) {
    at += number_print(number, at);
    *at = end;
    return at + 1;
}

/* Takes only what number_put writes. */
static bool number_take(const char **at, char end, uint64_t most, uint64_t *ret) {
    const char *begin = *at, *p = begin;
    for (*ret = 0; *p >= '0' && *p <= '9' && p - begin < 19; p++)
        *ret = *ret * 10 + (uint64_t)(*p - '0');
    *at = p + 1;
    return p > begin && *p == end && *ret <= most && (*begin != '0' || p == begin + 1);
}

void batch_task_id(const struct batch *batch, uint32_t place, uint32_t attempt, char ret[BATCH_ID_BYTES]) {
    char *at = number_put(stpcpy(ret, ID_PREFIX), batch->number, '.');
    (void)number_put(number_put(at, batch_index(batch, place), '.'), attempt % (BATCH_ATTEMPTS_MAX + 1), '\0');
}

/* *ret_rest is what follows the batch's number in the task's id. */
static const struct batch *batch_take(const struct state *state, const struct task *task, const char **ret_rest) {
    uint64_t number;
    if (strncmp(task->id, ID_PREFIX, strlen(ID_PREFIX)) != 0) return NULL;
    *ret_rest = task->id + strlen(ID_PREFIX);
    const struct batch *batch = number_take(ret_rest, '.', UINT64_MAX, &number) ? state_batch(state, number) : NULL;
    return batch && batch->framework == task->framework ? batch : NULL;
}

uint64_t batch_number_in(const char *task_id) {
    uint64_t number;
    if (strncmp(task_id, ID_PREFIX, strlen(ID_PREFIX)) != 0) return 0;
    task_id += strlen(ID_PREFIX);
    return number_take(&task_id, '.', UINT64_MAX, &number) ? number : 0;
}

const struct batch *batch_of_task(const struct state *state, const struct task *task) {
    const char *rest;
    return batch_take(state, task, &rest);
}

struct batch_attempt batch_attempt_of(const struct state *state, const struct task *task) {
    const struct batch_attempt none = {0};
    uint64_t index, attempt;
    const char *at;
    const struct batch *batch = batch_take(state, task, &at);
    if (!batch || !number_take(&at, '.', UINT32_MAX, &index) || !number_take(&at, '\0', BATCH_ATTEMPTS_MAX, &attempt))
        return none;
    uint32_t place = batch_place(batch, (uint32_t)index);
    return place == BATCH_NO_PLACE ? none : (struct batch_attempt){batch, place, (uint32_t)attempt};
}

const struct task *batch_task_at(const struct state *state, const struct batch *batch, uint32_t place) {
    const struct batch_cell cell = batch_cell(batch, place);
    bool counted = cell.attempts > 0 || cell.state != PLACE_SUCCEEDED;
    char id[BATCH_ID_BYTES];
    for (uint32_t attempt = counted ? cell.attempts : batch->attempts_most; attempt > 0; attempt--) {
        batch_task_id(batch, place, attempt, id);
        const struct task *task = task_find(state, batch->framework, id);
        if (counted || (task && task->state == TASK_FINISHED)) return task;
    }
    return NULL;
}

/* ---- what is due ---- */

const struct batch *batch_earlier(const struct state *state, const Conclave__Batches__After *after) {
    const struct batch *earlier = state_batch(state, after->batch);
    return earlier && !earlier->removed ? earlier : NULL;
}

const struct batch *batch_awaited(const struct state *state, const struct batch *batch) {
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        const Conclave__Batches__After *after = batch->parsed->after[i];
        const struct batch *earlier = batch_earlier(state, after);
        if (!earlier || after->condition == AFTER(SAME_INDEX)) continue;
        if (after->condition == AFTER(ENDED) ? !batch_has_ended(earlier) : batch_phase(earlier) != BATCH_SUCCEEDED)
            return earlier;
    }
    return NULL;
}

uint32_t batch_startable(const struct state *state, const struct batch *batch) {
    enum batch_phase phase = batch_phase(batch);
    uint32_t waiting = batch_waiting(batch), most = batch_max_running(batch);
    if ((phase != BATCH_WAITING && phase != BATCH_RUNNING) || batch_awaited(state, batch)) return 0;
    if (batch->parsed->gang) return waiting == batch->count ? waiting : 0;
    if (most && batch->running >= most) return 0; /* An update may have lowered it. */
    return most && most - batch->running < waiting ? most - batch->running : waiting;
}

const struct batch *batch_waits_in_vain(const struct state *state, const struct batch *batch) {
    const struct batch *partly = NULL;
    bool hopeful = false;
    if (batch->running || batch->retry_next) return NULL;
    for (size_t i = 0; i < batch->parsed->n_after; i++) {
        const Conclave__Batches__After *after = batch->parsed->after[i];
        const struct batch *earlier = batch_earlier(state, after);
        if (!earlier || after->condition == AFTER(ENDED) || batch_phase(earlier) == BATCH_SUCCEEDED) continue;
        if (!batch_has_ended(earlier))
            hopeful |= after->condition == AFTER(SAME_INDEX);
        else if (after->condition == AFTER(SUCCEEDED))
            return earlier;
        else
            partly = earlier;
    }
    return partly && !hopeful && batch_ready_next(state, batch, 0) == BATCH_NO_PLACE ? partly : NULL;
}

bool batch_sweep_due(const struct state *state, const struct batch *batch, uint64_t cluster_ms) {
    enum batch_phase phase = batch_phase(batch);
    if (batch->removed || batch->retry_next) return true;
    if (phase == BATCH_RECEIVING) return cluster_ms >= time_add(batch->since_ms, BATCH_INPUT_WAIT_MS);
    if (phase == BATCH_CANCELLING) return batch->alive.count > 0;
    if (phase == BATCH_SUCCEEDED) return batch->input_count > 0;
    return phase < BATCH_SUCCEEDED && batch_waits_in_vain(state, batch);
}

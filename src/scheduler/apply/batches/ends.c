/* SPDX-License-Identifier: Apache-2.0
 * A place follows its attempt. Only what the task itself has done counts as a failure: one that was evicted, cancelled
 * or lost waits again (invariant eviction_is_no_failure). One that asks to be requeued has evicted itself.
 * With no_requeue, an evicted or lost attempt fails its place instead. */
#include <string.h>

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/apply/batches/batches.h"
#include "wire/canonical.h"

/* From so many attempts without a result on, one that its own agent loses is a failure. It may be the cause. */
#define FRUITLESS_MAX 32
#define NOTE_TEXT_MAX 400
#define REQUEUE_LEVEL 3
#define REASON(name)  MESOS__V1__TASK_STATUS__REASON__REASON_##name

_Static_assert(BATCH_GANG_MAX <= STATE_SWEEP_TASKS, "one command stops a whole gang");

/* ---- what the agent says ---- */

enum { STATUS_DATA = 3, STATUS_MESSAGE = 4, STATUS_REASON = 10 };                 /* fields of mesos.v1.TaskStatus */
enum { END_EXIT_STATUS = 1, END_SIGNAL, END_RUN_MS, END_PEAK_BYTES, END_OUTPUT }; /* of conclave.batches.TaskEnd */
enum { END_REQUEUE = 16 };

struct fields { /* of a message, by number; borrowed */
    struct record_value of[END_REQUEUE + 1];
    uint32_t present; /* bits */
};

/* Decoding a whole status would cost more than all else that an end does. It stops at what is malformed, and at a
 * number above `last`. */
static struct fields fields_of(const uint8_t *data, size_t len, uint32_t last) {
    struct fields ret = {0};
    for (struct canonical c = {.p = data, .end = len ? data + len : data}; c.p != c.end;) {
        uint64_t key = canonical_varint(&c), type = key & 7;
        uint64_t value = type == 1 ? 8 : type == 5 ? 4 : canonical_varint(&c), size = type == 0 ? 0 : value;
        if (c.bad || key >> 3 > last || size > (size_t)(c.end - c.p)) break;
        ret.of[key >> 3] = (struct record_value){type == 0 ? value : 0, c.p, (size_t)size};
        ret.present |= 1u << (key >> 3);
        c.p += size;
    }
    return ret;
}

struct ending {
    struct apply *a;
    struct batch *batch;
    const struct task *task;
    uint32_t place;
    struct fields status, end;
};

static bool command_ran(const struct ending *e) {
    return e->end.present & (1u << END_EXIT_STATUS | 1u << END_SIGNAL);
}

static uint32_t cause_of(const struct ending *e) {
    uint64_t reason = e->status.of[STATUS_REASON].number;
    uint64_t status = e->end.of[END_EXIT_STATUS].number, signal = e->end.of[END_SIGNAL].number;
    if (reason == REASON(CONTAINER_LIMITATION_MEMORY)) return CAUSE_MEMORY;
    if (reason == REASON(CONTAINER_LIMITATION_DISK)) return CAUSE_DISK;
    if (reason == REASON(MAX_COMPLETION_TIME_REACHED)) return CAUSE_TIME_LIMIT;
    if (e->task->state == TASK_KILLED) return CAUSE_KILLED;
    if (e->task->state == TASK_LOST || e->task->state == TASK_GONE) return CAUSE_LOST;
    if (reason == REASON(CONTAINER_LAUNCH_FAILED) || e->task->state != TASK_FAILED) return CAUSE_NOT_STARTED;
    if (signal > 0 && signal < CAUSE_MEMORY - CAUSE_SIGNAL) return CAUSE_SIGNAL + (uint32_t)signal;
    return status > 0 && status < CAUSE_SIGNAL ? (uint32_t)status : CAUSE_UNKNOWN;
}

static void measures_add(const struct ending *e) {
    struct batch *batch = e->batch;
    uint64_t run_ms = e->end.of[END_RUN_MS].number, peak_kib = e->end.of[END_PEAK_BYTES].number >> 10;
    if (!command_ran(e)) return;
    batch->measured++;
    batch->run_ms_sum = time_add(batch->run_ms_sum, run_ms);
    batch->peak_kib_sum = time_add(batch->peak_kib_sum, peak_kib);
    if (run_ms > batch->run_ms_most) batch->run_ms_most = run_ms;
    if (peak_kib > batch->peak_kib_most) batch->peak_kib_most = peak_kib;
}

/* ---- notes ---- */

/* A long text is cut between two characters. */
static void note_text_set(char **to, const void *data, size_t len) {
    char text[NOTE_TEXT_MAX + 1] = "";
    size_t kept = len < NOTE_TEXT_MAX ? len : NOTE_TEXT_MAX;
    while (kept > 0 && kept < len && (((const uint8_t *)data)[kept] & 0xc0) == 0x80)
        kept--;
    if (kept > 0) memcpy(text, data, kept);
    text_set(to, text);
}

static void note_add(const struct ending *e, uint32_t attempt, uint32_t cause) {
    struct state *state = e->a->state;
    const struct agent *agent = agent_get(state, e->task->agent);
    const struct record_value *output = &e->end.of[END_OUTPUT], *message = &e->status.of[STATUS_MESSAGE];
    uint32_t has = cause ? e->batch->failure_notes : e->batch->loss_notes;
    bool crowded =
        slab_count(&state->batch_notes) >= STATE_BATCH_NOTES_MAX || state->bytes > state->config.state_bytes / 2;
    if (has >= (crowded ? 1 : cause ? BATCH_FAILURE_NOTES : BATCH_LOSS_NOTES)) return;
    struct batch_note *note = record_put(state, RECORD_BATCH_NOTE, ++state->batch_note_last);
    note->batch = e->batch->number;
    note->place = e->place;
    note->attempt = attempt;
    note->cause = cause;
    note->wall_ms = e->a->wall_ms;
    if (agent) note_text_set(&note->machine, agent->hostname, strlen(agent->hostname));
    if (e->task->message)
        note_text_set(&note->message, e->task->message, strlen(e->task->message));
    else
        note_text_set(&note->message, message->data, message->len);
    size_t kept = output->len < BATCH_OUTPUT_MAX ? output->len : BATCH_OUTPUT_MAX;
    if (cause && kept) bytes_set(&note->output, output->data + output->len - kept, kept);
    batch_note_join(e->batch, note);
}

/* ---- kills ---- */

static bool evict(struct apply *a, struct task *task) {
    if (task->completed || task->kill_wanted || task_state_terminal(task->latest_state)) return false;
    (void)apply_kill(a, task, STATE_GRACE_DEFAULT);
    task->evicted = true;
    return true;
}

void batch_attempt_stop(struct apply *a, const struct batch *batch, uint32_t place) {
    (void)evict(a, slab_get(&a->state->tasks, batch_task_at(a->state, batch, place)->number));
}

void batch_tasks_stop(struct apply *a, struct batch *batch) {
    uint64_t cursor = 0;
    for (uint32_t left = STATE_SWEEP_TASKS; left > 0 && batch->alive.count > 0; left--)
        (void)evict(a, slab_get(&a->state->tasks, bits_take(&batch->alive, &cursor)));
}

static void gang_break(struct apply *a, struct batch *batch) {
    batch->breaking = true;
    batch_tasks_stop(a, batch);
}

bool apply_evict(struct apply *a, struct task *task) {
    if (!(task->in_batch || task->revocable) || !evict(a, task)) return false;
    if (!task->in_batch) return true;
    struct batch *batch = batch_change(a->state, batch_of_task(a->state, task)->number);
    batch->evictions++;
    if (batch->parsed->gang) gang_break(a, batch);
    return true;
}

enum outcome_code apply_task_evict(struct apply *a, const Conclave__Log__TaskEvict *c) {
    bool changed = false;
    if (c->n_tasks > OUTCOME_TASKS_MAX)
        return apply_refuse(a, "An eviction can include at most %d tasks", OUTCOME_TASKS_MAX);
    for (size_t i = 0; i < c->n_tasks; i++) {
        struct task *task = slab_get(&a->state->tasks, c->tasks[i]);
        if (task && apply_evict(a, task)) changed = true;
    }
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

/* ---- the end of an attempt ---- */

static bool is_lost(const struct task *task) {
    return task->state == TASK_LOST || task->state == TASK_GONE || task->state == TASK_GONE_BY_OPERATOR ||
           task->state == TASK_UNREACHABLE;
}

static bool asks_requeue(const struct ending *e) {
    const struct task *task = e->task;
    return e->end.of[END_REQUEUE].number && !task->evicted && !e->batch->parsed->no_requeue &&
           (task->state == TASK_FAILED || task->state == TASK_KILLED);
}

static bool is_at_fault(const struct ending *e, struct batch_cell cell) {
    const struct task *task = e->task;
    /* Members fail when their peers go. That is worth keeping only if the gang has failed anyway. */
    if (e->batch->breaking) return e->batch->failed > 0 && task->state == TASK_FAILED;
    if (task->evicted) return false;
    if (!is_lost(task) && task->state != TASK_DROPPED) return true;
    return task->mesos_reason == MESOS_REASON_NONE && cell.attempts >= cell.failures + FRUITLESS_MAX;
}

/* The members of a gang share its retries. */
static bool has_retry(const struct batch *batch, struct batch_cell cell) {
    uint32_t failures = batch->parsed->gang ? 0 : cell.failures;
    for (uint32_t place = 0; place < batch->parsed->gang; place++)
        failures += batch_cell(batch, place).failures;
    return failures < batch->parsed->retries && !batch->breaking;
}

/* Whether no_requeue makes the end of this attempt final. A cancelled batch starts nothing anyway. A dropped task has
 * never started, but the rest of its gang may have. One failed member is enough, because gang_settle fails the rest. */
static bool forbids_requeue(const struct ending *e) {
    const struct batch *batch = e->batch;
    if (!batch->parsed->no_requeue || batch->cancelled) return false;
    return batch->parsed->gang ? batch->failed == 0 : e->task->state != TASK_DROPPED;
}

static uint32_t interruption_cause(const struct ending *e) {
    const struct agent *agent = agent_get(e->a->state, e->task->agent);
    const bool drained = agent && agent->evicted;
    return e->task->evicted && !is_lost(e->task) && !drained ? CAUSE_PREEMPTED : CAUSE_NODE_FAILED;
}

static void place_fall(const struct ending *e, struct batch_cell cell) {
    struct batch *batch = e->batch;
    bool final = cell.attempts == BATCH_ATTEMPTS_MAX;
    if (is_lost(e->task)) {
        batch->losses++;
        note_add(e, cell.attempts, CAUSE_NONE);
    }
    if (cell.cause == CAUSE_CANCELLED) {
        cell.state = PLACE_FAILED;
        batch_cell_set(e->a->state, batch, e->place, cell);
        return;
    }
    uint32_t cause = cause_of(e);
    if (is_at_fault(e, cell)) {
        final = final || cause == CAUSE_KILLED || !has_retry(batch, cell);
        cell.failures++;
        batch->failures++;
        measures_add(e);
    } else if (forbids_requeue(e)) {
        final = true;
        cause = interruption_cause(e);
    }
    cell.state = final ? PLACE_FAILED : PLACE_WAITING;
    cell.cause = final ? cause : CAUSE_NONE;
    if (final) note_add(e, cell.attempts, cell.cause);
    batch_cell_set(e->a->state, batch, e->place, cell);
    if (batch->parsed->gang) gang_break(e->a, batch);
}

/* The last member of a broken gang has ended. Either all of it waits again, or it has failed. */
static void gang_settle(struct state *state, struct batch *batch) {
    bool failed = batch->failed > 0;
    batch->breaking = false;
    for (uint32_t place = 0; place < batch->count && batch->succeeded < batch->count; place++) {
        struct batch_cell cell = batch_cell(batch, place);
        if (cell.state != (failed ? PLACE_WAITING : PLACE_SUCCEEDED)) continue;
        cell.state = failed ? PLACE_FAILED : PLACE_WAITING;
        cell.cause = failed ? CAUSE_GANG : CAUSE_NONE;
        batch_cell_set(state, batch, place, cell);
    }
}

static void attempt_end(struct apply *a, struct batch *batch, struct task *task, uint32_t place, struct bytes status,
                        bool was_killed) {
    const uint32_t last = a->state->config.level >= REQUEUE_LEVEL ? END_REQUEUE : STATUS_REASON;
    struct ending e = {.a = a, .batch = batch, .task = task, .place = place};
    struct batch_cell cell = batch_cell(batch, place);
    e.status = fields_of(status.data, status.len, STATUS_REASON);
    e.end = fields_of(e.status.of[STATUS_DATA].data, e.status.of[STATUS_DATA].len, last);
    /* Scripts also ask when they get their stop signal. That must not undo the kill of an operator. */
    if (asks_requeue(&e) && !was_killed) {
        task->evicted = true;
        batch->evictions++;
    }
    batch_task_leave(batch, task);
    if (task->state == TASK_FINISHED) {
        cell.state = PLACE_SUCCEEDED;
        cell.cause = CAUSE_NONE; /* a cancel has come too late */
        batch_cell_set(a->state, batch, place, cell);
        measures_add(&e);
    } else {
        place_fall(&e, cell);
    }
    if (batch->breaking && batch->running == 0) gang_settle(a->state, batch);
}

static void task_follow(struct apply *a, struct task *task, struct task_before before) {
    /* A status comes only with a report, whose own bytes outlast all that happens here. */
    const struct bytes status = a->state->told.task == task ? a->state->told.status : (struct bytes){0};
    if (task->unacked) apply_acknowledge(a, task);
    bool away = batch_task_away(a->state, task);
    if (batch_task_alive(task) && !away) return;
    const struct batch_attempt of = batch_attempt_of(a->state, task);
    struct batch *batch = batch_change(a->state, of.batch->number);
    if (task_state_terminal(task->state) || away)
        attempt_end(a, batch, task, of.place, status, before.kill_wanted);
    else
        (void)bits_drop(&batch->alive, task->number);
}

void batches_follow(struct apply *a) {
    const struct state *state = a->state;
    if (state->batch_last == 0) return;
    for (size_t i = 0; i < state->touched_count; i++)
        if (state->touched[i].kind == RECORD_TASK && ((const struct task *)state->touched[i].record)->in_batch)
            task_follow(a, state->touched[i].record, state->touched[i].before.task);
    for (size_t i = 0; i < state->touched_count; i++) {
        struct batch *batch = state->touched[i].kind == RECORD_BATCH ? state->touched[i].record : NULL;
        if (batch && (batch->removed || batch->succeeded == batch->count)) bytes_done(&batch->environment);
        if (!batch || batch_has_ended(batch) == (batch->ended_wall_ms != 0)) continue;
        batch->ended_wall_ms = batch->ended_wall_ms ? 0 : a->wall_ms ? a->wall_ms : 1; /* 0 is no time */
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/batches/tasks.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/array.h"
#include "base/reason_codes.h"
#include "scheduler/state/drain.h"

#define EXAMPLES_MAX 3
#define RANGES_MAX   100 /* that are named of one cause */
#define RANGE_BYTES  24

/* ---- one task ---- */

struct places { /* what the rows of one answer share */
    const struct state *state;
    const struct batch *batch;
    bool owned; /* the caller may read lines and messages */
    bool reads_output;
    size_t note_count;
    const struct batch_note *notes[BATCH_FAILURE_NOTES]; /* of failures, by place */
};

static int note_order(const void *left, const void *right) {
    const struct batch_note *a = *(const struct batch_note *const *)left, *b = *(const struct batch_note *const *)right;
    return (a->place > b->place) - (a->place < b->place);
}

static void places_init(struct places *p, const struct view *view, const struct batch *batch) {
    p->state = view->state;
    p->batch = batch;
    p->owned = caller_owns_batch(view->caller, view->state, batch);
    p->reads_output = p->owned || caller_reads_logs(view->caller, state_framework(view->state, batch->framework));
    p->note_count = 0;
    for (const struct batch_note *n = NULL;
         p->note_count < BATCH_FAILURE_NOTES && (n = batch_note_after(p->state, batch, n));) {
        const struct batch_cell cell = batch_cell(batch, n->place);
        if (n->cause && cell.state == PLACE_FAILED && cell.attempts == n->attempt) p->notes[p->note_count++] = n;
    }
    qsort(p->notes, p->note_count, sizeof *p->notes, note_order);
}

static const struct batch_note *note_at(const struct places *p, uint32_t place) {
    const struct batch_note wanted = {.place = place}, *key = &wanted;
    const struct batch_note *const *found = bsearch(&key, p->notes, p->note_count, sizeof *p->notes, note_order);
    return found ? *found : NULL;
}

static void attempt_write(struct json_writer *w, const struct batch *batch, uint32_t place, uint32_t attempt) {
    char id[BATCH_ID_BYTES];
    batch_task_id(batch, place, attempt, id);
    member_u64(w, "attempt", attempt);
    member_string(w, "task", id);
}

static void bytes_write(struct json_writer *w, const char *key, struct bytes text) {
    if (text.data) json_key(w, key), json_string_len(w, (const char *)text.data, text.len);
}

/* A task may write any bytes, and many readers of JSON refuse a NUL in a string. */
static void output_write(struct json_writer *w, struct bytes output) {
    char text[CONCLAVE__BATCHES__TASK_END__LIMIT__OUTPUT_BYTES];
    size_t len = output.len < sizeof text ? output.len : sizeof text;
    for (size_t i = 0; i < len; i++)
        text[i] = (char)(output.data[i] ? output.data[i] : '?');
    json_key(w, "output"), json_string_len(w, len ? text : "", len);
}

static const char *cause_code(uint32_t cause) {
    static const char *const codes[] = {TASK_CAUSE_OUT_OF_MEMORY, TASK_CAUSE_OUT_OF_DISK, TASK_CAUSE_TIME_LIMIT,
                                        TASK_CAUSE_NOT_STARTED,   TASK_CAUSE_KILLED,      TASK_CAUSE_LOST,
                                        TASK_CAUSE_GANG_FAILED,   TASK_CAUSE_UNKNOWN,     TASK_CAUSE_CANCELLED,
                                        TASK_CAUSE_LOST,          TASK_CAUSE_PREEMPTED};
    _Static_assert(ARRAY_SIZE(codes) == BATCH_CAUSES - CAUSE_MEMORY, "one code for each named cause, in its order");
    if (cause < CAUSE_SIGNAL) return TASK_CAUSE_EXIT_STATUS;
    if (cause < CAUSE_MEMORY) return TASK_CAUSE_SIGNAL;
    return cause < BATCH_CAUSES ? codes[cause - CAUSE_MEMORY] : TASK_CAUSE_UNKNOWN;
}

static void cause_write(struct json_writer *w, uint32_t cause) {
    member_string(w, "cause", batch_cause_text(cause, (char[BATCH_CAUSE_BYTES]){0}));
    member_string(w, "cause_code", cause_code(cause));
    if (cause < CAUSE_MEMORY) member_u64(w, "exit_status", cause < CAUSE_SIGNAL ? cause : 128 + cause - CAUSE_SIGNAL);
}

/* A cancellation also marks its tasks as evicted. */
void batch_notice_write(struct json_writer *w, const struct state *state, const struct task *task) {
    if (!task || !task->in_batch) return;
    const struct batch_attempt of = batch_attempt_of(state, task);
    const struct agent *agent = state_agent(state, task->agent);
    if (of.batch->cancelled || batch_cell(of.batch, of.place).cause == CAUSE_CANCELLED) return;
    if (agent && agent_drains(agent))
        member_string(w, "notice", "drain");
    else if (task->evicted && !(of.batch->breaking && of.batch->failed > 0))
        member_string(w, "notice", "eviction");
}

static void task_members_write(struct json_writer *w, const struct places *p, uint32_t place) {
    static const char *const states[] = {[PLACE_WAITING] = "waiting",
                                         [PLACE_RUNNING] = "running",
                                         [PLACE_SUCCEEDED] = "succeeded",
                                         [PLACE_FAILED] = "failed"};
    const struct batch_cell cell = batch_cell(p->batch, place);
    const struct batch_note *note = note_at(p, place);
    const struct task *task = batch_task_at(p->state, p->batch, place);
    const struct agent *agent = task ? state_agent(p->state, task->agent) : NULL;
    uint32_t attempt = task ? batch_attempt_of(p->state, task).attempt : cell.attempts;
    member_u64(w, "index", batch_index(p->batch, place));
    member_string(w, "state", states[cell.state]);
    if (p->owned) bytes_write(w, "line", batch_line(p->batch, place));
    if (cell.state == PLACE_FAILED) cause_write(w, cell.cause);
    if (attempt) attempt_write(w, p->batch, place, attempt);
    if (agent || note) member_string(w, "machine", agent ? agent->hostname : note->machine);
    if (agent) member_string(w, "framework", state_framework(p->state, task->framework)->id);
    if (agent) member_string(w, "agent_http", agent->http);
    if (task) member_u64(w, "started_wall_ms", task->created_wall_ms);
    if (task && task_state_terminal(task->state)) member_u64(w, "ended_wall_ms", task->changed_wall_ms);
    batch_notice_write(w, p->state, task);
    if (note) member_u64(w, "failed_wall_ms", note->wall_ms);
    if (note && p->owned) member_string(w, "message", note->message);
    if (note && p->reads_output) output_write(w, note->output);
}

static void task_write(struct json_writer *w, const struct places *p, uint32_t place) {
    json_begin_object(w);
    task_members_write(w, p, place);
    json_end_object(w);
}

void batch_task_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct batch *batch = batch_in_sight(view->state, view->caller, q->batch.number);
    struct places places;
    if (!batch) return;
    places_init(&places, view, batch);
    task_members_write(w, &places, q->batch.place);
}

static void kept_add(const struct places *p, const struct task *task, struct bits *ret) {
    const struct batch_attempt attempt = batch_attempt_of(p->state, task);
    if (attempt.batch == p->batch) (void)bits_add(ret, (uint64_t)attempt.place + 1);
}

/* Finds the places that have a task or a note, counted from 1. They are few, however large the batch is. */
static void kept_find(const struct places *p, struct bits *ret) {
    const struct framework *f = state_framework(p->state, p->batch->framework);
    for (const struct task *t = framework_completed_first(f); t; t = framework_completed_after(f, t))
        kept_add(p, t, ret);
    for (uint64_t number = 0; (number = bits_next(&p->batch->tasks, number));)
        kept_add(p, state_task(p->state, number), ret);
    for (size_t i = 0; i < p->note_count; i++)
        (void)bits_add(ret, (uint64_t)p->notes[i]->place + 1);
}

static uint32_t asked_next(const struct question *q, const struct batch *batch, const struct bits *kept,
                           uint32_t from) {
    uint64_t next = bits_next(kept, from);
    if (q->batch.state == TASKS_KEPT) return next ? (uint32_t)(next - 1) : BATCH_NO_PLACE;
    if (from >= batch->count) return BATCH_NO_PLACE;
    return q->batch.state ? batch_place_next(batch, (enum place_state)(q->batch.state - 1), from) : from;
}

void batch_tasks_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct batch *batch = batch_in_sight(view->state, view->caller, q->batch.number);
    struct places places;
    if (!batch) return;
    places_init(&places, view, batch);
    struct bits kept = {0};
    if (q->batch.state == TASKS_KEPT) kept_find(&places, &kept);
    uint32_t place = asked_next(q, batch, &kept, q->batch.place);
    member_array(w, "tasks");
    for (uint64_t n = 0; n < q->limit && place != BATCH_NO_PLACE && view_goes_on(view, w); n++) {
        task_write(w, &places, place);
        place = asked_next(q, batch, &kept, place + 1);
    }
    json_end_array(w);
    if (place != BATCH_NO_PLACE) member_u64(w, "next", batch_index(batch, place));
    bits_clear(&kept);
}

/* ---- failures by their cause ---- */

struct group {
    uint32_t cause, count, left_out, range_count;
    struct {
        uint32_t first, last;
    } ranges[RANGES_MAX]; /* of indices */
};

static void group_add(struct group *g, uint32_t index) {
    g->count++;
    if (g->range_count && g->ranges[g->range_count - 1].last + 1 == index) {
        g->ranges[g->range_count - 1].last = index;
    } else if (g->range_count < RANGES_MAX) {
        g->ranges[g->range_count].first = g->ranges[g->range_count].last = index;
        g->range_count++;
    } else {
        g->left_out++;
    }
}

/* The members of a gang that were only ended with another come last, however many they are. */
static int group_order(const void *left, const void *right) {
    const struct group *a = *(const struct group *const *)left, *b = *(const struct group *const *)right;
    if (!a || !b) return !a - !b;
    uint32_t x = a->cause == CAUSE_GANG ? 0 : a->count, y = b->cause == CAUSE_GANG ? 0 : b->count;
    return x != y ? (x < y) - (x > y) : (a->cause > b->cause) - (a->cause < b->cause);
}

static void group_write(struct json_writer *w, const struct places *p, const struct group *g) {
    struct buf indices;
    unsigned examples = 0;
    buf_init(&indices, (size_t)RANGES_MAX * RANGE_BYTES);
    for (uint32_t i = 0; i < g->range_count; i++) {
        (void)buf_printf(&indices, "%s%" PRIu32, i ? "," : "", g->ranges[i].first);
        if (g->ranges[i].last > g->ranges[i].first) (void)buf_printf(&indices, "-%" PRIu32, g->ranges[i].last);
    }
    json_begin_object(w);
    member_string(w, "cause", batch_cause_text(g->cause, (char[BATCH_CAUSE_BYTES]){0}));
    member_u64(w, "count", g->count);
    member_text(w, "indices", &indices);
    member_u64(w, "left_out", g->left_out);
    member_array(w, "examples");
    for (size_t i = 0; i < p->note_count && examples < EXAMPLES_MAX; i++)
        if (p->notes[i]->cause == g->cause) task_write(w, p, p->notes[i]->place), examples++;
    if (!examples) task_write(w, p, batch_place(p->batch, g->ranges[0].first));
    json_end_array(w);
    json_end_object(w);
    buf_done(&indices);
}

void batch_failures_write(struct json_writer *w, const struct view *view, const struct batch *batch) {
    struct group *groups[BATCH_CAUSES] = {0};
    struct places places;
    for (uint32_t at = 0; at < batch->count && (at = batch_place_next(batch, PLACE_FAILED, at)) != BATCH_NO_PLACE;
         at++) {
        uint32_t cause = batch_cell(batch, at).cause;
        if (!groups[cause] && !(groups[cause] = calloc(1, sizeof **groups))) {
            view_fail(w);
            break;
        }
        groups[cause]->cause = cause;
        group_add(groups[cause], batch_index(batch, at));
    }
    qsort(groups, BATCH_CAUSES, sizeof *groups, group_order);
    places_init(&places, view, batch);
    member_array(w, "failures");
    for (size_t i = 0; i < BATCH_CAUSES; i++) {
        if (groups[i] && view_goes_on(view, w)) group_write(w, &places, groups[i]);
        free(groups[i]);
    }
    json_end_array(w);
}

void batch_losses_write(struct json_writer *w, const struct view *view, const struct batch *batch) {
    member_array(w, "lost");
    for (const struct batch_note *n = NULL; view_goes_on(view, w) && (n = batch_note_after(view->state, batch, n));) {
        if (n->cause) continue;
        json_begin_object(w);
        member_u64(w, "index", batch_index(batch, n->place));
        attempt_write(w, batch, n->place, n->attempt);
        member_string(w, "machine", n->machine);
        member_u64(w, "wall_ms", n->wall_ms);
        json_end_object(w);
    }
    json_end_array(w);
}

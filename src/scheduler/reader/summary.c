/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/summary.h"

#include <stdlib.h>
#include <string.h>

#include "scheduler/reader/legacy.h"

/* One task. An agent's record does not list its completed tasks, so all tasks are sorted by whose they are. */
struct mark {
    uint32_t owner, other; /* numbers of its agent and its framework, or the other way round */
    uint8_t state;
};

struct marks {
    struct mark *items;
    size_t count, at;
    bool by_agent;
};

static int mark_order(const void *a, const void *b) {
    const struct mark *x = a, *y = b;
    if (x->owner != y->owner) return x->owner < y->owner ? -1 : 1;
    return (x->other > y->other) - (x->other < y->other);
}

static void marks_fill(struct marks *m, const struct view *view, bool by_agent) {
    *m = (struct marks){.items = m->items, .by_agent = by_agent};
    for (const struct task *t = NULL; (t = state_task_next(view->state, t ? t->number : 0));)
        if (caller_sees_task(view->caller, view->state, t))
            m->items[m->count++] = by_agent ? (struct mark){t->agent, t->framework, t->state}
                                            : (struct mark){t->framework, t->agent, t->state};
    qsort(m->items, m->count, sizeof *m->items, mark_order);
}

static void counts_write(struct json_writer *w, const struct mark *marks, size_t n) {
    static const uint32_t shown[] = {TASK_STAGING, TASK_STARTING, TASK_RUNNING, TASK_KILLING, TASK_FINISHED,
                                     TASK_KILLED,  TASK_FAILED,   TASK_LOST,    TASK_ERROR,   TASK_UNREACHABLE};
    uint64_t counts[TASK_UNKNOWN + 1] = {0};
    for (size_t i = 0; i < n; i++)
        counts[marks[i].state]++;
    for (size_t i = 0; i < sizeof shown / sizeof *shown; i++)
        member_u64(w, task_state_name(shown[i]), counts[shown[i]]);
}

static void other_write(struct json_writer *w, const struct state *state, const struct marks *m, uint32_t number) {
    const struct framework *f = m->by_agent ? state_framework(state, number) : NULL;
    const struct agent *agent = m->by_agent ? NULL : state_agent(state, number);
    if (f && f->status != FRAMEWORK_REMOVED) json_string(w, f->id);
    if (agent) json_string(w, agent->id);
}

/* Owners must come in the order of their numbers. */
static void owner_write(struct json_writer *w, const struct state *state, struct marks *m, uint32_t owner) {
    while (m->at < m->count && m->items[m->at].owner < owner)
        m->at++;
    size_t begin = m->at;
    member_array(w, m->by_agent ? "framework_ids" : "slave_ids");
    for (; m->at < m->count && m->items[m->at].owner == owner; m->at++)
        if (m->at == begin || m->items[m->at].other != m->items[m->at - 1].other)
            other_write(w, state, m, m->items[m->at].other);
    json_end_array(w);
    counts_write(w, m->items + begin, m->at - begin);
}

static void slaves_write(struct json_writer *w, const struct question *q, const struct view *view, struct marks *m) {
    marks_fill(m, view, true);
    member_array(w, "slaves");
    for (const struct agent *a = NULL;
         view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (agent_given_up(a) || a->down || (q->by_agent && strcmp(q->agent, a->id) != 0)) continue;
        json_begin_object(w);
        legacy_slave_summary(w, view, a);
        owner_write(w, view->state, m, a->number);
        json_end_object(w);
    }
    json_end_array(w);
}

static void frameworks_write(struct json_writer *w, const struct view *view, struct marks *m) {
    marks_fill(m, view, false);
    member_array(w, "frameworks");
    for (const struct framework *f = NULL;
         view_goes_on(view, w) && (f = state_framework_next(view->state, f ? f->number : 0));) {
        if (f->status == FRAMEWORK_REMOVED || !caller_sees_framework(view->caller, f)) continue;
        json_begin_object(w);
        legacy_framework_summary(w, view, f);
        owner_write(w, view->state, m, f->number);
        json_end_object(w);
    }
    json_end_array(w);
}

void summary_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct state_counts counts;
    state_counts(view->state, &counts);
    struct marks marks = {.items = calloc(counts.tasks_live + counts.tasks_completed + 1, sizeof *marks.items)};
    if (!marks.items) {
        view_fail(w);
        return;
    }
    member_string(w, "hostname", view->soft->hostname);
    member_string(w, "cluster", state_cluster_name(view->state));
    slaves_write(w, q, view, &marks);
    member_array(w, "recovered_slaves");
    json_end_array(w);
    frameworks_write(w, view, &marks);
    member_object(w, "task_counts");
    counts_write(w, marks.items, marks.count);
    json_end_object(w);
    free(marks.items);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/points_report.h"

#include <stdlib.h>
#include <string.h>

#include "base/bits.h"
#include "scheduler/state/points/mirrors.h"
#include "wire/protobuf.h"

#define REPORT_ARENA_MAX (16u << 20)
#define REPORT_LIST_MAX  CONCLAVE__POINT_LINK__REPORT__LIMIT__POINTS_MAX

static int age_compare(const void *a, const void *b) {
    const Conclave__Points__Point *x = *(Conclave__Points__Point *const *)a, *y = *(Conclave__Points__Point *const *)b;
    if (x->wall_ms != y->wall_ms) return x->wall_ms < y->wall_ms ? -1 : 1;
    return (x->id > y->id) - (x->id < y->id);
}

/* A newer agent may send fields that the log must not contain. */
static void unknown_fields_drop(Conclave__Points__Point *point) {
    point->base.n_unknown_fields = 0;
    point->has_stored_wall_ms = false;
    if (!point->origin) return;
    point->origin->base.n_unknown_fields = 0;
    for (size_t i = 0; i < point->origin->n_writers; i++)
        point->origin->writers[i]->base.n_unknown_fields = 0;
}

struct points_report *points_report_parse(const uint8_t *data, size_t len) {
    struct points_report *report = calloc(1, sizeof *report);
    size_t valid = 0;
    if (!report) return NULL;
    arena_init(&report->arena, REPORT_ARENA_MAX);
    ProtobufCMessage *parsed = NULL;
    int rc = protobuf_parse(&conclave__point_link__report__descriptor, data, len, 0, &report->arena, &parsed, NULL);
    Conclave__PointLink__Report *m = (Conclave__PointLink__Report *)parsed;
    if (rc || m->n_points > REPORT_LIST_MAX || m->n_jobs > REPORT_LIST_MAX || m->n_evicted > REPORT_LIST_MAX ||
        m->n_leaving > REPORT_LIST_MAX || m->n_mirrors > REPORT_LIST_MAX) {
        points_report_free(report);
        return NULL;
    }
    for (size_t i = 0; i < m->n_points; i++) {
        unknown_fields_drop(m->points[i]);
        if (point_report_valid(m->points[i])) m->points[valid++] = m->points[i];
    }
    m->n_points = valid;
    if (valid) qsort(m->points, valid, sizeof(void *), age_compare);
    report->message = m;
    return report;
}

void points_report_free(struct points_report *report) {
    if (!report) return;
    arena_done(&report->arena);
    free(report);
}

static bool was_evicted(const Conclave__PointLink__Report *report, const struct point *point) {
    for (size_t i = 0; i < report->n_evicted; i++)
        if (report->evicted[i] == point->id) return true;
    return false;
}

static void eviction_add(const struct point *point, struct arena *arena, Conclave__Log__PointInventory *ret) {
    Conclave__Points__Point *entry = ARENA_MESSAGE(arena, Conclave__Points__Point, CONCLAVE__POINTS__POINT__INIT);
    if (!entry) return;
    entry->id = point->id;
    entry->kind = (Conclave__Points__Kind)point->kind;
    entry->cause = (Conclave__Points__Cause)point->cause;
    entry->role = point->role;
    entry->volume = point->name;
    entry->wall_ms = point->wall_ms;
    ret->evicted[ret->n_evicted++] = entry;
}

/* ---- mirrors ---- */

static const Conclave__PointLink__MirrorProgress *progress_find(const Conclave__PointLink__Report *m, uint64_t id) {
    for (size_t i = 0; i < m->n_mirrors; i++)
        if (m->mirrors[i]->point == id) return m->mirrors[i];
    return NULL;
}

/* Until the target of a move has seen its order, it may evict the data as a duplicate. */
static bool is_unconfirmed_move(const Conclave__PointLink__Report *m, const struct state *state,
                                const struct agent *agent, const struct point *point) {
    const struct mirror *mirror = point ? point_mirror_at(state, point, agent->uuid) : NULL;
    return mirror && mirror->phase == MIRROR_MOVING && !progress_find(m, point->id);
}

static bool has_room(const Conclave__Log__PointInventory *news) {
    return news->n_leaving + news->n_staying + news->n_failures < COMMAND_POINTS_MAX;
}

static void leaving_add(const Conclave__PointLink__Report *m, const struct state *state, const struct agent *agent,
                        Conclave__Log__PointInventory *ret) {
    struct bits listed = {0};
    for (size_t i = 0; i < m->n_leaving; i++) {
        const struct point *p = state_point(state, m->leaving[i]);
        if (p && bits_add(&listed, p->number) && point_agent(state, p) == agent && !p->leaving && has_room(ret))
            ret->leaving[ret->n_leaving++] = p->id;
    }
    for (const struct point *p = NULL; has_room(ret) && (p = point_of_agent_after(state, agent, p));)
        if (p->leaving && !bits_has(&listed, p->number)) ret->staying[ret->n_staying++] = p->id;
    bits_clear(&listed);
}

static void failure_add(const Conclave__PointLink__Report *m, const struct mirror *mirror, struct arena *arena,
                        Conclave__Log__PointInventory *ret) {
    const Conclave__PointLink__MirrorProgress *progress = *mirror->error ? NULL : progress_find(m, mirror->point);
    if (!progress || !progress->error || !*progress->error || strlen(progress->error) > MIRROR_ERROR_MAX) return;
    Conclave__Log__MirrorFailure *failure =
        ARENA_MESSAGE(arena, Conclave__Log__MirrorFailure, CONCLAVE__LOG__MIRROR_FAILURE__INIT);
    if (!failure) return;
    failure->point = mirror->point;
    failure->error = progress->error;
    ret->failures[ret->n_failures++] = failure;
}

/* `listed` has the numbers of the reported points. */
static void mirror_news_add(const Conclave__PointLink__Report *m, const struct state *state, const struct agent *agent,
                            const struct bits *listed, struct arena *arena, Conclave__Log__PointInventory *ret) {
    ret->leaving = arena_alloc(arena, COMMAND_POINTS_MAX * sizeof *ret->leaving);
    ret->staying = arena_alloc(arena, COMMAND_POINTS_MAX * sizeof *ret->staying);
    ret->failures = arena_alloc(arena, COMMAND_POINTS_MAX * sizeof(void *));
    if (!ret->leaving || !ret->staying || !ret->failures) return;
    leaving_add(m, state, agent, ret);
    for (const struct mirror *mirror = NULL; (mirror = agent_mirror_after(state, agent, mirror));) {
        if (bits_has(listed, state_point(state, mirror->point)->number)) continue;
        if (mirror_is_pending(mirror) && has_room(ret)) failure_add(m, mirror, arena, ret);
        if (!mirror_is_pending(mirror) && !m->incomplete && ret->n_absent < COMMAND_POINTS_MAX)
            ret->absent[ret->n_absent++] = mirror->point;
    }
}

/* ---- the news ---- */

bool points_news_is_empty(const Conclave__Log__PointInventory *news) {
    return !news->n_found && !news->n_absent && !news->n_leaving && !news->n_staying && !news->n_failures;
}

bool points_report_news(const struct points_report *report, const struct state *state, const struct agent *agent,
                        struct arena *arena, Conclave__Log__PointInventory *ret) {
    const Conclave__PointLink__Report *m = report->message;
    struct bits listed = {0};
    conclave__log__point_inventory__init(ret);
    ret->agent = agent->number;
    ret->registered = agent->registered;
    ret->found = arena_alloc(arena, COMMAND_POINTS_MAX * sizeof(void *));
    ret->evicted = arena_alloc(arena, COMMAND_POINTS_MAX * sizeof(void *));
    ret->absent = arena_alloc(arena, COMMAND_POINTS_MAX * sizeof *ret->absent);
    if (!ret->found || !ret->evicted || !ret->absent) return false;
    for (size_t i = 0; i < m->n_points; i++) {
        const struct point *known = state_point(state, m->points[i]->id);
        if (known && !bits_add(&listed, known->number)) continue; /* two entries would overwrite each other forever */
        if (is_unconfirmed_move(m, state, agent, known)) continue;
        if (ret->n_found < COMMAND_POINTS_MAX && point_report_is_news(state, agent, m->points[i]))
            ret->found[ret->n_found++] = m->points[i];
    }
    for (const struct point *p = NULL;
         ret->n_absent < COMMAND_POINTS_MAX && (p = point_of_agent_after(state, agent, p));) {
        if (bits_has(&listed, p->number)) continue;
        bool evicted = was_evicted(m, p);
        if (evicted || !m->incomplete) ret->absent[ret->n_absent++] = p->id;
        if (evicted) eviction_add(p, arena, ret);
    }
    if (state_keeps_mirrors(state)) mirror_news_add(m, state, agent, &listed, arena, ret);
    bits_clear(&listed);
    return !arena->error;
}

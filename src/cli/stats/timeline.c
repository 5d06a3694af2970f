/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/stats/timeline.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "base/clock.h"

#define MARKS_MAX          4096
#define INCIDENTS_MAX      1000
#define VOLUMES_MAX        16
#define MISSING_SHOWN      5
#define GAP_TOLERANCE_MS   (UINT64_C(2) * USAGE_INTERVAL_MS) /* A restart of an agent loses up to two samples. */
#define RESTART_SETTLES_MS 120000 /* Copies that start this soon after a deployment belong to it. */

struct reader {
    struct service_client *c;
    const struct subject *subject;
    const struct usage *usage;
    struct timeline *timeline;
    bool *is_involved; /* for each machine: it has data of the subject */
    bool *has_failed;  /* for each machine: an incident names it */
};

bool mark_overlaps(const struct mark *mark, uint64_t since_ms, uint64_t until_ms) {
    return mark->begun_ms < until_ms && (mark->ended_ms > since_ms || mark->begun_ms >= since_ms);
}

const char *mark_kind_name(enum mark_kind kind) {
    static const char *const names[] = {"restart", "backup", "snapshot", "deployment", "gap", "incident"};
    return names[kind];
}

const char *second_text(uint64_t wall_ms, char ret[32]) {
    (void)wall_text(wall_ms, ret);
    char *fraction = strchr(ret, '.');
    if (fraction) memcpy(fraction, "Z", sizeof "Z");
    return ret;
}

static void mark_add(const struct reader *r, struct mark mark) {
    const struct time_range *range = &r->usage->range;
    mark.ended_ms = MAX(mark.ended_ms, mark.begun_ms);
    if (r->timeline->count < MARKS_MAX && mark_overlaps(&mark, range->since_ms, step_start(range, range->steps)))
        r->timeline->marks[r->timeline->count++] = mark;
}

/* ---- from the replicated state ---- */

static void changes_add(const struct reader *r) {
    const ServiceView *view = r->subject->view;
    for (size_t i = 0; view && i < view->n_changes; i++) {
        const Conclave__Catalog__PastChange *change = view->changes[i];
        const char *by = change->user && *change->user != '(' ? usage_text(r->c, " by %s", change->user) : "";
        struct mark mark = {.kind = MARK_DEPLOYMENT, .begun_ms = change->wall_ms};
        mark.is_release = !strcmp(change->action, "update") || !strcmp(change->action, "rollback");
        if (mark.is_release)
            mark.text = usage_text(r->c, "%s to version %" PRIu64 "%s", change->action, change->version, by);
        else if (strcmp(change->action, "scale") == 0)
            mark.text = usage_text(r->c, "scale to %" PRIu32 "%s", change->count, by);
        else
            mark.text = usage_text(r->c, "%s%s", change->action, by);
        if (strcmp(change->action, "restart") == 0) mark.kind = MARK_RESTART;
        mark_add(r, mark);
    }
}

static void points_add(const struct reader *r, const Conclave__PointApi__Points *list) {
    char pause[32];
    for (size_t i = 0; list && i < list->n_points; i++) {
        const Conclave__PointApi__Point *p = list->points[i];
        const bool is_backup = strcmp(p->kind, "backup") == 0;
        if (!is_backup && strcmp(p->kind, "snapshot") != 0) continue;
        struct mark mark = {.kind = is_backup ? MARK_BACKUP : MARK_SNAPSHOT, .begun_ms = p->created_wall_ms};
        mark.text = usage_text(r->c, "%s of volume %s", p->kind, p->volume);
        if (p->pause_us >= 1000)
            mark.text = usage_text(r->c, "%s, which paused its writers for %s", mark.text,
                                   duration_text((int64_t)(p->pause_us / 1000), pause));
        mark_add(r, mark);
    }
}

static void restore_points_add(const struct reader *r) {
    const Conclave__Catalog__Volumes *volumes = NULL;
    const Conclave__PointApi__Points *points = NULL;
    if (r->subject->machine) {
        if (service_get(r->c, API(list_restore_points, &points, .machine = r->subject->machine->id)) == 0)
            points_add(r, points);
        return;
    }
    if (!r->subject->view || service_get(r->c, API(list_volumes, &volumes, .service = r->subject->service))) return;
    for (size_t i = 0; i < volumes->n_volumes && i < VOLUMES_MAX; i++) {
        const Conclave__Catalog__Volume *volume = volumes->volumes[i];
        bool is_repeated = false;
        for (size_t k = 0; k < i; k++)
            is_repeated |= strcmp(volumes->volumes[k]->name, volume->name) == 0;
        if (!is_repeated &&
            service_get(r->c, API(list_restore_points, &points, .name = volume->name, .role = volume->role)) == 0)
            points_add(r, points);
    }
}

/* A machine that does not answer cannot say whether it ran the service. That only sets mark->hides_data. */
static bool entry_concerns(const struct reader *r, const Conclave__IncidentApi__Entry *entry, struct mark *mark) {
    bool concerns = r->subject->service && (!strcmp(entry->kind, "service") || !strcmp(entry->kind, "job")) &&
                    strcmp(entry->name, r->subject->service) == 0;
    if (strcmp(entry->kind, "machine") != 0 || !entry->machine) return concerns;
    for (size_t i = 0; i < r->usage->machine_count; i++) {
        const struct usage_machine *machine = &r->usage->machines[i];
        if (strcmp(machine->agent->hostname, entry->machine) != 0) continue;
        r->has_failed[i] = true;
        mark->hides_data |= !machine->history;
        concerns |= r->is_involved[i] || !r->subject->service;
    }
    return concerns;
}

static void incidents_add(const struct reader *r) {
    const Conclave__IncidentApi__Incidents *list = NULL;
    const uint64_t since_ms = r->usage->range.since_ms;
    if (service_get(r->c, API(list_incidents, &list, .since_wall_ms = since_ms, .limit = INCIDENTS_MAX))) return;
    for (size_t i = 0; i < list->n_incidents; i++) {
        const Conclave__IncidentApi__Incident *incident = list->incidents[i];
        struct mark mark = {.kind = MARK_INCIDENT,
                            .begun_ms = incident->begun_wall_ms,
                            .ended_ms = incident->begun_wall_ms + incident->duration_ms};
        bool concerns = !r->subject->service && !r->subject->machine;
        for (size_t k = 0; k < incident->n_timeline; k++)
            concerns |= entry_concerns(r, incident->timeline[k], &mark);
        if (!concerns && !mark.hides_data) continue;
        mark.is_unconfirmed = !concerns;
        mark.hides_data &= concerns;
        mark.text = usage_text(r->c, "incident %" PRIu64 ": %s", incident->id, incident->summary);
        mark_add(r, mark);
    }
}

/* ---- from the usage history ---- */

static bool follows_change(const struct reader *r, uint64_t since_ms, uint64_t until_ms) {
    const ServiceView *view = r->subject->view;
    for (size_t i = 0; view && i < view->n_changes; i++)
        if (view->changes[i]->wall_ms < until_ms && view->changes[i]->wall_ms + RESTART_SETTLES_MS > since_ms)
            return true;
    return false;
}

static void restarts_add(const struct reader *r) {
    const struct time_range *range = &r->usage->range;
    if (!r->subject->service || (r->subject->view && r->subject->view->services[0]->job)) return;
    const struct usage_series sum = usage_sum(r->c, r->usage, NULL, "service", r->subject->role, r->subject->service);
    double starts = 0; /* Steps that are shorter than a stored sample each get a fraction of it. */
    for (size_t step = 0; step < range->steps; step++) {
        starts += series_total(&sum, USAGE_STARTS, step, step + 1);
        if (starts < 0.9) continue;
        if (!follows_change(r, step_start(range, step), step_start(range, step + 1)))
            mark_add(r, (struct mark){.kind = MARK_RESTART,
                                      .begun_ms = step_start(range, step),
                                      .text = usage_text(r->c, "%.0f %s started", starts,
                                                         starts < 1.5 ? "copy was" : "copies were")});
        starts = 0;
    }
}

/* Time before the machine's first sample, or after the newest one that can exist, is no gap. */
static uint64_t unmeasured_ms(const struct time_range *range, const Conclave__History__History *history, size_t step) {
    const uint64_t now_ms = clock_wall_ms() - GAP_TOLERANCE_MS;
    const uint64_t since_ms = MAX(step_start(range, step), history->first_wall_ms);
    const uint64_t until_ms = MIN(step_start(range, step + 1), now_ms), covered_ms = history->covered_ms[step];
    if (!history->has_first_wall_ms || since_ms + covered_ms >= until_ms) return 0;
    return until_ms - since_ms - covered_ms;
}

/* For a service, only a gap that interrupts its own data counts. */
static void gaps_add(const struct reader *r, size_t index) {
    const struct usage_machine *machine = &r->usage->machines[index];
    const struct time_range *range = &r->usage->range;
    const char *service = r->subject->service;
    const struct usage_series own =
        usage_sum(r->c, r->usage, machine, service ? "service" : "machine", r->subject->role, service);
    char length[32];
    r->is_involved[index] = !service || !series_is_empty(&own);
    for (size_t first = 0, end; first < range->steps; first = end + 1) {
        uint64_t total_ms = 0;
        for (end = first; end < range->steps && unmeasured_ms(range, machine->history, end) >= USAGE_INTERVAL_MS / 2;
             end++)
            total_ms += unmeasured_ms(range, machine->history, end);
        if (total_ms <= GAP_TOLERANCE_MS) continue;
        const size_t from = first > 0 ? first - 1 : 0;
        if (service && series_total(&own, USAGE_COPIES, from, end) + series_total(&own, USAGE_REQUESTS, from, end) == 0)
            continue;
        mark_add(r, (struct mark){.kind = MARK_GAP,
                                  .begun_ms = step_start(range, first),
                                  .ended_ms = step_start(range, end),
                                  .text = usage_text(r->c, "%s recorded nothing for %s", machine->agent->hostname,
                                                     duration_text((int64_t)total_ms, length)),
                                  .hides_data = true});
    }
}

static int mark_order(const void *a, const void *b) {
    const struct mark *x = a, *y = b;
    if (x->begun_ms != y->begun_ms) return x->begun_ms < y->begun_ms ? -1 : 1;
    return strcmp(x->text, y->text);
}

void timeline_read(struct service_client *c, const struct subject *subject, const struct usage *usage,
                   struct timeline *ret) {
    struct reader r = {.c = c, .subject = subject, .usage = usage, .timeline = ret};
    r.is_involved = usage_alloc(c, usage->machine_count, sizeof *r.is_involved);
    r.has_failed = usage_alloc(c, usage->machine_count, sizeof *r.has_failed);
    *ret = (struct timeline){0};
    ret->marks = usage_alloc(c, MARKS_MAX, sizeof *ret->marks);
    ret->missing = usage_alloc(c, usage->machine_count, sizeof(const struct usage_machine *));
    for (size_t i = 0; i < usage->machine_count; i++)
        if (usage->machines[i].history) gaps_add(&r, i);
    incidents_add(&r);
    changes_add(&r);
    restore_points_add(&r);
    restarts_add(&r);
    qsort(ret->marks, ret->count, sizeof *ret->marks, mark_order);
    /* A machine that has left the cluster matters only while the range includes its failure. */
    for (size_t i = 0; i < usage->machine_count; i++) {
        const bool is_member = agent_is_member(usage->machines[i].agent);
        if (!usage->machines[i].history && (is_member || r.has_failed[i]))
            ret->missing[ret->missing_count++] = &usage->machines[i];
    }
}

void timeline_print_missing(const struct timeline *timeline) {
    char line[512];
    if (timeline->missing_count > 0) printf("\n");
    for (size_t i = 0; i < timeline->missing_count && i < MISSING_SHOWN; i++) {
        (void)snprintf(line, sizeof line, "These figures lack all data from %.100s: %.300s.",
                       timeline->missing[i]->agent->hostname, timeline->missing[i]->error);
        print_plain(line);
        printf("\n");
    }
    if (timeline->missing_count > MISSING_SHOWN)
        printf("They also lack the data of %zu more machines.\n", timeline->missing_count - MISSING_SHOWN);
}

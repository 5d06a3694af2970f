/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/volumes/point_rows.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/clock.h"
#include "scheduler/reader/volumes/volume_rows.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/earlier_backups.h"
#include "scheduler/state/points/evicted_points.h"
#include "scheduler/state/points/mirrors.h"
#include "wire/prometheus.h"

char *point_id_text(uint64_t id, char ret[POINT_ID_TEXT]) {
    (void)snprintf(ret, POINT_ID_TEXT, POINT_ID_FORMAT, id);
    return ret;
}

uint64_t point_id_parse(const char *text) {
    size_t len = strspn(text, "0123456789abcdefABCDEF");
    return text[len] || len >= POINT_ID_TEXT ? 0 : strtoull(text, NULL, 16);
}

const char *point_kind_word(const struct point *point) {
    if (point->kind == POINT_KIND(SNAPSHOT)) return "snapshot";
    if (point_is_backup(point)) return "backup";
    return point->kind == POINT_KIND(TRASH) ? "trash" : "replaced";
}

static const char *cause_word(const struct point *point) {
    static const char *const words[] = {"unknown",
                                        [POINT_CAUSE(MANUAL)] = "manual",
                                        [POINT_CAUSE(SCHEDULE)] = "schedule",
                                        [POINT_CAUSE(DEPLOYMENT)] = "deployment",
                                        [POINT_CAUSE(EXPORT)] = "export",
                                        [POINT_CAUSE(REMOVAL)] = "removal",
                                        [POINT_CAUSE(CONVERSION)] = "conversion",
                                        [POINT_CAUSE(RESTORE)] = "restore"};
    if (point->cause == POINT_CAUSE(REMOVAL) && point->kind == POINT_KIND(REPLACED)) return "choice";
    /* Only current data has an origin. Any other is restored only on request. */
    if (point->cause == POINT_CAUSE(REMOVAL) && !point->has_origin) return "leftover";
    return words[point->cause < ARRAY_SIZE(words) ? point->cause : 0];
}

static const char *state_word(const struct point *point, const struct agent *agent) {
    if (point->removing) return "removing";
    if (point->damaged) return "damaged";
    if (point_is_backup(point)) return "available";
    return agent && agent->status == AGENT_ACTIVE ? "available" : "unreachable";
}

/* ---- rows ---- */

static const char *mirror_word(const struct mirror *mirror, const struct agent *agent) {
    if (mirror->phase == MIRROR_REMOVING) return "removing";
    if (!agent || agent->status != AGENT_ACTIVE) return "unreachable";
    if (mirror->phase == MIRROR_STORED) return "available";
    return *mirror->error ? "failing" : "copying";
}

static void mirrors_write(struct json_writer *w, const struct state *state, const struct point *point) {
    if (!point_mirror_after(state, point, NULL)) return;
    member_array(w, "mirrors");
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));) {
        const struct agent *agent = mirror_agent(state, m);
        json_begin_object(w);
        member_string(w, "machine", agent ? agent->hostname : m->machine);
        member_string(w, "state", mirror_word(m, agent));
        if (*m->error) member_string(w, "error", m->error);
        json_end_object(w);
    }
    json_end_array(w);
}

static void row_write(struct json_writer *w, const struct view *view, const struct point *point) {
    const struct agent *agent = point_agent(view->state, point);
    const struct earlier_backups *earlier = point->earlier ? state_earlier_backups(view->state, point->earlier) : NULL;
    uint64_t expiry_ms = point_expiry_ms(view->state, point);
    if (earlier && !earlier_backups_are_kept(view->state, earlier)) expiry_ms = earlier->expires_ms;
    char id[POINT_ID_TEXT];
    json_begin_object(w);
    member_string(w, "id", point_id_text(point->id, id));
    member_string(w, "volume", point->name);
    member_string(w, "role", point->role);
    member_string(w, "kind", point_kind_word(point));
    member_string(w, "cause", cause_word(point));
    member_string(w, "state", state_word(point, agent));
    member_u64(w, "created_wall_ms", point->wall_ms);
    member_string(w, "machine", agent ? agent->hostname : point->machine);
    if (agent) member_string(w, "agent_id", agent->id);
    if (point->measured) member_u64(w, "bytes", point->bytes);
    if (point->measured && !point_is_backup(point)) member_u64(w, "own_bytes", point->own_bytes);
    if (point->kind == POINT_KIND(SNAPSHOT)) member_u64(w, "pause_us", point->pause_us);
    if (*point->stack) member_string(w, "stack", point->stack);
    if (point->revision) member_u64(w, "revision", point->revision);
    if (expiry_ms != UINT64_MAX)
        member_u64(w, "expires_wall_ms", time_add(clock_wall_ms(), view_ms_until(view, expiry_ms)));
    if (point->pinned) member_bool(w, "pinned", true);
    if (*point->label) member_string(w, "name", point->label);
    if (backup_is_held(view->state, point))
        member_u64(w, "held_until_wall_ms", time_add(clock_wall_ms(), view_ms_until(view, point->held_until_ms)));
    mirrors_write(w, view->state, point);
    if (point->leaving) member_bool(w, "disk_tight", true);
    if (backup_is_misdated(view->state, point, clock_wall_ms())) member_bool(w, "misdated", true);
    if (earlier) member_string(w, "key_generation", earlier->generation);
    json_end_object(w);
}

static bool is_selected(const struct question *q, const struct view *view, const struct point *point) {
    if (*q->volume && strcmp(q->volume, point->name) != 0) return false;
    if (*q->role && strcmp(q->role, point->role) != 0) return false;
    if (*q->source && strcmp(q->source, point->stack) != 0) return false;
    if (!question_finds(q, point->name) && !question_finds(q, point->machine)) return false;
    if (!caller_sees_role(view->caller, point->role)) return false;
    if (!q->by_agent) return true;
    const struct agent *agent = state_agent_by_uuid(view->state, point->moved_from);
    if (agent && match_agent(agent, q->agent) >= MATCH_HOST) return true;
    agent = point_agent(view->state, point);
    return agent ? match_agent(agent, q->agent) >= MATCH_HOST : !strcmp(point->machine, q->agent);
}

static int newest_first(const void *left, const void *right) {
    const struct point *a = *(const struct point *const *)left, *b = *(const struct point *const *)right;
    return point_is_newer(b, a) - point_is_newer(a, b);
}

/* The owner of a volume may not be allowed to see the cluster's alarms. */
static void evicted_write(struct json_writer *w, const struct question *q, const struct view *view) {
    char id[POINT_ID_TEXT];
    unsigned count = 0;
    for (const struct evicted_point *e = NULL; (e = state_evicted_point_next(view->state, e ? e->number : 0));) {
        if ((*q->volume && strcmp(q->volume, e->name) != 0) || (*q->role && strcmp(q->role, e->role) != 0)) continue;
        if (!caller_sees_role(view->caller, e->role) || !evicted_point_is_reported(view->state, e)) continue;
        if (count++ == 0) member_array(w, "evicted");
        json_begin_object(w);
        member_string(w, "id", point_id_text(e->id, id));
        member_string(w, "volume", e->name);
        member_string(w, "role", e->role);
        member_string(w, "machine", e->machine);
        json_end_object(w);
    }
    if (count) json_end_array(w);
}

void points_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct point **all = calloc(state_point_count(view->state) + 1, sizeof(const struct point *));
    struct page page = question_page(q);
    size_t count = 0;
    if (!all) {
        view_fail(w);
        return;
    }
    for (const struct point *p = NULL; (p = state_point_next(view->state, p ? p->number : 0));)
        if (is_selected(q, view, p)) all[count++] = p;
    qsort(all, count, sizeof(const struct point *), newest_first);
    member_array(w, "points");
    for (size_t i = 0; i < count && view_goes_on(view, w); i++)
        if (page_takes(&page)) row_write(w, view, all[i]);
    json_end_array(w);
    member_u64(w, "left_out", page.left_out);
    evicted_write(w, q, view);
    free(all);
}

/* ---- metrics ---- */

enum point_gauge { GAUGE_COUNT, GAUGE_DISK, GAUGE_AGE, GAUGE_SIZE, GAUGE_PAUSE, POINT_GAUGES };

static const struct {
    const char *name, *help;
} gauges[POINT_GAUGES] = {
    [GAUGE_COUNT] = {"conclave_volume_restore_points", "number of restore points, including those in the trash"},
    [GAUGE_DISK] = {"conclave_volume_restore_points_bytes", "disk space used by the volume's restore points"},
    [GAUGE_AGE] = {"conclave_volume_snapshot_age_seconds", "age of the volume's newest snapshot"},
    [GAUGE_SIZE] = {"conclave_volume_snapshot_size_bytes", "size of the files in the volume's newest snapshot"},
    [GAUGE_PAUSE] = {"conclave_volume_snapshot_pause_seconds", "how long the newest snapshot froze the writers"},
};

/* Summarizes the points of one role and name. Returns how many of the gauges have a value. */
static unsigned gauges_measure(const struct state *state, const struct point *first, double ret[POINT_GAUGES]) {
    const struct point *newest = NULL;
    uint64_t now_ms = clock_wall_ms();
    for (const struct point *p = first; p; p = point_of_name_after(state, p->role, p->name, p)) {
        ret[GAUGE_COUNT] += point_is_usable(p);
        if (!point_is_backup(p)) ret[GAUGE_DISK] += (double)p->own_bytes;
        if (p->kind == POINT_KIND(SNAPSHOT) && point_is_usable(p) && (!newest || point_is_newer(p, newest))) newest = p;
    }
    if (!newest) return GAUGE_AGE;
    ret[GAUGE_AGE] = now_ms > newest->wall_ms ? (double)(now_ms - newest->wall_ms) / 1e3 : 0;
    ret[GAUGE_SIZE] = (double)newest->bytes;
    ret[GAUGE_PAUSE] = (double)newest->pause_us / 1e6;
    return POINT_GAUGES;
}

void point_metrics_write(struct json_writer *w, const struct view *view) {
    const struct state *state = view->state;
    struct buf series;
    buf_init(&series, (size_t)5 * STATE_TEXT_MAX);
    for (unsigned g = 0; g < POINT_GAUGES; g++) {
        prometheus_put_head(w->out, gauges[g].name, "gauge", gauges[g].help);
        for (const struct point *p = NULL; view_goes_on(view, w) && (p = state_point_next(state, p ? p->number : 0));) {
            double values[POINT_GAUGES] = {0};
            if (p != point_of_name_after(state, p->role, p->name, NULL)) continue;
            if (!caller_sees_role(view->caller, p->role) || g >= gauges_measure(state, p, values)) continue;
            volume_series_begin(&series, gauges[g].name, p->role, p->name);
            if (buf_printf(&series, "}%c", '\0') == 0)
                prometheus_put(w->out, (const char *)series.data, NULL, NULL, values[g]);
        }
    }
    buf_done(&series);
}

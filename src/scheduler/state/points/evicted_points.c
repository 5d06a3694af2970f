/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/evicted_points.h"

#include <string.h>

#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/point_change.h"
#include "wire/replica.h"

const struct evicted_point *state_evicted_point_next(const struct state *state, uint64_t number) {
    return slab_next(&state->evicted_points, number + 1, &number);
}

bool evicted_point_is_reported(const struct state *state, const struct evicted_point *evicted) {
    return state_cluster_ms(state) < time_add(evicted->evicted_ms, EVICTED_POINT_ALERT_MS) &&
           !state_point(state, evicted->id);
}

/* A scheduled snapshot also makes room for its successor while that is being taken. */
static bool is_superseded(const struct state *state, const struct point *point) {
    if (point->cause != POINT_CAUSE(SCHEDULE)) return false;
    const struct volume *volume = point_volume(state, point);
    if (volume && volume_snapshot_job(state, volume)) return true;
    for (const struct point *p = point; (p = point_of_name_after(state, p->role, p->name, p));)
        if (p->cause == point->cause && point_is_usable(p) && uuid_same(p->mark, point->mark)) return true;
    return false;
}

bool point_is_only_copy(const struct state *state, const struct point *point) {
    if (!point_is_usable(point) || point_is_backup(point) || point->cause == POINT_CAUSE(EXPORT)) return false;
    return !point_is_mirrored(state, point) && !point_is_spare(state, point) && !is_superseded(state, point);
}

/* A role with many evictions replaces its own oldest record, so that it cannot hide those of others. */
static bool record_make_room(struct state *state, const char *role) {
    const struct evicted_point *oldest = NULL;
    unsigned count = 0;
    for (const struct evicted_point *e = NULL; (e = state_evicted_point_next(state, e ? e->number : 0));) {
        if (strcmp(e->role, role) != 0) continue;
        if (!oldest) oldest = e;
        count++;
    }
    if (count < EVICTED_POINTS_OF_ROLE_MAX)
        oldest = slab_count(&state->evicted_points) < EVICTED_POINTS_MAX ? NULL : state_evicted_point_next(state, 0);
    if (oldest && oldest->tally.touched) return false; /* This command has added it. */
    if (oldest) record_drop(state, RECORD_EVICTED_POINT, oldest->number);
    return true;
}

void evicted_point_add(struct state *state, const struct point *point) {
    if (!record_make_room(state, point->role)) return;
    struct evicted_point *evicted = record_put(state, RECORD_EVICTED_POINT, ++state->evicted_point_last);
    evicted->id = point->id;
    evicted->kind = point->kind;
    evicted->evicted_ms = state->cluster_ms;
    text_set(&evicted->role, point->role);
    text_set(&evicted->name, point->name);
    text_set(&evicted->machine, point->machine);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/lost_undos.h"

#include <string.h>

#include "base/slab.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/trashed_replicas.h"

static bool is_lost(const struct agent *candidate, const struct agent *agent, const char *zone) {
    return *zone ? !strcmp(candidate->zone, zone) : candidate == agent;
}

static bool survives(const struct state *state, const struct point *point, const struct agent *agent,
                     const char *zone) {
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));) {
        const struct agent *other = mirror_agent(state, m);
        if (mirror_has_data(state, m) && other->status == AGENT_ACTIVE && !is_lost(other, agent, zone)) return true;
    }
    return point_is_spare(state, point);
}

struct lost_undo {
    const char *volume, *role;
    uint32_t points;
};

struct lost_undos {
    struct slab_table of_volumes; /* by the number of the volume */
    struct slab_table of_trash;   /* by the number of a removed volume's trash entry */
};

static void point_count(struct slab_table *counts, uint64_t number, const struct point *point) {
    struct lost_undo *undo = slab_get(counts, number);
    if (!undo) undo = slab_put(counts, number);
    *undo = (struct lost_undo){point->name, point->role, undo->points + 1};
}

static void points_count(const struct view *view, const struct agent *agent, const char *zone, struct lost_undos *ret) {
    for (const struct point *p = NULL; (p = point_of_agent_after(view->state, agent, p));) {
        if (!point_is_usable(p) || !caller_sees_role(view->caller, p->role)) continue;
        if (survives(view->state, p, agent, zone)) continue;
        const struct volume *volume = point_mirrored_volume(view->state, p);
        if (volume) {
            point_count(&ret->of_volumes, volume->number, p);
            continue;
        }
        const struct point *trash = point_is_trashed_replica(p) ? p : point_mirrored_trash(view->state, p);
        if (trash) point_count(&ret->of_trash, trash->number, p);
    }
}

/* Frees the counts. */
static void counts_write(struct json_writer *w, struct slab_table *counts) {
    const struct lost_undo *undo;
    for (uint64_t number = 0; (undo = slab_next(counts, number, &number)); number++) {
        json_begin_object(w);
        member_string(w, "volume", undo->volume);
        member_string(w, "role", undo->role);
        member_u64(w, "points", undo->points);
        json_end_object(w);
    }
    slab_done(counts);
}

void lost_undos_write(struct json_writer *w, const struct view *view, const struct agent *agent, const char *zone) {
    struct lost_undos lost;
    slab_init(&lost.of_volumes, sizeof(struct lost_undo));
    slab_init(&lost.of_trash, sizeof(struct lost_undo));
    if (agent && !*zone) points_count(view, agent, zone, &lost);
    for (const struct agent *a = NULL; *zone && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (is_lost(a, NULL, zone)) points_count(view, a, zone, &lost);
    member_array(w, "lost_undos");
    counts_write(w, &lost.of_volumes);
    counts_write(w, &lost.of_trash);
    json_end_array(w);
}

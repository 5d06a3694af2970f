/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/lost_undos.h"

#include <string.h>

#include "base/slab.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/points/mirrors.h"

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

/* Adds to the counts by volume number. */
static void points_count(const struct view *view, const struct agent *agent, const char *zone,
                         struct slab_table *counts) {
    for (const struct point *p = NULL; (p = point_of_agent_after(view->state, agent, p));) {
        if (!point_is_usable(p) || !caller_sees_role(view->caller, p->role)) continue;
        const struct volume *volume = point_mirrored_volume(view->state, p);
        if (!volume || survives(view->state, p, agent, zone)) continue;
        uint32_t *count = slab_get(counts, volume->number);
        if (!count) count = slab_put(counts, volume->number);
        (*count)++;
    }
}

void lost_undos_write(struct json_writer *w, const struct view *view, const struct agent *agent, const char *zone) {
    struct slab_table counts;
    const uint32_t *count;
    slab_init(&counts, sizeof(uint64_t));
    if (agent && !*zone) points_count(view, agent, zone, &counts);
    for (const struct agent *a = NULL; *zone && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (is_lost(a, NULL, zone)) points_count(view, a, zone, &counts);
    member_array(w, "lost_undos");
    for (uint64_t number = 0; (count = slab_next(&counts, number, &number)); number++) {
        const struct volume *volume = state_volume(view->state, number);
        json_begin_object(w);
        member_string(w, "volume", volume->name);
        member_string(w, "role", volume->role);
        member_u64(w, "points", *count);
        json_end_object(w);
    }
    json_end_array(w);
    slab_done(&counts);
}

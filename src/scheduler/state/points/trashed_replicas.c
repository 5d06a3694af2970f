/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/points/trashed_replicas.h"

#include <string.h>

#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/volumes/replicas.h"

bool point_is_trashed_replica(const struct point *p) {
    return p->kind == POINT_KIND(TRASH) && p->cause == POINT_CAUSE(REMOVAL) && p->has_origin && p->replicated_bytes;
}

const struct point *trashed_replica_of(const struct state *state, const char *role, const char *name,
                                       const uint8_t mark[16]) {
    const struct point *newest = NULL;
    for (const struct point *p = NULL; (p = point_of_name_after(state, role, name, p));)
        if (point_is_trashed_replica(p) && uuid_same(p->mark, mark) && (!newest || point_is_newer(p, newest)))
            newest = p;
    return newest;
}

/* The writes that a choice has discarded have no origin, and therefore no `replicated_bytes`. */
bool point_is_of_replicated_volume(const struct point *p) {
    return p->replicated_bytes || (p->kind == POINT_KIND(REPLACED) && p->cause == POINT_CAUSE(REMOVAL));
}

const struct point *point_mirrored_trash(const struct state *state, const struct point *point) {
    if (!point_is_of_replicated_volume(point) || point_is_backup(point) || point->kind == POINT_KIND(TRASH))
        return NULL;
    if (point->cause == POINT_CAUSE(EXPORT)) return NULL;
    const struct point *trash = trashed_replica_of(state, point->role, point->name, point->mark);
    return trash && point_is_usable(trash) ? trash : NULL;
}

static bool is_stored_on(const struct state *state, const struct point *point, const struct agent *agent) {
    const struct mirror *mirror = point_mirror_at(state, point, agent->uuid);
    return point_is_usable(point) &&
           (uuid_same(point->home, agent->uuid) || (mirror && mirror_has_data(state, mirror)));
}

bool restore_may_reuse_image(const struct state *state, const struct volume_job_item *item) {
    const struct point *point = state_point(state, item->point);
    const struct volume *v = state_volume(state, item->volume);
    if (!state_keeps_replica_images(state) || !item->creates || !point || !v) return false;
    if (!point_is_trashed_replica(point) || strcmp(point->name, v->name) != 0) return false;
    if (volume_replicated(v) || volume_persistent(v) || v->phase != VOLUME_KEPT || v->made != VOLUME_UNMADE)
        return false;
    const struct agent *agent = volume_agent(state, v);
    const uint64_t size = point->replicated_bytes;
    if (!agent || !agent_replicates(agent) || !is_stored_on(state, point, agent)) return false;
    return size >= REPLICA_BYTES_LEAST && size <= REPLICA_BYTES_MOST &&
           state_replicated_count(state) < STATE_REPLICATED_MAX && !quota_replicated_full(state, v->role, size);
}

/* The primary's point disappears when its agent has taken the image, which may be before that side is promoted. */
uint64_t volume_trashed_image(const struct state *state, const struct volume *v, const struct agent *agent) {
    if (uuid_same(v->home, agent->uuid)) return v->primary_image;
    const struct point *point = v->secondary_image ? state_point(state, v->secondary_image) : NULL;
    return point && is_stored_on(state, point, agent) ? point->id : 0;
}

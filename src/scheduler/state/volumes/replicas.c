/* SPDX-License-Identifier: Apache-2.0
 * Everything that only reads what the state has of replicated volumes. */
#include "scheduler/state/volumes/replicas.h"

#include <stdio.h>

#include "scheduler/state/bounds.h"
#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/volume_change.h"

_Static_assert(CAPABILITY_REPLICATES == CONCLAVE__LINK__CAPABILITY__REPLICATES, "as in link.proto");
_Static_assert(CAPABILITY_SHARES_KERNEL == CONCLAVE__LINK__CAPABILITY__SHARES_KERNEL, "as in link.proto");

uint64_t state_replicated_count(const struct state *state) {
    return slab_count(&state->replicated);
}

const struct volume *state_replicated_next(const struct state *state, uint64_t number) {
    return slab_next(&state->replicated, number + 1, &number) ? state_volume(state, number) : NULL;
}

const struct volume *state_replicated_after(const struct state *state, const struct volume *volume) {
    return state_replicated_next(state, volume ? volume->number : 0);
}

const struct agent *volume_secondary(const struct state *state, const struct volume *volume) {
    return uuid_is_set(volume->secondary) ? state_agent_by_uuid(state, volume->secondary) : NULL;
}

const struct agent *volume_side_agent(const struct state *state, const struct volume *volume,
                                      enum replica_choice side) {
    if (side == CHOICE_PRIMARY) return volume_agent(state, volume);
    if (side == CHOICE_SECONDARY) return volume_secondary(state, volume);
    return uuid_is_set(volume->previous) ? state_agent_by_uuid(state, volume->previous) : NULL;
}

const struct volume *volume_standing_by(const struct state *state, const char *role, const char *name,
                                        const struct agent *agent) {
    const struct volume_list *family = state_replicated_count(state) ? state_family(state, role, name) : NULL;
    const struct volume *v = NULL;
    while (family && family->replicated && (v = family_after(family, v)) &&
           !(volume_replicated(v) && uuid_same(v->secondary, agent->uuid)))
        continue;
    return v;
}

bool volume_has_side_on(const struct volume *volume, const struct agent *agent) {
    return volume_replicated(volume) &&
           (uuid_same(volume->home, agent->uuid) || uuid_same(volume->secondary, agent->uuid));
}

bool agent_has_sides(const struct state *state, const struct agent *agent) {
    const struct volume *v = NULL;
    while ((v = state_replicated_after(state, v)) && !volume_has_side_on(v, agent))
        continue;
    return v != NULL;
}

bool state_tunnels_replicas(const struct state *state) {
    return state_config(state)->encryption && state_replicated_count(state) > 0;
}

/* ---- views ---- */

/* Restored masters may know only the directory that a move left behind before the volume became replicated. */
static bool is_predecessor(const struct state *state, const struct volume *v, const struct replica_view *view) {
    return state_config(state)->level >= REPLICA_ADOPT_LEVEL && (v->phase == VOLUME_LEFT || v->phase == VOLUME_MOVED) &&
           v->generation < view->generation;
}

const struct volume *volume_of_view(const struct state *state, const struct replica_view *view) {
    const struct volume_list *family = state_family(state, view->role, view->name);
    const struct volume *newest = NULL;
    for (const struct volume *v = NULL; (v = family_after(family, v));) {
        if (!uuid_same(v->mark, view->mark)) continue;
        if (volume_replicated(v)) return v;
        if (is_predecessor(state, v, view)) continue;
        if (!newest || v->generation > newest->generation) newest = v;
    }
    return newest;
}

uint64_t state_origin(const struct state *state) {
    uint8_t seed[32];
    memcpy(seed, state->cluster_id, 16);
    store_u64(seed + 16, state->began_ms);
    store_u64(seed + 24, state->incarnation);
    return hash64_of(seed, sizeof seed);
}

const uint8_t *volume_primary_at(const struct volume *v, uint64_t epoch) {
    const uint8_t *primary = NULL;
    for (size_t at = 0; epoch < v->epoch && at + PRIMARY_ENTRY_BYTES <= v->primaries.len; at += PRIMARY_ENTRY_BYTES)
        if (load_u64(v->primaries.data + at) <= epoch) primary = v->primaries.data + at + 8;
    return primary;
}

void volume_view(const struct state *state, const struct volume *v, struct replica_view *ret) {
    memset(ret, 0, sizeof *ret);
    (void)snprintf(ret->role, sizeof ret->role, "%s", v->role);
    (void)snprintf(ret->name, sizeof ret->name, "%s", v->name);
    memcpy(ret->mark, v->mark, sizeof ret->mark);
    memcpy(ret->primary, v->home, sizeof ret->primary);
    memcpy(ret->secondary, v->secondary, sizeof ret->secondary);
    ret->generation = v->generation;
    ret->epoch = v->epoch;
    ret->origin = state_origin(state);
    ret->size = v->size;
    ret->stage = (enum replica_stage)v->stage;
    ret->current = v->secondary_current;
}

/* Whether its agent has shown these masters the plain directory. Only its own side could say more. */
static bool is_seen_plain(const struct state *state, const struct volume *v) {
    const struct agent *agent = volume_agent(state, v);
    return agent && agent_keeps_volumes(agent) && v->found && !volume_broken(v);
}

bool view_fits_state(const struct state *state, const struct replica_view *view) {
    const struct volume *v = volume_of_view(state, view);
    const struct volume *there = state_volume_at(state, view->role, view->name, view->primary);
    if (there && there != v) return false;
    if (v && volume_replicated(v)) return v->unconfirmed && v->phase != VOLUME_REMOVING && v->epoch < view->epoch;
    if (state_replicated_count(state) >= STATE_REPLICATED_MAX) return false;
    if (!v)
        return state_volume_count(state) < STATE_VOLUMES_MAX &&
               !growth_refusal(state, NULL, bounds_count(RECORD_VOLUME, 1));
    return (v->phase == VOLUME_KEPT || v->phase == VOLUME_ASIDE) && !volume_persistent(v) && v->epoch < view->epoch &&
           !is_seen_plain(state, v);
}

bool view_is_news(const struct state *state, const struct replica_view *view) {
    return state_config(state)->level >= REPLICAS_LEVEL && view->origin != state_origin(state) &&
           view_fits_state(state, view);
}

/* ---- changing roles ---- */

bool replica_step_is_timely(const struct volume *volume, const Conclave__Log__ReplicaStep *step) {
    return step->epoch == volume->epoch;
}

bool volume_may_swap(const struct state *state, const struct volume *v) {
    return v->phase <= VOLUME_MOVING && v->secondary_current && !volume_blockers(v, VOLUME_TO_FAIL_OVER) &&
           volume_secondary(state, v) && !state_volume_at(state, v->role, v->name, v->secondary);
}

const struct volume *volume_swap_hindrance(const struct state *state, const struct volume *volume) {
    const struct volume *all[VOLUMES_MOVING_MAX];
    if (!volume_may_swap(state, volume)) return volume;
    uint32_t count = volume_companions(state, volume, all);
    for (uint32_t i = 0; i < count; i++)
        if (!volume_may_swap(state, all[i]) || !uuid_same(all[i]->secondary, volume->secondary)) return all[i];
    return count ? NULL : volume;
}

bool move_is_due(const struct state *state, uint64_t move) {
    for (const struct volume *v = NULL; state_replicated_count(state) && (v = state_moving_after(state, v));)
        if (v->move == move && volume_replicated(v) &&
            !(volume_may_swap(state, v) && uuid_same(v->secondary, v->target)))
            return false;
    return true;
}

/* ---- limits ---- */

uint64_t version_replicated_growth(const struct state *state, const struct version *version,
                                   const struct agent *agent) {
    const struct policy *policy = &version->policy;
    uint64_t growth = 0;
    for (uint32_t i = 0; agent_replicates(agent) && i < policy->mount_count; i++) {
        const struct spec_mount *mount = &policy->mounts[i];
        if (!mount->writes || !mount->replicated_bytes) continue;
        const struct volume *v = state_volume_at(state, service_role(state, state_service(state, version->service)),
                                                 mount->name, agent->uuid);
        uint64_t size = v ? volume_size_wanted(v) : 0;
        if (mount->replicated_bytes > size) growth += mount->replicated_bytes - size;
    }
    return growth;
}

const char *replication_state_name(const struct volume *v) {
    if (v->unconfirmed) return "unconfirmed";
    if (v->waits) return "waiting";
    if (v->stage != STAGE_READY) return v->stage == STAGE_FILLING ? "filling" : "emptying";
    if (!uuid_is_set(v->secondary)) return "single";
    return volume_secondary_is_current(v) ? "current" : v->syncing ? "syncing" : "stale";
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/replica_verdict.h"

#include "scheduler/planner/replica_status.h"
#include "scheduler/state/timeline.h"

static bool is_of_this_incarnation(const struct state *state, const struct replica_view *view) {
    return view->origin == state_origin(state);
}

/* Whether these masters issued the view and then lost it in a rollback. `v` may be NULL. A position proves nothing if
 * it is too old, or if the leader's memory was rolled back too, and agents older than 0.5.0 report none. So the view is
 * also compared with what the record says about its epoch. */
static bool view_was_lost(const struct state *state, const struct volume *v, const struct replica_view *view) {
    if (!is_of_this_incarnation(state, view)) return false;
    if (v && view->epoch > v->epoch) return true;
    const uint8_t *primary = v ? volume_primary_at(v, view->epoch) : NULL;
    if (primary && !uuid_same(view->primary, primary)) return true;
    if (v && volume_replicated(v) && view->epoch == v->epoch) {
        if (!uuid_same(view->primary, v->home) || view->current != v->secondary_current) return true;
        if (uuid_same(view->secondary, v->secondary) && view->stage == v->stage) return false;
    }
    return timeline_lacks(state, view->position);
}

/* A confirmation sets `restored`. After a restore, that epoch belongs to an earlier incarnation. */
static bool was_adopted(const struct state *state, const struct volume *v) {
    return v->restored && v->restored >> EPOCH_BITS == state_incarnation(state);
}

/* Two histories may have used the epochs before an adoption, so a lower epoch does not mean older data. */
bool volume_accounts_for(const struct state *state, const struct volume *v, const struct replica_view *view) {
    if (is_of_this_incarnation(state, view)) return view->epoch > v->restored && !view_was_lost(state, v, view);
    if (!volume_replicated(v)) return view->epoch <= v->epoch;
    return view->epoch <= v->restored && !was_adopted(state, v);
}

static bool removal_is_logged(const struct state *state, const struct replica_view *view) {
    uint64_t epoch = timeline_removed_epoch(state, view->mark);
    if (!epoch || !is_of_this_incarnation(state, view)) return false;
    return epoch == EVERY_EPOCH || (view->epoch <= epoch && !view_was_lost(state, NULL, view));
}

bool volume_was_recovered_without(const struct state *state, const struct volume *v, const struct agent *agent) {
    if (!v->recovered || !state_keeps_replica_images(state) || volume_has_side_on(v, agent)) return false;
    return !uuid_same(v->previous, agent->uuid) || volume_side_is_unusable(v, CHOICE_PREVIOUS);
}

enum replica_verdict replica_verdict(const struct state *state, const struct agent *agent,
                                     const struct replica_view *view) {
    const struct volume *v = volume_of_view(state, view);
    if (view_is_news(state, view)) return REPLICA_NEEDED;
    if (!v || !volume_replicated(v)) {
        bool converted = v && volume_accounts_for(state, v, view);
        return converted || removal_is_logged(state, view) ? REPLICA_OBSOLETE : REPLICA_UNKNOWN;
    }
    if (v->phase == VOLUME_REMOVING) return REPLICA_OBSOLETE;
    if (v->unconfirmed || volume_has_side_on(v, agent)) return REPLICA_NEEDED;
    if (!volume_accounts_for(state, v, view)) return REPLICA_UNKNOWN;
    if (volume_was_recovered_without(state, v, agent)) return REPLICA_OBSOLETE;
    return v->secondary_current ? REPLICA_OBSOLETE : REPLICA_NEEDED;
}

/* ---- records that a rollback has outdated ---- */

/* After a rollback, a former primary is overwritten only if its position proves that the masters replaced it. */
static bool may_be_other_primary(const struct replica_scene *scene, const struct volume *v,
                                 const struct replica_view *view) {
    return scene->rolled_back && is_of_this_incarnation(scene->state, view) && !uuid_same(view->primary, v->home) &&
           timeline_forgot(scene->state, view->position);
}

/* For the agent of the primary or the secondary. A confirmation has examined their views up to `restored`. A primary
 * without a replica means that the lost history moved, converted or removed the volume. */
static bool agent_disputes(const struct replica_scene *scene, const struct volume *v, const struct agent *agent) {
    if (!agent || !volume_is_managed(v) || v->unconfirmed) return false;
    const struct side_status side = side_status_of(scene, v, agent);
    if (!side.any)
        return scene->rolled_back && side.all.reported && volume_on_device(v) && uuid_same(v->home, agent->uuid);
    const struct replica_view *view = &side.any->view;
    return view->epoch > v->restored && (view_was_lost(scene->state, v, view) || may_be_other_primary(scene, v, view));
}

bool volume_is_disputed(const struct replica_scene *scene, const struct volume *v) {
    return agent_disputes(scene, v, volume_agent(scene->state, v)) ||
           agent_disputes(scene, v, volume_secondary(scene->state, v));
}

static bool is_adoptable(const struct replica_scene *scene, const struct agent *agent,
                         const struct replica_view *view) {
    const struct state *state = scene->state;
    const struct volume *v = volume_of_view(state, view);
    if (!is_of_this_incarnation(state, view)) return false;
    if (v && volume_is_managed(v) && !v->unconfirmed) {
        if (volume_has_side_on(v, agent)) return agent_disputes(scene, v, agent);
        /* A replica on a third machine never interrupts a volume that can serve. */
        const struct agent *home = volume_agent(state, v);
        return view->epoch > v->epoch && (!home || home->status != AGENT_ACTIVE);
    }
    if (removal_is_logged(state, view) || !view_fits_state(state, view)) return false;
    /* A removal waits for the primary, so only a secondary is likely to remain from one that the timeline forgot. */
    return view_was_lost(state, v, view) || uuid_same(view->primary, agent->uuid);
}

size_t replica_adoptions_find(const struct replica_scene *scene, const struct agent *agent,
                              struct replica_view ret[AGENT_REPLICAS_MAX]) {
    const struct agent_sides sides = scene->sides_of(scene->ctx, agent);
    size_t count = 0;
    if (state_config(scene->state)->level < REPLICA_ADOPT_LEVEL) return 0;
    for (size_t i = 0; i < sides.count && count < AGENT_REPLICAS_MAX; i++)
        if (!side_is_discarded(&sides, i) && is_adoptable(scene, agent, &sides.reports[i].view))
            ret[count++] = sides.reports[i].view;
    if (count || !scene->rolled_back) return count;
    const struct volume_list *own = state_volumes_of(scene->state, agent);
    for (const struct volume *v = NULL; count < AGENT_REPLICAS_MAX && (v = neighbour_after(own, v));)
        if (agent_disputes(scene, v, agent)) volume_view(scene->state, v, &ret[count++]);
    return count;
}

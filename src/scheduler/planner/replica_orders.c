/* SPDX-License-Identifier: Apache-2.0
 * The orders that the leader gives to the sides of replicated volumes (replica_plan.h). */
#include "scheduler/planner/replica_status.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/timeline.h"

static enum peer_state peer_state_of(const struct side_status *peer) {
    if (!peer->paired || !peer->any->port || peer->suspect) return PEER_SILENT;
    if (is_rolled_back(peer)) return PEER_ROLLED_BACK;
    return peer->any->complete ? PEER_COMPLETE : PEER_INCOMPLETE;
}

static bool primary_serves(const struct volume_status *vs) {
    const struct replica_report *p = vs->primary.now;
    return p && p->open && p->disk == DISK_UP_TO_DATE && !is_rolled_back(&vs->primary) && !is_stalled(&vs->primary);
}

/* Rule 5: whether the primary is to be resynced from its secondary, because a failover is not possible. */
static bool secondary_is_source(const struct volume_status *vs) {
    const struct replica_report *p = vs->primary.now, *s = vs->secondary.now;
    if (!vs->v->secondary_current || !p || p->complete || !s || s->disk < DISK_CONSISTENT) return false;
    if (is_rolled_back(&vs->secondary) || is_stalled(&vs->secondary)) return false;
    if (!s->complete) return is_rolled_back(&vs->primary) && !p->evidence.ahead && s->evidence.trust == TRUST_REBOOTED;
    return vs->v->waits ? !companions_are_ready(vs) : volume_swap_hindrance(vs->state, vs->v) != NULL;
}

static void advice_make(const struct volume_status *vs, const struct side_status *own, const struct side_status *peer,
                        struct replica_advice *ret) {
    ret->peer_heard = peer->all.unheard_ms < REPLICA_UNHEARD_MS && peer->evidence.probe != PROBE_HUNG;
    /* A discarded side must learn of the choice before the primary connects, or the resync would overwrite it. */
    if (peer == &vs->secondary && vs->v->discard_epoch && !vs->v->secondary_current)
        ret->peer_heard &= peer->any && peer->any->view.epoch >= vs->v->discard_epoch;
    ret->peer_serves = peer == &vs->primary && primary_serves(vs);
    ret->may_invalidate = own == &vs->primary ? secondary_is_source(vs) : ret->peer_serves && !vs->v->secondary_current;
    /* The rollback is logged first, so that a quick resync cannot make it go unreported. */
    if (own->suspect ||
        (is_rolled_back(own) && state_cares_for_replicas(vs->state) && !uuid_is_set(vs->v->rolled_back)))
        ret->may_invalidate = false;
    ret->can_repair = state_cares_for_replicas(vs->state);
    ret->peer_state = peer_state_of(peer);
    ret->leader_saw = own->leader_saw;
    if (peer->paired) memcpy(&ret->peer, &peer->any->evidence, sizeof ret->peer);
}

static struct timeline_position position_of(const struct replica_scene *scene, const struct volume *v) {
    struct replica_witnesses *w = scene->witnesses_of(scene->ctx, v);
    if (w->ordered_epoch != v->epoch) {
        w->ordered_epoch = v->epoch;
        w->ordered_at = timeline_now(scene->state);
    }
    return w->ordered_at;
}

static void order_make(const struct replica_scene *scene, const struct volume *v, const struct agent *agent,
                       struct replica_order *ret) {
    const struct volume_status vs = volume_status_of(scene, v);
    const struct side_status *own = agent == vs.primary.agent ? &vs.primary : &vs.secondary;
    const struct side_status *peer = own == &vs.primary ? &vs.secondary : &vs.primary;
    memset(ret, 0, sizeof *ret);
    volume_view(scene->state, v, &ret->view);
    ret->view.position = position_of(scene, v);
    ret->waits = v->waits;
    ret->chosen = v->chosen;
    ret->discard_epoch = v->discard_epoch;
    ret->trashed_image = volume_trashed_image(scene->state, v, agent);
    ret->verify = v->verify == v->verified ? 0 : v->verify;
    ret->throttled = ret->verify && v->verify_mode == VERIFY_SCHEDULED;
    ret->repair = v->repair == v->repaired ? 0 : v->repair;
    ret->address = own->all.address;
    advice_make(&vs, own, peer, &ret->advice);
    if (!peer->paired || !peer->all.address) return;
    ret->peer_address = peer->all.address;
    ret->peer_port = peer->any->port;
    memcpy(ret->peer_key, peer->any->key, sizeof ret->peer_key);
}

size_t replica_orders_make(const struct replica_scene *scene, const struct agent *agent,
                           struct replica_order ret[2 * AGENT_REPLICAS_MAX]) {
    const struct agent_sides sides = scene->sides_of(scene->ctx, agent);
    size_t count = 0;
    for (size_t i = 0; i < sides.count && count < AGENT_REPLICAS_MAX; i++) {
        enum replica_verdict verdict = replica_verdict(scene->state, agent, &sides.reports[i].view);
        bool removes = verdict == REPLICA_OBSOLETE || (verdict == REPLICA_UNKNOWN && side_is_discarded(&sides, i));
        if (!removes) continue;
        memset(&ret[count], 0, sizeof *ret);
        memcpy(&ret[count].view, &sides.reports[i].view, sizeof ret->view);
        ret[count++].removes = true;
    }
    size_t removals = count;
    for (const struct volume *v = NULL; (v = state_replicated_after(scene->state, v));) {
        bool waits =
            !volume_has_side_on(v, agent) || !volume_is_managed(v) || v->unconfirmed || volume_is_disputed(scene, v);
        for (size_t i = 0; !waits && i < removals; i++)
            waits = is_named(&ret[i].view, v->role, v->name);
        if (!waits && count < (size_t)2 * AGENT_REPLICAS_MAX) order_make(scene, v, agent, &ret[count++]);
    }
    return count;
}

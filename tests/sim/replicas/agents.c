/* SPDX-License-Identifier: Apache-2.0
 * An agent with at most one side. It starts a writer whenever that is open, which is more than masters would allow. */
#include "model.h"

/* ---- the link to the leader. Each message takes the place of the one before, so only changes are sent. ---- */

void channel_send(struct channel *c, struct message *message) {
    message->due_ms = 0;
    if ((c->has_last && !memcmp(&c->last, message, sizeof *message)) || c->count == IN_FLIGHT) return;
    memcpy(&c->last, message, sizeof *message);
    c->has_last = true;
    message->due_ms = after_ms(0, chance(10) ? 2500 : 100);
    memcpy(&c->items[(c->first + c->count++) % IN_FLIGHT], message, sizeof *message);
}

const struct message *channel_receive(struct channel *c) {
    const struct message *message = &c->items[c->first];
    if (!c->count || lasts(message->due_ms)) return NULL;
    c->first = (c->first + 1) % IN_FLIGHT;
    c->count--;
    return message;
}

/* ---- actions ---- */

static const char *connect_by(struct host *h, const struct replica_metadata *metadata) {
    uint8_t secret[16];
    for (size_t i = 0; i < sizeof secret; i++)
        secret[i] = metadata->key[i] ^ metadata->linked.peer_key[i];
    if (h == &model.clone) {
        if (load_u64(metadata->key) == load_u64(h->snapshots[0].metadata.key)) model.broken = "clone_stays_out";
        return "its peer knows another secret";
    }
    return drbd_connect(h, metadata->linked.peer_address - 1, secret, side_discards(&metadata->linked, h->uuid),
                        metadata->checksums);
}

static const char *files_delete(struct host *h, bool metadata_too) {
    drbd_down(h);
    if (lasts(h->failing_ms)) return "Input/output error";
    h->disk = (struct disk){0};
    h->has_metadata &= !metadata_too;
    h->has_heartbeat &= !metadata_too;
    model.wipes += !metadata_too;
    return NULL;
}

static const char *perform(struct host *h, const struct job *job) {
    const struct replica_metadata *metadata = &job->metadata;
    enum side_action action = job->action;
    switch (action) {
    case ACT_HEARTBEAT:
        if (lasts(h->failing_ms) || !h->has_metadata) return "Input/output error";
        h->heartbeat = job->heartbeat;
        h->has_heartbeat = true;
        return NULL;
    case ACT_VERIFY:
        return drbd_verify(h);
    case ACT_INVALIDATE:
        if (lasts(h->failing_ms) || h->device.disk == DISK_DISKLESS) return "Input/output error";
        drbd_invalidate(h);
        return NULL;
    case ACT_SAVE:
        if (lasts(h->failing_ms)) return "Input/output error";
        memcpy(&h->metadata, metadata, sizeof *metadata);
        h->has_metadata = true;
        h->rebooted = false;
        return NULL;
    case ACT_ATTACH:
        return drbd_attach(h, side_may_be_blank(metadata, h->uuid), metadata->order.view.size);
    case ACT_RESIZE:
        return drbd_resize(h, metadata);
    case ACT_FILL:
        h->disk.file_system_bytes = h->disk.device_bytes;
        return NULL;
    case ACT_GROW:
        return drbd_file_system_grow(h);
    case ACT_CONNECT:
        return connect_by(h, metadata);
    case ACT_DISCONNECT:
        drbd_disconnect(h);
        return NULL;
    case ACT_PROMOTE:
        return drbd_promote(h, true, false);
    case ACT_PROMOTE_ALONE:
        return drbd_promote(h, false, side_forces(metadata, h->device.disk));
    case ACT_RESUME:
        drbd_resume(h);
        return NULL;
    case ACT_OPEN:
        h->has_plain = false;
        h->device.open = true;
        return NULL;
    case ACT_DEMOTE:
        drbd_demote(h);
        return NULL;
    case ACT_DOWN:
        drbd_down(h);
        return NULL;
    case ACT_WIPE:
    case ACT_REMOVE:
        return files_delete(h, action == ACT_REMOVE);
    default:
        return NULL;
    }
}

static void job_begin(struct host *h, struct job *job, enum side_action action) {
    if (!action) return;
    *job = (struct job){
        .action = action, .heartbeat = h->side.heartbeat.writing, .effect_ms = after_ms(0, chance(5) ? 2000 : 100)};
    job->end_ms = job->effect_ms + rng_below(&model.rng, chance(5) ? 2000 : 100);
    memcpy(&job->metadata, &h->side.wanted, sizeof job->metadata);
}

static void job_tick(struct host *h, struct job *job) {
    if (!job->action || lasts(job->effect_ms)) return;
    if (!job->performed) {
        if (lasts(h->hung_ms)) return; /* DRBD writes its metadata at every change of state */
        job->error = perform(h, job);
        job->performed = true;
        if (job->action != ACT_MEASURE && job->action != ACT_HEARTBEAT)
            SAY("h%u: %s %s", h->index, side_action_name(job->action), job->error ? job->error : "");
    }
    if (lasts(job->end_ms)) return;
    if (!job->orphan) side_done(&h->side, job->action, job->error, model.now_ms);
    if (!job->orphan && job->action == ACT_REMOVE && !job->error) h->has_side = false;
    if (job->action == ACT_ATTACH && model.bug == BUG_DISK_BELIEVED) h->side.wanted.trust = TRUST_COMPLETE;
    job->action = ACT_NOTHING;
}

/* ---- the process ---- */

void agent_kill(struct host *h) {
    h->runs = false;
    for (size_t i = 0; i < LANES; i++)
        h->jobs[i].orphan = true;
    link_drop(h);
}

void host_power_cut(struct host *h, uint64_t until_ms) {
    agent_kill(h);
    drbd_power_cut(h);
    for (size_t i = 0; i < LANES; i++)
        h->jobs[i].action = ACT_NOTHING;
    h->rebooted = true;
    h->halts = false;
    h->frozen_ms = h->hung_ms = 0;
    h->off_ms = until_ms;
}

static void random_fill(uint8_t ret[16]) {
    store_u64(ret, rng_next(&model.rng));
    store_u64(ret + 8, rng_next(&model.rng));
}

static void side_begin(struct host *h, const struct replica_metadata *metadata) {
    struct side_start start = {.self = h->uuid,
                               .metadata = metadata,
                               .heartbeat = h->has_heartbeat ? &h->heartbeat : NULL,
                               .rebooted = metadata && h->rebooted};
    random_fill(start.random);
    if (model.bug == BUG_KEY_KEPT) memcpy(start.random, h->metadata.key, sizeof start.random);
    if (model.bug == BUG_CRASH_IS_CLEAN) h->metadata.stopped_cleanly |= start.rebooted;
    side_init(&h->side, &start, model.now_ms);
    h->side.stored.number = 0;
    h->jobs[LANE_HEARTBEAT].orphan = true;
    h->side.wanted.number = REPLICA_PORT_FIRST;
    if (model.bug == BUG_RESTART_FORGETS) h->side.spent_epoch = 0;
    h->has_side = true;
    memset(&h->report, 0, sizeof h->report);
}

static void order_take(struct host *h, struct replica_order *order) {
    struct replica_metadata *now = &h->side.wanted, before = *now;
    uint8_t random[16];
    random_fill(random);
    restore_witness(h, order);
    if (model.bug == BUG_CLEAN_STOP_REPLAYED && before.clean_key)
        order->advice.peer.proven_session = before.proven_session;
    if (model.bug == BUG_DIRECTION_UNSETTLED && order->advice.peer_state == PEER_COMPLETE)
        order->advice.peer_state = PEER_INCOMPLETE;
    if (model.bug == BUG_SMALL_PEER_CONNECTS) order->advice.peer.device_bytes = order->advice.peer.backing_bytes = 0;
    side_order(&h->side, order, random);
    if (now->trust == TRUST_ROLLED_BACK && before.trust != now->trust) SAY("h%u detects a rollback", h->index);
    if (now->trust == TRUST_ROLLED_BACK && h->disk.exists && before.trust != now->trust && !model.rollbacks)
        model.broken = "no_false_rollback";
    if (model.bug == BUG_ECHO_IGNORED) now->trust = before.trust;
    if (model.bug == BUG_CHOICE_REPLAYED) now->chosen = before.chosen;
    if (model.bug == BUG_SOLE_SOURCE_KEPT && now->trust == TRUST_REBOOTED) now->sole_source = before.sole_source;
}

static void orders_take(struct host *h) {
    for (const struct message *m; (m = channel_receive(&h->down));) {
        struct replica_order order;
        memcpy(&order, &m->order, sizeof order);
        if (!h->has_side && m->order.removes) continue;
        if (!h->has_side) side_begin(h, NULL);
        order_take(h, &order);
    }
}

static void side_turn(struct host *h) {
    struct side_facts facts = drbd_facts(h);
    if (model.bug == BUG_DIFFERENCES_KEPT && facts.disk == DISK_UP_TO_DATE) facts.out_of_sync = 0;
    if (model.bug == BUG_ABORTED_VERIFY_COUNTS) h->side.verify.bytes_read = facts.device_bytes;
    side_observe(&h->side, &facts, model.now_ms);
    uint64_t spent = h->side.spent_epoch;
    side_report(&h->side, &h->report);
    if (model.bug == BUG_CLAIM_UNSPENT) h->side.spent_epoch = spent;
    enum side_action action = side_next(&h->side);
    if (model.bug == BUG_RESUMES_UNASKED && !action && facts.suspended) action = ACT_RESUME;
    if (h->side.violation) {
        SAY("h%u is stopped: %s", h->index, h->side.violation);
        model.broken = "preconditions_hold";
    }
    job_begin(h, &h->jobs[LANE_DEVICE], action);
    if (!h->jobs[LANE_FILES].action) job_begin(h, &h->jobs[LANE_FILES], side_next_on_files(&h->side));
}

static void report_send(struct host *h) {
    struct message m;
    memset(&m, 0, sizeof m);
    m.has_report = h->has_side && h->report.view.size;
    if (m.has_report) memcpy(&m.report, &h->report, sizeof m.report);
    struct replica_evidence *e = &m.report.evidence;
    if (model.bug == BUG_HANG_UNSEEN || (model.bug == BUG_STALLED_GOES_ALONE && e->probe == PROBE_OVERDUE))
        e->probe = PROBE_OK;
    if (model.bug == BUG_AHEAD_IGNORED) e->ahead = false;
    if ((model.bug == BUG_DIRECTION_UNSETTLED || model.bug == BUG_SOLE_SOURCE_KEPT) && e->trust == TRUST_REBOOTED)
        e->trust = TRUST_UNKNOWN;
    channel_send(&h->up, &m);
}

void agent_tick(struct host *h) {
    if (!host_computes(h)) return;
    for (size_t i = 0; i < LANES; i++)
        job_tick(h, &h->jobs[i]);
    if (!h->runs && !lasts(h->killed_ms) && !h->jobs[LANE_DEVICE].action) {
        h->runs = true;
        h->has_side = false;
        if (h->has_metadata) side_begin(h, &h->metadata);
    }
    if (!h->runs) return;
    if (!h->linked && h->has_side) side_leader_lost(&h->side);
    if (h->linked) orders_take(h);
    if (h->has_side) {
        struct job *heartbeat = &h->jobs[LANE_HEARTBEAT];
        job_begin(h, heartbeat, side_next_heartbeat(&h->side, heartbeat->action != ACT_NOTHING, model.now_ms));
        if (!h->jobs[LANE_DEVICE].action) side_turn(h);
        side_report_disk(&h->side, &h->report);
    }
    if (h->linked) report_send(h);
    h->device.writer = !h->halts && (h->device.writer || h->device.open);
    if (h->halts && ((!h->device.exists && !h->jobs[LANE_DEVICE].action) || chance(1)))
        host_power_cut(h, after_ms(500, 10000));
}

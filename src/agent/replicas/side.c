/* SPDX-License-Identifier: Apache-2.0
 * How orders, observations and the results of actions change the state of a side, and what it reports. */
#include <stdio.h>

#include "agent/replicas/side_private.h"

#define DEMOTION_WAIT_MS  120000 /* for an old primary whose agent is responding */
#define RETRY_MS          500
#define ATTACH_RETRY_MS   10000
#define GROW_RETRY_MS     3000
#define CHECK_RETRY_MS    30000
#define MEASURE_MS        15000
#define FAILURES_REPORTED 3 /* Fewer are normal, as when a device is still open. */
#define SECTOR_BYTES      512

void side_init(struct side *s, const struct side_start *start, uint64_t now_ms) {
    memset(s, 0, sizeof *s);
    memcpy(s->self, start->self, sizeof s->self);
    s->spent_epoch = UINT64_MAX;
    s->now_ms = s->disconnected_ms = s->peer_primary_ms = s->received_ms = now_ms;
    heartbeat_init(&s->heartbeat, start->heartbeat, now_ms);
    if (start->metadata) {
        memcpy(&s->stored, start->metadata, sizeof s->stored);
        memcpy(&s->wanted, start->metadata, sizeof s->wanted);
        heartbeat_seed(&s->heartbeat, view_of(s)->epoch);
        s->ordered = !is_primary(s); /* Within a session, a secondary reconnects even without masters. */
    }
    if (!start->rebooted && !s->wanted.stopped_cleanly) return;
    if (s->wanted.trust != TRUST_ROLLED_BACK) s->wanted.trust = TRUST_REBOOTED;
    proof_rotate_key(s, start->random, s->wanted.stopped_cleanly);
}

/* ---- orders ---- */

static const uint8_t *peer_in(const struct side *s, const struct replica_view *view) {
    return uuid_same(view->primary, s->self) ? view->secondary : view->primary;
}

static void trust_take_order(struct side *s, bool new_epoch, const uint8_t random[16]) {
    struct replica_metadata *m = &s->wanted;
    const struct replica_view *view = view_of(s);
    heartbeat_seed(&s->heartbeat, view->epoch);
    bool rolled_back = heartbeat_witness(&s->heartbeat, &s->advice, peer_in(s, view), m->chosen);
    if (rolled_back && !side_is_unfilled(m)) {
        m->trust = TRUST_ROLLED_BACK;
        m->sole_source = false;
        proof_rotate_key(s, random, false);
    }
    /* A restored disk may have forgotten that it has consumed a choice, or that it has connected again. */
    if ((rolled_back || view->current) && m->order.chosen > m->chosen) m->chosen = m->order.chosen;
    if (m->trust == TRUST_REBOOTED && view->current && (new_epoch || s->advice.peer_state == PEER_COMPLETE))
        m->sole_source = false;
}

void side_order(struct side *s, const struct replica_order *order, const uint8_t random[16]) {
    struct replica_order *own = &s->wanted.order, before = *own;
    bool new_epoch = order->view.epoch != before.view.epoch;
    s->ordered = true;
    own->removes = order->removes;
    if (order->removes) return;
    /* An earlier process may have reported the secondary as current at this epoch. */
    if (s->spent_epoch == UINT64_MAX) s->spent_epoch = order->view.epoch;
    if (new_epoch) s->conversion_failed = false;
    memcpy(own, order, sizeof *own);
    s->advice = order->advice;
    memset(&own->advice, 0, sizeof own->advice);
    if (!replica_sides_same(&before.view, &order->view)) {
        proof_rotate_key(s, random, false);
    } else if (!order->peer_port) {
        own->peer_address = before.peer_address;
        own->peer_port = before.peer_port;
        memcpy(own->peer_key, before.peer_key, sizeof own->peer_key);
    }
    s->wanted.discarded |= replica_view_is_discarded(&before.view, s->self, order->discard_epoch);
    s->wanted.discarded &= side_discards(order, s->self);
    /* New DRBD metadata calls the disk inconsistent, but a trashed image was current when its volume was removed. */
    s->wanted.salvageable |= side_awaits_trashed_image(&s->wanted, s->self);
    s->wanted.filled |= order->view.stage != STAGE_FILLING;
    s->wanted.emptied &= order->view.stage == STAGE_EMPTYING;
    trust_take_order(s, new_epoch, random);
    proof_take_order(s, order);
}

void side_leader_lost(struct side *s) {
    s->advice.peer_serves = s->advice.may_invalidate = false;
    s->advice.peer.probe = PROBE_OK;
}

/* ---- observations ---- */

static void link_observe(struct side *s) {
    const struct side_facts *f = &s->facts;
    bool awaits_demotion = f->link == LINK_CONNECTED && f->peer_primary && is_primary(s);
    if (!awaits_demotion) s->peer_primary_ms = s->now_ms;
    bool useful = !awaits_demotion || (s->advice.peer_heard && s->now_ms < s->peer_primary_ms + DEMOTION_WAIT_MS);
    if ((f->link == LINK_CONNECTED && useful) || f->disk == DISK_DISKLESS) s->disconnected_ms = s->now_ms;
    if (f->link == LINK_CONNECTED) s->refusals = 0;
    if (f->link != LINK_STANDALONE || !s->connecting) return;
    s->connecting = false;
    s->refusals++;
    s->retry_ms[ACT_CONNECT] = s->now_ms + RETRY_MS;
}

static void trust_observe(struct side *s) {
    const struct side_facts *f = &s->facts;
    struct replica_metadata *m = &s->wanted;
    if (f->disk == DISK_DISKLESS && m->trust == TRUST_COMPLETE) m->trust = TRUST_UNKNOWN;
    if (side_is_connected(s) && f->disk == DISK_UP_TO_DATE) {
        if (f->peer_disk > DISK_DISKLESS) m->trust = TRUST_COMPLETE;
        if (f->peer_disk == DISK_DISKLESS) m->ahead = true;
        if (side_is_in_sync(s)) m->ahead = false;
    }
    /* A resync destroys the old image, unless both disks hold the same state, as they do after a plain crash. */
    bool same_state = is_primary(s) && m->trust == TRUST_REBOOTED;
    if (m->trust == TRUST_COMPLETE || (f->link == LINK_CONNECTED && !same_state)) m->salvageable = false;
    if (side_must_invalidate(s) && f->disk >= DISK_OUTDATED) m->salvageable = true;
    if (f->disk == DISK_INCONSISTENT && !m->salvageable) m->discarded = false;
}

static void sole_source_observe(struct side *s) {
    const struct side_facts *f = &s->facts;
    struct replica_metadata *m = &s->wanted;
    bool standalone = f->link == LINK_STANDALONE;
    if (!is_primary(s) || !standalone || (f->disk == DISK_INCONSISTENT && !m->salvageable)) m->sole_source = false;
    if (!s->ordered || !standalone || !side_is_usable(s)) return;
    if (side_is_chosen(s) || side_is_unfilled(m)) {
        m->chosen = m->order.chosen;
        m->sole_source = true;
        m->trust = TRUST_UNKNOWN;
    }
    if (m->sole_source && f->disk >= DISK_CONSISTENT) m->trust = TRUST_COMPLETE;
    m->sole_source = is_primary(s) && side_is_complete(s) && !side_wants_link(s);
}

static void file_system_observe(struct side *s) {
    enum file_system_state *state = &s->file_system.state;
    if (!s->facts.primary) {
        *state = FILE_SYSTEM_UNCHECKED;
        s->retry_ms[ACT_CHECK] = 0;
    } else if (s->facts.open && *state <= FILE_SYSTEM_CLEAN) {
        *state = s->facts.file_system_errors ? FILE_SYSTEM_ERRORS : FILE_SYSTEM_CLEAN;
    }
}

static void link_prepare(struct side *s) {
    if (!side_link_is_as_ordered(s)) {
        memcpy(&s->wanted.linked, &s->wanted.order, sizeof s->wanted.linked);
        proof_link(s);
        s->refusals = 0;
    }
    s->wanted.checksums = side_wants_checksums(s);
}

/* Call this before `facts` replace the previous ones. DRBD resets its counters at an attach, and they wrap around. */
static void conversion_observe(struct side *s, const struct side_facts *facts) {
    const struct side_facts *before = &s->facts;
    if (view_of(s)->stage == STAGE_READY) s->converted_bytes = 0;
    if (view_of(s)->stage == STAGE_READY || !facts->files_busy || facts->open || !before->primary) return;
    if (facts->written_kb > before->written_kb)
        s->converted_bytes += (uint64_t)(facts->written_kb - before->written_kb) << 10;
    if (facts->read_sectors > before->read_sectors)
        s->converted_bytes += (uint64_t)(facts->read_sectors - before->read_sectors) * SECTOR_BYTES;
}

void side_observe(struct side *s, const struct side_facts *facts, uint64_t now_ms) {
    bool has_failed = s->facts.disk > DISK_DISKLESS && facts->exists && facts->disk == DISK_DISKLESS;
    uint32_t sectors_read = facts->read_sectors - s->facts.read_sectors;
    if (has_failed) s->retry_ms[ACT_ATTACH] = now_ms + ATTACH_RETRY_MS;
    if (facts->received_kb != s->facts.received_kb) s->received_ms = now_ms;
    conversion_observe(s, facts);
    s->facts = *facts;
    s->now_ms = now_ms;
    link_observe(s);
    trust_observe(s);
    proof_observe(s, (uint64_t)sectors_read * SECTOR_BYTES);
    sole_source_observe(s);
    file_system_observe(s);
    if (s->ordered && facts->link == LINK_STANDALONE && side_wants_link(s)) link_prepare(s);
    /* A failed action that was not retried is no longer needed. */
    if (s->failures && !s->conversion_failed && now_ms > s->retry_ms[s->failed] + ATTACH_RETRY_MS) {
        s->failures = 0;
        s->error[0] = '\0';
    }
}

void side_observe_io(struct side *s, const struct side_facts *f, uint64_t now_ms) {
    /* The masters do not let a hung primary write alone, so waiting for that permission must never count as a hang. */
    bool awaits_masters = f->suspended && f->link != LINK_CONNECTED && is_primary(s) && !side_may_write_alone(s);
    bool awaits_disk = heartbeat_probe(&s->heartbeat) >= PROBE_OVERDUE && !stuck_io_detected(&s->stuck_io);
    if (!f->primary || awaits_masters || awaits_disk)
        stuck_io_reset(&s->stuck_io, now_ms);
    else
        stuck_io_observe(&s->stuck_io, &f->io, f->suspended, now_ms);
}

/* ---- the report ---- */

static enum replica_ask secondary_ask(const struct side *s) {
    const struct side_facts *f = &s->facts;
    bool current = view_of(s)->current, waits = s->wanted.order.waits, complete = side_is_complete(s);
    if (side_serves_from_peer(s)) return waits ? ASK_CURRENT : ASK_NOTHING;
    /* Rules 3 and 4. */
    if (side_is_in_sync(s) && is_proven(s) && (current || !f->out_of_sync || !complete))
        return (!current || waits) && (f->primary || complete) ? ASK_CURRENT : ASK_NOTHING;
    if (!complete) {
        bool in_doubt = f->link != LINK_CONNECTED && s->now_ms >= s->disconnected_ms + DOUBT_MS;
        return in_doubt && !waits ? ASK_WAIT : ASK_NOTHING;
    }
    if (waits || (f->primary && current)) return ASK_ALONE;
    bool blocked =
        f->primary ? f->suspended || (f->link == LINK_STANDALONE && !is_proven(s) && uuid_is_set(view_of(s)->secondary))
                   : f->link == LINK_STANDALONE && side_begins_alone(s) && !is_leaving(s);
    return blocked && !side_may_write_alone(s) ? ASK_ALONE : ASK_NOTHING;
}

static enum replica_ask conversion_ask(const struct side *s) {
    if (view_of(s)->stage == STAGE_READY || s->wanted.trust == TRUST_ROLLED_BACK) return ASK_NOTHING;
    if (s->conversion_failed) return ASK_CONVERSION_FAILED;
    bool copied = view_of(s)->stage == STAGE_FILLING ? s->stored.filled : s->stored.emptied;
    return copied ? ASK_CONVERTED : ASK_NOTHING;
}

static enum replica_ask ask_of(const struct side *s) {
    if (!s->ordered || s->violation || s->wanted.order.removes || !is_primary(s)) return ASK_NOTHING;
    if (side_is_chosen(s) || side_needs_last_peer(s)) return ASK_NOTHING;
    enum replica_ask ask = secondary_ask(s);
    return ask ? ask : conversion_ask(s);
}

static const char *error_of(const struct side *s) {
    if (s->conversion_failed || s->failures >= FAILURES_REPORTED || (s->failures && s->failed == ACT_ATTACH))
        return s->error;
    if (s->facts.exists && s->facts.disk == DISK_DISKLESS) return "DRBD has detached its disk after an I/O error";
    if (s->file_system.state == FILE_SYSTEM_DAMAGED) return s->file_system.error;
    if (s->file_system.state == FILE_SYSTEM_ERRORS)
        return "the file system has errors and may be read-only; restart the services that use it to trigger a check";
    if (s->wanted.trust == TRUST_ROLLED_BACK) return "the disk was rolled back to an earlier state";
    if (is_primary(s) && side_serves_from_peer(s)) return "the disk is being resynced from the secondary";
    return "";
}

static void evidence_make(const struct side *s, struct replica_evidence *ret) {
    ret->given = true;
    ret->durable = s->heartbeat.durable;
    ret->ahead = s->wanted.ahead;
    ret->usable = side_is_usable(s);
    ret->idle = !s->advice.peer_heard && s->now_ms >= s->received_ms + HEARTBEAT_HUNG_MS;
    ret->trust = s->wanted.trust;
    ret->for_leader = s->heartbeat.stored.for_leader;
    ret->for_peer = s->heartbeat.stored.for_peer;
    if (uuid_same(s->heartbeat.wanted.peer, peer_in(s, view_of(s)))) ret->of_peer = s->heartbeat.wanted.of_peer;
    ret->linked_session = s->wanted.linked_session;
    ret->proven_session = s->wanted.proven_session;
    ret->clean_key = s->wanted.clean_key;
    if (s->facts.disk <= DISK_DISKLESS) return;
    ret->device_bytes = s->facts.device_bytes;
    ret->backing_bytes = s->facts.backing_bytes;
}

/* The peer may have grown the file system, so a new primary knows its size only after it has tried ACT_GROW. */
static uint64_t usable_size_of(const struct side *s) {
    if (!s->facts.open) return 0;
    if (s->wanted.file_system_bytes >= s->facts.device_bytes) return s->facts.device_bytes;
    return s->failures && s->failed == ACT_GROW ? s->wanted.file_system_bytes : 0;
}

void side_report_disk(const struct side *s, struct replica_report *report) {
    struct replica_evidence *e = &report->evidence;
    e->probe = heartbeat_probe(&s->heartbeat);
    if (!e->given) evidence_make(s, e);
    if (e->probe == PROBE_HUNG) {
        (void)snprintf(report->error, sizeof report->error, "the disk is hung: no write has completed for %d s",
                       HEARTBEAT_HUNG_MS / 1000);
    } else if (stuck_io_detected(&s->stuck_io)) {
        e->probe = PROBE_HUNG; /* Masters of 0.4.0 also fail over for this. */
        (void)snprintf(report->error, sizeof report->error,
                       "I/O has been stuck in the DRBD device for %d s although the disk works; reboot this machine",
                       STUCK_IO_MS / 1000);
    }
}

void side_report(struct side *s, struct replica_report *ret) {
    const struct side_facts *f = &s->facts;
    memset(ret, 0, sizeof *ret);
    memcpy(&ret->view, view_of(s), sizeof ret->view);
    evidence_make(s, &ret->evidence);
    if (side_needs_last_peer(s)) {
        memcpy(ret->view.secondary, peer_in(s, &s->wanted.linked.view), sizeof ret->view.secondary);
        ret->evidence.of_peer = (struct replica_stamp){0};
    }
    ret->ask = ask_of(s);
    if (ret->ask == ASK_CURRENT) s->spent_epoch = view_of(s)->epoch; /* rule 3 */
    ret->disk = f->disk;
    ret->peer_disk = f->peer_disk;
    ret->connected = side_is_connected(s);
    ret->primary = f->primary;
    ret->complete = side_is_complete(s) && !s->violation;
    ret->open = f->open;
    ret->syncing = f->resyncing || f->verifying;
    ret->percent = ret->syncing ? f->percent : 0;
    ret->port = s->wanted.number;
    memcpy(ret->key, s->wanted.key, sizeof ret->key);
    ret->bytes = f->open ? s->bytes : 0;
    ret->usable_size = usable_size_of(s);
    ret->converted_bytes = s->converted_bytes;
    ret->verified = s->verify.finished;
    ret->differing = s->verify.differing;
    ret->repaired = s->file_system.repaired;
    ret->repair_failed = s->file_system.state == FILE_SYSTEM_DAMAGED;
    if (s->violation)
        (void)snprintf(ret->error, sizeof ret->error,
                       "a safety check stopped the volume, because %s; restart the agent", s->violation);
    else
        (void)snprintf(ret->error, sizeof ret->error, "%s", error_of(s));
    side_report_disk(s, ret);
}

/* ---- the results of actions ---- */

static uint64_t pause_ms(enum side_action action, bool failed) {
    if (action == ACT_HEARTBEAT) return HEARTBEAT_INTERVAL_MS;
    if (action == ACT_MEASURE) return MEASURE_MS;
    if (action == ACT_RESIZE) return GROW_RETRY_MS;
    if (!failed) return 0;
    if (action == ACT_GROW) return GROW_RETRY_MS;
    if (action == ACT_CHECK) return CHECK_RETRY_MS;
    return action == ACT_ATTACH ? ATTACH_RETRY_MS : RETRY_MS;
}

static void check_done(struct side *s, enum side_action action, const char *error) {
    s->file_system.state = error ? FILE_SYSTEM_DAMAGED : FILE_SYSTEM_CLEAN;
    (void)snprintf(s->file_system.error, sizeof s->file_system.error, "%s", error ? error : "");
    if (action == ACT_REPAIR) s->file_system.repaired = s->file_system.repairing;
}

static void action_failed(struct side *s, enum side_action action, const char *error) {
    bool converts = action == ACT_FILL || action == ACT_EMPTY || (action == ACT_ATTACH && side_is_unfilled(&s->wanted));
    if (action == ACT_VERIFY) s->verify.phase = VERIFY_IDLE;
    if (s->conversion_failed || action == ACT_MEASURE) return;
    if (action == ACT_HEARTBEAT && s->failures && s->failed != action) return; /* the other failure says more */
    s->failures = s->failed == action ? s->failures + 1 : 1;
    s->failed = action;
    s->conversion_failed = converts && view_of(s)->stage != STAGE_READY;
    (void)snprintf(s->error, sizeof s->error, "%s", error);
}

static void action_succeeded(struct side *s, enum side_action action) {
    if (action == s->failed) {
        s->failures = 0;
        s->error[0] = '\0';
    }
    if (action == ACT_SAVE) memcpy(&s->stored, &s->saving, sizeof s->stored);
    if (action == ACT_HEARTBEAT) heartbeat_written(&s->heartbeat);
    if (action == ACT_CONNECT) s->connecting = true;
    if (action == ACT_WIPE) {
        s->refusals = 0;
        s->wanted.salvageable = s->wanted.discarded = false;
    }
    if (action == ACT_FILL) s->wanted.filled = true;
    if (action == ACT_EMPTY) s->wanted.emptied = view_of(s)->stage == STAGE_EMPTYING;
    if (action == ACT_GROW) s->retry_ms[ACT_MEASURE] = 0;
    if (action == ACT_FILL || action == ACT_GROW) s->wanted.file_system_bytes = s->growing_to;
}

void side_done(struct side *s, enum side_action action, const char *error, uint64_t now_ms) {
    s->retry_ms[action] = now_ms + pause_ms(action, error != NULL);
    if (action == ACT_CHECK || action == ACT_REPAIR)
        check_done(s, action, error);
    else if (error)
        action_failed(s, action, error);
    else
        action_succeeded(s, action);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/replica.h"

#include <stdio.h>

#define EPOCH_MOST (UINT64_MAX / 2) /* so that it can always be raised */

enum {
    ORDER_REMOVES = 1,
    ORDER_WAITS = 2,
    ORDER_PEER_HEARD = 4,
    ORDER_PEER_SERVES = 8,
    ORDER_MAY_INVALIDATE = 16,
    ORDER_CAN_REPAIR = 32,
    ORDER_THROTTLED = 64
};
enum {
    REPORT_CONNECTED = 1,
    REPORT_PRIMARY = 2,
    REPORT_COMPLETE = 4,
    REPORT_OPEN = 8,
    REPORT_SYNCING = 16,
    REPORT_REPAIR_FAILED = 32
};
enum { EVIDENCE_DURABLE = 1, EVIDENCE_AHEAD = 2, EVIDENCE_USABLE = 4, EVIDENCE_IDLE = 8 };

bool replica_sides_same(const struct replica_view *a, const struct replica_view *b) {
    return (uuid_same(a->primary, b->primary) && uuid_same(a->secondary, b->secondary)) ||
           (uuid_same(a->primary, b->secondary) && uuid_same(a->secondary, b->primary));
}

bool replica_reports_differ(const struct replica_report *a, const struct replica_report *b) {
    struct replica_report aligned;
    memcpy(&aligned, a, sizeof aligned);
    aligned.evidence.for_leader = b->evidence.for_leader;
    aligned.evidence.for_peer = b->evidence.for_peer;
    aligned.evidence.of_peer = b->evidence.of_peer;
    const uint8_t *left = (const uint8_t *)&aligned, *right = (const uint8_t *)b;
    return memcmp(left, right, sizeof aligned) != 0;
}

/* Packing only reads, but the generated structs are not const. */
static void *lend(const void *p) {
    return (void *)(uintptr_t)p;
}

static ProtobufCBinaryData bytes_of(const uint8_t bytes[16]) {
    return (ProtobufCBinaryData){16, lend(bytes)};
}

static bool bytes_read(ProtobufCBinaryData from, uint8_t ret[16]) {
    if (from.len == 16) memcpy(ret, from.data, 16);
    return from.len == 16;
}

void replica_view_write(const struct replica_view *v, Conclave__Log__ReplicaView *ret) {
    conclave__log__replica_view__init(ret);
    ret->role = lend(v->role);
    ret->name = lend(v->name);
    ret->mark = bytes_of(v->mark);
    ret->generation = v->generation;
    ret->epoch = v->epoch;
    ret->origin = v->origin;
    ret->size = v->size;
    ret->stage = v->stage;
    ret->primary = bytes_of(v->primary);
    ret->has_secondary = uuid_is_set(v->secondary);
    ret->secondary = bytes_of(v->secondary);
    ret->current = v->current;
}

bool replica_view_read(const Conclave__Log__ReplicaView *m, struct replica_view *ret) {
    memset(ret, 0, sizeof *ret);
    if (!role_valid(m->role) || !volume_name_valid(m->name) || m->stage < STAGE_FILLING || m->stage > STAGE_EMPTYING ||
        m->size < REPLICA_BYTES_LEAST || m->size > REPLICA_BYTES_MOST || m->epoch > EPOCH_MOST)
        return false;
    (void)snprintf(ret->role, sizeof ret->role, "%s", m->role);
    (void)snprintf(ret->name, sizeof ret->name, "%s", m->name);
    ret->generation = m->generation;
    ret->epoch = m->epoch;
    ret->origin = m->origin;
    ret->size = m->size;
    ret->stage = (enum replica_stage)m->stage;
    ret->current = m->current;
    return bytes_read(m->mark, ret->mark) && bytes_read(m->primary, ret->primary) && uuid_is_set(ret->primary) &&
           (!m->has_secondary || bytes_read(m->secondary, ret->secondary)) &&
           !uuid_same(ret->primary, ret->secondary) && (!ret->current || uuid_is_set(ret->secondary));
}

static Conclave__Link__ReplicaStamp *stamp_write(struct replica_stamp stamp, Conclave__Link__ReplicaStamp *ret) {
    conclave__link__replica_stamp__init(ret);
    ret->epoch = stamp.epoch;
    ret->tick = stamp.tick;
    return ret;
}

static struct replica_stamp stamp_read(const Conclave__Link__ReplicaStamp *m) {
    return m ? (struct replica_stamp){m->epoch, m->tick} : (struct replica_stamp){0};
}

static Conclave__Link__ReplicaEvidence *evidence_write(const struct replica_evidence *e,
                                                       struct replica_evidence_message *ret) {
    Conclave__Link__ReplicaEvidence *m = &ret->evidence;
    if (!e->given) return NULL;
    conclave__link__replica_evidence__init(m);
    m->trust = e->trust;
    m->probe = e->probe;
    m->flags = e->durable * EVIDENCE_DURABLE | e->ahead * EVIDENCE_AHEAD | e->usable * EVIDENCE_USABLE |
               e->idle * EVIDENCE_IDLE;
    m->for_leader = stamp_write(e->for_leader, &ret->for_leader);
    m->for_peer = stamp_write(e->for_peer, &ret->for_peer);
    m->of_peer = stamp_write(e->of_peer, &ret->of_peer);
    m->linked_session = e->linked_session;
    m->proven_session = e->proven_session;
    m->clean_key = e->clean_key;
    m->has_device_bytes = m->has_backing_bytes = e->device_bytes || e->backing_bytes;
    m->device_bytes = e->device_bytes;
    m->backing_bytes = e->backing_bytes;
    return m;
}

static bool evidence_read(const Conclave__Link__ReplicaEvidence *m, struct replica_evidence *ret) {
    if (!m) return true;
    if (m->trust > TRUST_ROLLED_BACK || m->probe > PROBE_HUNG) return false;
    ret->given = true;
    ret->trust = (enum disk_trust)m->trust;
    ret->probe = (enum disk_probe)m->probe;
    ret->durable = m->flags & EVIDENCE_DURABLE;
    ret->ahead = m->flags & EVIDENCE_AHEAD;
    ret->usable = m->flags & EVIDENCE_USABLE;
    ret->idle = m->flags & EVIDENCE_IDLE;
    ret->for_leader = stamp_read(m->for_leader);
    ret->for_peer = stamp_read(m->for_peer);
    ret->of_peer = stamp_read(m->of_peer);
    ret->linked_session = m->linked_session;
    ret->proven_session = m->proven_session;
    ret->clean_key = m->clean_key;
    ret->device_bytes = m->device_bytes;
    ret->backing_bytes = m->backing_bytes;
    return true;
}

Conclave__Link__ReplicaOrder *replica_order_write(const struct replica_order *o, struct replica_order_message *ret) {
    Conclave__Link__ReplicaOrder *m = &ret->order;
    conclave__link__replica_order__init(m);
    replica_view_write(&o->view, m->view = &ret->view);
    m->position = timeline_position_write(o->view.position, &ret->position);
    m->flags = o->removes * ORDER_REMOVES | o->waits * ORDER_WAITS | o->advice.peer_heard * ORDER_PEER_HEARD |
               o->advice.peer_serves * ORDER_PEER_SERVES | o->advice.may_invalidate * ORDER_MAY_INVALIDATE |
               o->advice.can_repair * ORDER_CAN_REPAIR | o->throttled * ORDER_THROTTLED;
    m->chosen = o->chosen;
    m->verify = o->verify;
    m->address = o->address;
    m->peer_address = o->peer_address;
    m->peer_port = o->peer_port;
    m->peer_key = bytes_of(o->peer_key);
    m->has_repair = o->repair != 0;
    m->repair = o->repair;
    m->has_discard_epoch = o->discard_epoch != 0;
    m->discard_epoch = o->discard_epoch;
    m->has_trashed_image = o->trashed_image != 0;
    m->trashed_image = o->trashed_image;
    if (o->advice.peer_state == PEER_UNTOLD) return m;
    m->has_peer_state = true;
    m->peer_state = o->advice.peer_state;
    m->leader_saw = stamp_write(o->advice.leader_saw, &ret->leader_saw);
    m->peer = evidence_write(&o->advice.peer, &ret->peer);
    return m;
}

bool replica_order_read(const Conclave__Link__ReplicaOrder *m, struct replica_order *ret) {
    memset(ret, 0, sizeof *ret);
    ret->removes = m->flags & ORDER_REMOVES;
    ret->waits = m->flags & ORDER_WAITS;
    ret->advice.peer_heard = m->flags & ORDER_PEER_HEARD;
    ret->advice.peer_serves = m->flags & ORDER_PEER_SERVES;
    ret->advice.may_invalidate = m->flags & ORDER_MAY_INVALIDATE;
    ret->advice.can_repair = m->flags & ORDER_CAN_REPAIR;
    ret->advice.peer_state = m->peer_state <= PEER_ROLLED_BACK ? (enum peer_state)m->peer_state : PEER_SILENT;
    ret->advice.leader_saw = stamp_read(m->leader_saw);
    ret->throttled = m->flags & ORDER_THROTTLED;
    ret->repair = m->repair;
    ret->discard_epoch = m->discard_epoch;
    ret->trashed_image = m->trashed_image;
    ret->chosen = m->chosen;
    ret->verify = m->verify;
    ret->address = m->address;
    ret->peer_address = m->peer_address;
    ret->peer_port = m->peer_port;
    if (!replica_view_read(m->view, &ret->view)) return false;
    ret->view.position = timeline_position_read(m->position);
    return bytes_read(m->peer_key, ret->peer_key) && m->peer_port <= UINT16_MAX &&
           evidence_read(m->peer, &ret->advice.peer);
}

Conclave__Link__ReplicaReport *replica_report_write(const struct replica_report *r,
                                                    struct replica_report_message *ret) {
    Conclave__Link__ReplicaReport *m = &ret->report;
    conclave__link__replica_report__init(m);
    replica_view_write(&r->view, m->view = &ret->view);
    m->position = timeline_position_write(r->view.position, &ret->position);
    m->ask = r->ask;
    m->disk = r->disk;
    m->peer_disk = r->peer_disk;
    m->flags = r->connected * REPORT_CONNECTED | r->primary * REPORT_PRIMARY | r->complete * REPORT_COMPLETE |
               r->open * REPORT_OPEN | r->syncing * REPORT_SYNCING | r->repair_failed * REPORT_REPAIR_FAILED;
    m->port = r->port;
    m->key = bytes_of(r->key);
    m->percent = r->percent;
    m->bytes = r->bytes;
    m->has_usable_size = r->usable_size != 0;
    m->usable_size = r->usable_size;
    m->has_converted_bytes = r->converted_bytes != 0;
    m->converted_bytes = r->converted_bytes;
    m->has_current_wall_ms = r->current_wall_ms != 0;
    m->current_wall_ms = r->current_wall_ms;
    m->verified = r->verified;
    m->differing = r->differing;
    m->error = lend(r->error);
    m->has_repaired = r->repaired != 0;
    m->repaired = r->repaired;
    m->evidence = evidence_write(&r->evidence, &ret->evidence);
    return m;
}

bool replica_report_read(const Conclave__Link__ReplicaReport *m, struct replica_report *ret) {
    memset(ret, 0, sizeof *ret);
    if (m->disk > DISK_UP_TO_DATE || m->peer_disk > DISK_UP_TO_DATE || m->port > UINT16_MAX || m->percent > 100 ||
        strlen(m->error) >= sizeof ret->error)
        return false;
    ret->ask = m->ask <= ASK_CONVERSION_FAILED ? (enum replica_ask)m->ask : ASK_NOTHING; /* of a newer agent */
    ret->disk = (enum replica_disk)m->disk;
    ret->peer_disk = (enum replica_disk)m->peer_disk;
    ret->connected = m->flags & REPORT_CONNECTED;
    ret->primary = m->flags & REPORT_PRIMARY;
    ret->complete = m->flags & REPORT_COMPLETE;
    ret->open = m->flags & REPORT_OPEN;
    ret->syncing = m->flags & REPORT_SYNCING;
    ret->port = m->port;
    ret->percent = m->percent;
    ret->bytes = m->bytes;
    ret->usable_size = m->usable_size;
    ret->converted_bytes = m->converted_bytes;
    ret->current_wall_ms = m->current_wall_ms;
    ret->verified = m->verified;
    ret->differing = m->differing;
    ret->repaired = m->repaired;
    ret->repair_failed = m->flags & REPORT_REPAIR_FAILED;
    memcpy(ret->error, m->error, strlen(m->error));
    if (!replica_view_read(m->view, &ret->view)) return false;
    ret->view.position = timeline_position_read(m->position);
    return bytes_read(m->key, ret->key) && evidence_read(m->evidence, &ret->evidence);
}

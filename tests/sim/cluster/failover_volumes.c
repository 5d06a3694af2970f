/* SPDX-License-Identifier: Apache-2.0
 * An agent's volumes in mode l. The only fault is a power cut, so a replica needs little of DRBD: it notices a dead
 * peer, blocks writes until the log lets it continue alone, and resyncs a peer that has missed writes. */
#include <string.h>

#include "agent/volumes/disk/rules.h"
#include "base/check.h"
#include "failover.h"

#define PEER_TIMEOUT_MS 3000
#define ROOM_BYTES      (UINT64_C(1) << 40)

void failover_volume_use(struct machine *m, const char *role, const Conclave__Link__VolumeUse *use) {
    struct machine_disk *disk = disk_of(m);
    struct local_volume *v = disk->volumes;
    while (v < disk->volumes + disk->volume_count && strcmp(v->name, use->name) != 0)
        v++;
    if (v == disk->volumes + disk->volume_count) CHECK(disk->volume_count++ < MACHINE_VOLUMES);
    snprintf(v->role, sizeof v->role, "%s", role);
    snprintf(v->name, sizeof v->name, "%s", use->name);
    memcpy(v->mark, use->mark.data, sizeof v->mark);
    v->generation = use->generation;
}

/* Names are unique across the roles of a seed. */
static struct replica_side *side_find(const struct machine *m, const char *name) {
    struct replica_side *sides = disk_of(m)->sides;
    for (struct replica_side *s = sides; s < sides + MACHINE_VOLUMES; s++)
        if (s->exists && strcmp(s->view.name, name) == 0) return s;
    return NULL;
}

static bool is_primary(const struct machine *m, const struct replica_side *s) {
    return uuid_same(s->view.primary, work_uuid(m->work));
}

static void order_take(struct machine *m, const struct replica_order *order) {
    struct replica_side *s = side_find(m, order->view.name);
    if (order->removes) {
        if (s != NULL) s->exists = false;
        return;
    }
    if (s == NULL) {
        for (s = disk_of(m)->sides; s->exists; s++)
            CHECK(s + 1 < disk_of(m)->sides + MACHINE_VOLUMES);
        *s = (struct replica_side){.exists = true, .complete = order->view.stage == STAGE_FILLING};
    }
    s->view = order->view;
    if (is_primary(m, s) && !s->complete)
        cluster_red(m->h->c, "stale-primary", "%s becomes the primary of %s", m->h->name, s->view.name);
}

void failover_volume_orders_take(struct machine *m, const Conclave__Link__VolumeOrders *orders) {
    for (size_t i = 0; i < orders->n_replicas; i++) {
        struct replica_order order;
        CHECK(replica_order_read(orders->replicas[i], &order));
        order_take(m, &order);
    }
}

/* Returns the other replica if both agree on their roles, whether or not its machine has power. */
static struct replica_side *peer_of(const struct machine *m, const struct replica_side *s, bool *ret_powered) {
    const struct world *w = m->h->c->world;
    const uint8_t *uuid = is_primary(m, s) ? s->view.secondary : s->view.primary;
    for (const struct machine *other = w->machines; other < w->machines + w->machine_count; other++) {
        struct replica_side *peer = uuid_same(uuid, work_uuid(other->work)) ? side_find(other, s->view.name) : NULL;
        if (peer == NULL || !replica_sides_same(&peer->view, &s->view)) continue;
        *ret_powered = !other->h->dark && uuid_same(peer->view.primary, s->view.primary);
        return peer;
    }
    *ret_powered = false;
    return NULL;
}

/* Returns whether the work that `busy_until_ms` stands for is done. Some of it outlasts the delay of an alert. */
static bool work_ends(struct cluster *c, struct replica_side *s, uint64_t most_ms) {
    if (s->busy_until_ms == 0) s->busy_until_ms = cluster_ms(c) + rng_between(&c->rng, 100, most_ms);
    return cluster_ms(c) >= s->busy_until_ms;
}

static void primary_step(struct cluster *c, struct replica_side *s, struct replica_side *peer, bool powered,
                         struct replica_report *r) {
    if (s->view.stage == STAGE_FILLING) {
        if (work_ends(c, s, 500)) r->ask = ASK_CONVERTED;
        return;
    }
    r->primary = r->open = true;
    r->syncing = powered && !peer->complete;
    if (!r->syncing) s->busy_until_ms = 0;
    if (r->syncing && work_ends(c, s, cluster_chance(c, 200) ? 25000 : 3000)) peer->complete = true;
    if (peer != NULL && !s->connected && !s->view.current) peer->complete = false;
    if (s->view.current && !s->connected) r->ask = ASK_ALONE;
    if (!s->view.current && powered && peer->complete) r->ask = ASK_CURRENT;
}

static void side_step(struct machine *m, struct replica_side *s, struct replica_report *r) {
    struct cluster *c = m->h->c;
    bool powered;
    struct replica_side *peer = peer_of(m, s, &powered);
    if (powered) s->peer_seen_ms = cluster_ms(c);
    s->connected = powered || (peer != NULL && s->connected && cluster_ms(c) < s->peer_seen_ms + PEER_TIMEOUT_MS);
    memset(r, 0, sizeof *r);
    r->view = s->view;
    if (is_primary(m, s)) primary_step(c, s, peer, powered, r);
    r->connected = s->connected;
    r->complete = s->complete;
    r->disk = s->complete ? DISK_UP_TO_DATE : DISK_INCONSISTENT;
    if (s->connected) r->peer_disk = peer->complete ? DISK_UP_TO_DATE : DISK_INCONSISTENT;
    r->port = REPLICA_PORT_FIRST + (uint32_t)(s - disk_of(m)->sides);
    memcpy(r->key, work_uuid(m->work), sizeof r->key);
}

void failover_volumes_describe(struct machine *m, struct volume_rows *rows, Conclave__Link__Volumes *ret) {
    struct machine_disk *disk = disk_of(m);
    ret->volumes = rows->found_pointers;
    ret->replicas = rows->report_pointers;
    ret->has_capabilities = ret->has_room = true;
    ret->capabilities = CONCLAVE__LINK__CAPABILITY__REPLICATES;
    ret->room = ROOM_BYTES;
    for (unsigned i = 0; i < MACHINE_VOLUMES; i++) {
        if (!disk->sides[i].exists) continue;
        side_step(m, &disk->sides[i], &rows->reports[i]);
        ret->replicas[ret->n_replicas++] = replica_report_write(&rows->reports[i], &rows->messages[i]);
    }
    for (struct local_volume *v = disk->volumes; v < disk->volumes + disk->volume_count; v++) {
        Conclave__Log__VolumeFound *row = &rows->found[ret->n_volumes];
        conclave__log__volume_found__init(row);
        row->role = v->role;
        row->name = v->name;
        row->condition = FOUND(KEPT);
        row->has_mark = row->has_generation = true;
        row->mark = (ProtobufCBinaryData){sizeof v->mark, v->mark};
        row->generation = v->generation;
        ret->volumes[ret->n_volumes++] = row;
    }
}

bool failover_volume_serves(const struct machine *m, const char *name) {
    const struct replica_side *s = side_find(m, name);
    bool powered;
    if (s == NULL || !is_primary(m, s) || s->view.stage != STAGE_READY) return false;
    (void)peer_of(m, s, &powered);
    return powered || (!s->view.current && !s->connected);
}

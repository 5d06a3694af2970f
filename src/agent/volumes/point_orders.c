/* SPDX-License-Identifier: Apache-2.0
 * Takes the leader's orders for restore points. They outlast the link, so that a change of leader restarts no work. */
#include <stdlib.h>

#include "agent/volumes/mirrors.h"
#include "agent/volumes/points_private.h"
#include "agent/volumes/restore.h"
#include "agent/volumes/snapshots.h"
#include "wire/protobuf.h"

#define ARENA_BYTES_MAX     (16u << 20)
#define DELETIONS_PER_ROUND 16 /* each one syncs; the rest wait for the next tick */

static bool point_id_valid(uint64_t id) {
    return id && id <= POINT_ID_MASK;
}

static bool target_valid(const Conclave__PointLink__Target *t) {
    return role_valid(t->role) && volume_name_valid(t->name) && t->mark.len == 16;
}

static bool orders_valid(const Conclave__PointLink__Orders *orders) {
    for (size_t i = 0; i < orders->n_removals; i++)
        if (orders->removals[i]->mark.len != 16) return false;
    for (size_t i = 0; i < orders->n_sources; i++)
        if (orders->sources[i]->token.len != 16) return false;
    for (size_t i = 0; i < orders->n_mirror_sources; i++)
        if (orders->mirror_sources[i]->token.len != 16) return false;
    for (size_t i = 0; i < orders->n_mirrors; i++) {
        const Conclave__Points__Point *p = orders->mirrors[i]->point;
        if (!point_id_valid(p->id) || !role_valid(p->role) || !volume_name_valid(p->volume)) return false;
        if (orders->mirrors[i]->token.len != 16) return false;
    }
    for (size_t i = 0; i < orders->n_snapshots; i++) {
        const Conclave__PointLink__SnapshotOrder *o = orders->snapshots[i];
        for (size_t k = 0; k < o->n_items; k++)
            if (!target_valid(o->items[k]->volume) || !point_id_valid(o->items[k]->point)) return false;
    }
    for (size_t i = 0; i < orders->n_restores; i++) {
        const Conclave__PointLink__RestoreOrder *o = orders->restores[i];
        if (!target_valid(o->volume) || !point_id_valid(o->point) || !point_id_valid(o->replaced)) return false;
        if (o->source && o->token.len != 16) return false;
    }
    return true;
}

static void deletions_run(struct volumes *v) {
    const Conclave__PointLink__Orders *orders = v->points->orders;
    for (size_t i = 0, done = 0; orders && i < orders->n_deletions && done < DELETIONS_PER_ROUND; i++) {
        struct stored_point *point = points_find(v, orders->deletions[i]);
        if (point && point == v->points->measuring) point_sizes_stop(v);
        if (point && !points_is_in_use(v, point) && points_delete(v, point, NULL) == 0) done++;
    }
}

void point_orders_run(struct volumes *v) {
    if (v->closing) return;
    deletions_run(v);
    restores_run(v);
    mirrors_run(v->points->mirrors);
    point_sizes_run(v);
}

static void arena_free(struct arena *arena) {
    if (arena) arena_done(arena);
    free(arena);
}

int volumes_point_orders_take(struct volumes *v, const uint8_t *payload, size_t len, struct err *err) {
    struct arena *arena = malloc(sizeof *arena);
    ProtobufCMessage *message = NULL;
    if (!arena) return err_set(err, ERR_NOMEM, "cannot allocate memory for restore point requests");
    arena_init(arena, ARENA_BYTES_MAX);
    int rc = protobuf_parse(&conclave__point_link__orders__descriptor, payload, len, 0, arena, &message, err);
    const Conclave__PointLink__Orders *orders = (const Conclave__PointLink__Orders *)message;
    if (rc == 0 && !orders_valid(orders)) rc = err_set(err, ERR_INVALID, "malformed restore point request");
    if (rc || !v->options.obeys(v->options.ctx, orders->fence) || !v->reporting) {
        arena_free(arena);
        return rc;
    }
    rc = restores_take(v, orders->restores, orders->n_restores, err);
    arena_free(v->points->order_arena);
    v->points->order_arena = arena;
    v->points->orders = orders;
    v->points->orders_current = true;
    snapshot_orders_take(v, orders->snapshots, orders->n_snapshots);
    senders_reap(v);
    point_orders_run(v);
    volumes_report(v);
    background_run(v->background);
    return rc;
}

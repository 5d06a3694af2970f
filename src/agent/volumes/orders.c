/* SPDX-License-Identifier: Apache-2.0
 * The leader's orders, which last until it sends another list. Each is tried until it is done, and the list of volumes
 * shows the result. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "agent/volumes/points_private.h"
#include "agent/volumes/removals.h"
#include "base/log.h"
#include "base/rng.h"
#include "wire/protobuf.h"

#define ARENA_BYTES_MAX (8u << 20)

/* ---- the orders, each with the volume's state just read ---- */

static int keep(struct order *o, struct err *err) {
    const struct volume_precondition expected = order_precondition(o);
    enum volume_verdict verdict;
    int rc = volume_adopt(o->volume, &expected, &verdict, err);
    o->done = rc == 0 && (verdict == VOLUME_USE || verdict == VOLUME_MARK);
    return rc;
}

static int seal(struct order *o, struct err *err) {
    struct volume *volume = o->volume;
    if (volume_needs_seal(&volume->state, o->is->mark.data, o->is->move)) {
        struct volume_mark mark = volume_mark_of(volume, MARK_MOVED, o->is->mark.data, o->is->generation);
        if (*volume->state.mark.role) mark.generation = volume->state.mark.generation;
        mark.directory = volume->state.mark.directory;
        mark.moved_to = o->is->move;
        int rc = volume_mark_write(&volume->place, &mark, err);
        if (rc) return rc;
        log_event(LOG_INFO, "volume_sealed", "directory=%s move=%" PRIu64, volume->place.directory, o->is->move);
    }
    o->done = true;
    return 0;
}

/* A mark of its own shows the masters that the directory is not the volume that they are removing. */
static int newer_directory_keep(struct order *o, struct err *err) {
    uint8_t id[16];
    random_bytes(id, sizeof id);
    struct volume_mark mark = volume_mark_of(o->volume, MARK_KEPT, id, 0);
    int rc = volume_mark_give(&o->volume->place, &mark, err);
    if (rc) return rc;
    log_event(LOG_WARN, "volume_removal_repeated", "directory=%s it is newer than the removed volume, so it is kept",
              o->volume->place.directory);
    o->done = true;
    return 0;
}

static int discard(struct volumes *v, struct order *o, struct err *err) {
    struct volume *volume = o->volume;
    const int meta_fd = v->options.store->meta_fd;
    if (volume_condition(&volume->state) == FOUND(PLAIN) && removals_have(meta_fd, o->is->mark.data, o->is->generation))
        return newer_directory_keep(o, err);
    o->done = !volume_needs_removal(&volume->state, o->is->mark.data, o->is->generation);
    if (o->done || volume_in_use(volume) || volume->senders || volume->load || volume_arrives(volume) ||
        order_find(v, volume, ORDER(SERVE)))
        return 0;
    int rc = trash_volume(volume, o->is->mark.data, err);
    v->deletion_waits = true;
    if (rc) return rc;
    removals_add(meta_fd, o->is->mark.data, o->is->generation);
    log_event(LOG_INFO, "volume_removed", "directory=%s", volume->place.directory);
    o->done = true;
    return 0;
}

static int fetch(struct order *o, struct err *err) {
    struct volume *volume = o->volume;
    o->done = true;
    if (volume->fetch || volume_has_mark(&volume->state, o->is->mark.data, o->is->move)) return 0;
    volume->fetch = fetch_start(volume, o->is);
    o->done = volume->fetch != NULL;
    return o->done ? 0 : err_set(err, ERR_NOMEM, "out of memory");
}

static int order_run(struct volumes *v, struct order *o, struct err *err) {
    switch (o->is->what) {
    case ORDER(KEEP):
    case ORDER(SERVE):
        return keep(o, err);
    case ORDER(SEAL):
        return seal(o, err);
    case ORDER(REMOVE):
        return discard(v, o, err);
    case ORDER(FORGET):
        if (o->volume->state.entry == ENTRY_NONE) return discard(v, o, err);
        o->done = true;
        return 0;
    case ORDER(FETCH):
        return fetch(o, err);
    default:
        o->done = true;
        return 0;
    }
}

void orders_run(struct volumes *v) {
    for (size_t i = 0; i < v->order_n; i++) {
        struct order *o = &v->orders[i];
        struct err err = {0};
        if (o->done) continue;
        int rc = volume_refresh(o->volume, &err);
        if (rc == 0) rc = order_run(v, o, &err);
        if (rc && !o->failure_logged)
            log_event(LOG_ERROR, "volume_order_failed", "directory=%s %s; retrying", o->volume->place.directory,
                      err.text);
        o->failure_logged = rc != 0;
        (void)volume_refresh(o->volume, NULL);
    }
}

/* ---- the set of orders ---- */

static void list_free(struct arena *arena, struct order *orders, size_t n) {
    for (size_t i = 0; i < n; i++)
        orders[i].volume->refs--;
    if (arena) arena_done(arena);
    free(arena);
}

/* Stops the transfers that the orders no longer name. */
static void transfers_reap(struct volumes *v) {
    for (size_t i = 0; i < v->n; i++) {
        struct volume *volume = v->table[i];
        const struct order *o = volume->fetch ? order_find(v, volume, ORDER(FETCH)) : NULL;
        if (!volume->fetch || (o && fetch_is_for(volume->fetch, o->is))) continue;
        fetch_stop(volume->fetch);
        volume->fetch = NULL;
    }
    senders_reap(v);
}

void orders_drop(struct volumes *v) {
    list_free(v->order_arena, v->orders, v->order_n);
    v->order_arena = NULL, v->orders = NULL, v->order_n = 0;
    transfers_reap(v);
}

static bool order_valid(const Conclave__Link__VolumeOrder *o) {
    bool transfer = o->what == ORDER(SERVE) || o->what == ORDER(FETCH);
    return role_valid(o->role) && volume_name_valid(o->name) && o->mark.len == 16 &&
           (!transfer || o->token.len == 16) && (o->what != ORDER(FETCH) || (o->source && o->has_move)) &&
           (o->what != ORDER(SEAL) || o->has_move);
}

/* *ret_n counts the orders that have a reference to their volume, also after an error. */
static int list_read(struct volumes *v, const Conclave__Link__VolumeOrders *list, struct order *orders, size_t *ret_n,
                     struct err *err) {
    for (size_t i = 0; i < list->n_orders; i++) {
        const Conclave__Link__VolumeOrder *is = list->orders[i];
        if (!order_valid(is)) return err_set(err, ERR_INVALID, "malformed volume request");
        orders[i] = (struct order){.is = is, .volume = volume_get(v, is->role, is->name)};
        if (!orders[i].volume) return err_set(err, ERR_NOMEM, "cannot allocate memory for volume requests");
        orders[i].volume->refs++;
        *ret_n = i + 1;
    }
    return 0;
}

int volumes_orders_take(struct volumes *v, const uint8_t *payload, size_t len, struct err *err) {
    struct arena *arena = malloc(sizeof *arena);
    ProtobufCMessage *message;
    if (!arena) return err_set(err, ERR_NOMEM, "cannot allocate memory for volume requests");
    arena_init(arena, ARENA_BYTES_MAX);
    int rc = protobuf_parse(&conclave__link__volume_orders__descriptor, payload, len, 0, arena, &message, err);
    const Conclave__Link__VolumeOrders *list = rc ? NULL : (const Conclave__Link__VolumeOrders *)message;
    if (!list || !v->options.obeys(v->options.ctx, list->fence) || !v->reporting) {
        list_free(arena, NULL, 0);
        return rc;
    }
    size_t n = 0;
    struct order *orders = arena_alloc(arena, (list->n_orders + 1) * sizeof *orders);
    rc = orders ? list_read(v, list, orders, &n, err) : err_set(err, ERR_LIMIT, "too many volume requests");
    if (rc == 0) rc = replicas_orders_take(v->replicas, list->replicas, list->n_replicas, err);
    if (rc) {
        list_free(arena, orders, n);
        return rc;
    }
    list_free(v->order_arena, v->orders, v->order_n);
    v->order_arena = arena, v->orders = orders, v->order_n = n;
    transfers_reap(v);
    orders_run(v);
    point_sizes_run(v);
    volumes_report(v);
    background_run(v->background);
    return 0;
}

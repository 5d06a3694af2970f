/* SPDX-License-Identifier: Apache-2.0 */
#include <stdlib.h>

#include "agent/task/tenancy.h"
#include "agent/volumes/disk/locks.h"
#include "agent/volumes/mirror_failures.h"
#include "agent/volumes/mirrors.h"
#include "agent/volumes/restore.h"
#include "agent/volumes/snapshots.h"
#include "agent/volumes/trash_watch.h"
#include "agent/volumes/volumes_private.h"
#include "base/clock.h"

#define TICK_MS 500

bool volumes_have_other_tenant(const struct volumes *v, uint64_t tenant_id) {
    for (size_t i = 0; i < v->n; i++) {
        const struct volume *volume = v->table[i];
        if (!*volume->role || tenancy_of_role(volume->role) == tenant_id) continue;
        if (volume->state.entry != ENTRY_NONE || volume_side(volume, NULL)) return true;
    }
    return false;
}

/* ---- the link ---- */

void volumes_welcome(struct volumes *v, uint32_t level) {
    v->level = level;
    v->reporting = level >= 2;
    v->reported = v->points->reported = (struct hash128){0};
    replicas_welcome(v->replicas, level);
    if (!v->reporting) return;
    volumes_scan(v, false);
    volumes_report(v);
    background_run(v->background);
}

void volumes_leader_lost(struct volumes *v) {
    v->reporting = v->points->orders_current = false;
    orders_drop(v);
    replicas_leader_lost(v->replicas);
}

/* ---- replicated volumes ---- */

static struct plain_facts plain_look(void *ctx, const struct replica_view *view) {
    struct volumes *v = ctx;
    struct volume *volume = volume_get(v, view->role, view->name);
    if (!volume || !v->recovered) return (struct plain_facts){.in_use = true};
    return (struct plain_facts){.in_use = claims_hold(v, volume) || volume->senders || volume_is_locked(&volume->place),
                                .plain_kept = volume_refresh(volume, NULL) == 0 &&
                                              volume_condition(&volume->state) == FOUND(KEPT) &&
                                              volume_has_mark(&volume->state, view->mark, view->generation)};
}

/* A task hears that the files could not be copied before the leader does, which then ends the attempt. */
static void on_changed(void *ctx) {
    struct volumes *v = ctx;
    points_scan(v, false); /* A worker may have moved data to the trash. */
    point_orders_run(v);
    senders_reap(v);
    snapshots_run(v);
    claims_grant(v);
    volumes_report(v);
}

static struct replicas *replicated_open(struct volumes *v) {
    const struct volumes_options *o = &v->options;
    return replicas_open(&(struct replicas_options){.loop = o->loop,
                                                    .store = o->store,
                                                    .advertised = o->advertised,
                                                    .shares_kernel = o->shares_kernel,
                                                    .plain_look = plain_look,
                                                    .trash_describe = trash_describe_replica,
                                                    .has_discarded = trash_has_discarded,
                                                    .on_changed = on_changed,
                                                    .ctx = v});
}

void volumes_halt(struct volumes *v) {
    replicas_halt(v->replicas);
}

bool volumes_halted(const struct volumes *v) {
    return replicas_are_down(v->replicas);
}

unsigned volumes_untested_drbd(void) {
    return replicas_untested_drbd();
}

unsigned volumes_unsupported_drbd(void) {
    return replicas_unsupported_drbd();
}

bool volumes_may_hang(const struct volumes *v) {
    return replicas_may_hang(v->replicas);
}

/* ---- opening and closing ---- */

static void on_tick(uv_timer_t *timer) {
    struct volumes *v = timer->data;
    if (clock_mono_ms() >= v->scan_ms) volumes_scan(v, false);
    for (size_t i = 0; i < v->n; i++)
        if (v->table[i]->writers) (void)volume_watch(v->table[i]);
    claims_grant(v);
    orders_run(v);
    point_orders_run(v);
    point_eviction_run(v);
    trash_watch_run(v->trash_watch);
    trash_reserve_fill(v);
    snapshots_space_update(v);
    loads_reap(v);
    snapshots_run(v);
    background_run(v->background);
    volumes_report(v);
}

static void on_mirrors_idle(struct volumes *v) {
    point_orders_run(v);
    volumes_report(v);
}

struct volumes *volumes_open(const struct volumes_options *options) {
    struct volumes *v = calloc(1, sizeof *v);
    if (!v) return NULL;
    v->options = *options;
    v->on_writer = trash_watch_writer;
    v->background = background_new(v);
    v->points = points_new(options->store->work_fd);
    if (v->points) v->points->mirrors = mirrors_new(v, on_mirrors_idle);
    if (v->points && v->points->mirrors) v->trash_watch = trash_watch_new(v);
    if (v->background && v->trash_watch) v->replicas = replicated_open(v);
    if (!v->replicas) {
        trash_watch_close(v->trash_watch);
        if (v->background) background_free(v->background);
        points_free(v->points);
        free(v);
        return NULL;
    }
    queue_init(&v->claims);
    queue_init(&v->senders);
    slot_pool_init(&v->archives, ARCHIVES_MAX);
    volumes_scan(v, true);
    (void)uv_timer_init(options->loop, &v->timer);
    v->timer.data = v;
    (void)uv_timer_start(&v->timer, on_tick, TICK_MS, TICK_MS);
    return v;
}

void volumes_close(struct volumes *v) {
    v->closing = true;
    snapshot_orders_take(v, NULL, 0);
    background_close(v->background);
    (void)restores_take(v, NULL, 0, NULL);
    mirrors_stop(v->points->mirrors);
    mirror_failures_prune(v);
    trash_watch_close(v->trash_watch);
    point_sizes_stop(v);
    replicas_close(v->replicas);
    volumes_leader_lost(v);
    loads_reap(v);
    uv_close((uv_handle_t *)&v->timer, NULL);
}

void volumes_free(struct volumes *v) {
    if (!v) return;
    claims_free(v);
    points_free(v->points);
    replicas_free(v->replicas);
    background_free(v->background);
    for (size_t i = 0; i < v->n; i++) {
        free(v->table[i]->subpaths);
        free(v->table[i]);
    }
    free(v->table);
    free(v);
}

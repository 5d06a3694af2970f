/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/point_orders.h"

#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "net/credential.h"
#include "scheduler/planner/replica_verdict.h"
#include "scheduler/state/backups/backup_lineage.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/mirrors.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/points/trashed_replicas.h"
#include "scheduler/state/timeline.h"
#include "services/spec/backup_test.h"

#define TOKEN_BYTES 16

#define NEW(o, type, name) ARENA_MESSAGE((o)->arena, Conclave__PointLink__##type, CONCLAVE__POINT_LINK__##name##__INIT)
/* Appends to a repeated field, unless the arena is full. */
#define APPEND(o, message, field, value)                                                                               \
    do {                                                                                                               \
        (message)->field = list_grow((o)->arena, (message)->field, (message)->n_##field);                              \
        if ((message)->field) (message)->field[(message)->n_##field++] = (value);                                      \
    } while (0)

_Static_assert(CAPABILITY_KEEPS_POINTS == CONCLAVE__LINK__CAPABILITY__KEEPS_POINTS, "as in link.proto");

struct ordering {
    const struct volume_job_scene *scene;
    const struct state *state;
    const struct agent *agent;
    const uint8_t *secret;
    struct arena *arena;
    Conclave__PointLink__Orders *orders;
};

/* The entries are pointers or IDs. The capacity doubles whenever the count is a power of two. */
static void *list_grow(struct arena *arena, void *list, size_t count) {
    if (count == 0) return arena_alloc(arena, sizeof(uint64_t));
    if (!list || (count & (count - 1))) return list;
    return arena_grow(arena, list, count * sizeof(uint64_t), 2 * count * sizeof(uint64_t));
}

static ProtobufCBinaryData mark_of(const struct volume *volume) {
    return (ProtobufCBinaryData){sizeof volume->mark, (uint8_t *)(uintptr_t)volume->mark};
}

static void writers_add(const struct ordering *o, const char *writers, Conclave__Points__Origin *message) {
    struct point_writer writer;
    for (const char *at = writers; point_writer_next(&at, &writer);) {
        Conclave__Points__Writer *entry =
            ARENA_MESSAGE(o->arena, Conclave__Points__Writer, CONCLAVE__POINTS__WRITER__INIT);
        if (!entry) break;
        entry->service = arena_strndup(o->arena, writer.service, strlen(writer.service));
        entry->index = writer.index;
        APPEND(o, message, writers, entry);
    }
}

/* Both `volume` and `job` may be NULL. */
static Conclave__Points__Origin *origin_make(const struct ordering *o, const struct volume *volume,
                                             const struct volume_job *job) {
    Conclave__Points__Origin *message =
        ARENA_MESSAGE(o->arena, Conclave__Points__Origin, CONCLAVE__POINTS__ORIGIN__INIT);
    struct point_origin origin;
    if (!message || !volume) return message;
    volume_origin(o->state, volume, &origin);
    if (job && *job->stack) origin.stack = job->stack;
    if (*origin.stack && strlen(origin.stack) <= STATE_ID_MAX) message->stack = (char *)origin.stack;
    message->revision = job && job->from ? job->from : origin.revision;
    message->has_revision = message->revision != 0;
    message->ticket = job ? job->ticket : 0;
    message->has_ticket = message->ticket != 0;
    message->replicated_bytes = volume->size;
    message->has_replicated_bytes = volume_on_device(volume);
    writers_add(o, origin.writers, message);
    return message;
}

/* ---- removals ---- */

static const struct point *trashed_of(const struct state *state, const struct replica_view *view) {
    return trashed_replica_of(state, view->role, view->name, view->mark);
}

static bool was_removed(const struct state *state, const struct replica_view *view) {
    return timeline_removed_epoch(state, view->mark) == EVERY_EPOCH;
}

/* Whether a user has purged the trash entry of a removed volume, and that entry had the newest data. */
static bool current_data_was_purged(const struct state *state, const uint8_t mark[16]) {
    const uint64_t final_epoch = timeline_final_epoch(state, mark);
    return timeline_has_trash_purge(state, mark) && final_epoch && final_epoch != EVERY_EPOCH;
}

/* That purge does not cover the writes that a choice discarded, because the entry never had them. */
static bool follows_trash_purge(const struct state *state, const struct agent *agent, const struct replica_view *view) {
    return current_data_was_purged(state, view->mark) && view->origin == state_origin(state) &&
           !replica_view_is_discarded(view, agent->uuid, timeline_discard_epoch(state, view->mark));
}

/* A replica is deleted only if the data is known to exist elsewhere, or a user has asked for that. */
enum replica_disposal replica_disposal(const struct volume_job_scene *scene, const struct agent *agent,
                                       const struct replica_view *view) {
    const struct state *state = scene->state;
    const struct volume *v = volume_of_view(state, view);
    if (replica_verdict(state, agent, view) != REPLICA_OBSOLETE) return REPLICA_TO_TRASH;
    if ((!v || v->phase == VOLUME_REMOVING) && follows_trash_purge(state, agent, view)) return REPLICA_TO_DELETE;
    if (v && volume_replicated(v) && v->phase == VOLUME_REMOVING) {
        const struct agent *primary = volume_agent(state, v);
        if (v->disposal != DISPOSAL_TRASH) return REPLICA_TO_DELETE;
        if (state_keeps_replica_images(state) && volume_is_in_doubt(v)) return REPLICA_TO_TRASH;
        bool awaits = primary && primary != agent && scene->reporter_of(scene->ctx, primary).connected;
        return awaits ? REPLICA_AWAITS_PRIMARY : REPLICA_TO_TRASH;
    }
    bool was_primary = uuid_same(view->primary, agent->uuid);
    if (timeline_has_purge(state, view->mark)) return REPLICA_TO_DELETE;
    if (!v || was_removed(state, view)) {
        bool is_surplus = !was_primary && trashed_of(state, view) && !state_keeps_replica_images(state);
        return is_surplus ? REPLICA_TO_DELETE : REPLICA_TO_TRASH;
    }
    if (volume_was_recovered_without(state, v, agent)) return REPLICA_TO_TRASH;
    return was_primary && !volume_replicated(v) ? REPLICA_TO_TRASH : REPLICA_TO_DELETE; /* a conversion, or a move */
}

/* Returns when the volume's data was last current, or 0 if the log does not say. Snapshots are dated by the clocks of
 * agents, and none may appear newer than the data that it was taken from. */
static uint64_t last_current_wall_ms(const struct state *state, const struct volume *v) {
    uint64_t wall_ms = v->retired_wall_ms;
    for (const struct point *p = NULL;
         wall_ms && v->was_current && (p = point_of_name_after(state, v->role, v->name, p));)
        if (p->kind != POINT_KIND(TRASH) && uuid_same(p->mark, v->mark) && p->wall_ms >= wall_ms)
            wall_ms = time_add(p->wall_ms, 1);
    return wall_ms;
}

/* The replica that reaches the trash second becomes a mirror of the first. */
static void removal_mirror(const struct state *state, const struct point *first, Conclave__PointLink__Removal *ret) {
    if (!first || !state_keeps_replica_images(state)) return;
    ret->has_point = ret->has_wall_ms = true;
    ret->point = first->id;
    ret->wall_ms = first->wall_ms;
}

/* If the primary is in doubt, the two replicas may differ, and each is dated by its own agent. */
static void removal_identify(const struct state *state, const struct volume *v, Conclave__PointLink__Removal *ret) {
    if (volume_is_in_doubt(v)) return;
    ret->wall_ms = last_current_wall_ms(state, v);
    ret->has_wall_ms = ret->wall_ms != 0;
    if (v->was_current && volume_replicated(v))
        removal_mirror(state, trashed_replica_of(state, v->role, v->name, v->mark), ret);
}

static void volume_removal_add(const struct ordering *o, const struct volume *v) {
    Conclave__PointLink__Removal *removal = NEW(o, Removal, REMOVAL);
    if (!removal) return;
    removal->role = v->role;
    removal->name = v->name;
    removal->mark = mark_of(v);
    removal->has_purge = removal->purge = v->disposal != DISPOSAL_TRASH || current_data_was_purged(o->state, v->mark);
    if (v->was_current) removal->origin = origin_make(o, v, NULL);
    removal_identify(o->state, v, removal);
    if (v->was_current && !removal->purge) o->orders->trash = true; /* it was on when the volume was removed */
    APPEND(o, o->orders, removals, removal);
}

/* A replica's own view proves nothing, because the volume may have failed over or gone on alone without it. */
static bool was_current_until_removal(const struct state *state, const struct agent *agent,
                                      const struct replica_view *view) {
    const uint64_t final_epoch = timeline_final_epoch(state, view->mark);
    const bool was_primary = uuid_same(view->primary, agent->uuid);
    if (view->origin != state_origin(state)) return false;
    if (final_epoch != EVERY_EPOCH) return view->epoch == final_epoch && (was_primary || view->current);
    return view->current && !was_primary && !trashed_of(state, view) && !state_family(state, view->role, view->name);
}

/* The record goes when the primary is in the trash, so the secondary takes the origin from there. */
static void late_replica_describe(const struct ordering *o, const struct replica_view *view,
                                  Conclave__PointLink__Removal *ret) {
    const struct point *first = trashed_of(o->state, view);
    ret->origin = origin_make(o, NULL, NULL);
    if (!first || !ret->origin) return;
    ret->origin->stack = *first->stack ? first->stack : NULL;
    ret->origin->has_revision = first->revision != 0;
    ret->origin->revision = first->revision;
    writers_add(o, first->writers, ret->origin);
    removal_mirror(o->state, first, ret);
}

/* Only data that was up to date gets an origin, because a rollback restores such entries without asking. */
static void replica_removal_add(const struct ordering *o, const Conclave__Link__ReplicaOrder *message) {
    struct replica_order order;
    if (!replica_order_read(message, &order) || !order.removes) return;
    const struct volume *v = volume_of_view(o->state, &order.view);
    if (v && v->phase == VOLUME_REMOVING && uuid_same(v->home, o->agent->uuid)) return; /* it is listed already */
    Conclave__PointLink__Removal *removal = NEW(o, Removal, REMOVAL);
    if (!removal) return;
    removal->role = message->view->role;
    removal->name = message->view->name;
    removal->mark = message->view->mark;
    removal->has_purge = removal->purge = replica_disposal(o->scene, o->agent, &order.view) == REPLICA_TO_DELETE;
    if (!v && was_current_until_removal(o->state, o->agent, &order.view))
        late_replica_describe(o, &order.view, removal);
    if (v && v->was_current && volume_secondary_is_current(v) && uuid_same(v->secondary, o->agent->uuid)) {
        removal->origin = origin_make(o, v, NULL);
        removal_identify(o->state, v, removal);
    }
    if (v && v->disposal == DISPOSAL_TRASH) removal->discard_epoch = v->discard_epoch;
    if (!v && !removal->purge && order.view.origin == state_origin(o->state))
        removal->discard_epoch = timeline_discard_epoch(o->state, order.view.mark);
    removal->has_discard_epoch = removal->discard_epoch != 0;
    APPEND(o, o->orders, removals, removal);
}

/* ---- jobs ---- */

static Conclave__PointLink__Target *target_make(const struct ordering *o, const struct volume *v) {
    Conclave__PointLink__Target *target = NEW(o, Target, TARGET);
    if (!target) return NULL;
    target->role = v->role;
    target->name = v->name;
    target->mark = mark_of(v);
    target->generation = v->generation;
    target->has_epoch = target->has_size = volume_replicated(v);
    target->epoch = volume_job_epoch(v);
    target->size = v->size;
    return target;
}

/* Returns the item's volume if an order can name it. A directory without a mark first gets one (volume_orders.c). */
static const struct volume *volume_if_ready(const struct state *state, const struct volume_job *job,
                                            const struct volume_job_item *item) {
    if (volume_job_item_fault(state, job, item)) return NULL;
    const struct volume *v = state_volume(state, item->volume);
    return v->made == VOLUME_MARKED || item->creates ? v : NULL;
}

static void snapshot_add(const struct ordering *o, const struct volume_job *job) {
    Conclave__PointLink__SnapshotOrder *order = NEW(o, SnapshotOrder, SNAPSHOT_ORDER);
    bool is_open = false;
    if (!order) return;
    order->job = job->id;
    order->cause = (Conclave__Points__Cause)job->cause;
    order->max_pause_ms = job->max_pause_ms;
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(o->state, job, i);
        if (*item->error || !uuid_same(item->home, o->agent->uuid)) continue;
        const struct volume *v = volume_if_ready(o->state, job, item);
        Conclave__PointLink__SnapshotOrder__Item *entry = NEW(o, SnapshotOrder__Item, SNAPSHOT_ORDER__ITEM);
        if (!v || !entry) return;
        entry->volume = target_make(o, v);
        entry->point = item->point;
        entry->origin = origin_make(o, v, job);
        APPEND(o, order, items, entry);
        is_open |= !item->done;
    }
    if (is_open) APPEND(o, o->orders, snapshots, order);
}

static ProtobufCBinaryData token_make(const struct ordering *o, uint64_t point) {
    uint8_t *token = arena_alloc(o->arena, TOKEN_BYTES);
    char name[32], secret[33];
    (void)snprintf(name, sizeof name, "point." POINT_ID_FORMAT, point);
    hex16_text(o->secret, secret);
    if (token) credential_hash(name, secret, token);
    return (ProtobufCBinaryData){TOKEN_BYTES, token};
}

static Conclave__PointLink__Source *source_make(const struct ordering *o, const struct point *point) {
    Conclave__PointLink__Source *source = NEW(o, Source, SOURCE);
    if (!source) return NULL;
    source->point = point->id;
    source->token = token_make(o, point->id);
    return source;
}

static void restore_add(const struct ordering *o, const struct volume_job *job, uint32_t i) {
    const struct volume_job_item *item = volume_job_item(o->state, job, i);
    const struct point *point = state_point(o->state, item->point);
    const struct agent *source = point ? point_agent(o->state, point) : NULL;
    const struct volume *v = volume_if_ready(o->state, job, item);
    if (source && source == o->agent) APPEND(o, o->orders, sources, source_make(o, point));
    bool is_home = v && uuid_same(v->home, o->agent->uuid);
    if (!v || !(is_home || volume_has_side_on(v, o->agent))) return;
    bool reuses_image = item->creates && volume_replicated(v);
    if (reuses_image && !is_home) return; /* DRBD brings the data to the secondary */
    bool is_backup = point && point_is_backup(point);
    if (is_backup && backups_are_in_maintenance(o->state, point->role)) return;
    Conclave__PointLink__RestoreOrder *order = NEW(o, RestoreOrder, RESTORE_ORDER);
    if (!order) return;
    order->job = job->id;
    order->item = i;
    order->step = is_home ? restore_step_of(job) : RESTORE_STEP(PREPARE);
    order->volume = target_make(o, v);
    order->point = item->point;
    order->snapshot = is_backup ? point->snapshot : NULL;
    order->bytes = point ? point->bytes : item->bytes;
    order->replaced = item->replaced ? item->replaced : volume_job_point_id(job, i, o->agent->uuid);
    order->origin = origin_make(o, v, job);
    order->has_creates = order->creates = item->creates || (!volume_replicated(v) && v->found == FOUND(MISSING));
    order->has_reuse_image = order->reuse_image =
        job->committed ? reuses_image : restore_may_reuse_image(o->state, item);
    order->has_evicts = order->evicts = job->evicts;
    order->has_is_test = order->is_test = !strncmp(item->name, BACKUP_TEST_PREFIX, strlen(BACKUP_TEST_PREFIX));
    order->has_standby = order->standby = !is_home;
    if (source && source != o->agent) {
        order->source = source->http;
        order->source_certificate = *source->certificate ? source->certificate : NULL;
        order->has_token = true;
        order->token = token_make(o, item->point);
    }
    APPEND(o, o->orders, restores, order);
}

/* After a failed upload the snapshot is evictable again, so that an unreachable target cannot block tasks. */
static void uploads_add(const struct ordering *o) {
    if (backups_suspension(o->state)) return;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(o->state, o->agent), v));)
        if (v->upload_point && !v->backup_retry_ms && volume_is_backed_up(o->state, v))
            APPEND(o, o->orders, uploads, v->upload_point);
}

/* ---- mirrors ---- */

static Conclave__Points__Point *metadata_make(const struct ordering *o, const struct point *p) {
    Conclave__Points__Point *m = ARENA_MESSAGE(o->arena, Conclave__Points__Point, CONCLAVE__POINTS__POINT__INIT);
    if (!m) return NULL;
    m->id = p->id;
    m->kind = (Conclave__Points__Kind)p->kind;
    m->cause = (Conclave__Points__Cause)p->cause;
    m->role = p->role;
    m->volume = p->name;
    m->has_mark = uuid_is_set(p->mark);
    m->mark = (ProtobufCBinaryData){sizeof p->mark, (uint8_t *)(uintptr_t)p->mark};
    m->wall_ms = p->wall_ms;
    m->has_bytes = m->has_own_bytes = m->has_pause_us = m->has_job = true;
    m->bytes = m->own_bytes = p->bytes;
    m->pause_us = p->pause_us;
    m->job = p->job;
    m->origin = p->has_origin ? origin_make(o, NULL, NULL) : NULL;
    if (!m->origin) return m;
    m->origin->stack = *p->stack ? p->stack : NULL;
    m->origin->has_revision = (m->origin->revision = p->revision) != 0;
    m->origin->has_ticket = (m->origin->ticket = p->ticket) != 0;
    m->origin->has_replicated_bytes = (m->origin->replicated_bytes = p->replicated_bytes) != 0;
    writers_add(o, p->writers, m->origin);
    return m;
}

static void fetch_add(const struct ordering *o, const struct point *point, const struct mirror *mirror) {
    const struct agent *source = point_agent(o->state, point);
    Conclave__PointLink__MirrorOrder *order = source ? NEW(o, MirrorOrder, MIRROR_ORDER) : NULL;
    if (!order) return;
    order->point = metadata_make(o, point);
    order->source = source->http;
    order->source_certificate = *source->certificate ? source->certificate : NULL;
    order->token = token_make(o, point->id);
    order->has_moves = order->moves = mirror->phase == MIRROR_MOVING;
    APPEND(o, o->orders, mirrors, order);
}

/* While the home of a point is away, its mirror may be the only copy. */
static void mirrors_add(const struct ordering *o) {
    for (const struct mirror *m = NULL; (m = agent_mirror_after(o->state, o->agent, m));) {
        const struct point *point = state_point(o->state, m->point);
        const struct agent *home = point_agent(o->state, point);
        if (mirror_is_pending(m))
            fetch_add(o, point, m);
        else if (m->phase == MIRROR_REMOVING)
            APPEND(o, o->orders, deletions, point->id);
        else if (point_is_spare(o->state, point))
            APPEND(o, o->orders, spares, point->id);
        else if (home && home->status == AGENT_ACTIVE && !home->silent)
            APPEND(o, o->orders, duplicates, point->id);
    }
}

static bool is_being_fetched(const struct state *state, const struct point *point) {
    for (const struct mirror *m = NULL; (m = point_mirror_after(state, point, m));)
        if (mirror_is_pending(m)) return true;
    return false;
}

bool point_orders_make(const struct volume_job_scene *scene, const struct agent *agent,
                       const Conclave__Link__VolumeOrders *volume_orders, const uint8_t secret[16], struct arena *arena,
                       Conclave__PointLink__Orders *ret) {
    const struct state *state = scene->state;
    const struct ordering o = {scene, state, agent, secret, arena, ret};
    ret->trash = state_config(state)->trash_keep_ms != 0;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));)
        if (v->phase == VOLUME_REMOVING) volume_removal_add(&o, v);
    for (size_t i = 0; i < volume_orders->n_replicas; i++)
        replica_removal_add(&o, volume_orders->replicas[i]);
    for (const struct volume_job *job = NULL; (job = active_volume_job_after(state, job));) {
        if (!volume_job_restores(job)) snapshot_add(&o, job);
        for (uint32_t i = 0; volume_job_restores(job) && i < job->item_count; i++)
            restore_add(&o, job, i);
    }
    for (const struct point *p = NULL; (p = point_of_agent_after(state, agent, p));) {
        if (p->removing) APPEND(&o, ret, deletions, p->id);
        if (point_is_spare(state, p)) APPEND(&o, ret, spares, p->id);
        if (point_is_mirrored(state, p)) APPEND(&o, ret, mirrored, p->id);
        if (is_being_fetched(state, p)) APPEND(&o, ret, mirror_sources, source_make(&o, p));
    }
    mirrors_add(&o);
    uploads_add(&o);
    return !arena->error;
}

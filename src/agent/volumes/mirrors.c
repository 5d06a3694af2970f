/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/mirrors.h"

#include <stdlib.h>

#include "agent/volumes/copier.h"
#include "agent/volumes/copier/point_protocol.h"
#include "agent/volumes/disk/directories.h"
#include "agent/volumes/mirror_failures.h"
#include "agent/volumes/point_space.h"
#include "agent/volumes/receiver.h"
#include "base/log.h"

typedef Conclave__PointLink__MirrorOrder MirrorOrder;

struct mirrors {
    struct volumes *owner;
    void (*on_idle)(struct volumes *v);
    /* the transfer */
    uint64_t point; /* 0: there is none */
    bool moves;
    struct volume *volume; /* referenced; it only locates the entry */
    struct copier *copier;
    enum restore_action action; /* of `copier` */
    struct receiver *receiver;
};

/* ---- the transfer ---- */

static void entry_discard(void *ctx) {
    const struct mirrors *m = ctx;
    points_unstage(m->volume, m->point);
}

void mirrors_stop(struct mirrors *m) {
    if (!m->point) return;
    if (m->copier) copier_stop(m->copier);
    if (m->receiver) receiver_stop(m->receiver);
    m->copier = NULL;
    m->receiver = NULL;
    entry_discard(m);
    m->volume->refs--;
    m->point = 0;
    m->owner->points->fetches_mirror = false;
}

/* `why` is NULL after a success. */
static void transfer_end(struct mirrors *m, const char *why) {
    if (why) mirror_failure_add(m->owner, m->point, why);
    mirrors_stop(m);
    m->on_idle(m->owner);
}

static const char *entry_path(const struct mirrors *m, char ret[VOLUME_PATH_BYTES]) {
    return point_path(m->volume->place.parent, POINT_NEW_PREFIX, m->point, ret);
}

static int entry_make(void *ctx, struct err *err) {
    const struct mirrors *m = ctx;
    char path[VOLUME_PATH_BYTES];
    points_unstage(m->volume, m->point);
    return point_directory_make(m->volume->place.work_fd, entry_path(m, path), err);
}

static void on_copier_ended(void *ctx, enum copier_status status, const char *why);

static void on_written(void *ctx) {
    (void)ctx;
}

static int copier_run(struct mirrors *m, enum restore_action action, uint64_t bytes, struct err *err) {
    static const struct copier_events events = {.written = on_written, .ended = on_copier_ended};
    const struct disk_requester requester = {m->volume->role, DISK_FOR_OTHER};
    struct restore_request request = {.action = action, .bytes = bytes};
    const int work_fd = m->volume->place.work_fd;
    entry_path(m, request.target);
    int rc = copier_start(m->owner->options.loop, work_fd, requester, COPIER_POINT_RESTORE, work_fd, &events, m,
                          &m->copier, err);
    if (rc) return rc;
    m->action = action;
    copier_write(m->copier, (const uint8_t *)&request, sizeof request);
    copier_finish(m->copier);
    return 0;
}

static void on_progress(void *ctx, uint64_t bytes) {
    (void)ctx;
    (void)bytes;
}

static void on_received(void *ctx, enum copier_status status, const char *why) {
    struct mirrors *m = ctx;
    struct err err = {0};
    receiver_stop(m->receiver);
    m->receiver = NULL;
    if (status != COPIER_DONE)
        transfer_end(m, why);
    else if (copier_run(m, RESTORE_SEAL, 0, &err) != 0)
        transfer_end(m, err.text);
}

static int download_start(struct mirrors *m, const MirrorOrder *order, struct err *err) {
    static const struct receiver_events events = {
        .stage = entry_make, .unstage = entry_discard, .progress = on_progress, .ended = on_received};
    const struct receiver_source source = {.address = order->source,
                                           .certificate = order->source_certificate,
                                           .token = order->token.data,
                                           .point = m->point,
                                           .purpose = DISK_FOR_OTHER,
                                           .is_background = !order->moves,
                                           .verify_ms = order->point->bytes / VERIFY_BYTES_PER_MS,
                                           .give_up_ms = SOURCE_SILENCE_MS};
    m->receiver = receiver_start(m->volume, &source, &events, m);
    return m->receiver ? 0 : err_set(err, ERR_NOMEM, "the agent is out of memory");
}

static int publish(const struct mirrors *m, const MirrorOrder *order, struct err *err) {
    int rc = points_publish(m->volume, order->point, err);
    if (rc == 0)
        log_event(LOG_INFO, "point_mirrored", "point=" POINT_NAME_FORMAT " source=%s", m->point, order->source);
    return rc;
}

static void on_copier_ended(void *ctx, enum copier_status status, const char *why) {
    struct mirrors *m = ctx;
    const MirrorOrder *order = mirror_order_find(m->owner, m->point);
    struct err err = {0};
    m->copier = NULL;
    if (status != COPIER_DONE || !order)
        transfer_end(m, why);
    else if (m->action == RESTORE_SEAL)
        transfer_end(m, publish(m, order, &err) ? err.text : NULL);
    else if (download_start(m, order, &err) != 0)
        transfer_end(m, err.text);
}

static void transfer_start(struct mirrors *m, const MirrorOrder *order) {
    struct err err = {0};
    m->volume = volume_get(m->owner, order->point->role, order->point->volume);
    if (!m->volume) return;
    m->volume->refs++;
    m->point = order->point->id;
    m->moves = order->moves;
    m->owner->points->fetches_mirror = true;
    int fd = entry_make(m, &err);
    dir_close(fd);
    if (fd >= 0 && copier_run(m, RESTORE_RESERVE, order->point->bytes, &err) == 0) return;
    mirror_failure_add(m->owner, m->point, err.text);
    mirrors_stop(m);
}

/* ---- the orders ---- */

/* The newest point is the most likely undo. */
static bool precedes(const MirrorOrder *a, const MirrorOrder *b) {
    return a->moves != b->moves ? a->moves : a->point->wall_ms > b->point->wall_ms;
}

static const MirrorOrder *order_next(const struct mirrors *m) {
    const Conclave__PointLink__Orders *orders = m->owner->points->orders;
    const MirrorOrder *best = NULL;
    for (size_t i = 0; i < orders->n_mirrors; i++) {
        const MirrorOrder *order = orders->mirrors[i];
        if ((best && !precedes(order, best)) || !point_space_fits(m->owner, order)) continue;
        if (!points_find(m->owner, order->point->id) && mirror_is_due(m->owner, order->point->id)) best = order;
    }
    return best;
}

/* Each leader has its own tokens. A transfer also ends before it would take the space of running tasks. */
static bool may_continue(const struct mirrors *m) {
    const MirrorOrder *order = mirror_order_find(m->owner, m->point);
    if (!order || !m->receiver) return order != NULL;
    const struct disk_room room = disk_room_of(m->volume->place.work_fd);
    return receiver_is_for(m->receiver, order->source, order->token.data) && room.bytes >= room.reserve;
}

void mirrors_run(struct mirrors *m) {
    if (m->point && !may_continue(m)) mirrors_stop(m);
    mirror_failures_prune(m->owner);
    if (!m->owner->recovered || !m->owner->points->orders_current) return;
    const MirrorOrder *next = m->point && m->moves ? NULL : order_next(m);
    if (!next || (m->point && !next->moves)) return;
    mirrors_stop(m);
    transfer_start(m, next);
}

struct mirrors *mirrors_new(struct volumes *v, void (*on_idle)(struct volumes *v)) {
    struct mirrors *m = malloc(sizeof *m);
    if (m) *m = (struct mirrors){.owner = v, .on_idle = on_idle};
    return m;
}

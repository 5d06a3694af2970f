/* SPDX-License-Identifier: Apache-2.0
 * Answers a request with a volume or a restore point: for the agent that fetches it, or for `conclave volume save`. */
#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "agent/volumes/copier.h"
#include "agent/task/tenancy.h"
#include "agent/volumes/copier/point_protocol.h"
#include "agent/volumes/points_private.h"
#include "agent/volumes/receiver.h"
#include "base/log.h"
#include "wire/volume_stream.h"

#define MIRROR_TRANSFERS_MAX 3 /* The rest of TRANSFERS_MAX is for users who are waiting. */

struct sender {
    struct queue in_all;
    struct volumes *owner;
    struct volume *volume; /* NULL: it sends `point` */
    struct stored_point *point;
    struct http_exchange *x;
    struct copier *copier; /* NULL: it has ended */
    bool live, ordered, begun;
    bool of_mirror;        /* it has a weak pin */
    bool of_side;          /* it reads the device of a replicated volume */
    uint8_t token[16];     /* of the order */
    struct slot_hold slot; /* without an order */
};

static void sender_free(struct sender *s) {
    if (s->copier) copier_stop(s->copier);
    queue_remove(&s->in_all);
    if (s->point) {
        s->point->pins--;
        s->point->weak_pins -= s->of_mirror;
    } else {
        s->volume->refs--;
        s->volume->senders--;
        s->volume->write_blockers -= !s->live;
    }
    if (s->ordered)
        s->owner->transfers--;
    else
        slot_pool_release(&s->owner->archives, &s->slot);
    free(s);
}

static void on_closed(void *ctx) {
    sender_free(ctx);
}

static void sender_cut(void *ctx) {
    struct sender *s = ctx;
    http_abort(s->x);
    sender_free(s);
}

static void on_drained(void *ctx) {
    const struct sender *s = ctx;
    if (s->copier) copier_pause(s->copier, false);
}

static void stream_begin(struct sender *s) {
    static const struct http_field type = {"Content-Type", VOLUME_STREAM_TYPE};
    s->begun = true;
    http_stream_begin(s->x, 200, &type, 1);
}

static void point_reject(struct sender *s, enum copier_status status, const char *why) {
    if (status == COPIER_DAMAGED) {
        points_mark_damaged(s->owner, s->point, why);
        http_reply_format(s->x, STREAM_DAMAGED, "%s%s", s->ordered ? "" : "The restore point is damaged: ", why);
    } else {
        http_reply_format(s->x, status == COPIER_CUT ? 503 : STREAM_GONE, "%s cannot read the restore point: %s",
                          s->owner->options.hostname, why);
    }
    sender_free(s);
}

/* One chunk waits at a time. Larger buffers are slower, because the allocator maps each of them anew. */
static void on_data(void *ctx, const uint8_t *data, size_t len) {
    struct sender *s = ctx;
    if (!s->begun) stream_begin(s);
    (void)http_stream_chunk(s->x, data, len); /* After an error, on_closed follows. */
    copier_pause(s->copier, true);
    http_stream_on_drained(s->x, on_drained, s);
}

/* After a failure the trailer goes out with the reason, and then the connection is cut. */
static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct sender *s = ctx;
    s->copier = NULL;
    if (!s->begun) {
        point_reject(s, status, why);
        return;
    }
    if (status == COPIER_DONE) {
        http_stream_end(s->x);
        sender_free(s);
        return;
    }
    log_event(LOG_WARN, "volume_not_sent", "directory=%s %s", s->point ? s->point->path : s->volume->place.directory,
              why);
    http_stream_on_drained(s->x, sender_cut, s);
}

/* A preparer that was killed may have left the image's files half moved. */
static int directory_open(const struct volume *volume, struct err *err) {
    int fd = volume_directory_open(&volume->place);
    if (fd < 0) return err_sys(err, errno, "opening %s", volume->place.directory);
    int notes = volume_notes_open(&volume->place), rc = volume_whole_check(&volume->place, err);
    if (rc == 0 && notes >= 0 && flock(notes, LOCK_EX | LOCK_NB) == 0) rc = volume_seed_finish(notes, fd, err);
    if (notes >= 0) (void)close(notes);
    if (rc) (void)close(fd);
    return rc ? rc : fd;
}

static int side_open(const struct replica_standing *side, struct err *err) {
    int fd = open(side->run, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    return fd < 0 ? err_sys(err, errno, "opening %s", side->run) : fd;
}

/* Starts the copier on `fd`, which it closes. After a failure it responds, and returns NULL. */
static struct sender *sender_new(struct volumes *v, struct http_exchange *x, const char *role, const uint8_t *token,
                                 const char *mode, int fd) {
    static const struct copier_events events = {.data = on_data, .ended = on_ended};
    struct err err = {0};
    uint64_t tenant = tenancy_of_role(role);
    bool has_room = token ? v->transfers < TRANSFERS_MAX : slot_pool_admits(&v->archives, tenant);
    struct sender *s = has_room ? calloc(1, sizeof *s) : NULL;
    int rc = s ? copier_start(v->options.loop, v->options.store->work_fd, (struct disk_requester){0}, mode, fd, &events,
                              s, &s->copier, &err)
               : 0;
    (void)close(fd);
    if (!s) {
        http_reply_format(x, 503, "%s has too many volume transfers in progress: try again later", v->options.hostname);
        return NULL;
    }
    if (rc) {
        http_reply_format(x, 503, "%s cannot read the volume: %s", v->options.hostname, err.text);
        free(s);
        return NULL;
    }
    *s = (struct sender){.owner = v, .x = x, .copier = s->copier, .ordered = token};
    queue_push(&v->senders, &s->in_all);
    if (token) {
        memcpy(s->token, token, sizeof s->token);
        v->transfers++;
    } else {
        slot_pool_take(&v->archives, &s->slot, tenant);
    }
    http_exchange_on_closed(x, on_closed, s);
    return s;
}

void sender_start(struct volumes *v, struct volume *volume, struct http_exchange *x, bool live, const uint8_t *token) {
    struct err err = {0};
    struct replica_standing side;
    bool of_side = !token && volume_side(volume, &side) && side.serves;
    int fd = of_side ? side_open(&side, &err) : directory_open(volume, &err);
    if (fd < 0) {
        http_reply_format(x, STREAM_GONE, "%s cannot read the volume: %s", v->options.hostname, err.text);
        return;
    }
    const char *mode = live ? COPIER_PACK_LIVE : COPIER_PACK;
    if (of_side) mode = live ? COPIER_PACK_SIDE_LIVE : COPIER_PACK_SIDE;
    struct sender *s = sender_new(v, x, volume->role, token, mode, fd);
    if (!s) return;
    s->volume = volume;
    s->live = live;
    s->of_side = of_side;
    volume->refs++;
    volume->senders++;
    volume->write_blockers += !live;
    stream_begin(s);
}

void sender_start_point(struct volumes *v, struct stored_point *point, struct http_exchange *x, const uint8_t *token) {
    struct err err = {0};
    const bool of_mirror = token && order_mirrors_point(v, point->metadata->id);
    if (of_mirror && v->transfers >= MIRROR_TRANSFERS_MAX) {
        http_reply_format(x, 503, "%s has other volume transfers in progress", v->options.hostname);
        return;
    }
    int fd = points_entry_open(v, point, &err);
    if (fd < 0) {
        http_reply_format(x, STREAM_GONE, "%s cannot read the restore point: %s", v->options.hostname, err.text);
        return;
    }
    struct sender *s =
        sender_new(v, x, point->metadata->role, token, token ? COPIER_POINT_SEND : COPIER_POINT_SAVE, fd);
    if (!s) return;
    s->point = point;
    s->of_mirror = of_mirror;
    point->pins++;
    point->weak_pins += of_mirror;
}

void senders_cut_mirrors(struct volumes *v, const struct stored_point *point) {
    for (struct queue *at = v->senders.next, *next; at != &v->senders; at = next) {
        struct sender *s = QUEUE_ENTRY(at, struct sender, in_all);
        next = at->next;
        if (s->point == point && s->of_mirror) sender_cut(s);
    }
}

static bool may_continue(const struct sender *s) {
    struct replica_standing side;
    if (s->point) return !s->ordered || order_grants_point(s->owner, s->token, s->point->metadata->id);
    const struct order *order = s->ordered ? order_of_token(s->owner, s->token) : NULL;
    if (s->ordered && (!order || order->volume != s->volume)) return false;
    return s->of_side ? volume_side(s->volume, &side) && side.serves : !volume_is_superseded(s->volume);
}

void senders_reap(struct volumes *v) {
    for (struct queue *at = v->senders.next, *next; at != &v->senders; at = next) {
        struct sender *s = QUEUE_ENTRY(at, struct sender, in_all);
        next = at->next;
        if (v->closing || !may_continue(s)) sender_cut(s);
    }
}

/* SPDX-License-Identifier: Apache-2.0
 * `conclave volume load` on the agent. The archive comes in pieces, one request each, so that every master on the way
 * holds a bounded part and no state. A piece is answered when there is space for the next, and the last one when the
 * directory is in place. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/volumes/copier.h"
#include "agent/task/tenancy.h"
#include "agent/volumes/volumes_private.h"
#include "base/clock.h"
#include "base/log.h"
#include "wire/volume_stream.h"

#define IDLE_MS 60000

struct load {
    struct volumes *owner;
    struct slot_hold slot;
    struct volume *volume;
    char id[LOAD_ID_BYTES];
    struct copier *copier;   /* NULL: it has failed between two pieces, and `error` waits for the next */
    struct http_exchange *x; /* of a piece that waits for its answer */
    uint64_t bytes, heard_ms;
    bool last;
    char error[256];
};

static void load_free(struct load *l) {
    if (l->copier) copier_stop(l->copier);
    volume_unstage(&l->volume->place);
    l->owner->deletion_waits = true;
    l->volume->load = NULL;
    l->volume->refs--;
    slot_pool_release(&l->owner->archives, &l->slot);
    free(l);
}

static void load_refuse(struct load *l, int status, const char *why) {
    log_event(LOG_WARN, "volume_not_loaded", "directory=%s %s", l->volume->place.directory, why);
    if (l->x) http_reply_format(l->x, status, "Cannot load the volume on %s: %s", l->owner->options.hostname, why);
    load_free(l);
}

static void on_closed(void *ctx) {
    struct load *l = ctx;
    l->x = NULL;
    load_refuse(l, 0, "the client disconnected");
}

static int target_check(struct volume *volume, struct err *err) {
    const struct volume_state *s = &volume->state;
    int rc = volume_refresh(volume, err);
    if (rc) return rc;
    if ((s->entry == ENTRY_FILLED && !volume_is_placeholder(s)) || s->entry == ENTRY_OTHER ||
        (s->marked && s->mark.phase != MARK_KEPT) || volume_side(volume, NULL))
        return err_set(err, ERR_EXISTS,
                       "the volume already exists (%.80s): load under a different name, or first delete its data with "
                       "conclave volume rm NAME --machine HOST",
                       volume->place.directory);
    if (volume_in_use(volume))
        return err_set(err, ERR_LOCKED, "the volume is in use by a task: stop the task with `conclave stop NAME`");
    return 0;
}

static void on_written(void *ctx) {
    struct load *l = ctx;
    if (!l->x || l->last || copier_backlog(l->copier) > VOLUME_PIECE_MAX) return;
    http_reply_text(l->x, 202, NULL);
    l->x = NULL;
    l->heard_ms = clock_mono_ms();
}

static void load_answer(struct load *l) {
    static const struct http_field type = {"Content-Type", "application/json"};
    const struct volume_state *s = &l->volume->state;
    char body[64];
    log_event(LOG_INFO, "volume_loaded", "directory=%s bytes=%" PRIu64, l->volume->place.directory, l->bytes);
    (void)volume_refresh(l->volume, NULL);
    volumes_report(l->owner);
    int len = snprintf(body, sizeof body, "{\"condition\":\"%s\"}",
                       s->marked                 ? "replaced"
                       : s->entry == ENTRY_EMPTY ? "empty"
                                                 : "plain");
    http_reply(l->x, 200, &type, 1, body, (size_t)len);
    load_free(l);
}

static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct load *l = ctx;
    struct err err = {0};
    l->copier = NULL;
    (void)snprintf(l->error, sizeof l->error, "%s", why);
    if (!l->x) {
        volume_unstage(&l->volume->place);
        l->owner->deletion_waits = true;
    } else if (status != COPIER_DONE) {
        load_refuse(l, 400, why);
    } else if (target_check(l->volume, &err) != 0 || volume_install(&l->volume->place, NULL, &err) != 0) {
        load_refuse(l, 409, err.text);
    } else {
        load_answer(l);
    }
}

static int load_begin(struct volumes *v, struct volume *volume, const struct load_piece *piece, struct err *err) {
    static const struct copier_events events = {.written = on_written, .ended = on_ended};
    if (volume->load) load_refuse(volume->load, 409, "another load operation has started for this volume");
    int rc = target_check(volume, err);
    if (rc) return rc;
    if (volume_in_transfer(v, volume, true)) return err_set(err, ERR_LOCKED, "the volume is being moved or saved");
    struct load *l = slot_pool_admits(&v->archives, tenancy_of_role(volume->role)) ? calloc(1, sizeof *l) : NULL;
    if (!l) return err_set(err, ERR_BUSY, "too many volume transfers are in progress: try again later");
    const char *mode = piece->privileges ? COPIER_UNPACK : COPIER_UNPACK_UNPRIVILEGED;
    const struct disk_requester requester = {volume->role, DISK_FOR_NEW_DATA};
    int fd = volume_stage(&volume->place, err);
    rc = fd < 0 ? fd
                : copier_start(v->options.loop, v->options.store->work_fd, requester, mode, fd, &events, l, &l->copier,
                               err);
    if (fd >= 0) (void)close(fd);
    if (rc) {
        free(l);
        return rc;
    }
    l->owner = v;
    l->volume = volume;
    memcpy(l->id, piece->id, sizeof l->id);
    volume->load = l;
    volume->refs++;
    slot_pool_take(&v->archives, &l->slot, tenancy_of_role(volume->role));
    return 0;
}

static struct load *load_find(const struct volume *volume, const char *id) {
    return volume->load && strcmp(volume->load->id, id) == 0 ? volume->load : NULL;
}

void load_take(struct volumes *v, struct volume *volume, const struct load_piece *piece, const struct http_request *r) {
    struct err err = {0};
    uint8_t end[VOLUME_END_BYTES];
    struct load *l = load_find(volume, piece->id);
    if (!l && piece->offset == 0 && load_begin(v, volume, piece, &err) == 0) l = volume->load;
    if (!l && !err.code)
        (void)err_set(&err, ERR_EXISTS, "the upload is no longer active, or the agent restarted: restart the upload");
    if (l && (l->x || piece->offset != l->bytes))
        (void)err_set(&err, ERR_EXISTS, "received a chunk out of order: expected offset %" PRIu64, l->bytes);
    if (!l || err.code) {
        http_reply_format(r->exchange, err_http_status(err.code), "Cannot load the volume on %s: %s",
                          v->options.hostname, err.text);
        return;
    }
    l->x = r->exchange;
    if (!l->copier) {
        load_refuse(l, 400, l->error);
        return;
    }
    http_exchange_on_closed(l->x, on_closed, l);
    copier_write(l->copier, r->body, r->body_len);
    l->bytes += r->body_len;
    l->last = piece->last;
    if (l->last) {
        volume_end_whole(l->bytes, *piece->hash ? piece->hash : "-", end);
        copier_write(l->copier, end, sizeof end);
        copier_finish(l->copier);
    }
    on_written(l);
}

void load_cancel(struct volume *volume, const char *id) {
    if (load_find(volume, id)) load_refuse(volume->load, 409, "the upload was canceled");
}

void loads_reap(struct volumes *v) {
    for (size_t i = 0; v->archives.available < ARCHIVES_MAX && i < v->n; i++) {
        struct load *l = v->table[i]->load;
        if (l && v->closing)
            load_refuse(l, 503, "the agent is stopping");
        else if (l && !l->x && clock_mono_ms() > l->heard_ms + IDLE_MS)
            load_refuse(l, 0, "no data received from the client for a minute");
    }
}

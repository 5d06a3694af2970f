/* SPDX-License-Identifier: Apache-2.0
 * The target's side of a move. */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "agent/volumes/receiver.h"
#include "base/log.h"

struct fetch {
    struct volume *volume;
    struct receiver *receiver;
};

static void fail(struct volume *volume, const char *why) {
    char *error = volume->arrival.error;
    (void)snprintf(error, sizeof volume->arrival.error, "%.*s", (int)sizeof volume->arrival.error - 1, why);
    for (char *at = error; *at; at++)
        if (*at < ' ' || *at > '~') *at = '?';
    log_event(LOG_ERROR, "volume_not_fetched", "directory=%s %s", volume->place.directory, error);
}

static int target_check(void *ctx, struct err *err) {
    struct volume *volume = ctx;
    const char *hostname = volume->owner->options.hostname;
    int rc = volume_refresh(volume, err);
    if (rc) return rc;
    if (!volume_is_replaceable(&volume->state, volume->arrival.mark.id))
        return err_set(err, ERR_EXISTS,
                       "%.30s already has a volume with the same name (%.60s): list both with `conclave volume show`",
                       hostname, volume->place.directory);
    if (volume_in_use(volume) || volume->load)
        return err_set(err, ERR_LOCKED,
                       "a volume with the same name is in use on %.60s: stop the task or load operation first",
                       hostname);
    return 0;
}

static int stage(void *ctx, struct err *err) {
    const struct volume *volume = ctx;
    return volume_stage(&volume->place, err);
}

static void unstage(void *ctx) {
    const struct volume *volume = ctx;
    volume_recover(&volume->place);
    volume->owner->deletion_waits = true;
}

static void on_progress(void *ctx, uint64_t bytes) {
    struct volume *volume = ctx;
    volume->arrival.bytes = bytes;
}

static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct volume *volume = ctx;
    struct err err = {0};
    if (status != COPIER_DONE) {
        fail(volume, why);
    } else if (target_check(volume, &err) != 0 || volume_install(&volume->place, &volume->arrival.mark, &err) != 0) {
        fail(volume, err.text);
        unstage(volume);
    } else {
        log_event(LOG_INFO, "volume_arrived", "directory=%s bytes=%" PRIu64, volume->place.directory,
                  volume->arrival.bytes);
        volume->arrival.listed = false;
        (void)volume_refresh(volume, NULL);
    }
    volumes_report(volume->owner);
}

struct fetch *fetch_start(struct volume *volume, const Conclave__Link__VolumeOrder *order) {
    static const struct receiver_events events = {target_check, stage, unstage, on_progress, on_ended};
    const struct receiver_source source = {.address = order->source,
                                           .certificate = order->source_certificate,
                                           .token = order->token.data,
                                           .purpose = DISK_FOR_NEW_DATA};
    struct fetch *f = malloc(sizeof *f);
    if (!f) return NULL;
    *f = (struct fetch){volume, receiver_start(volume, &source, &events, volume)};
    if (!f->receiver) {
        free(f);
        return NULL;
    }
    volume->arrival = (struct arrival){.listed = true};
    volume->arrival.mark = volume_mark_of(volume, MARK_ARRIVED, order->mark.data, order->move);
    volume->refs++;
    return f;
}

bool fetch_is_for(const struct fetch *f, const Conclave__Link__VolumeOrder *order) {
    const struct volume_mark *mark = &f->volume->arrival.mark;
    return mark->generation == order->move && memcmp(mark->id, order->mark.data, 16) == 0 &&
           receiver_is_for(f->receiver, order->source, order->token.data);
}

void fetch_stop(struct fetch *f) {
    receiver_stop(f->receiver);
    f->volume->arrival.listed = false;
    f->volume->refs--;
    free(f);
}

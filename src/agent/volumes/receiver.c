/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/receiver.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "agent/volumes/copier.h"
#include "agent/volumes/disk/point_place.h"
#include "base/clock.h"
#include "base/hex.h"
#include "base/log.h"
#include "net/http_client.h"

#define BACKLOG_BYTES  (1u << 20)
#define CONNECT_MS     5000
#define SILENCE_MS     30000
#define SILENCE_MAX_MS 86400000u
#define PAUSE_FIRST_MS 25
#define PAUSE_MAX_MS   1000u
#define PROGRESS_MS    500
#define LOG_PAUSE_MS   30000

#define BACKGROUND_WINDOW_BYTES (32 << 10) /* queues 3 ms at 100 Mbit/s, and still carries 1 Gbit/s in a LAN */

struct receiver {
    struct volumes *owner;
    const struct volume *volume;
    const struct receiver_events *events;
    void *ctx;
    char source[ADDRESS_TEXT_MAX], target[64], token[33];
    enum disk_purpose purpose;
    int window_bytes;
    struct tls_expect expect; /* role TLS_NOBODY: the source has no TLS */
    bool bad_certificate;
    struct http_client *client;
    struct copier *copier; /* from the first byte of an attempt */
    uv_timer_t timer;      /* until the next attempt */
    unsigned pause_ms, silence_ms;
    bool counted; /* in volumes.transfers */
    uint64_t bytes, progress_ms, log_ms;
    uint64_t give_up_ms, heard_ms;
};

static void attempt_end(struct receiver *r, bool succeeded) {
    if (r->client) http_client_stop(r->client);
    if (r->copier) copier_stop(r->copier);
    r->client = NULL;
    r->copier = NULL;
    r->owner->transfers -= r->counted;
    if (r->counted && !succeeded) r->events->unstage(r->ctx);
    r->counted = false;
    r->owner->deletion_waits = true;
    background_run(r->owner->background);
}

static void finish(struct receiver *r, enum copier_status status, const char *why) {
    attempt_end(r, status == COPIER_DONE);
    if (status == COPIER_DONE) r->events->progress(r->ctx, r->bytes);
    r->events->ended(r->ctx, status, *why ? why : "the volume copier failed");
}

static void on_timer(uv_timer_t *timer);

/* The first rejections are normal, because the source gets its order at the same time. */
static void retry(struct receiver *r, const char *why) {
    if (r->give_up_ms && clock_mono_ms() > r->heard_ms + r->give_up_ms) {
        finish(r, COPIER_CUT, why);
        return;
    }
    if ((r->bytes || r->pause_ms == PAUSE_MAX_MS) && clock_mono_ms() >= r->log_ms) {
        log_event(LOG_WARN, "volume_fetch_waits", "directory=%s source=%s %s; retrying", r->volume->place.directory,
                  r->source, why);
        r->log_ms = clock_mono_ms() + LOG_PAUSE_MS;
    }
    attempt_end(r, false);
    (void)uv_timer_start(&r->timer, on_timer, r->pause_ms, 0);
    r->pause_ms = MIN(r->pause_ms * 2, PAUSE_MAX_MS);
}

/* ---- the copier ---- */

static void on_written(void *ctx) {
    const struct receiver *r = ctx;
    if (r->client && copier_backlog(r->copier) < BACKLOG_BYTES) http_client_resume(r->client);
}

static void on_ended(void *ctx, enum copier_status status, const char *why) {
    struct receiver *r = ctx;
    r->copier = NULL;
    if (status == COPIER_CUT)
        retry(r, why);
    else
        finish(r, status, why);
}

static int unpacker_start(struct receiver *r, struct err *err) {
    static const struct copier_events events = {.written = on_written, .ended = on_ended};
    const struct volumes_options *o = &r->owner->options;
    int fd = r->events->stage(r->ctx, err);
    if (fd < 0) return fd;
    const struct disk_requester requester = {r->volume->role, r->purpose};
    int rc = copier_start(o->loop, o->store->work_fd, requester, COPIER_UNPACK, fd, &events, r, &r->copier, err);
    (void)close(fd);
    return rc;
}

/* ---- the source ---- */

static void on_piece(void *ctx, const uint8_t *data, size_t len) {
    struct receiver *r = ctx;
    struct err err = {0};
    if (!r->copier && unpacker_start(r, &err) != 0) {
        finish(r, COPIER_FAILED, err.text);
        return;
    }
    r->bytes += len;
    r->heard_ms = clock_mono_ms();
    if (r->heard_ms >= r->progress_ms + PROGRESS_MS) {
        r->events->progress(r->ctx, r->bytes);
        r->progress_ms = r->heard_ms;
    }
    copier_write(r->copier, data, len);
    on_written(r);
}

/* The copier judges a stream that has begun, however its connection ends. */
static void on_answer(void *ctx, const struct http_client_answer *answer) {
    struct receiver *r = ctx;
    char why[2 * sizeof answer->err.text];
    r->client = NULL;
    if (r->copier) {
        copier_finish(r->copier);
        return;
    }
    (void)snprintf(why, sizeof why, "%s%.*s", answer->err.text, (int)MIN(answer->body_len, 200u),
                   (const char *)answer->body);
    if (answer->status == 503) r->heard_ms = clock_mono_ms();
    if (answer->status == STREAM_GONE)
        finish(r, COPIER_FAILED, why);
    else if (answer->status == STREAM_DAMAGED)
        finish(r, COPIER_DAMAGED, why);
    else
        retry(r, why);
}

static void on_timer(uv_timer_t *timer) {
    struct receiver *r = timer->data;
    struct volumes *v = r->owner;
    struct err err = {0};
    const struct http_field token = {VOLUME_TOKEN_HEADER, r->token};
    const struct http_client_request request = {.address = r->source,
                                                .target = r->target,
                                                .fields = &token,
                                                .field_n = 1,
                                                .timeout_ms = r->silence_ms,
                                                .connect_ms = CONNECT_MS,
                                                .window_bytes = r->window_bytes,
                                                .tls = r->expect.role ? v->options.tls : NULL,
                                                .expect = r->expect,
                                                .answer_bytes_max = 1024,
                                                .piece = on_piece};
    r->bytes = 0;
    r->events->progress(r->ctx, 0);
    if (r->bad_certificate) {
        finish(r, COPIER_FAILED, "the identity in the source's certificate is malformed");
    } else if (r->expect.role && !v->options.tls) {
        finish(r, COPIER_FAILED, "TLS is enabled on the source agent, but not on the target");
    } else if (r->events->check && r->events->check(r->ctx, &err) != 0) {
        finish(r, COPIER_FAILED, err.text);
    } else if (v->transfers >= TRANSFERS_MAX / 2 || /* Two agents that fetch from each other still serve. */
               !(r->client = http_client_start(v->options.net, &request, on_answer, r))) {
        r->heard_ms = clock_mono_ms();
        retry(r, "this agent has too many volume transfers in progress");
    } else {
        r->counted = true;
        v->transfers++;
    }
}

struct receiver *receiver_start(struct volume *volume, const struct receiver_source *source,
                                const struct receiver_events *events, void *ctx) {
    struct tls_identity identity = {0};
    const char *certificate = source->certificate ? source->certificate : "";
    struct receiver *r = malloc(sizeof *r);
    if (!r) return NULL;
    *r = (struct receiver){.owner = volume->owner,
                           .volume = volume,
                           .events = events,
                           .ctx = ctx,
                           .target = VOLUME_STREAM_PATH,
                           .pause_ms = PAUSE_FIRST_MS,
                           .silence_ms = (unsigned)MIN(SILENCE_MS + source->verify_ms, SILENCE_MAX_MS),
                           .give_up_ms = source->give_up_ms,
                           .heard_ms = clock_mono_ms()};
    (void)snprintf(r->source, sizeof r->source, "%s", source->address);
    r->purpose = source->purpose;
    r->window_bytes = source->is_background ? BACKGROUND_WINDOW_BYTES : 0;
    if (source->point)
        (void)snprintf(r->target, sizeof r->target, VOLUME_STREAM_PATH "?point=" POINT_NAME_FORMAT, source->point);
    hex16_text(source->token, r->token);
    r->bad_certificate = *certificate && tls_identity_parse(certificate, strlen(certificate), &identity) != 0;
    r->expect.role = identity.role ? TLS_AGENT : TLS_NOBODY;
    memcpy(r->expect.name, identity.name, sizeof r->expect.name);
    (void)uv_timer_init(r->owner->options.loop, &r->timer);
    r->timer.data = r;
    (void)uv_timer_start(&r->timer, on_timer, 0, 0);
    return r;
}

bool receiver_is_for(const struct receiver *r, const char *address, const uint8_t token[16]) {
    char text[33];
    hex16_text(token, text);
    return strcmp(r->token, text) == 0 && strcmp(r->source, address) == 0;
}

static void on_timer_closed(uv_handle_t *handle) {
    free(handle->data);
}

void receiver_stop(struct receiver *r) {
    attempt_end(r, false);
    uv_close((uv_handle_t *)&r->timer, on_timer_closed);
}

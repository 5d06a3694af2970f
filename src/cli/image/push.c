/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/image/push.h"

#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "cli/client/api.h"
#include "cli/image/push_limits.h"
#include "cli/term/interrupt.h"
#include "cli/term/print.h"
#include "cli/term/transfer_progress.h"
#include "wire/protobuf.h"

#define LEADER_MS       30000
#define ANSWER_MS       15000
#define PIECE_ANSWER_MS 150000 /* longer than a master waits for the agent, so that its reason arrives */
#define PIECE_LEAST     (128u << 10)
#define PIECE_MS        2000 /* Pieces grow while they take less, because a master waits only so long for a body. */
#define ATTEMPTS        5
#define PAUSE_MS        1000
#define LOOK_MS         100
#define COPIES_MS       60000 /* and a millisecond for each KB */

/* ---- the leader ---- */

static void on_leaderless(void *ctx, const struct err *why) {
    (void)why;
    (void)client_leader_first(ctx);
}

/* Only a cluster that has answered once is worth waiting for. */
int images_ask(struct options *o, const struct api_call *call, struct arena *arena, struct err *err) {
    static bool answered;
    if (!answered) answered = client_leader_first(o) || client_any_answers(o);
    struct leader_wait wait = {.limit_ms = answered ? LEADER_MS : 0,
                               .repeatable = call->operation->id != API_delete_image,
                               .on_pause = on_leaderless,
                               .ctx = o};
    int rc = api_ask(o, call, &(struct request){.timeout_ms = ANSWER_MS, .wait = &wait}, arena, err);
    if (rc && err->cause == ERR_CAUSE_UNKNOWN_ROUTE)
        return err_set(err, ERR_LEVEL,
                       "the masters run a version that does not support image storage: see conclave upgrade check");
    return rc;
}

/* A new leader hears from the agents only after a moment. */
int push_target(const struct push *p, const Conclave__Images__Images **ret, struct err *err) {
    for (unsigned attempt = 0; attempt < ATTEMPTS && !interrupted(); attempt++) {
        if (attempt) interrupt_sleep_ms(PAUSE_MS);
        int rc =
            images_ask(p->o, API(list_images, ret, .role = p->role, .name = p->name, .target = true), p->arena, err);
        if (rc || (*ret)->target) return rc;
    }
    return err_set(err, ERR_EXISTS, "no connected agent can store images: see conclave status");
}

/* ---- the agent ---- */

struct upload {
    struct push *push;
    const char *agent;
    uint64_t id;
    bool may_pass; /* another attempt may get past the error */
    size_t piece_max;
    uint64_t done;
    struct progress progress;
    char plain[PUSHED_PIECE_MAX], packed[PUSHED_PIECE_MAX];
};

/* Of the refusals, only a size over a limit and a lack of rights would meet each attempt. */
static int upload_send(struct upload *u, struct api_call *call, const void *data, size_t len, struct err *err) {
    struct leader_wait wait = {.limit_ms = LEADER_MS, .on_pause = on_leaderless, .ctx = u->push->o};
    call->args.agent = u->agent;
    call->args.role = u->push->role;
    const struct request how = {.headers = {"Content-Type: " PUSHED_BODY_TYPE, "Expect:"},
                                .bytes = data,
                                .byte_count = len,
                                .timeout_ms = PIECE_ANSWER_MS,
                                .wait = &wait};
    int rc = api_ask(u->push->o, call, &how, u->push->arena, err);
    u->push->sent += len;
    bool limit = rc && (err->cause == ERR_CAUSE_TOO_LARGE || err->cause == ERR_CAUSE_DISK_FULL);
    u->may_pass = rc && !limit && rc != ERR_FORBIDDEN && rc != ERR_INVALID && rc != ERR_NO_QUORUM;
    return rc == ERR_INVALID ? err->code = ERR_IO : rc; /* Damage is no mistake of usage. */
}

static int piece_send(struct upload *u, const struct local_blob *blob, uint32_t place, uint64_t offset, size_t len,
                      struct err *err) {
    uint64_t began_ms = clock_mono_ms();
    int rc = local_blob_read(blob, offset, u->plain, len, err);
    if (rc) return rc;
    int packed = LZ4_compress_default(u->plain, u->packed, (int)len, (int)len - 1); /* 0: it would not shrink */
    struct api_call *call =
        API(upload_image, NULL, .upload = u->id, .has_upload = true, .blob = place, .has_blob = true, .offset = offset,
            .has_offset = true, .unpacked = packed ? len : 0, .has_unpacked = true);
    rc = upload_send(u, call, packed ? u->packed : u->plain, packed ? (size_t)packed : len, err);
    if (rc) return rc;
    size_t max = clock_mono_ms() - began_ms >= PIECE_MS ? u->piece_max / 2
                 : len < u->piece_max                   ? u->piece_max
                                                        : 2 * len;
    u->piece_max = max < PIECE_LEAST ? PIECE_LEAST : max > PUSHED_PIECE_MAX ? PUSHED_PIECE_MAX : max;
    progress_show(&u->progress, u->done += len);
    return interrupted() ? err_set(err, ERR_CLOSED, "the upload was interrupted") : 0;
}

static int upload_begin(struct upload *u, const struct local_image *image, const Conclave__Images__Begun **ret,
                        struct err *err) {
    static Conclave__Images__Contents__Blob blobs[PUSHED_BLOBS_MAX], *list[PUSHED_BLOBS_MAX];
    Conclave__Images__Contents contents = CONCLAVE__IMAGES__CONTENTS__INIT;
    struct buf body;
    for (size_t i = 0; i < image->blob_count; i++) {
        conclave__images__contents__blob__init(list[i] = &blobs[i]);
        blobs[i].digest = (char *)image->blobs[i].digest;
        blobs[i].bytes = image->blobs[i].bytes;
    }
    contents.blobs = list;
    contents.n_blobs = image->blob_count;
    buf_init(&body, PUSHED_PIECE_MAX);
    CHECK(protobuf_print(&contents.base, &body) == 0);
    int rc = upload_send(u, API(upload_image, ret), body.data, body.len, err);
    buf_done(&body);
    return rc;
}

static int blobs_send(struct upload *u, const struct local_image *image, struct err *err) {
    const Conclave__Images__Begun *begun = NULL;
    int rc = upload_begin(u, image, &begun, err);
    if (rc) return rc;
    u->id = begun->upload;
    u->done = 0;
    u->progress = (struct progress){.name = u->push->name, .verb = "sent", .exact = true, .begun_ms = clock_mono_ms()};
    for (size_t i = 0; i < begun->n_missing; i++) {
        if (begun->missing[i] >= image->blob_count)
            return err_set(err, ERR_PARSE, "the agent requested an unknown blob");
        u->progress.total += image->blobs[begun->missing[i]].bytes;
    }
    for (size_t i = 0; rc == 0 && i < begun->n_missing; i++) {
        const struct local_blob *blob = &image->blobs[begun->missing[i]];
        for (uint64_t at = 0, len; rc == 0 && at < blob->bytes; at += len) {
            len = blob->bytes - at < u->piece_max ? blob->bytes - at : u->piece_max;
            rc = piece_send(u, blob, begun->missing[i], at, len, err);
        }
    }
    progress_clear(&u->progress);
    return rc;
}

/* The agent's report may reach the leader a moment after its answer has reached this command. */
static int record(struct upload *u, const char *digest, struct err *err) {
    const struct push *p = u->push;
    Conclave__Images__Put put = CONCLAVE__IMAGES__PUT__INIT;
    int rc = ERR_NOT_FOUND;
    put.role = (char *)p->role, put.name = (char *)p->name, put.digest = (char *)digest, put.agent = (char *)u->agent;
    put.has_ticket = p->ticket != 0;
    put.ticket = p->ticket;
    for (uint64_t end_ms = clock_mono_ms() + ANSWER_MS; clock_mono_ms() < end_ms; interrupt_sleep_ms(LOOK_MS)) {
        rc = images_ask(p->o, API_BODY(register_image, &put, NULL), p->arena, err);
        if (rc != ERR_NOT_FOUND || interrupted()) break;
    }
    u->may_pass = rc == ERR_NOT_FOUND;
    return rc;
}

static int processors_check(const struct local_image *image, const Conclave__Images__Images *target, bool tell,
                            struct err *err) {
    size_t runs = 0;
    for (size_t i = 0; i < target->n_architectures; i++)
        runs += local_image_runs_on(image, target->architectures[i]);
    if (runs == 0 && target->n_architectures)
        return err_set(
            err, ERR_EXISTS,
            "the image was built for %s, but no agent has that architecture: rebuild it with --platform linux/%.15s",
            image->builds[0].architecture, target->architectures[0]);
    if (tell && runs < target->n_architectures)
        fputs("conclave: note: the image does not support the CPU architecture of some agents\n", stderr);
    return 0;
}

/* An attempt keeps the blobs that earlier ones have brought to the same agent. */
static int attempts_run(struct upload *u, const struct local_image *image, struct err *err) {
    for (unsigned attempt = 1;; attempt++) {
        const Conclave__Images__Images *target = NULL;
        int rc = push_target(u->push, &target, err);
        if (rc == 0) rc = processors_check(image, target, attempt == 1, err);
        if (rc == 0 && attempt == 1) rc = push_limits_check(image, target, err);
        if (rc) return rc;
        u->agent = target->target;
        u->piece_max = PIECE_LEAST;
        rc = blobs_send(u, image, err);
        if (rc == 0) rc = record(u, image->blobs[0].digest, err);
        if (rc == 0 || !u->may_pass || attempt == ATTEMPTS || interrupted()) return rc;
        interrupt_sleep_ms(attempt * PAUSE_MS);
    }
}

/* ---- the copies ---- */

static int copies_await(struct push *p, const char *digest, struct err *err) {
    uint64_t began_ms = clock_mono_ms();
    for (unsigned pause_ms = LOOK_MS / 4;; pause_ms += pause_ms < PAUSE_MS ? pause_ms / 4 : 0) {
        const Conclave__Images__Images *list = NULL;
        int rc = images_ask(p->o, API(list_images, &list, .role = p->role, .name = p->ticket ? NULL : p->name),
                            p->arena, err);
        if (rc) return err_wrap(err, "the image is stored, but its replication status is unavailable");
        p->row = NULL;
        for (size_t i = 0; i < list->n_images; i++)
            if (!strcmp(list->images[i]->digest, digest) && !strcmp(list->images[i]->name, p->name))
                p->row = list->images[i];
        if (!p->row) return err_set(err, ERR_NOT_FOUND, "the image was removed immediately after it was stored");
        if ((p->row->n_machines && p->row->n_machines >= p->row->copies_wanted) || interrupted() ||
            clock_mono_ms() > began_ms + COPIES_MS + p->row->bytes / 1024)
            return 0;
        interrupt_sleep_ms(pause_ms);
    }
}

int push_run(struct push *p, const struct local_image *image, struct err *err) {
    struct upload *u = calloc(1, sizeof *u);
    CHECK(u);
    u->push = p;
    int rc = attempts_run(u, image, err);
    free(u);
    return rc ? rc : copies_await(p, image->blobs[0].digest, err);
}

const char *push_summary(const struct push *p, char ret[200]) {
    char sent[24], size[24];
    (void)snprintf(ret, 200, "sent %s for an image of %s, which %zu %s", size_text(p->sent, sent),
                   size_text(p->row->bytes, size), p->row->n_machines,
                   p->row->n_machines == 1 ? "machine keeps" : "machines keep");
    return ret;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include <fcntl.h>
#include <inttypes.h>
#include <lz4.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/common/preparer.h"
#include "agent/common/pushed_files.h"
#include "agent/images/private.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "wire/names.h"

#define SPACE_WAIT_MS  60000                     /* less than a master waits for the response to an upload */
#define INTERRUPTED_MS 500                       /* less than a client pauses before it repeats a push */
#define ID_MASK        ((UINT64_C(1) << 53) - 1) /* so that JSON can carry it */

static int begin_work(struct disk_job *job) {
    struct intake *in = (struct intake *)job;
    return arrival_begin(&in->owner->shelf, &in->arrival, &job->err);
}

static int add_work(struct disk_job *job) {
    struct intake *in = (struct intake *)job;
    if (!in->unpacked) return arrival_add(&in->owner->shelf, &in->arrival, in->piece.data, in->piece.len, &job->err);
    char *plain = malloc(in->unpacked);
    if (!plain) return err_set(&job->err, ERR_NOMEM, "out of memory");
    int len = LZ4_decompress_safe((const char *)in->piece.data, plain, (int)in->piece.len, (int)in->unpacked);
    int rc = len == (int)in->unpacked
                 ? arrival_add(&in->owner->shelf, &in->arrival, (const uint8_t *)plain, in->unpacked, &job->err)
                 : err_set(&job->err, ERR_PARSE, "a chunk was corrupted in transit");
    free(plain);
    return rc;
}

static void finish(struct intake *in) {
    const Conclave__Images__Contents *contents = in->arrival.contents;
    void (*then)(void *, struct intake *) = in->then;
    in->then = NULL;
    in->heard_ms = clock_mono_ms();
    in->lacking = in->arrival.lacking;
    in->charge = arrival_charge(&in->arrival);
    buf_done(&in->piece);
    if (in->job.rc == 0 && in->arrival.whole) {
        log_event(LOG_INFO, "image_arrived", "role=%s digest=%s blobs=%zu", contents->role, contents->blobs[0]->digest,
                  in->arrival.missing_count);
        held_add(in->owner, contents, in->is_upload);
    }
    then(in->ctx, in);
}

/* ---- disk space ---- */

/* The wait happens outside of a job, so that the transfers of other roles continue. */
static void on_done(struct disk_job *job) {
    struct intake *in = (struct intake *)job;
    bool waits = job->rc && in->arrival.space_needed && !in->owner->closing;
    int cache_fd = waits ? openat(in->owner->shelf.work_fd, CACHE_DIRECTORY, O_PATH | O_CLOEXEC) : -1;
    in->heard_ms = clock_mono_ms();
    if (cache_fd >= 0 && disk_request_open(cache_fd, in->arrival.space_needed, DISK_OPTIONAL, &in->space))
        disk_request_set_requester(&in->space, (struct disk_requester){in->arrival.contents->role, DISK_FOR_NEW_DATA});
    else
        finish(in);
    if (cache_fd >= 0) (void)close(cache_fd);
}

void intakes_resume(struct images *images) {
    for (struct queue *q = images->intakes.next, *next; q != &images->intakes; q = next) {
        struct intake *in = QUEUE_ENTRY(q, struct intake, in_all);
        char top[ID_BYTES_MAX + 1];
        next = q->next;
        if (in->space.fd < 0) continue;
        images->busy_ms = clock_mono_ms();
        bool repeats = images->closing || disk_room_of(images->shelf.work_fd).bytes >= in->arrival.space_needed;
        if (!repeats && !disk_request_is_rejected(&in->space) && clock_mono_ms() < in->heard_ms + SPACE_WAIT_MS)
            continue;
        (void)close(in->space.fd);
        in->space.fd = -1;
        if (repeats) {
            job_add(images, &in->job);
            continue;
        }
        if (!in->is_upload) limits_reject(images, role_top_level(in->arrival.contents->role, top), false);
        finish(in);
    }
}

/* ---- admission ---- */

static void survey_prepare(struct disk_job *job) {
    struct intake *in = (struct intake *)job;
    held_survey_prepare(in->owner, in->releases, &in->survey);
}

static int survey_work(struct disk_job *job) {
    struct intake *in = (struct intake *)job;
    arrival_find_missing(&in->owner->shelf, &in->arrival);
    return shelf_survey(&in->owner->shelf, &in->survey, &job->err);
}

/* An interrupted push must not keep its share from the push that repeats it. */
static void interrupted_end(const struct intake *in) {
    const Conclave__Images__Contents *contents = in->arrival.contents;
    for (struct queue *q = in->owner->intakes.next, *next; q != &in->owner->intakes; q = next) {
        struct intake *other = QUEUE_ENTRY(q, struct intake, in_all);
        const Conclave__Images__Contents *theirs = other->arrival.contents;
        next = q->next;
        if (other->is_upload && !other->then && clock_mono_ms() >= other->heard_ms + INTERRUPTED_MS &&
            !strcmp(theirs->role, contents->role) && !strcmp(theirs->blobs[0]->digest, contents->blobs[0]->digest))
            intake_free(other);
    }
}

/* The surplus is released only if the image fits without it, and does not fit with it. */
static void on_surveyed(struct disk_job *job) {
    struct intake *in = (struct intake *)job;
    const Conclave__Images__Contents *contents = in->arrival.contents;
    if (job->rc == 0) held_replace(in->owner, &in->survey);
    shelf_survey_done(&in->survey);
    bool present = !in->arrival.lacking && shelf_list_has(&in->owner->held, contents->role, contents->blobs[0]->digest);
    if (job->rc == 0 && !present && limits_check(in, false, NULL) != 0) interrupted_end(in);
    if (job->rc == 0 && !present) job->rc = limits_check(in, true, &job->err);
    if (job->rc) {
        finish(in);
        return;
    }
    if (present || in->releases || limits_check(in, false, NULL) == 0) {
        in->charge = arrival_charge(&in->arrival);
        *job = (struct disk_job){.work = begin_work, .done = on_done};
    } else {
        in->releases = true;
    }
    job_add(in->owner, job);
}

static int contents_take(struct intake *in, const char *role, const uint8_t *data, size_t len, struct err *err) {
    struct arrival *a = &in->arrival;
    int rc = contents_read(data, len, &in->arena, &a->contents, err);
    if (rc) return rc;
    a->contents->role = arena_strndup(&in->arena, role, strlen(role));
    a->missing = arena_alloc(&in->arena, a->contents->n_blobs * sizeof *a->missing);
    return in->arena.error ? err_set(err, ERR_NOMEM, "out of memory") : 0;
}

int intake_begin(struct images *images, const char *role, const uint8_t *contents, size_t len,
                 void (*then)(void *ctx, struct intake *intake), void *ctx, struct intake **ret, struct err *err) {
    struct intake *in = calloc(1, sizeof *in);
    if (!in) return err_set(err, ERR_NOMEM, "out of memory");
    *in = (struct intake){.job = {.prepare = survey_prepare, .work = survey_work, .done = on_surveyed},
                          .owner = images,
                          .space.fd = -1,
                          .arrival.fd = -1,
                          .then = then,
                          .ctx = ctx};
    queue_push(&images->intakes, &in->in_all);
    arena_init(&in->arena, 16 * CONTENTS_BYTES_MAX);
    random_bytes(&in->id, sizeof in->id);
    in->id = (in->id & ID_MASK) | 1;
    (void)snprintf(in->arrival.partial, sizeof in->arrival.partial, PUSHED_PARTIAL "/%" PRIu64, in->id);
    int rc = contents_take(in, role, contents, len, err);
    if (rc) {
        in->then = NULL;
        intake_free(in);
        return rc;
    }
    job_add(images, &in->job);
    *ret = in;
    return 0;
}

int intake_add(struct intake *in, const uint8_t *data, size_t len, size_t unpacked,
               void (*then)(void *ctx, struct intake *intake), void *ctx, struct err *err) {
    CHECK(!in->then && !in->arrival.whole);
    if (len == 0 || len > PUSHED_PIECE_MAX || unpacked > PUSHED_PIECE_MAX)
        return err_set(err, ERR_PARSE, "chunk size must be between 1 and %u bytes", PUSHED_PIECE_MAX);
    buf_init(&in->piece, PUSHED_PIECE_MAX);
    if (buf_append(&in->piece, data, len)) return err_set(err, ERR_NOMEM, "out of memory");
    in->unpacked = unpacked;
    in->job.work = add_work;
    in->then = then;
    in->ctx = ctx;
    job_add(in->owner, &in->job);
    return 0;
}

/* The next survey removes what it has written of a blob. */
void intake_free(struct intake *in) {
    CHECK(!in->then);
    if (in->arrival.fd >= 0 || in->arrival.arrived) in->owner->survey_due_ms = 0;
    queue_remove(&in->in_all);
    arrival_done(&in->arrival);
    buf_done(&in->piece);
    arena_done(&in->arena);
    free(in);
}

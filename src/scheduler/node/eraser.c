/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/eraser.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "scheduler/node/erase_files.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/scrub.h"

#define LOOK_MS  100
#define RETRY_MS 5000

enum phase {
    IDLE,
    UNMARKING,
    SAVING_HISTORY, /* the archive gets the entries before the log loses them */
    PURGING_LOG,
    AWAITING_ARCHIVE,
    DELETING,
    ERASING, /* one file of the archive in each job, so that the master can stop in between */
    MARKING,
};

struct eraser {
    struct master_parts *parts;
    enum phase phase;
    uint64_t erased; /* the digest in the mark */
    uint64_t digest; /* that the current attempt erases */
    uint64_t purged; /* the digest for which the log is purged, so that a retry writes no further snapshot */
    uint64_t applied_index;
    uint64_t look_ms;
    struct err failure; /* of the last attempt */

    bool is_busy; /* a job owns the phase and the following members */
    uv_work_t work;
    struct erase_scope scope;
    struct archived_files files; /* still to be erased */
    int status;
    struct err err;
};

/* ---- on the job's thread ---- */

static int job_perform(struct eraser *e) {
    const char *data_dir = e->scope.data_dir;
    if (e->phase == UNMARKING) return erased_mark_write(data_dir, 0, &e->err);
    if (e->phase == MARKING) return erased_mark_write(data_dir, e->digest, &e->err);
    if (e->phase == ERASING) return archived_file_erase(&e->scope, &e->files.items[--e->files.count], &e->err);
    int rc = leftovers_delete(&e->scope, &e->err);
    return rc ? rc : log_archive_list(data_dir, &e->files, &e->err);
}

static void job_work(uv_work_t *work) {
    struct eraser *e = work->data;
    e->status = job_perform(e);
}

/* ---- on the master's thread ---- */

/* The master may be closing, so the next tick handles the result. */
static void job_done(uv_work_t *work, int status) {
    struct eraser *e = work->data;
    (void)status;
    e->is_busy = false;
}

static void job_start(struct eraser *e, enum phase phase) {
    e->phase = phase;
    e->is_busy = true;
    CHECK(uv_queue_work(e->parts->loop, &e->work, job_work, job_done) == 0);
}

static void attempt_end(struct eraser *e, uint64_t now_ms) {
    const struct leader *lead = e->parts->lead;
    if (e->status && (!e->failure.code || strcmp(e->err.text, e->failure.text) != 0))
        log_event(LOG_ERROR, "erasure_failed", "text=\"%s\"", e->err.text);
    e->failure = e->status ? e->err : (struct err){0};
    e->look_ms = now_ms + (e->status ? RETRY_MS : 0);
    e->phase = IDLE;
    (void)scrub_archive_pause(e->parts->scrub, false);
    if (e->status == 0 && e->digest) {
        e->erased = e->digest;
        log_event(LOG_INFO, "retired_values_erased", "index=%" PRIu64, e->scope.index);
        /* A second snapshot restores the fallback for a damaged one, and drops the old entries from memory. */
        replica_snapshot_wanted(lead->replica, e->scope.index + 1);
    }
    keyring_erasure_set(lead->keyring, e->erased, e->failure.text);
}

/* The mark is removed first, because a master that has lost its log can receive old entries again. A master that is
 * catching up needs the files that it has set aside. */
static void attempt_begin_if_due(struct eraser *e, uint64_t now_ms) {
    const struct leader *lead = e->parts->lead;
    if (now_ms < e->look_ms) return;
    e->look_ms = now_ms + LOOK_MS;
    e->applied_index = state_applied_index(lead->state);
    e->digest = retired_keys_digest(lead->state);
    if (e->digest != e->purged) e->purged = 0;
    if (e->applied_index == 0 || e->digest == e->erased) return;
    if (!e->erased && replica_is_catching_up(lead->replica)) return;
    retired_keys_list(lead->state, &e->scope.keys);
    e->scope.retired_wall_ms = retired_keys_wall_ms(lead->state);
    job_start(e, UNMARKING);
}

static void unmarked(struct eraser *e) {
    e->erased = 0;
    keyring_erasure_set(e->parts->lead->keyring, 0, e->failure.text);
    if (!e->digest || replica_is_catching_up(e->parts->lead->replica))
        e->phase = IDLE;
    else
        e->phase = e->purged ? AWAITING_ARCHIVE : SAVING_HISTORY;
}

static void log_purge(struct eraser *e) {
    const int rc = replica_purge(e->parts->lead->replica, &e->scope.index, &e->err);
    if (rc == ERR_BUSY) return;
    e->status = rc;
    if (rc || e->scope.index < e->applied_index) return; /* An earlier attempt may have requested this purge. */
    kept_snapshot_invalidate(&e->parts->kept);
    e->purged = e->digest;
    e->phase = AWAITING_ARCHIVE;
}

void eraser_tick(struct eraser *e, uint64_t now_ms) {
    struct master_parts *parts = e->parts;
    if (e->is_busy) return;
    if (e->status) {
        attempt_end(e, now_ms);
        e->status = 0;
    }
    switch (e->phase) {
    case IDLE:
        attempt_begin_if_due(e, now_ms);
        break;
    case UNMARKING:
        unmarked(e);
        break;
    case SAVING_HISTORY:
        if (archiver_flush(&parts->archiver, e->applied_index)) e->phase = PURGING_LOG;
        break;
    case PURGING_LOG:
        log_purge(e);
        break;
    case AWAITING_ARCHIVE:
        if (scrub_archive_pause(parts->scrub, true) && archiver_flush(&parts->archiver, e->scope.index))
            job_start(e, DELETING);
        break;
    case DELETING:
    case ERASING:
        job_start(e, e->files.count ? ERASING : MARKING);
        break;
    case MARKING:
        attempt_end(e, now_ms);
        break;
    }
}

struct eraser *eraser_new(struct master_parts *parts) {
    const struct replica_config *config = &parts->lead->config->replica;
    struct eraser *e = calloc(1, sizeof *e);
    CHECK(e);
    e->parts = parts;
    e->work.data = e;
    e->scope.data_dir = config->data_dir;
    e->scope.cluster_id = config->cluster_id;
    e->erased = erased_mark_read(config->data_dir);
    keyring_erasure_set(parts->lead->keyring, e->erased, "");
    return e;
}

void eraser_free(struct eraser *e) {
    if (e) free(e->files.items);
    free(e);
}

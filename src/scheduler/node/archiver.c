/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/archiver.h"

#include <inttypes.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"

#define LOOK_MS      100u
#define TEND_MS      60000u
#define COPY_ENTRIES 256u /* at a time, when the archive is behind */

/* ---- writing ---- */

static void job_work(uv_work_t *work) {
    struct archiver *a = work->data;
    struct archiver_job *job = &a->job;
    const struct replica_config *replica = &a->lead->config->replica;
    job->status = log_archive_keep(replica->data_dir, replica->cluster_id, job->chunk, &job->bounds, job->wall_ms,
                                   &job->bytes, &job->err);
}

/* The chunk that was written becomes the first unused one, so that no more are allocated than were ever needed. */
static void chunk_reuse(struct archiver *a) {
    struct log_chunk *written = a->chunks[0];
    unsigned i = 0;
    for (; i < a->waiting && i + 1 < ARCHIVER_CHUNKS && a->chunks[i + 1]; i++)
        a->chunks[i] = a->chunks[i + 1];
    log_chunk_clear(written);
    a->chunks[i] = written;
    a->waiting--;
}

static void job_start(struct archiver *a);

static void job_done(uv_work_t *work, int status) {
    struct archiver *a = work->data;
    (void)status; /* nobody cancels it */
    a->busy = false;
    a->bytes = a->job.bytes;
    if (a->job.status && !a->failing)
        log_event(LOG_WARN, "archive_failed",
                  "text=\"%s; the cluster keeps running, but this master retains less history\"", a->job.err.text);
    if (a->job.status || a->job.chunk) a->failing = a->job.status != 0;
    if (a->job.chunk) chunk_reuse(a);
    job_start(a);
}

/* Starts the next job. It considers a snapshot only after the entries before it are written, because until then they
 * would look like a gap. */
static void job_start(struct archiver *a) {
    const struct master_config *config = a->lead->config;
    bool tends = a->tend && (a->waiting == 0 || a->chunks[0]->first > a->snapshot_index);
    if (a->busy || (!tends && a->waiting == 0)) return;
    if (tends) a->tend = false;
    if (!tends) a->chunks[0]->yields = a->waiting < ARCHIVER_CHUNKS - 1; /* or a busy machine would cause a gap */
    a->busy = true;
    a->job = (struct archiver_job){.work.data = a,
                                   .chunk = tends ? NULL : a->chunks[0],
                                   .bytes = a->bytes,
                                   .wall_ms = a->wall_ms,
                                   .bounds = {.keep_ms = config->archive_keep_ms,
                                              .bytes = config->archive_bytes,
                                              .reserve_bytes = a->reserve_bytes}};
    CHECK(uv_queue_work(a->loop, &a->job.work, job_work, job_done) == 0);
}

/* ---- copying ---- */

/* Returns NULL while all chunks wait for the disk. The entries then stay in the log for a later try. */
static struct log_chunk *chunk_open(struct archiver *a) {
    if (a->waiting == ARCHIVER_CHUNKS) return NULL;
    if (!a->chunks[a->waiting]) a->chunks[a->waiting] = log_chunk_new();
    return a->chunks[a->waiting];
}

static void chunk_close(struct archiver *a) {
    struct log_chunk *chunk = chunk_open(a);
    if (!chunk || !chunk->first) return;
    chunk->compress = state_config(a->lead->state)->level >= 2;
    a->waiting++;
    job_start(a);
}

static void on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct archiver *a = ctx;
    for (unsigned tries = 0; tries < 2 && index == a->next; tries++) {
        struct log_chunk *chunk = chunk_open(a);
        if (chunk && log_chunk_add(chunk, index, term, type, data, len))
            a->next++;
        else
            chunk_close(a);
    }
}

void archiver_applied(struct archiver *a, uint64_t index) {
    unsigned waiting = a->waiting; /* a full chunk ends the call, which bounds its time */
    for (unsigned i = 0; a->lead && i < COPY_ENTRIES && a->next <= index && a->waiting == waiting; i++) {
        struct err err;
        uint64_t first = 0, next = a->next;
        (void)replica_log_read(a->lead->replica, next, 1, on_entry, a, &first, &err);
        if (first > a->next) {
            log_event(LOG_INFO, "archive_gap", "first=%" PRIu64 " last=%" PRIu64, a->next, first - 1);
            a->next = first;
            chunk_close(a);
        }
        if (a->next == next) return;
    }
}

void archiver_snapshot_begins(struct archiver *a) {
    if (a->lead) chunk_close(a);
}

bool archiver_flush(struct archiver *a, uint64_t index) {
    if (!a->lead) return !a->opening.lead;
    if (a->next <= index) return false;
    const struct log_chunk *oldest = a->chunks[0];
    if (!oldest || !oldest->first || oldest->first > index) return !a->busy || a->job.chunk;
    if (a->waiting == 0) chunk_close(a);
    return false;
}

/* ---- life ---- */

/* Opening deletes the files that reach past the log. They may have the only copy of entries that the log has lost, so
 * that waits until the master has got them back. */
static void open_try(struct archiver *a) {
    const struct leader *lead = a->opening.lead;
    if (!lead || replica_is_catching_up(lead->replica)) return;
    const struct master_config *config = lead->config;
    uint64_t last = log_archive_open(config->replica.data_dir, config->archive_keep_ms ? a->opening.log_last : 0);
    a->opening.lead = NULL;
    a->next = last + 1;
    if (config->archive_keep_ms) a->lead = lead;
}

void archiver_tick(struct archiver *a, uint64_t now_ms) {
    struct replica_status r;
    open_try(a);
    if (!a->lead || now_ms - a->looked_ms < LOOK_MS) return;
    a->looked_ms = now_ms;
    uint64_t wall_ms = clock_wall_ms();
    if (replica_clock_agreed(a->lead->replica, wall_ms)) a->wall_ms = wall_ms;
    replica_status(a->lead->replica, &r);
    a->reserve_bytes = 2 * r.disk_soft_bytes; /* so the archive is gone well before the alarm DISK_SOFT */
    archiver_applied(a, r.applied_index);
    bool crowded = a->bytes > 0 && r.disk_free_bytes < a->reserve_bytes;
    if (!crowded && r.snapshot_index == a->snapshot_index && now_ms - a->tended_ms < TEND_MS) return;
    a->snapshot_index = r.snapshot_index;
    a->tended_ms = now_ms;
    a->tend = true;
    job_start(a);
}

void archiver_open(struct archiver *a, const struct leader *lead, uv_loop_t *loop) {
    const struct master_config *config = lead->config;
    struct replica_status r;
    if (config->archive_bytes == 0) return;
    replica_status(lead->replica, &r);
    if (r.hold) return; /* opening would cut the archive back to a log that looks empty */
    *a = (struct archiver){.opening = {lead, r.last_index}, .loop = loop};
    open_try(a);
}

void archiver_done(struct archiver *a) {
    for (unsigned i = 0; i < ARCHIVER_CHUNKS; i++)
        log_chunk_free(a->chunks[i]);
    *a = (struct archiver){0};
}

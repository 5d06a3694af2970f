/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/scrub.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/rng.h"
#include "consensus/log/disk_file.h"
#include "scheduler/node/archive_scrub.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/repair_reports.h"

#define LAST_REPAIR_FILE     "repair-last"
#define PREVIOUS_REPAIR_FILE "repair-previous"
#define REPEAT_DAYS          7
#define RECHECK_MS           2000u /* of problems that an operator can fix */

struct scrub {
    struct master_parts *parts;
    const struct master_config *config;
    bool requested;          /* a request waits for the replica's pass */
    bool serves_request;     /* the current archive pass began after that */
    uint64_t replica_passes; /* that were followed by a pass of this module */
    uint64_t passes, last_pass_wall_ms, recheck_ms;
    struct err tls_failure, key_failure;

    enum { ARCHIVE_IDLE, ARCHIVE_READY, ARCHIVE_READING, ARCHIVE_READ } archive_state;
    uv_work_t work; /* owns the next two members during ARCHIVE_READING */
    struct archive_scrub archive;
    struct archive_scrub_result result;
    uint64_t archive_bytes, next_step_ms;
    bool is_paused, was_paused;

    uint64_t repairs;
    char recent[SCRUB_RECENT_MAX][256];
    bool damage_recorded; /* for the damage that is being repaired */
    bool repeated;
};

static const char *path_of(const struct scrub *s, const char *name, char ret[PATH_MAX]) {
    if (snprintf(ret, PATH_MAX, "%s/%s", s->config->replica.data_dir, name) >= PATH_MAX) *ret = '\0';
    return ret;
}

/* A directory that somebody has emptied must stay empty. */
static bool directory_exists(const struct scrub *s) {
    char path[PATH_MAX];
    return access(path_of(s, DISK_LOCK_FILE, path), F_OK) == 0;
}

/* ---- reports ---- */

static bool damage_is_repeated(const struct scrub *s) {
    char path[PATH_MAX];
    struct stat st;
    if (stat(path_of(s, PREVIOUS_REPAIR_FILE, path), &st) != 0) return false;
    return llabs((int64_t)(clock_wall_ms() / 1000) - st.st_mtime) < REPEAT_DAYS * INT64_C(86400);
}

/* All files that one pass has found count as one occurrence. The records are empty, so they fit on a full disk. */
static void damage_record(struct scrub *s) {
    char last[PATH_MAX], previous[PATH_MAX];
    if (s->damage_recorded || !directory_exists(s)) return;
    s->damage_recorded = true;
    (void)rename(path_of(s, LAST_REPAIR_FILE, last), path_of(s, PREVIOUS_REPAIR_FILE, previous));
    int fd = open(last, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600);
    if (fd >= 0) (void)close(fd);
    s->repeated = damage_is_repeated(s);
}

static void report(struct scrub *s, const char *action, const char *file, const char *damage) {
    char *text = s->recent[s->repairs++ % SCRUB_RECENT_MAX];
    (void)snprintf(text, sizeof s->recent[0], "%.20s %.72s: %.150s", action, file, damage);
    log_event(LOG_WARN, "scrub_repair", "file=%s text=\"%s\"", file, text);
    repair_report_add(s->parts->lead, file, text);
}

void scrub_repaired(struct scrub *s, const char *file, const char *damage) {
    report(s, "repaired", file, damage);
    damage_record(s);
    kept_snapshot_invalidate(&s->parts->kept);
}

/* ---- keys and certificates ---- */

static void cache_evict(const char *path) {
    int fd = path ? open(path, O_RDONLY | O_NONBLOCK | O_CLOEXEC) : -1;
    if (fd < 0) return;
    (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    (void)close(fd);
}

/* Operators edit and replace these files, so a problem is reported and never overwritten. */
static void tls_check(struct scrub *s) {
    const struct tls_files *files = &s->config->tls;
    struct tls *loaded = NULL;
    if (!s->parts->tls) return;
    cache_evict(files->ca);
    cache_evict(files->cert);
    cache_evict(files->key);
    cache_evict(s->config->ca_key); /* The issuer rereads it every few seconds, and has its own alarm. */
    if (tls_open_expired(files, tls_self(s->parts->tls), &loaded, &s->tls_failure) == 0) s->tls_failure.code = 0;
    tls_close(loaded);
}

static void key_check(struct scrub *s) {
    char path[PATH_MAX];
    struct err damage = {0};
    cache_evict(path_of(s, DISK_KEY_FILE, path));
    if (keyring_repair(s->parts->lead->keyring, &damage, &s->key_failure) != 0) return;
    s->key_failure.code = 0;
    if (damage.code != 0) scrub_repaired(s, DISK_KEY_FILE, damage.text);
}

/* ---- passes ---- */

static void archive_begin(struct scrub *s) {
    s->archive =
        (struct archive_scrub){.data_dir = s->config->replica.data_dir, .cluster_id = s->config->replica.cluster_id};
    random_bytes(&s->archive.rotation, sizeof s->archive.rotation);
    s->was_paused = s->is_paused;
}

static void pass_begin(struct scrub *s, const struct replica_scrub_status *log) {
    s->replica_passes = log->passes;
    s->serves_request = s->requested && !log->pending;
    if (s->serves_request) s->requested = false;
    s->result = (struct archive_scrub_result){.more = directory_exists(s)};
    s->archive_state = ARCHIVE_READ;
    if (!s->result.more) return;
    tls_check(s);
    key_check(s);
    archive_begin(s);
}

static void pass_end(struct scrub *s, const struct replica_scrub_status *log) {
    archive_scrub_done(&s->archive);
    s->archive_state = ARCHIVE_IDLE;
    s->serves_request = false;
    s->passes++;
    s->last_pass_wall_ms = clock_wall_ms();
    if (log->damaged_files == 0) s->damage_recorded = false;
}

static void archive_work(uv_work_t *work) {
    struct scrub *s = work->data;
    archive_scrub_step(&s->archive, &s->result);
}

/* The master may be closing, so the next tick handles the result. */
static void archive_work_done(uv_work_t *work, int status) {
    struct scrub *s = work->data;
    (void)status;
    s->archive_state = ARCHIVE_READ;
}

static void archive_result_take(struct scrub *s, uint64_t now_ms) {
    const struct archive_scrub_result *result = &s->result;
    char file[sizeof LOG_ARCHIVE_DIRECTORY + DISK_NAME_MAX];
    s->archive_state = ARCHIVE_READY;
    s->archive_bytes += result->read_bytes;
    s->next_step_ms =
        now_ms + file_check_pause_ms(result->read_bytes, s->archive.total_bytes, s->config->replica.scrub_interval_ms);
    if (!result->damaged.name[0]) return;
    (void)snprintf(file, sizeof file, LOG_ARCHIVE_DIRECTORY "/%s", result->damaged.name);
    report(s, result->set_aside ? "set aside" : "could not set aside", file, result->why.text);
    if (!result->damaged.shared) damage_record(s); /* A hard link has the damage that the replica reports. */
}

void scrub_tick(struct scrub *s, uint64_t now_ms) {
    struct replica_scrub_status log;
    replica_scrub_status(s->parts->lead->replica, &log);
    /* A repair that succeeded only on a retry is followed by a pass too, which closes the occurrence. */
    bool due = log.passes != s->replica_passes || (s->requested && !log.pending) ||
               (s->damage_recorded && log.damaged_files == 0);
    if (s->archive_state == ARCHIVE_IDLE && due) pass_begin(s, &log);
    if (s->archive_state == ARCHIVE_READ) {
        archive_result_take(s, now_ms);
        if (!s->result.more) pass_end(s, &log);
    }
    const bool is_ready = s->archive_state == ARCHIVE_READY && !s->is_paused;
    if (is_ready && s->was_paused) { /* The file that was being checked may have been replaced. */
        archive_scrub_done(&s->archive);
        archive_begin(s);
    }
    if (is_ready && (now_ms >= s->next_step_ms || s->requested || s->serves_request)) {
        s->archive_state = ARCHIVE_READING;
        CHECK(uv_queue_work(s->parts->loop, &s->work, archive_work, archive_work_done) == 0);
    }
    if (now_ms < s->recheck_ms) return;
    s->recheck_ms = now_ms + RECHECK_MS;
    if (s->repeated) s->repeated = damage_is_repeated(s);
    if (s->tls_failure.code != 0) tls_check(s);
    if (s->key_failure.code != 0) key_check(s);
}

bool scrub_archive_pause(struct scrub *s, bool is_paused) {
    s->is_paused = is_paused;
    s->was_paused |= is_paused;
    return s->archive_state != ARCHIVE_READING;
}

void scrub_request(struct scrub *s) {
    s->requested = true;
    replica_scrub(s->parts->lead->replica);
}

struct scrub *scrub_new(struct master_parts *parts) {
    struct scrub *s = calloc(1, sizeof *s);
    CHECK(s);
    s->parts = parts;
    s->config = parts->lead->config;
    s->work.data = s;
    s->repeated = damage_is_repeated(s);
    return s;
}

void scrub_free(struct scrub *s) {
    if (s) archive_scrub_done(&s->archive);
    free(s);
}

void scrub_status(struct scrub *s, struct scrub_status *ret) {
    *ret = (struct scrub_status){.pending = s->requested || s->serves_request,
                                 .passes = s->passes,
                                 .repairs = s->repairs,
                                 .last_pass_wall_ms = s->last_pass_wall_ms,
                                 .recent_count = s->repairs < SCRUB_RECENT_MAX ? s->repairs : SCRUB_RECENT_MAX,
                                 .tls_problem = s->tls_failure.code != 0 ? s->tls_failure.text : NULL,
                                 .key_problem = s->key_failure.code != 0 ? s->key_failure.text : NULL};
    replica_scrub_status(s->parts->lead->replica, &ret->log);
    ret->read_bytes = ret->log.read_bytes + s->archive_bytes;
    for (size_t i = 0; i < ret->recent_count; i++)
        ret->recent[i] = s->recent[(s->repairs - ret->recent_count + i) % SCRUB_RECENT_MAX];
}

void scrub_alarms(const struct scrub *s, struct alarms *ret) {
    if (s->repeated)
        alarms_add(ret, ALARM_DISK_UNRELIABLE, 0,
                   "check the kernel log and the disk's SMART data, and replace the disk or the master; to dismiss "
                   "this alarm, delete " PREVIOUS_REPAIR_FILE " in the data directory",
                   "scrubbing found damaged files in %.120s more than once in %d days", s->config->replica.data_dir,
                   REPEAT_DAYS);
    if (s->tls_failure.code == 0) return;
    alarms_add(ret, ALARM_TLS_FILES_UNUSABLE, 0, "restore the file before you restart this master",
               "the TLS files cannot be loaded: %.190s", s->tls_failure.text);
}

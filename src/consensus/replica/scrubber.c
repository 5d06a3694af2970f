/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/scrubber.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/file_check.h"
#include "consensus/log/store_scrub.h"
#include "consensus/raft/forced_snapshot.h"

#define FIRST_PASS_MS   60000u /* after the start, or a tenth of the interval if that is shorter */
#define MISSING_FILE_MS 20000u /* in which an operator can put a file back, or finish deleting the directory */
#define RETRY_MS        2000u
#define RETRY_MAX_MS    60000u
#define RETRY_FACTOR    10u    /* The pause after a failed repair grows with the time that the attempt took. */
#define SLOW_REPAIR_MS  30000u /* after which a repair that is still running raises the alarm */

void scrubber_init(struct scrubber *s, struct local *local, const struct data_directory *directory,
                   const struct known_nodes *known_nodes) {
    uint64_t delay_ms = local->config.scrub_interval_ms / 10;
    *s = (struct scrubber){.local = local, .directory = directory, .known_nodes = known_nodes};
    s->next_pass_ms = clock_mono_ms() + (delay_ms < FIRST_PASS_MS ? delay_ms : FIRST_PASS_MS);
}

void scrubber_request(struct scrubber *s) {
    s->requested = true;
    s->next_step_ms = 0;
}

/* ---- passes ---- */

static uint64_t marked_snapshots(const struct scrubber *s) {
    struct store_stats stats;
    store_stats(s->local->store, &stats);
    return stats.snapshots_damaged;
}

static bool damage_suspected(struct scrubber *s, uint64_t now_ms) {
    uint64_t marked = marked_snapshots(s);
    if (marked > s->marked_snapshots) return true;
    s->marked_snapshots = marked;
    return data_directory_gone(s->directory) && s->damaged_ms == 0 &&
           now_ms >= s->directory->gone_ms + MISSING_FILE_MS && now_ms >= s->pass_began_ms + MISSING_FILE_MS;
}

static void pass_begin_if_due(struct scrubber *s, uint64_t now_ms) {
    uint64_t interval_ms = s->local->config.scrub_interval_ms;
    s->suspects_damage = interval_ms > 0 && damage_suspected(s, now_ms);
    if (!s->requested && !s->suspects_damage && (interval_ms == 0 || now_ms < s->next_pass_ms)) return;
    s->state = SCRUBBER_READING;
    s->serves_request = s->requested;
    s->requested = false;
    s->pass_began_ms = now_ms;
    s->next_pass_ms = now_ms + interval_ms;
    store_scrub_begin(s->local->store, s->known_nodes);
}

static void pass_end(struct scrubber *s) {
    s->state = SCRUBBER_IDLE;
    s->serves_request = false;
    s->passes++;
}

static void pass_step(struct scrubber *s, uint64_t now_ms) {
    struct store *store = s->local->store;
    struct store_scrub_stats stats;
    bool more = store_scrub_step(store), damaged = store_needs_repair(store);
    store_scrub_stats(store, &stats);
    if (damaged && s->damaged_ms == 0) s->damaged_ms = now_ms;
    if (!damaged && !s->requested && !s->serves_request && !s->suspects_damage && !s->purge.requested)
        s->next_step_ms = now_ms + file_check_pause_ms(stats.read_bytes - s->paced_bytes, stats.pass_bytes,
                                                       s->local->config.scrub_interval_ms);
    s->paced_bytes = stats.read_bytes;
    if (more) return;
    s->marked_snapshots = marked_snapshots(s);
    s->repair_began_ms = now_ms;
    if (damaged)
        s->state = SCRUBBER_REPAIRING;
    else
        pass_end(s);
}

/* ---- repairs ---- */

static bool on_snapshot(void *ctx) {
    struct local *local = ctx;
    return forced_snapshot_begin(&local->core);
}

static const struct raft_entry *on_entry(void *ctx, uint64_t index) {
    const struct local *local = ctx;
    return core_entry(&local->core, index);
}

static void on_repaired(void *ctx, const struct store_damage *damage) {
    const struct local *local = ctx;
    if (local->app.repaired) local->app.repaired(local->app.ctx, damage->file, damage->text);
}

static void repair_step(struct scrubber *s, uint64_t now_ms) {
    const struct store_repair_ops ops = {on_snapshot, on_entry, on_repaired, s->local};
    struct err err = {0};
    int rc = store_repair_step(s->local->store, &ops, &err);
    if (rc == ERR_BUSY) return;
    if (rc != 0 && strcmp(err.text, s->failure.text) != 0)
        log_event(LOG_ERROR, "scrub_repair_failed", "text=\"%s\"", err.text);
    if (rc == 0) s->damaged_ms = 0;
    s->failure = err;
    uint64_t pause_ms = RETRY_MS + RETRY_FACTOR * (now_ms - s->repair_began_ms);
    s->next_repair_ms = now_ms + (pause_ms < RETRY_MAX_MS ? pause_ms : RETRY_MAX_MS);
    if (s->state == SCRUBBER_REPAIRING) pass_end(s);
    s->state = SCRUBBER_IDLE;
}

/* ---- purges ---- */

int scrubber_purge(struct scrubber *s, uint64_t *ret_index, struct err *err) {
    if (s->local->hold) return err_set(err, ERR_CLOSED, "the master is on hold");
    if (!s->purge.finished) {
        s->purge.requested = true;
        if (s->obstacle.code != 0) return err_set(err, ERR_IO, "%s", s->obstacle.text);
        s->next_step_ms = 0;
        return ERR_BUSY;
    }
    s->purge.finished = false;
    *ret_index = s->purge.index;
    return s->purge.failure.code ? err_set(err, s->purge.failure.code, "%s", s->purge.failure.text) : 0;
}

static void purge_step(struct scrubber *s) {
    const struct store_repair_ops ops = {on_snapshot, on_entry, on_repaired, s->local};
    int rc = store_purge_step(s->local->store, &ops, &s->purge.index, &s->purge.failure);
    if (rc == ERR_BUSY) return;
    s->purge.failure.code = rc;
    s->purge.requested = false;
    s->purge.finished = true;
    s->state = SCRUBBER_IDLE;
}

void scrubber_tick(struct scrubber *s, uint64_t now_ms) {
    if (!local_runs(s->local) || !s->local->store || guard_dead(s->local->guard) || now_ms < s->next_step_ms) return;
    if (s->state == SCRUBBER_IDLE && s->purge.requested) s->state = SCRUBBER_PURGING;
    if (s->state == SCRUBBER_IDLE) pass_begin_if_due(s, now_ms);
    if (s->state == SCRUBBER_IDLE) {
        if (s->damaged_ms == 0 || now_ms < s->next_repair_ms) return;
        s->state = SCRUBBER_RETRYING;
        s->repair_began_ms = now_ms;
    }
    s->obstacle.code = 0;
    if (disk_in_place(s->directory->disk, &s->obstacle) != 0)
        s->next_step_ms = now_ms + RETRY_MS;
    else if (s->state == SCRUBBER_READING)
        pass_step(s, now_ms);
    else if (s->state == SCRUBBER_PURGING)
        purge_step(s);
    else
        repair_step(s, now_ms);
}

/* ---- reports ---- */

void scrubber_status(const struct scrubber *s, struct replica_scrub_status *ret) {
    struct store_scrub_stats stats = {0};
    if (s->local->store) store_scrub_stats(s->local->store, &stats);
    *ret = (struct replica_scrub_status){
        .passes = s->passes, .read_bytes = stats.read_bytes, .damaged_files = stats.damaged_files};
    if (s->local->hold || s->obstacle.code != 0) {
        (void)snprintf(ret->problem, sizeof ret->problem, "cannot scrub: %s",
                       s->local->hold ? "the master is on hold" : s->obstacle.text);
        return;
    }
    ret->pending = s->requested || s->serves_request;
    if (s->damaged_ms == 0) return;
    static const struct store_damage unlisted = {"a file", "see the master's log"};
    const struct store_damage *damage = stats.first_damage ? stats.first_damage : &unlisted;
    (void)snprintf(ret->problem, sizeof ret->problem, "%s is damaged (%s) and not repaired yet: %.200s", damage->file,
                   damage->text, s->failure.code != 0 ? s->failure.text : "the repair is in progress");
}

void scrubber_alarms(const struct scrubber *s, struct alarms *ret) {
    struct replica_scrub_status status;
    if (s->damaged_ms == 0 || s->obstacle.code != 0) return;
    if (s->failure.code == 0 && clock_mono_ms() < s->damaged_ms + SLOW_REPAIR_MS) return;
    scrubber_status(s, &status);
    alarms_add(ret, ALARM_DATA_DAMAGED, s->damaged_ms,
               "do not restart this master: free up disk space or check the disk; the repair is retried automatically",
               "%s", status.problem);
}

/* SPDX-License-Identifier: Apache-2.0
 * The scrub pass. A job reads each file, and the owner's thread then decides whether a failed check means damage:
 *
 *  - A small file is written only on the owner's thread, with a new version each time. It is damaged if its expected
 *    content is still the same as before the check.
 *  - A segment is checked only up to its durable end, and no write changes those bytes: a truncation is an appended
 *    record. It is damaged if it still belongs to the log.
 *  - Only the job that writes a snapshot replaces or removes snapshots. One is damaged if no such job interfered. */
#include "consensus/log/store_scrub.h"

#include <string.h>

#include "base/check.h"
#include "consensus/log/store_private.h"

void store_scrub_begin(struct store *s, const struct known_nodes *known_nodes) {
    struct store_scrub *scrub = &s->scrub;
    struct wal_extent extent;
    CHECK(s->loaded && !scrub->active && s->repair.phase == REPAIR_IDLE);
    *scrub = (struct store_scrub){.known_nodes = known_nodes, .active = true, .read_bytes = scrub->read_bytes};
    while (wal_extent_from(s->wal, scrub->last_seq + 1, &extent))
        scrub->last_seq = extent.seq;
}

static void snapshots_list(struct store *s) {
    struct store_scrub *scrub = &s->scrub;
    for (size_t i = 0; i < s->n_snapshots; i++)
        scrub->snapshots[scrub->n_snapshots++] = s->snapshots[i];
    for (size_t i = 0; i < s->n_damaged; i++) /* The start has skipped these. */
        if (!store_snapshot_kept(s, &s->damaged[i])) scrub->snapshots[scrub->n_snapshots++] = s->damaged[i];
}

/* Returns false if no file is left. */
static bool check_begin(struct store *s) {
    struct store_scrub *scrub = &s->scrub;
    if (scrub->kind < STORE_FILE_SEGMENT) {
        store_small_file(s, scrub->kind, &scrub->small);
        file_check_content(&scrub->check, scrub->small.name, scrub->small.bytes, scrub->small.len);
        return true;
    }
    if (scrub->kind == STORE_FILE_SEGMENT) {
        struct wal_extent extent;
        if (wal_extent_from(s->wal, scrub->seq + 1, &extent) && extent.seq <= scrub->last_seq) {
            scrub->seq = extent.seq;
            file_check_segment(&scrub->check, &extent);
            return true;
        }
        scrub->kind = STORE_FILE_SNAPSHOT;
        snapshots_list(s);
    }
    if (scrub->n_snapshots == 0) return false;
    const struct snapshot_id *id = &scrub->snapshots[scrub->n_snapshots - 1];
    char name[DISK_NAME_MAX];
    snapshot_name(id, name);
    file_check_snapshot(&scrub->check, name, s->config.cluster_id, id);
    scrub->snapshots_written = s->snapshots_written;
    return true;
}

/* This function and the next one advance to the next file, unless the check must be repeated. */
static void small_file_judge(struct store *s, bool intact) {
    struct store_scrub *scrub = &s->scrub;
    struct small_file now;
    store_small_file(s, scrub->kind, &now);
    if (!intact && memcmp(now.bytes, scrub->small.bytes, now.len) != 0) return;
    if (!intact) store_damage_add(s, scrub->kind, &scrub->check);
    scrub->kind++;
}

static void snapshot_judge(struct store *s, bool intact) {
    struct store_scrub *scrub = &s->scrub;
    const struct snapshot_id *id = &scrub->snapshots[scrub->n_snapshots - 1];
    bool kept = store_snapshot_kept(s, id), present = kept || store_snapshot_marked(s, id);
    if (present && scrub->snapshots_written != s->snapshots_written) return;
    scrub->n_snapshots--;
    if (intact && kept) {
        store_snapshot_unmark(s, id); /* A transfer marks a file that a repair replaces while it is being sent. */
        if (id->index == s->snapshots[0].index) s->verified_index = id->index;
    } else if (!intact && present) {
        store_snapshot_mark(s, id);
        store_damage_add(s, STORE_FILE_SNAPSHOT, &scrub->check);
    }
}

static void check_end(struct store *s) {
    struct store_scrub *scrub = &s->scrub;
    bool intact = scrub->result == FILE_CHECK_INTACT;
    file_check_done(&scrub->check);
    scrub->checking = false;
    if (scrub->kind < STORE_FILE_SEGMENT)
        small_file_judge(s, intact);
    else if (scrub->kind == STORE_FILE_SNAPSHOT)
        snapshot_judge(s, intact);
    else if (!intact && wal_mark_damaged(s->wal, scrub->seq))
        store_damage_add(s, STORE_FILE_SEGMENT, &scrub->check);
}

static void piece_work(void *data) {
    struct store *s = data;
    s->scrub.result = file_check_step(&s->scrub.check, s->config.disk);
}

static void piece_done(void *data) {
    struct store *s = data;
    s->scrub.running = false;
    s->scrub.read_bytes += s->scrub.check.step_bytes;
    store_close_try(s);
}

bool store_scrub_step(struct store *s) {
    struct store_scrub *scrub = &s->scrub;
    CHECK(scrub->active);
    if (scrub->running || s->closing || s->dead) return true;
    if (scrub->checking && (scrub->result == FILE_CHECK_INTACT || scrub->result == FILE_CHECK_DAMAGED)) {
        /* That job removes files before the store's list of snapshots shows it. */
        if (scrub->kind == STORE_FILE_SNAPSHOT && s->put.running) return true;
        check_end(s);
    }
    if (!scrub->checking && !check_begin(s)) {
        scrub->active = false;
        return false;
    }
    scrub->checking = scrub->running = true;
    scrub->job = (struct disk_job){.work = piece_work, .done = piece_done, .data = s};
    disk_run(s->config.disk, &scrub->job);
    return true;
}

void store_scrub_stats(const struct store *s, struct store_scrub_stats *ret) {
    struct store_stats stats;
    store_stats(s, &stats);
    *ret = (struct store_scrub_stats){.read_bytes = s->scrub.read_bytes,
                                      .pass_bytes = stats.log_bytes + s->n_snapshots * s->snapshot_bytes,
                                      .damaged_files = s->repair.n_files,
                                      .first_damage = s->repair.n_files > 0 ? &s->repair.files[0].damage : NULL};
}

/* SPDX-License-Identifier: Apache-2.0
 * Repairs the damage that a scrub pass has found, and purges the past. store_scrub.h describes the steps. */
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/log.h"
#include "consensus/log/file_repair.h"
#include "consensus/log/store_private.h"

void store_small_file(const struct store *s, enum store_file kind, struct small_file *ret) {
    const struct known_nodes *known_nodes = s->scrub.known_nodes;
    _Static_assert(sizeof ret->bytes >= KNOWN_NODES_FILE_BYTES, "every small file fits");
    if (kind == STORE_FILE_IDENTITY) {
        *ret = (struct small_file){.name = IDENTITY_FILE, .len = IDENTITY_FILE_BYTES};
        identity_encode(&known_nodes->identity, ret->bytes);
    } else if (kind == STORE_FILE_VOTE) {
        *ret = (struct small_file){.name = VOTE_FILE, .len = VOTE_FILE_BYTES};
        vote_encode(&s->identity, &s->vote, ret->bytes);
    } else {
        CHECK(kind == STORE_FILE_KNOWN_NODES);
        *ret = (struct small_file){.name = KNOWN_NODES_FILE, .len = KNOWN_NODES_FILE_BYTES};
        known_nodes_encode(known_nodes, ret->bytes);
    }
}

void store_damage_add(struct store *s, enum store_file kind, const struct file_check *check) {
    struct store_repair *repair = &s->repair;
    repair->needed[kind] = true;
    for (unsigned i = 0; i < repair->n_files; i++)
        if (strcmp(repair->files[i].damage.file, check->name) == 0) return;
    log_event(LOG_ERROR, "scrub_damage", "file=%s text=\"%s\"", check->name, check->why.text);
    if (repair->n_files == STORE_DAMAGE_MAX) return;
    struct damaged_file *file = &repair->files[repair->n_files++];
    file->kind = kind;
    memcpy(file->damage.file, check->name, sizeof file->damage.file);
    (void)snprintf(file->damage.text, sizeof file->damage.text, "%.127s", check->why.text);
}

/* This blocks the owner's thread, as every write of these files does, so no vote can be cast in between. */
static void small_files_replace(struct store *s) {
    for (enum store_file kind = 0; kind < STORE_FILE_SEGMENT && !s->dead; kind++) {
        struct small_file file;
        if (!s->repair.needed[kind]) continue;
        store_small_file(s, kind, &file);
        enum file_repair_result result =
            file_repair_write(s->config.disk, file.name, file.bytes, file.len, &s->repair.failure);
        if (result == FILE_REPAIR_DONE) s->repair.needed[kind] = false;
        if (result == FILE_REPAIR_UNKNOWN) store_die(s, &s->repair.failure);
    }
}

static void snapshot_request(struct store *s, const struct store_repair_ops *ops) {
    if (s->dead || (!wal_damaged(s->wal) && s->n_damaged == 0)) return;
    if (file_repair_check_space(s->config.disk, s->snapshot_bytes + DISK_BLOCK, &s->repair.failure) != 0) return;
    if (!ops->snapshot(ops->ctx))
        (void)err_set(&s->repair.failure, ERR_NO_QUORUM, "a new snapshot must wait until the log is committed");
}

static struct wal_record record_at(void *ctx, uint64_t index) {
    const struct store_repair_ops *ops = ctx;
    const struct raft_entry *entry = ops->entry(ops->ctx, index);
    CHECK(entry);
    return (struct wal_record){.type = (enum wal_record_type)entry->type,
                               .term = entry->term,
                               .data = entry->buf.base,
                               .len = (uint32_t)entry->buf.len};
}

/* A rewrite drops the entries up to the newest snapshot, so that snapshot must be known to be intact. If no new one
 * could be written, the one that the pass has verified serves as well. Returns whether a rewrite has begun. */
static bool log_rewrite(struct store *s, struct store_repair_ops ops) {
    struct snapshot_id base = {0};
    if (s->n_snapshots > 0) base = s->snapshots[0];
    if (!wal_damaged(s->wal) || base.index != s->verified_index || store_snapshot_marked(s, &base)) return false;
    CHECK(!ops.entry(ops.ctx, wal_last(s->wal) + 1));
    return wal_rewrite(s->wal, base.index, base.term, record_at, &ops, &s->repair.failure) == 0;
}

static int attempt_end(struct store *s, const struct store_repair_ops *ops, struct err *err) {
    struct store_repair *repair = &s->repair;
    unsigned left = 0;
    repair->phase = REPAIR_IDLE;
    if (!wal_damaged(s->wal)) repair->needed[STORE_FILE_SEGMENT] = false;
    if (s->n_damaged == 0) repair->needed[STORE_FILE_SNAPSHOT] = false;
    for (unsigned i = 0; i < repair->n_files; i++) {
        if (repair->needed[repair->files[i].kind])
            repair->files[left++] = repair->files[i];
        else
            ops->repaired(ops->ctx, &repair->files[i].damage);
    }
    repair->n_files = left;
    return store_needs_repair(s) ? err_set(err, ERR_IO, "%s", repair->failure.text) : 0;
}

int store_repair_step(struct store *s, const struct store_repair_ops *ops, struct err *err) {
    struct store_repair *repair = &s->repair;
    CHECK(s->loaded && !s->scrub.active && s->purge.phase == PURGE_IDLE);
    /* While a snapshot is being installed, the log in memory is not the log on the disk. */
    if (s->closing || s->dead || s->put.busy || wal_replacing_files(s->wal)) return ERR_BUSY;
    switch (repair->phase) {
    case REPAIR_IDLE:
        (void)err_set(&repair->failure, ERR_IO, "no verified snapshot is available");
        small_files_replace(s);
        snapshot_request(s, ops);
        repair->phase = REPAIR_SNAPSHOT;
        return ERR_BUSY;
    case REPAIR_SNAPSHOT:
        if (!log_rewrite(s, *ops)) break;
        repair->phase = REPAIR_LOG;
        return ERR_BUSY;
    case REPAIR_LOG:
        if (wal_damaged(s->wal)) repair->failure = *wal_rewrite_error(s->wal);
        break;
    }
    return attempt_end(s, ops, err);
}

/* ---- purging ---- */

/* The purge gives up the preallocated segments, so there must be room for a new one, also if others use the disk. */
static int purge_begin(struct store *s, const struct store_repair_ops *ops, struct err *err) {
    struct store_space space;
    if (store_needs_repair(s)) return err_set(err, ERR_CORRUPT, "damaged files must be repaired first");
    int rc = store_space(s, &space, err);
    if (rc) return rc;
    if (space.free_bytes < s->snapshot_bytes + space.segment_bytes)
        return err_set(err, ERR_LIMIT, "not enough disk space for a new snapshot and log: free up disk space");
    s->purge = (struct store_purge){.phase = PURGE_SNAPSHOT, .snapshots_written = s->snapshots_written};
    (void)err_set(&s->repair.failure, ERR_IO, "no verified snapshot is available");
    if (ops->snapshot(ops->ctx)) return ERR_BUSY;
    return err_set(err, ERR_NO_QUORUM, "a new snapshot must wait until the log is committed");
}

static int purge_rewrite(struct store *s, struct store_repair_ops ops, struct err *err) {
    const struct snapshot_id base = s->snapshots[0];
    if (s->snapshots_written == s->purge.snapshots_written || base.index != s->verified_index ||
        store_snapshot_marked(s, &base))
        return err_set(err, ERR_IO, "%s", s->repair.failure.text);
    CHECK(!ops.entry(ops.ctx, wal_last(s->wal) + 1));
    int rc = wal_purge(s->wal, base.index, base.term, record_at, &ops, err);
    if (rc) return rc;
    s->purge.phase = PURGE_LOG;
    s->purge.index = base.index;
    return ERR_BUSY;
}

/* A follower may still be receiving an earlier snapshot. */
static int purge_end(struct store *s, struct err *err) {
    const struct err *failure = wal_rewrite_error(s->wal);
    struct snapshot_id in_use[STORE_SOURCES_MAX];
    if (failure->code) return err_set(err, ERR_IO, "%s", failure->text);
    if (s->n_snapshots > 1 && s->snapshots[1].index < s->purge.index) s->n_snapshots = 1;
    for (size_t i = store_snapshots_in_use(s, in_use); i-- > 0;)
        if (in_use[i].index < s->purge.index) return ERR_BUSY;
    return 0;
}

int store_purge_step(struct store *s, const struct store_repair_ops *ops, uint64_t *ret_index, struct err *err) {
    CHECK(s->loaded && !s->scrub.active && s->repair.phase == REPAIR_IDLE);
    if (s->closing || s->dead || s->put.busy || wal_replacing_files(s->wal)) return ERR_BUSY;
    int rc;
    if (s->purge.phase == PURGE_IDLE)
        rc = purge_begin(s, ops, err);
    else if (s->purge.phase == PURGE_SNAPSHOT)
        rc = purge_rewrite(s, *ops, err);
    else
        rc = purge_end(s, err);
    if (rc != ERR_BUSY) s->purge.phase = PURGE_IDLE;
    *ret_index = s->purge.index;
    return rc;
}

/* SPDX-License-Identifier: Apache-2.0
 * Segment files off the hot path: prepares the next one, turns those below the cut into spares. Old files are renamed
 * in log order, so that a crash leaves a log without gaps. */
#include <string.h>

#include "base/check.h"
#include "consensus/log/wal_private.h"

/* ---- on the job's thread ---- */

static void lowest_find(void *data, const char *name) {
    uint64_t *lowest = data, seq;
    if (wal_segment_name_parse(name, &seq) && seq < *lowest) *lowest = seq;
}

int wal_remove_obsolete(struct disk *disk, uint64_t base_seq, struct err *err) {
    for (;;) {
        char name[DISK_NAME_MAX];
        uint64_t lowest = base_seq;
        /* The first sync is for the base segment, whose writer may have been killed right after renaming it. */
        int rc = disk_sync_dir(disk, err);
        if (rc == 0) rc = disk_list(disk, lowest_find, &lowest, err);
        if (rc != 0 || lowest == base_seq) return rc;
        wal_segment_name(lowest, name);
        rc = disk_remove(disk, name, err);
        if (rc != 0) return rc;
    }
}

/* A file that was truncated or deleted must not become the next segment. */
static bool is_reusable(const struct wal *w, const char *name) {
    uint64_t size = 0;
    return disk_size(w->config.disk, name, &size, NULL) == 0 && size == w->config.segment_bytes;
}

static int recycle(const struct wal *w, struct wal_pool *p) {
    struct disk *disk = w->config.disk;
    /* An operator may have put a missing segment back after its repair. Only the base segment marks it as obsolete. */
    if (p->recycle_base) (void)wal_remove_obsolete(disk, p->recycle[0], NULL);
    for (size_t i = 0; i < p->n_recycle; i++) {
        char name[DISK_NAME_MAX], spare[DISK_NAME_MAX];
        int rc;
        wal_segment_name(p->recycle[i], name);
        wal_spare_name(p->recycle[i], spare);
        if (p->recycle_damaged[i]) {
            rc = file_repair_set_aside(disk, name, DAMAGED_SEGMENT, &p->err);
        } else if (p->recycle_keep[i] && p->n_spares < WAL_SPARES_MAX && is_reusable(w, name)) {
            rc = disk_rename(disk, name, spare, &p->err);
            if (rc == 0) p->spares[p->n_spares++] = p->recycle[i];
            if (rc == ERR_LIMIT) rc = disk_remove(disk, name, &p->err); /* the directory has no room for a name */
        } else {
            rc = disk_remove(disk, name, &p->err);
        }
        if (rc != 0) return rc;
    }
    return p->n_recycle ? disk_sync_dir(disk, &p->err) : 0;
}

static int prepare(struct wal *w, struct wal_pool *p) {
    char name[DISK_NAME_MAX], spare[DISK_NAME_MAX];
    struct disk *disk = w->config.disk;
    if (p->prepare == 0) return 0;
    wal_segment_name(p->prepare, name);
    while (p->n_spares > 0) {
        wal_spare_name(p->spares[p->n_spares - 1], spare);
        if (is_reusable(w, spare)) break;
        (void)disk_remove(disk, spare, NULL);
        p->n_spares--;
    }
    uint64_t room;
    /* We do not try without room, because the attempt would briefly fill the disk for all its other users. */
    if (p->n_spares == 0 && disk_free_space(disk, &room, &p->err) == 0 && room < w->config.segment_bytes)
        return err_set(&p->err, ERR_LIMIT, "no space left on the disk for a new log segment");
    if (p->n_spares == 0) return disk_create(disk, name, w->config.segment_bytes, !p->bare, &p->err);
    wal_spare_name(p->spares[p->n_spares - 1], spare);
    int rc = disk_rename(disk, spare, name, &p->err);
    if (rc == 0) rc = disk_sync_dir(disk, &p->err);
    if (rc == 0) p->n_spares--;
    return rc;
}

static void pool_work(void *data) {
    struct wal *w = data;
    struct wal_pool *p = &w->pool;
    p->status = recycle(w, p);
    /* These segments have left the list. If one stayed while later ones go, the log would have a gap. */
    if (p->status == ERR_LIMIT) p->status = p->err.code = ERR_IO;
    if (p->status == 0) p->status = prepare(w, p);
}

/* ---- on the owner's thread ---- */

static void pool_done(void *data) {
    struct wal *w = data;
    struct wal_pool *p = &w->pool;
    p->busy = false;
    w->n_spares = p->n_spares;
    if (w->stopped && w->config.idle && wal_idle(w)) {
        w->config.idle(w->config.data); /* may free the log */
        return;
    }
    if (w->dead) return;
    if (p->status == 0) {
        if (p->prepare) {
            w->next_ready = true;
            w->next_bare = p->bare;
        }
    } else if (p->status == ERR_LIMIT) {
        w->retry_at_ms = w->now_ms + WAL_RETRY_MS; /* the disk is full: appends wait, nothing is lost */
    } else {
        wal_die(w, &p->err);
        return;
    }
    wal_pump(w);
    wal_pool_run(w);
}

/* Takes segments below the cut out of the list. Never the last one: it is being written. */
static void recycle_choose(struct wal *w) {
    struct wal_pool *p = &w->pool;
    size_t n = 0;
    while (n < WAL_RECYCLE_MAX && n + 1 < w->n_segments && w->segments[n].last_live <= w->cut) {
        const struct wal_segment *s = &w->segments[n];
        p->recycle[n] = s->seq;
        p->recycle_damaged[n] = s->damaged;
        p->recycle_keep[n] = s->bytes == w->config.segment_bytes && !s->bare;
        if (w->start <= s->last_live) w->start = s->last_live + 1;
        n++;
    }
    p->n_recycle = n;
    p->recycle_base = n > 0 && w->segments[0].base;
    if (n == 0) return;
    memmove(w->segments, w->segments + n, (w->n_segments - n) * sizeof *w->segments);
    w->n_segments -= n;
    wal_terms_cut(&w->terms, w->start - 1);
    wal_terms_truncate(&w->terms, w->next); /* If no entry is left, the next one may have another term. */
}

void wal_pool_run(struct wal *w) {
    struct wal_pool *p = &w->pool;
    if (p->busy || w->dead || w->stopped) return;
    recycle_choose(w);
    p->prepare = w->next_ready ? 0 : w->seq + 1;
    if (p->n_recycle == 0 && (p->prepare == 0 || w->now_ms < w->retry_at_ms)) return;
    p->bare = p->n_spares == 0 && p->n_recycle == 0 && w->mean_write >= WAL_LARGE_WRITE;
    p->busy = true;
    p->job = (struct disk_job){.work = pool_work, .done = pool_done, .data = w};
    disk_run(w->config.disk, &p->job);
}

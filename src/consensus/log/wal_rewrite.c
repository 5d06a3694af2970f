/* SPDX-License-Identifier: Apache-2.0
 * Replaces a damaged log with a single base segment, built from the entries in memory.
 *
 * A rewrite has a position in the write queue. Groups accepted earlier go to the old segments first, and later
 * groups wait. The base segment therefore holds exactly the durable log, and one rename switches to it:
 *
 *  - Before the rename, the old files are untouched. After a failure, the log continues in them.
 *  - After the rename, a start ignores all earlier segments. The pool recycles them like compacted ones.
 *
 * The base segment skips the sequence number of the prepared file. A release that does not know base segments finds
 * a gap, and refuses to start, until the old files are gone. From then on, it finds an ordinary compacted log.
 *
 * A purge is the same rewrite of an intact log. It deletes the old files instead of recycling them. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "consensus/log/wal_private.h"

#define ROOM_BYTES (1u << 20) /* left free for appends while the pool prepares the next segment */

/* ---- damage ---- */

bool wal_extent_from(const struct wal *w, uint64_t seq, struct wal_extent *ret) {
    for (size_t i = 0; i < w->n_segments; i++) {
        const struct wal_segment *s = &w->segments[i];
        if (s->seq < seq) continue;
        *ret = (struct wal_extent){
            .seq = s->seq, .nonce = s->nonce, .bytes = s->bytes, .written = s->seq == w->seq ? w->offset : s->bytes};
        return true;
    }
    *ret = (struct wal_extent){.seq = w->seq + 1, .bytes = w->config.segment_bytes};
    return w->next_ready && seq <= ret->seq;
}

bool wal_mark_damaged(struct wal *w, uint64_t seq) {
    for (size_t i = 0; i < w->n_segments; i++) {
        if (w->segments[i].seq != seq) continue;
        w->segments[i].damaged = true;
        return true;
    }
    if (!w->next_ready || seq != w->seq + 1) return false;
    w->next_damaged = true;
    return true;
}

bool wal_damaged(const struct wal *w) {
    for (size_t i = 0; i < w->n_segments; i++)
        if (w->segments[i].damaged) return true;
    return w->next_damaged;
}

/* ---- building the segment ---- */

static size_t room_bytes(const struct wal *w) {
    return w->config.segment_bytes < ROOM_BYTES ? (size_t)w->config.segment_bytes : ROOM_BYTES;
}

/* Divides the entries into groups, followed by a seal. Without an image, it only computes `n_groups` and `end`. */
static void groups_fill(struct wal *w, wal_entry_cb entry, void *ctx) {
    struct wal_rewrite *r = &w->rewrite;
    uint64_t index = r->header.first_index;
    r->n_groups = 0;
    r->end = DISK_BLOCK;
    for (bool sealed = false; !sealed;) {
        sealed = index == w->next;
        struct wal_group_header group = {
            .first_index = index, .vote_version = w->vote_version, .flags = sealed ? WAL_SEAL : 0};
        for (; index < w->next; index++) {
            struct wal_record record = entry(ctx, index);
            size_t size = wal_record_size(record.len);
            CHECK(record.term == wal_term_at(w, index));
            if (group.count > 0 && group.length + size > room_bytes(w)) break;
            if (r->image) wal_record_encode(&record, r->image + r->end + WAL_GROUP_HEADER + group.length);
            group.length += (uint32_t)size;
            group.count++;
        }
        if (r->image) r->groups[r->n_groups] = group;
        r->n_groups++;
        r->end += wal_group_size(group.length);
    }
}

static int rewrite_begin(struct wal *w, uint64_t index, uint64_t term, bool purges, wal_entry_cb entry, void *ctx,
                         struct err *err) {
    struct wal_rewrite *r = &w->rewrite;
    CHECK(!r->image && !w->stopped && index < w->next);
    *r = (struct wal_rewrite){
        .header = {.node_id = w->config.node_id, .first_index = index + 1, .prev_term = term, .base = true},
        .purges = purges};
    memcpy(r->header.cluster_id, w->config.cluster_id, sizeof r->header.cluster_id);
    groups_fill(w, entry, ctx);
    r->header.bytes = r->end + room_bytes(w);
    if (r->header.bytes > WAL_SEGMENT_MAX)
        return err_set(err, ERR_LIMIT, "the entries after the latest snapshot do not fit into one segment");
    int rc = file_repair_check_space(w->config.disk, r->header.bytes, err);
    if (rc != 0) return rc;
    r->image = calloc(1, r->header.bytes);
    r->groups = calloc(r->n_groups, sizeof *r->groups);
    if (!r->image || !r->groups) {
        wal_rewrite_free(w);
        return err_set(err, ERR_NOMEM, "not enough memory to rewrite the log");
    }
    groups_fill(w, entry, ctx);
    r->after = w->tail;
    wal_pump(w);
    return 0;
}

int wal_rewrite(struct wal *w, uint64_t index, uint64_t term, wal_entry_cb entry, void *ctx, struct err *err) {
    return rewrite_begin(w, index, term, false, entry, ctx, err);
}

int wal_purge(struct wal *w, uint64_t index, uint64_t term, wal_entry_cb entry, void *ctx, struct err *err) {
    return rewrite_begin(w, index, term, true, entry, ctx, err);
}

void wal_rewrite_free(struct wal *w) {
    free(w->rewrite.image);
    free(w->rewrite.groups);
    w->rewrite.image = NULL;
    w->rewrite.groups = NULL;
}

/* ---- writing it ---- */

/* The pool syncs the directory when it has removed the old segments. */
static void spares_remove(struct wal *w) {
    struct wal_pool *p = &w->pool;
    char name[DISK_NAME_MAX];
    for (; p->n_spares > 0; p->n_spares--) {
        wal_spare_name(p->spares[p->n_spares - 1], name);
        if (disk_remove(w->config.disk, name, &w->rewrite.err) != 0) return;
    }
}

/* Group numbers continue those of the old segments, because the vote file records the last one that it has seen. */
static void rewrite_work(void *data) {
    struct wal *w = data;
    struct wal_rewrite *r = &w->rewrite;
    char name[DISK_NAME_MAX];
    size_t offset = DISK_BLOCK;
    wal_segment_header_encode(&r->header, r->image);
    for (size_t i = 0; i < r->n_groups; i++) {
        struct wal_group_header *group = &r->groups[i];
        group->nonce = r->header.nonce;
        group->number = r->header.prev_number + 1 + i;
        group->prev_crc = i == 0 ? r->header.prev_crc : r->groups[i - 1].crc;
        wal_group_finish(group, r->image + offset);
        offset += wal_group_size(group->length);
    }
    wal_segment_name(r->header.seq, name);
    r->result = file_repair_write(w->config.disk, name, r->image, r->header.bytes, &r->err);
    if (r->result != FILE_REPAIR_DONE) return;
    r->err.code = 0;
    if (r->purges) spares_remove(w);
}

/* Continues the log in the base segment. No earlier file has a live entry now, so the pool takes them all. */
static void base_adopt(struct wal *w) {
    const struct wal_rewrite *r = &w->rewrite;
    const struct wal_segment_header *h = &r->header;
    const struct wal_group_header *seal = &r->groups[r->n_groups - 1];
    w->cap_segments = w->n_segments + 2;
    struct wal_segment *segments = realloc(w->segments, w->cap_segments * sizeof *segments);
    CHECK(segments);
    w->segments = segments;
    for (size_t i = 0; i < w->n_segments; i++)
        segments[i].last_live = 0;
    segments[w->n_segments++] = (struct wal_segment){.seq = w->seq + 1,
                                                     .bytes = w->next_ready ? w->config.segment_bytes : 0,
                                                     .bare = w->next_bare,
                                                     .damaged = w->next_damaged};
    for (size_t i = 0; r->purges && i < w->n_segments; i++)
        segments[i].bare = true; /* The pool keeps no bare segment as a spare. */
    segments[w->n_segments++] = (struct wal_segment){.seq = h->seq,
                                                     .bytes = h->bytes,
                                                     .nonce = h->nonce,
                                                     .first_index = h->first_index,
                                                     .last_live = seal->first_index - 1,
                                                     .base = true};
    w->seq = h->seq;
    w->offset = r->end;
    w->number = seal->number;
    w->crc = seal->crc;
    w->start = h->first_index;
    w->final = w->next_ready = w->next_damaged = false;
    w->sealed = false; /* Another seal makes the disk close the old file, which releases its space. */
}

static void rewrite_done(void *data) {
    struct wal *w = data;
    w->pool.busy = false;
    w->n_spares = w->pool.n_spares;
    if (w->rewrite.result == FILE_REPAIR_DONE) base_adopt(w);
    wal_rewrite_free(w);
    if (w->stopped && w->config.idle && wal_idle(w)) {
        w->config.idle(w->config.data); /* may free the log */
        return;
    }
    if (w->rewrite.result == FILE_REPAIR_UNKNOWN) wal_die(w, &w->rewrite.err);
    wal_pump(w);
    wal_pool_run(w);
}

void wal_rewrite_run(struct wal *w) {
    struct wal_rewrite *r = &w->rewrite;
    if (w->pool.busy) return;
    CHECK(!w->writing && r->groups[r->n_groups - 1].first_index == w->durable_next);
    r->header.seq = w->seq + 2;
    r->header.nonce = rng_next(&w->rng);
    r->header.prev_number = w->number;
    r->header.prev_crc = w->crc;
    w->pool.busy = true;
    w->pool.job = (struct disk_job){.work = rewrite_work, .done = rewrite_done, .data = w};
    disk_run(w->config.disk, &w->pool.job);
}

bool wal_replacing_files(const struct wal *w) {
    return w->rewrite.image || (w->pool.busy && w->pool.n_recycle > 0);
}

const struct err *wal_rewrite_error(const struct wal *w) {
    return &w->rewrite.err;
}

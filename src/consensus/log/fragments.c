/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/log/fragments.h"

#include <stdlib.h>
#include <string.h>

#include "consensus/log/aside.h"
#include "consensus/log/log_archive.h"
#include "consensus/log/wal_scan.h"

#define NUMBER_MAX   (UINT64_MAX >> 2) /* of an index or a term */
#define ARCHIVED_MAX (512u << 20)      /* bytes that are read from the archive */
#define CURRENT      UINT32_MAX        /* in place of the number of a set */

struct segment_file {
    uint32_t set;
    uint64_t seq;
    char name[DISK_NAME_MAX];
};

struct reader {
    const struct identity *identity;
    struct fragment_files wanted;
    struct fragments *fragments;
    struct segment_file *files;
    size_t n_files, cap_files;
    bool has_failed; /* for lack of memory */
    /* the group that was read last, if the last fragment ends with it */
    bool is_open;
    uint64_t number;
    uint32_t crc;
};

/* Makes room for one more item. Returns NULL without memory, and the array then stays valid. */
static void *array_reserve(struct reader *r, void *items, size_t n, size_t *cap, size_t size) {
    if (n < *cap) return items;
    void *grown = realloc(items, (2 * n + 4) * size);
    if (grown) *cap = 2 * n + 4;
    r->has_failed |= !grown;
    return grown;
}

/* ---- fragments ---- */

static void fragment_cut(struct fragment *f, size_t n) {
    while (f->n > n)
        free((void *)(uintptr_t)f->entries[--f->n].data);
}

static struct log_place fragment_end(const struct fragment *f) {
    return (struct log_place){f->first + f->n - 1, f->n ? f->entries[f->n - 1].term : f->prev_term};
}

static struct fragment *fragment_begin(struct reader *r, uint64_t first, uint64_t prev_term) {
    struct fragments *all = r->fragments;
    struct fragment *items = array_reserve(r, all->items, all->n, &all->cap, sizeof *items);
    if (!items) return NULL;
    all->items = items;
    items[all->n] = (struct fragment){.first = first, .prev_term = prev_term};
    return &items[all->n++];
}

static bool entry_add(struct reader *r, struct fragment *f, const struct wal_record *record) {
    struct wal_record *entries = array_reserve(r, f->entries, f->n, &f->cap, sizeof *entries);
    if (!entries) return false;
    f->entries = entries;
    uint8_t *data = malloc(record->len + 1);
    r->has_failed |= !data;
    if (!data) return false;
    if (record->len) memcpy(data, record->data, record->len);
    entries[f->n] = *record;
    entries[f->n++].data = data;
    return true;
}

/* Returns false if the record does not fit the fragment. */
static bool record_apply(struct reader *r, struct fragment *f, const struct wal_record *record) {
    if (record->term > NUMBER_MAX) return false;
    if (record->type != WAL_TRUNCATE && record->type != WAL_RESET)
        return record->term != 0 && record->term >= fragment_end(f).term && entry_add(r, f, record);
    if (record->index == 0 || record->index > NUMBER_MAX) return false;
    const uint64_t next = record->type == WAL_RESET ? record->index + 1 : record->index;
    if (record->type == WAL_TRUNCATE && next > f->first) {
        if (next > f->first + f->n) return false;
        fragment_cut(f, next - f->first);
        return true;
    }
    fragment_cut(f, 0);
    f->first = next;
    f->prev_term = record->term;
    return true;
}

/* `prev_term` is that of the entry before the group, or 0 if only the previous group can tell. */
static void group_read(struct reader *r, const uint8_t *bytes, const struct wal_group_header *g, uint64_t prev_term,
                       const struct segment_file *file) {
    struct fragments *all = r->fragments;
    struct fragment *f = r->is_open ? &all->items[all->n - 1] : NULL;
    bool follows = f && g->number == r->number + 1 && g->prev_crc == r->crc && g->first_index == f->first + f->n;
    r->is_open = false;
    if (g->first_index == 0 || g->first_index > NUMBER_MAX || prev_term > NUMBER_MAX) return;
    if (!follows) f = fragment_begin(r, g->first_index, prev_term);
    if (!f) return;
    struct wal_record record;
    size_t offset = 0;
    int rc;
    while ((rc = wal_record_next(bytes, g, &offset, &record)) == 1)
        if (!record_apply(r, f, &record)) return;
    if (rc != 0) return;
    r->is_open = true;
    r->number = g->number;
    r->crc = g->crc;
    if (file->set != CURRENT || g->number < all->last_group.number) return;
    all->last_group.number = g->number;
    all->last_group.seq = file->seq;
    all->last_group.end = fragment_end(f);
    all->last_group.final = (g->flags & WAL_FINAL) != 0;
}

/* ---- files ---- */

/* A group counts only with the nonce of its segment, because an entry's data could imitate a group. If the header is
 * damaged or left from the file's previous use, the second block tells the nonce: it is never inside an entry. */
static void segment_walk(struct reader *r, const struct segment_file *file, const uint8_t *bytes, size_t size) {
    struct wal_segment_header h;
    struct wal_group_header g;
    if (wal_segment_header_decode(bytes, &h) == 0) {
        if (h.node_id != r->identity->node_id || memcmp(h.cluster_id, r->identity->cluster_id, 16) != 0) return;
    } else if (wal_group_header_decode(bytes + DISK_BLOCK, size - DISK_BLOCK, &g)) {
        h = (struct wal_segment_header){.nonce = g.nonce, .seq = file->seq};
    } else {
        return;
    }
    if (h.seq != file->seq) return; /* It is prepared, and holds compacted entries. */
    for (size_t at = DISK_BLOCK; at < size && !r->has_failed;) {
        if (!wal_group_header_decode(bytes + at, size - at, &g) || g.nonce != h.nonce ||
            !wal_group_body_ok(bytes + at, &g)) {
            at += DISK_BLOCK;
            continue;
        }
        bool is_first = g.number == h.prev_number + 1 && g.first_index == h.first_index;
        group_read(r, bytes + at, &g, is_first ? h.prev_term : 0, file);
        at += wal_group_size(g.length);
    }
}

static int segment_read(struct reader *r, struct disk *disk, const struct segment_file *file, struct err *err) {
    uint64_t size;
    size_t unreadable;
    int rc = disk_size(disk, file->name, &size, err);
    if (rc != 0 || size < 2 * DISK_BLOCK || size > WAL_SEGMENT_MAX) return rc;
    size -= size % DISK_BLOCK;
    uint8_t *bytes = malloc(size);
    r->has_failed |= !bytes;
    if (!bytes) return 0;
    rc = wal_file_read(disk, file->name, bytes, size, &unreadable, err);
    if (rc == 0) segment_walk(r, file, bytes, size);
    free(bytes);
    return rc;
}

static void file_add(void *data, const char *name) {
    struct reader *r = data;
    struct segment_file file = {.set = CURRENT};
    const char *former = aside_name_parse(name, &file.set);
    bool is_wanted = former ? r->wanted.aside_from != 0 && file.set >= r->wanted.aside_from : r->wanted.current;
    if (!is_wanted || !wal_segment_name_parse(former ? former : name, &file.seq)) return;
    struct segment_file *files = array_reserve(r, r->files, r->n_files, &r->cap_files, sizeof file);
    if (!files) return;
    memcpy(file.name, name, strlen(name) + 1);
    r->files = files;
    files[r->n_files++] = file;
}

static int file_compare(const void *left, const void *right) {
    const struct segment_file *a = left, *b = right;
    if (a->set != b->set) return a->set < b->set ? -1 : 1;
    return (a->seq > b->seq) - (a->seq < b->seq);
}

/* ---- the archive ---- */

static bool archived_entry_add(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct reader *r = ctx;
    const struct wal_record record = {.type = type, .term = term, .data = data, .len = (uint32_t)len};
    struct fragment *f = r->is_open ? &r->fragments->items[r->fragments->n - 1] : NULL;
    if (index == 0 || index > NUMBER_MAX || type < WAL_COMMAND || type > WAL_CHANGE) return r->is_open = false;
    if (!f || index != f->first + f->n) f = fragment_begin(r, index, 0);
    return r->is_open = f && record_apply(r, f, &record);
}

/* The archive is optional, so a file that cannot be read only leaves a gap. */
static void archive_read(struct reader *r) {
    struct archived_files files = {0};
    struct log_chunk *chunk = log_chunk_new();
    char path[PATH_MAX];
    uint64_t bytes = 0;
    r->has_failed |= !chunk;
    r->is_open = false;
    if (log_archive_list(r->wanted.data_dir, &files, NULL) != 0) files.count = 0;
    for (size_t i = 0; i < files.count && bytes < ARCHIVED_MAX && !r->has_failed; i++) {
        const struct archived_file *file = &files.items[i];
        if (file->snapshot || file->last < r->wanted.archived_from) continue;
        if (log_chunk_read(chunk, log_archive_path(r->wanted.data_dir, file->name, path), r->identity->cluster_id,
                           NULL))
            continue;
        (void)log_chunk_walk(chunk, r->wanted.archived_from, file->last, archived_entry_add, r);
        bytes += chunk->len;
    }
    log_chunk_free(chunk);
    free(files.items);
}

int fragments_read(struct disk *disk, const struct identity *identity, struct fragment_files files,
                   struct fragments *ret, struct err *err) {
    struct reader r = {.identity = identity, .wanted = files, .fragments = ret};
    *ret = (struct fragments){0};
    int rc = disk_list(disk, file_add, &r, err);
    if (r.n_files > 0) qsort(r.files, r.n_files, sizeof *r.files, file_compare);
    for (size_t i = 0; rc == 0 && !r.has_failed && i < r.n_files; i++)
        rc = segment_read(&r, disk, &r.files[i], err);
    free(r.files);
    if (rc == 0 && files.data_dir) archive_read(&r);
    return rc == 0 && r.has_failed ? err_set(err, ERR_NOMEM, "not enough memory to read the damaged log") : rc;
}

void fragments_done(struct fragments *f) {
    for (size_t i = 0; i < f->n; i++) {
        fragment_cut(&f->items[i], 0);
        free(f->items[i].entries);
    }
    free(f->items);
    *f = (struct fragments){0};
}

/* ---- queries ---- */

const struct wal_record *fragments_entry(const struct fragments *f, struct log_place entry) {
    for (size_t i = 0; i < f->n; i++) {
        const struct fragment *fragment = &f->items[i];
        if (entry.index < fragment->first || entry.index - fragment->first >= fragment->n) continue;
        const struct wal_record *record = &fragment->entries[entry.index - fragment->first];
        if (record->term == entry.term) return record;
    }
    return NULL;
}

void fragments_add_runs(const struct fragments *f, struct entry_runs *runs) {
    for (size_t i = 0; i < f->n; i++) {
        const struct fragment *fragment = &f->items[i];
        for (size_t begin = 0, end = 0; begin < fragment->n; begin = end) {
            const uint64_t term = fragment->entries[begin].term;
            while (end < fragment->n && fragment->entries[end].term == term)
                end++;
            entry_runs_add(runs, (struct entry_run){fragment->first + begin, fragment->first + end - 1, term,
                                                    begin ? fragment->entries[begin - 1].term : fragment->prev_term});
        }
    }
}

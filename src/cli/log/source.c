/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/source.h"

#include <errno.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hex.h"
#include "cli/client/api.h"
#include "cli/log/old_log.h"
#include "cli/log/export_file.h"
#include "cli/term/interrupt.h"
#include "consensus/log/archive.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/identity.h"

#define PAGE_ENTRIES 500
#define PAGE_MS      10000
#define QUIET_MS     2000 /* without a new entry, before the leader is looked for again */

struct log_source {
    struct options o; /* its first master is the one that answered last, or the leader */
    struct log_range range;
    uint64_t news_ms;  /* when the range last grew, or the leader was looked for */
    struct disk *disk; /* of a directory, else NULL */
    struct log_reader *reader;
    FILE *export; /* of an export, else NULL */
    struct export_header header;
    struct archive_source archive;
    uint64_t log_first; /* entries before it come from the archive; 0: none do */
    bool old;           /* 5b80e55 wrote it */
};

/* ---- live ---- */

/* Stays with the master that answers. So a master that is off costs its time limit once, not at each request. */
static int live_ask(struct log_source *s, const struct api_call *call, struct arena *arena, struct err *err) {
    struct options first = s->o;
    if (first.master_count > 1) first.master_count = 1;
    int rc = api_read(&first, call, PAGE_MS, arena, err);
    if (rc != ERR_NO_QUORUM || s->o.master_count < 2) return rc;
    size_t last = s->o.master_count - 1;
    memmove(s->o.masters[0], s->o.masters[1], last * sizeof s->o.masters[0]);
    memcpy(s->o.masters[last], first.masters[0], sizeof s->o.masters[0]);
    return api_read(&s->o, call, PAGE_MS, arena, err);
}

static int live_page(struct log_source *s, uint64_t from, unsigned count, struct arena *arena,
                     const Conclave__Admin__Log **ret, struct err *err) {
    return live_ask(s, API(read_log, ret, .from = from, .count = count, .has_count = true), arena, err);
}

/* A master that is cut off from the others still answers, but its log does not grow. So when there is nothing new, the
 * source looks for the leader. */
static int live_range(struct log_source *s, struct err *err) {
    struct arena arena;
    const Conclave__Admin__Log *log = NULL;
    uint64_t now = clock_mono_ms();
    if (now >= s->news_ms + QUIET_MS) {
        (void)client_leader_first(&s->o);
        s->news_ms = now;
    }
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = live_page(s, 0, 0, &arena, &log, err);
    if (rc == 0 && log->commit > s->range.last) s->news_ms = now;
    if (rc == 0) s->range = (struct log_range){.first = log->first, .last = log->commit, .committed = true};
    arena_done(&arena);
    return rc;
}

static int live_entries(struct log_source *s, uint64_t from, uint64_t to, log_entry_cb cb, void *ctx, struct err *err) {
    bool go_on = true;
    int rc = 0;
    for (uint64_t at = from; rc == 0 && go_on && at <= to;) {
        struct arena arena;
        const Conclave__Admin__Log *log = NULL;
        uint64_t left = to - at;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        rc = live_page(s, at, left < PAGE_ENTRIES ? (unsigned)left + 1 : PAGE_ENTRIES, &arena, &log, err);
        if (rc == ERR_NOT_FOUND) { /* the range came from another master */
            (void)err_wrap(err, "log entry not found on the master; try again");
            rc = err->code = ERR_BUSY;
        }
        if (rc == 0 && log->n_entries == 0)
            rc = err_set(err, ERR_IO, "a master returned no entries starting at %" PRIu64 ": try again", at);
        for (size_t i = 0; rc == 0 && go_on && at <= to && i < log->n_entries; i++, at++) {
            const Conclave__Admin__LogEntry *e = log->entries[i];
            if (e->index != at) {
                rc = err_set(err, ERR_IO,
                             "unexpected log entry from the master (got %" PRIu64 ", expected %" PRIu64 "): try again",
                             e->index, at);
                break;
            }
            go_on = cb(ctx, e->index, e->term, (int)e->type, e->data.data, e->data.len);
        }
        arena_done(&arena);
    }
    return rc;
}

/* ---- a directory, an export ---- */

static int directory_open(struct log_source *s, struct err *err) {
    struct err damage = {0};
    struct identity old;
    int rc = s->disk ? 0 : disk_file_open_readonly(s->o.data_dir, &s->disk, err);
    if (rc) return rc;
    log_reader_close(s->reader);
    s->old = old_identity_read(s->disk, &old);
    rc =
        s->old ? log_reader_open_as(s->disk, &old, &s->reader, &damage) : log_reader_open(s->disk, &s->reader, &damage);
    if (rc && !s->reader) {
        *err = damage;
        return err_wrap(err, "%.100s", s->o.data_dir);
    }
    const struct log_span *span = log_reader_span(s->reader);
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    size_t n = 0;
    rc = archive_list(s->disk, rows, &n, err);
    s->range = (struct log_range){.first = span->first, .last = span->last};
    if (rc == 0 && n && rows[0].index > span->last) /* the log has nothing after the snapshot yet */
        s->range = (struct log_range){.first = rows[0].index + 1, .last = rows[0].index};
    return rc;
}

static int export_open(struct log_source *s, struct err *err) {
    s->export = fopen(s->o.export_file, "re");
    if (!s->export) return err_sys(err, errno, "%.160s", s->o.export_file);
    int rc = export_header_read(s->export, &s->header, err);
    s->range = (struct log_range){.first = s->header.first, .last = s->header.last};
    s->old = rc == 0 && old_export_is(s->export);
    return rc ? err_wrap(err, "%.100s", s->o.export_file) : 0;
}

/* ---- any ---- */

int log_source_open(const struct options *o, struct log_source **ret, struct err *err) {
    struct log_source *s = calloc(1, sizeof *s);
    if (!s) return err_set(err, ERR_NOMEM, "out of memory");
    s->o = *o;
    int rc = o->data_dir && o->export_file
                 ? err_set(err, ERR_INVALID, "--data-dir and --export cannot be used together")
             : o->data_dir    ? directory_open(s, err)
             : o->export_file ? export_open(s, err)
                              : 0;
    if (rc == 0 && log_source_live(s)) rc = live_range(s, err);
    if (rc) {
        log_source_close(s);
        return rc;
    }
    static bool told; /* a command may open its log twice */
    uint64_t torn = s->reader && !told ? log_reader_span(s->reader)->torn_bytes : 0;
    told = true;
    if (torn)
        fprintf(stderr,
                "conclave: note: ignoring %" PRIu64
                " bytes of an incomplete write at the end of the log; the master removes them at its next start\n",
                torn);
    *ret = s;
    return 0;
}

int log_source_open_history(const struct options *o, struct log_source **ret, struct err *err) {
    struct log_source *s = NULL;
    int rc = log_source_open(o, &s, err);
    if (!s) return rc;
    if (!s->export && s->range.first > 1) {
        rc = log_source_cluster_id(s, s->archive.cluster_id, err);
        if (rc) {
            log_source_close(s);
            return rc;
        }
        archive_source_list(&s->archive, &s->o);
        s->log_first = s->range.first;
        s->range.first = archived_files_reach(&s->archive.files, s->log_first);
    }
    *ret = s;
    return 0;
}

void log_source_close(struct log_source *s) {
    if (!s) return;
    archive_source_done(&s->archive);
    log_reader_close(s->reader);
    if (s->disk) disk_close(s->disk);
    if (s->export) (void)fclose(s->export);
    free(s);
}

const struct log_range *log_source_range(const struct log_source *s) {
    return &s->range;
}

int log_source_damage(const struct log_source *s, struct err *err) {
    const struct err *damage = s->reader ? log_reader_damage(s->reader) : NULL;
    return damage ? err_set(err, damage->code, "%s", damage->text) : 0;
}

int log_source_current(const struct log_source *s, struct err *err) {
    if (!s->old) return 0;
    return err_set(err, ERR_INCOMPATIBLE,
                   "only listing is supported for logs written by release 5b80e55: use that release's binary, or "
                   "convert the data directory to a backup with conclave upgrade convert");
}

int log_source_refresh(struct log_source *s, struct err *err) {
    s->log_first = 0;
    if (log_source_live(s)) return live_range(s, err);
    return s->disk ? directory_open(s, err) : 0;
}

bool log_source_live(const struct log_source *s) {
    return !s->o.data_dir && !s->o.export_file;
}

struct disk *log_source_disk(const struct log_source *s) {
    return s->disk;
}

const struct archive_source *log_source_archive(const struct log_source *s) {
    return &s->archive;
}

const struct options *log_source_options(const struct log_source *s) {
    return &s->o;
}

static int live_cluster_id(struct log_source *s, uint8_t ret[16], struct err *err) {
    struct arena arena;
    const Conclave__Admin__Status *status = NULL;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = live_ask(s, API(get_status, &status), &arena, err);
    const char *text = rc ? NULL : status->cluster_id;
    if (rc == 0 && (!text || !hex16_parse(text, ret)))
        rc = err_set(err, ERR_IO, "a master reported an invalid cluster ID");
    arena_done(&arena);
    return rc;
}

int log_source_cluster_id(struct log_source *s, uint8_t ret[16], struct err *err) {
    struct identity identity;
    if (log_source_live(s)) return live_cluster_id(s, ret, err);
    if (s->export) {
        memcpy(ret, s->header.cluster_id, 16);
        return 0;
    }
    int rc = old_identity_read(s->disk, &identity) ? 0 : identity_read(s->disk, &identity, err);
    if (rc == 0) memcpy(ret, identity.cluster_id, 16);
    return rc;
}

/* Finds where the log begins now, and what the archive has now. The range stays. */
static int archive_look_again(struct log_source *s, struct err *err) {
    const struct log_range range = s->range;
    uint64_t before = s->log_first;
    int rc = log_source_refresh(s, err);
    s->log_first = s->range.first;
    s->range = range;
    if (rc == 0 && s->log_first != before) archive_source_list(&s->archive, &s->o);
    return rc;
}

/* Reads from the archive until the log has entry *from. That may take so long that the log is cut meanwhile. */
static int archive_entries(struct log_source *s, uint64_t *from, uint64_t to, log_entry_cb cb, void *ctx,
                           struct err *err) {
    int rc = 0;
    while (rc == 0 && *from < s->log_first && *from <= to) {
        uint64_t before = *from;
        rc = archive_source_entries(&s->archive, from, to < s->log_first ? to : s->log_first - 1, cb, ctx, err);
        if (rc == 0 && *from == before)
            rc = err_set(err, ERR_BUSY,
                         "entry %" PRIu64 " was removed from the log and is not in the archive: try again", before);
        if (rc == 0 && *from <= to) rc = archive_look_again(s, err);
    }
    return rc;
}

int log_source_entries(struct log_source *s, uint64_t from, uint64_t to, log_entry_cb cb, void *ctx, struct err *err) {
    if (from < s->range.first) from = s->range.first;
    int rc = archive_entries(s, &from, to < s->range.last ? to : s->range.last, cb, ctx, err);
    if (rc || from == UINT64_MAX) return rc;
    if (s->disk)
        return log_reader_walk(s->reader, from, to, cb, ctx, err); /* it clips `to`, and reports damage after its end */
    if (to > s->range.last) to = s->range.last;
    if (from > to) return 0;
    return s->export ? export_read(s->export, from, to, cb, ctx, err) : live_entries(s, from, to, cb, ctx, err);
}

/* ---- commands ---- */

struct walk {
    bool old;
    const struct log_filter *filter;
    log_item_cb cb;
    void *ctx;
    uint64_t next; /* behind the last entry that was handed out whole */
    int rc;
    struct err *err;
};

static bool on_item(void *ctx, const struct log_item *item) {
    struct walk *w = ctx;
    if (interrupted()) return false;
    if (w->filter && !log_filter_match(w->filter, item)) return true;
    return w->cb(w->ctx, item);
}

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct walk *w = ctx;
    bool go_on = true;
    w->rc = (w->old ? log_entry_old_items : log_entry_items)(index, term, type, data, len, on_item, w, &go_on, w->err);
    if (w->rc == 0 && go_on) w->next = index + 1;
    return w->rc == 0 && go_on;
}

int log_source_walk(struct log_source *s, const struct log_filter *filter, log_item_cb cb, void *ctx, struct err *err) {
    struct walk w = {.old = s->old, .filter = filter, .cb = cb, .ctx = ctx, .err = err};
    uint64_t from = filter ? filter->from.index : 0, to = filter ? filter->to.index : UINT64_MAX;
    if ((from && from < s->range.first) || to < s->range.first)
        fprintf(stderr, "conclave: note: the log starts at entry %" PRIu64 "; earlier entries are no longer retained\n",
                s->range.first);
    int rc = log_source_entries(s, from, to, on_entry, &w, err);
    return w.rc ? w.rc : rc;
}

int log_source_follow(struct log_source *s, const struct log_filter *filter, uint64_t *next, log_item_cb cb, void *ctx,
                      struct err *err) {
    int rc = log_source_refresh(s, err);
    if (rc) return rc;
    if (s->range.first > *next) {
        fprintf(stderr,
                "conclave: note: entries %" PRIu64 " to %" PRIu64
                " were removed from the log before they could be shown\n",
                *next, s->range.first - 1);
        *next = s->range.first;
    }
    /* In a directory other entries may take the place of ones that were never committed. A master with fewer entries is
     * only behind. */
    if (!s->range.committed && s->range.last + 1 < *next) *next = s->range.last + 1;
    if (s->range.last < *next) return 0;
    struct walk w = {.old = s->old, .filter = filter, .cb = cb, .ctx = ctx, .next = *next, .err = err};
    rc = log_source_entries(s, *next, s->range.last, on_entry, &w, err);
    *next = w.next;
    return w.rc ? w.rc : rc;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/replay.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "cli/log/apply_crash.h"
#include "cli/term/interrupt.h"
#include "cli/log/snapshot_fetch.h"
#include "scheduler/state/command.h"

/* ---- the snapshot ---- */

int replay_snapshots(struct log_source *source, struct archive_row ret[ARCHIVE_DIRECTORY_FILES], size_t *ret_n,
                     size_t *ret_master, struct err *err) {
    *ret_n = 0;
    *ret_master = 0;
    if (log_source_disk(source)) return archive_list(log_source_disk(source), ret, ret_n, err);
    if (!log_source_live(source)) return 0;
    return snapshots_fetch(log_source_options(source), ret, ret_n, ret_master, err);
}

#define BASES_MAX (ARCHIVE_DIRECTORY_FILES + MASTERS_MAX * LOG_ARCHIVE_SNAPSHOTS_MAX)

struct base { /* a snapshot to begin with */
    struct archive_row row;
    const struct archived_file *archived; /* NULL: it is one of the log's own */
};

static int base_compare(const void *left, const void *right) {
    const struct base *a = left, *b = right;
    return a->row.index > b->row.index ? -1 : a->row.index < b->row.index;
}

/* Lists the snapshots of the log and of the archive, newest first. */
static int bases_list(struct log_source *source, struct base ret[BASES_MAX], size_t *ret_n, size_t *ret_master,
                      struct err *err) {
    const struct archived_files *files = &log_source_archive(source)->files;
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    int rc = replay_snapshots(source, rows, ret_n, ret_master, err);
    if (rc) return rc;
    for (size_t i = 0; i < *ret_n; i++)
        ret[i] = (struct base){.row = rows[i]};
    for (size_t i = 0; i < files->count && *ret_n < BASES_MAX; i++)
        if (files->items[i].snapshot)
            ret[(*ret_n)++] = (struct base){.row.index = files->items[i].last, .archived = &files->items[i]};
    qsort(ret, *ret_n, sizeof *ret, base_compare);
    return 0;
}

static int base_read(struct log_source *source, size_t master, const struct base *base, struct archive *ret,
                     struct fault *ret_fault, struct err *err) {
    uint8_t cluster[16];
    const struct archive_row *row = &base->row;
    *ret_fault = (struct fault){0};
    if (base->archived) return archive_source_snapshot(log_source_archive(source), base->archived, ret, err);
    if (log_source_live(source)) return snapshot_fetch(log_source_options(source), master, row, ret, err);
    int rc = log_source_cluster_id(source, cluster, err);
    return rc ? rc : archive_read(log_source_disk(source), cluster, row, ret, ret_fault, err);
}

static int base_restore(struct replay *r, struct archive *base, struct err *err) {
    int rc = state_restore(r->state, base->state, base->state_len, err);
    if (rc) return err_wrap(err, "the snapshot at entry %" PRIu64, base->index);
    free(base->state);
    base->state = NULL;
    base->state_len = 0;
    r->before = *base;
    r->index = base->index;
    r->term = base->term;
    *base = (struct archive){0};
    return 0;
}

/* Tells whether the log has the entry after the snapshot. */
static bool reaches(const struct log_range *range, const struct archive_row *row) {
    return row->index + 1 >= range->first;
}

static int unreachable_explain(const struct log_source *source, uint64_t oldest, uint64_t at, struct err *err) {
    const struct log_range *range = log_source_range(source);
    int rc = log_source_damage(source, err);
    if (rc && at > range->last) return rc;
    if (oldest == UINT64_MAX) /* a directory always has a snapshot or the whole log, so that this is damage */
        return err_set(err, log_source_disk(source) ? ERR_CORRUPT : ERR_NOT_FOUND,
                       "cannot rebuild the state: the log starts at entry %" PRIu64
                       ", and no snapshot covers the earlier entries%s",
                       range->first, log_source_disk(source) ? "; check for damage with conclave log verify" : "");
    return err_set(err, ERR_NOT_FOUND,
                   "cannot rebuild the state at entry %" PRIu64 "; the available range is %" PRIu64 " to %" PRIu64, at,
                   oldest ? oldest : 1, range->last);
}

/* Restores the first snapshot that can be used, in the order wanted. Damaged ones are left out with a note. Returns 1
 * if no snapshot reaches the log. */
static int base_choose(struct replay *r, uint64_t at, bool oldest, uint64_t *ret_oldest, struct err *err) {
    struct base bases[BASES_MAX];
    const struct log_range *range = log_source_range(r->source);
    size_t n = 0, master = 0;
    int rc = bases_list(r->source, bases, &n, &master, err), last = 0;
    struct err why = {0};
    if (rc) return rc;
    for (size_t i = 0; i < n; i++)
        if (range->first > 1 && reaches(range, &bases[i].row)) *ret_oldest = bases[i].row.index;
    for (size_t k = 0; k < n; k++) {
        const struct base *candidate = &bases[oldest ? n - 1 - k : k];
        const struct archive_row *row = &candidate->row;
        struct archive base = {0};
        struct fault fault;
        if (row->index > at || !reaches(range, row)) continue;
        rc = base_read(r->source, master, candidate, &base, &fault, &why);
        if (rc == 0) rc = base_restore(r, &base, &why);
        archive_done(&base);
        if (rc == 0 || (rc != ERR_CORRUPT && rc != ERR_NOT_FOUND)) {
            if (rc) *err = why;
            return rc;
        }
        last = rc;
        if (fault.kind) /* the remedy in its text is for a master, not for us */
            fprintf(stderr, "conclave: note: %s is damaged at offset %" PRIu64 " (%s) and was skipped\n", fault.file,
                    fault.offset, fault.text);
        else
            fprintf(stderr, "conclave: note: %s\n", why.text);
    }
    if (last == 0) return 1;
    *err = why;
    return last;
}

int replay_open(struct log_source *source, uint64_t at, bool oldest, struct replay *ret, struct err *err) {
    struct replay r = {.source = source};
    const struct log_range *range = log_source_range(source);
    uint64_t begins = range->first == 1 ? 0 : UINT64_MAX; /* oldest entry that can be rebuilt; UINT64_MAX for none */
    *ret = (struct replay){0};
    if (log_source_current(source, err)) return ERR_INCOMPATIBLE;
    r.state = state_new();
    r.outcome = malloc(sizeof *r.outcome);
    r.batch = command_batch_new();
    int rc = r.state && r.outcome ? 0 : err_set(err, ERR_NOMEM, "out of memory");
    if (rc == 0 && oldest && range->first == 1)
        rc = 1; /* begins with an empty state, so that no snapshot is needed */
    else if (rc == 0)
        rc = base_choose(&r, at, oldest, &begins, err);
    uint64_t end = range->last > r.index ? range->last : r.index; /* the log may have nothing after the snapshot */
    bool helpless = rc == 1 || rc == ERR_CORRUPT || rc == ERR_NOT_FOUND;
    if (helpless && range->first == 1) rc = 0; /* the whole log is there */
    if (rc == 1 || (rc == 0 && (at > end || at < begins))) rc = unreachable_explain(source, begins, at, err);
    if (rc) {
        replay_done(&r);
        return rc;
    }
    *ret = r;
    return 0;
}

void replay_done(struct replay *r) {
    if (r->state) state_free(r->state);
    effects_done(&r->effects);
    free(r->outcome);
    command_batch_free(r->batch);
    archive_done(&r->before);
    *r = (struct replay){0};
}

/* ---- the commands ---- */

struct progress {
    struct replay *r;
    const struct log_position *to;
    replay_cb cb; /* may be NULL */
    void *ctx;
    struct err *err;
    int rc;
};

static bool on_command(void *ctx, const struct log_item *item) {
    struct progress *p = ctx;
    struct replay *r = p->r;
    if (!item->command || log_position_after(item->index, item->n, p->to)) return true;
    if (item->index == r->index && item->n < r->next_command) return true;
    apply_crash_begin(item->index, item->n);
    if (r->watch) event_watch_before(r->watch, r->state, item->command);
    p->rc = state_follow(r->state, r->batch, item->index, item->n, item->data, item->bytes, r->outcome, &r->effects,
                         p->err);
    if (p->rc == 0 && r->watch) event_watch_after(r->watch, r->state, item->index, item->n, item->command, r->outcome);
    apply_crash_end();
    if (p->rc) {
        (void)err_wrap(p->err, "position %" PRIu64 ".%" PRIu32, item->index, item->n);
        return false;
    }
    r->last_wall_ms = item->command->wall_ms;
    if (p->cb) p->cb(p->ctx, r, item, r->outcome);
    return true;
}

static int members_take(struct progress *p, uint64_t index, const uint8_t *data, size_t len) {
    struct replay *r = p->r;
    const struct archive previous = r->before;
    int rc = archive_members_decode(data, len, &r->before, p->err);
    if (rc) return rc;
    r->before.conf_index = index;
    if (p->cb && r->on_members) r->on_members(p->ctx, r, &previous);
    return 0;
}

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct progress *p = ctx;
    struct replay *r = p->r;
    bool go_on = true;
    if (interrupted()) return false;
    int rc = type == LOG_ENTRY_CONFIGURATION
                 ? members_take(p, index, data, len)
                 : log_entry_items(index, term, type, data, len, on_command, p, &go_on, p->err);
    if (rc && p->rc == 0) p->rc = rc;
    if (p->rc || !go_on) return false;
    r->index = index;
    r->term = term;
    r->next_command = index == p->to->index && !p->to->whole ? p->to->n + 1 : 0;
    return true;
}

int replay_to(struct replay *r, const struct log_position *to, replay_cb cb, void *ctx, struct err *err) {
    struct progress p = {.r = r, .to = to, .cb = cb, .ctx = ctx, .err = err};
    const uint64_t from = r->next_command ? r->index : r->index + 1;
    if (log_position_after(from, r->next_command, to)) return 0;
    int rc = log_source_entries(r->source, from, to->index, on_entry, &p, err);
    if (p.rc) return p.rc;
    if (rc == 0 && interrupted()) rc = err_set(err, ERR_CLOSED, "interrupted at entry %" PRIu64, r->index);
    if (rc == 0 && r->index < to->index)
        rc = err_set(err, ERR_NOT_FOUND, "entry %" PRIu64 " not found: the log ends at entry %" PRIu64, to->index,
                     r->index);
    return rc;
}

static void trial_run(void *ctx) {
    const struct progress *p = ctx;
    (void)replay_to(p->r, p->to, NULL, NULL, p->err);
}

int replay_to_guarded(struct replay *r, const struct log_position *to, replay_cb cb, void *ctx, struct err *err) {
    struct log_position crash = {0};
    int rc = apply_crash_find(trial_run, &(struct progress){.r = r, .to = to, .err = err}, &crash, err);
    if (rc) return rc;
    if (!crash.index) return replay_to(r, to, cb, ctx, err);
    struct log_position before = {.index = crash.index - 1, .whole = true};
    if (crash.n > 0) before = (struct log_position){.index = crash.index, .n = crash.n - 1};
    rc = replay_to(r, &before, cb, ctx, err);
    if (rc) return rc;
    return err_set(err, ERR_CORRUPT, "this version crashes when it applies log command %" PRIu64 ".%" PRIu32,
                   crash.index, crash.n);
}

int replay_at(struct log_source *source, const struct log_position *at, struct replay *ret, struct err *err) {
    const struct log_range *range = log_source_range(source);
    const struct log_position end = {.index = range->last, .whole = true};
    const struct log_position *to = at ? at : &end;
    int rc = at ? 0 : log_source_damage(source, err);
    if (rc) return rc;
    /* A position inside an entry needs a snapshot before that entry. */
    rc = replay_open(source, to->whole ? to->index : to->index - 1, false, ret, err);
    if (rc == 0) rc = replay_to(ret, to, NULL, NULL, err);
    if (rc) replay_done(ret);
    return rc;
}

int replay_at_moment(const struct options *o, struct moment *at, struct log_source **ret_source, struct replay *ret,
                     struct err *err) {
    int rc = log_source_open_history(o, ret_source, err);
    if (rc) return rc;
    const struct log_range *range = log_source_range(*ret_source);
    if (log_source_live(*ret_source) && range->last == 0)
        return err_set(err, ERR_NOT_FOUND,
                       "the master cannot serve its log without a quorum: use --data-dir DIR on a master's host");
    rc = moment_find_end(*ret_source, at, err);
    return rc ? rc : replay_at(*ret_source, &at->position, ret, err);
}

int replay_before(struct log_source *source, struct moment *from, struct replay *ret, struct err *err) {
    uint64_t last = log_source_range(source)->last;
    int rc = from ? moment_find_begin(source, from, err) : 0;
    if (rc) return rc;
    uint64_t before = from ? from->position.index - 1 : 0;
    if (before > last) before = last;
    rc = before > 0 ? replay_at(source, &(struct log_position){.index = before, .whole = true}, ret, err)
                    : ERR_NOT_FOUND;
    if (rc == ERR_NOT_FOUND) rc = replay_open(source, last, true, ret, err);
    if (rc == 0 && from && ret->index > before)
        fprintf(stderr, "conclave: note: history up to entry %" PRIu64 " is no longer retained\n", ret->index);
    return rc;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/writes.h"

#include <inttypes.h>
#include <string.h>

#include "base/check.h"

struct write {
    struct queue link;
    struct writes *writes;
    struct raft_io_append req;       /* what the inner raft_io has */
    struct raft_io_append *core_req; /* what the core gave */
    raft_io_append_cb cb;
    struct border_request request;
    uint64_t term;        /* in which it was submitted */
    uint64_t first, last; /* entries */
    uint64_t kept;        /* the last of them that was not truncated since */
    bool own;             /* submitted as leader */
    bool done;            /* durable; the core does not know yet */
};

void writes_init(struct writes *w) {
    CHECK(w->border && w->first);
    queue_init(&w->pending);
}

void writes_free(struct writes *w) {
    while (!queue_empty(&w->pending)) {
        struct write *write = QUEUE_ENTRY(w->pending.next, struct write, link);
        queue_remove(&write->link);
        raft_free(write);
    }
}

bool writes_installing(const struct writes *w) {
    return w->snapshot.active && w->snapshot.request.kind == REQUEST_INSTALL;
}

bool writes_snapshotting(const struct writes *w) {
    return w->snapshot.active;
}

unsigned writes_count(const struct writes *w) {
    return w->count;
}

bool writes_unfinished(const struct writes *w) {
    return !queue_empty(&w->pending) || writes_installing(w);
}

uint64_t writes_change_index(const struct writes *w) {
    return w->change_index;
}

uint64_t writes_oldest_term(const struct writes *w) {
    uint64_t oldest = 0;
    if (!queue_empty(&w->pending)) {
        const struct write *write = QUEUE_ENTRY(w->pending.next, struct write, link);
        oldest = write->request.adopted ? write->term - 1 : write->term; /* It is older than any leader of its term. */
    }
    uint64_t install = writes_installing(w) ? w->snapshot.request.term : 0;
    return install != 0 && (oldest == 0 || install < oldest) ? install : oldest;
}

/* ---- appends ---- */

/* COMMIT_ORDER: when the core looks for something to commit, it looks at the last entry on its own disk only. If that
 * is n + 1 before a majority has n, it finds nothing, and at n + 2 nothing again. So a leader whose disk is faster than
 * its followers might not commit for a long time. It is told of n + 1 only when n is committed. With one voter there is
 * nobody to wait for, and no answer that would make the core look again. */
static bool withheld(const struct writes *w, const struct write *write) {
    const struct raft *core = w->border->core;
    if (!CORRECTS(COMMIT_ORDER) || !write->own || write->term != core_term(core)) return false;
    if (!first_entry_precedes(w->first, write->first) || core_voters(core) == 1) return false;
    return core_commit_index(core) + 1 < write->first;
}

bool writes_release(struct writes *w, bool all) {
    struct border *b = w->border;
    bool any = false;
    while (!b->dead && !queue_empty(&w->pending)) {
        struct write *write = QUEUE_ENTRY(w->pending.next, struct write, link);
        if (!write->done || (!all && !b->closing && withheld(w, write))) break;
        CHECK(w->count > 0);
        queue_remove(&write->link);
        w->count--;
        any = true;
        if (write->own) first_entry_stored(w->first, write->term, write->first, write->last);
        border_enter(b, &write->request);
        write->cb(write->core_req, 0);
        border_leave(b);
        raft_free(write);
    }
    return any;
}

static void on_appended(struct raft_io_append *req, int status) {
    struct write *write = req->data;
    struct writes *w = write->writes;
    struct border *b = w->border;
    if (b->dead) return;
    CHECK(!write->done);
    if (status != 0 && !b->closing) {
        border_fail(b, GUARD_FATAL_DISK, "append of entries %" PRIu64 " to %" PRIu64 " failed: %s", write->first,
                    write->last, raft_strerror(status));
        return;
    }
    /* While closing, a cancelled write is reported as a success: nobody is told of it any more, and the core's failure
     * path would truncate its log twice. */
    if (status == 0 && write->kept >= write->first) w->disk.last = write->kept;
    write->done = true;
    if (!b->closing && withheld(w, write)) b->count.completions_withheld++;
    writes_release(w, false);
    border_settle(b);
}

static struct write *write_new(struct writes *w, struct raft_io_append *req, uint64_t first, unsigned n,
                               raft_io_append_cb cb) {
    const struct border *b = w->border;
    struct write *write = w->count < GUARD_WRITES_MAX ? raft_malloc(sizeof *write) : NULL;
    if (!write) return NULL;
    *write = (struct write){.writes = w, .core_req = req, .cb = cb, .first = first, .last = first + n - 1};
    write->kept = write->last;
    write->own = core_leads(b->core);
    if (!write->own) {
        write->request = b->request;
        write->request.late = true;
    }
    write->term = core_term(b->core);
    write->req.data = write;
    return write;
}

int writes_append(struct writes *w, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                  raft_io_append_cb cb) {
    struct border *b = w->border;
    writes_store_vote(w);
    if (b->dead) return 0;
    CHECK(n > 0);
    /* append is not told its index: the core has put the entries at the end of its log already. */
    uint64_t first = core_last_index(b->core) - n + 1;
    CHECK(!CORRECTS(INVARIANTS) || first > core_commit_index(b->core));
    for (unsigned i = 0; i < n; i++) {
        if (entries[i].buf.len % 8 != 0) {
            border_fail(b, GUARD_FATAL_BREACH, "entry %" PRIu64 " has %zu bytes, not a multiple of 8", first + i,
                        entries[i].buf.len);
            return 0;
        }
        if (entries[i].type == RAFT_CHANGE) w->change_index = first + i;
    }
    struct write *write = write_new(w, req, first, n, cb);
    if (!write) {
        border_fail(b, GUARD_FATAL_UNAVAILABLE, "no room for another unfinished write (%u are)", w->count);
        return 0;
    }
    w->count++;
    queue_push(&w->pending, &write->link);
    int rc = b->inner->append(b->inner, &write->req, entries, n, on_appended);
    if (rc != 0) border_fail(b, GUARD_FATAL_DISK, "append at %" PRIu64 " refused: %s", first, raft_strerror(rc));
    return 0;
}

/* ---- truncation ---- */

static void truncate_on_disk(struct writes *w, uint64_t index) {
    int rc = w->border->inner->truncate(w->border->inner, index);
    if (rc != 0)
        border_fail(w->border, GUARD_FATAL_DISK, "truncation at %" PRIu64 " failed: %s", index, raft_strerror(rc));
}

void writes_cut_and_restart(struct writes *w, uint64_t index, const char *why) {
    CHECK(index > core_commit_index(w->border->core));
    truncate_on_disk(w, index);
    border_fail(w->border, GUARD_FATAL_RESTART, "entries from %" PRIu64 " on were truncated: %s", index, why);
}

/* The last change of members below `index` that is not applied yet, else the configuration that is. */
static uint64_t change_below(const struct writes *w, uint64_t index) {
    const struct raft *core = w->border->core;
    uint64_t applied = core_applied_index(core);
    for (uint64_t i = index - 1; i > applied; i--) {
        const struct raft_entry *entry = core_entry(core, i);
        if (!entry || entry->type == RAFT_CHANGE) return i;
    }
    return core_members_index(core);
}

int writes_truncate(struct writes *w, raft_index index) {
    struct border *b = w->border;
    writes_store_vote(w);
    if (b->dead) return 0;
    CHECK(index > 0);
    if (CORRECTS(INVARIANTS) && index <= core_commit_index(b->core)) {
        border_fail(b, GUARD_FATAL_BREACH, "truncation at %llu below the commit index %" PRIu64, index,
                    core_commit_index(b->core));
        return 0;
    }
    if (w->disk.last >= index) w->disk.last = index - 1;
    for (struct queue *q = w->pending.next; q != &w->pending; q = q->next) {
        struct write *write = QUEUE_ENTRY(q, struct write, link);
        if (write->kept >= index) write->kept = index - 1;
    }
    if (w->change_index >= index) w->change_index = change_below(w, index);
    truncate_on_disk(w, index);
    return 0;
}

/* ---- snapshots ---- */

static void on_snapshot_put(struct raft_io_snapshot_put *req, int status) {
    struct writes *w = req->data;
    struct border *b = w->border;
    if (b->dead) return;
    CHECK(w->snapshot.active);
    struct write_snapshot put = w->snapshot;
    w->snapshot.active = false;
    if (put.request.kind == REQUEST_INSTALL) {
        if (status != 0 && !b->closing) {
            border_fail(b, GUARD_FATAL_DISK, "installing snapshot %" PRIu64 " failed: %s", put.request.verified,
                        raft_strerror(status));
            return;
        }
        w->disk.last = put.request.verified;
        w->change_index = 0;
    }
    border_enter(b, &put.request);
    put.cb(put.core_req, status);
    border_leave(b);
    border_settle(b);
}

int writes_snapshot_put(struct writes *w, unsigned trailing, struct raft_io_snapshot_put *req,
                        const struct raft_snapshot *snapshot, raft_io_snapshot_put_cb cb) {
    struct border *b = w->border;
    writes_store_vote(w);
    if (b->dead) return RAFT_IOERR;
    CHECK(!w->snapshot.active);
    w->snapshot = (struct write_snapshot){.active = true, .core_req = req, .cb = cb};
    if (b->request.kind == REQUEST_INSTALL) {
        w->snapshot.request = b->request;
        w->snapshot.request.late = true;
    }
    w->snapshot.req.data = w;
    int rc = b->inner->snapshot_put(b->inner, trailing, &w->snapshot.req, snapshot, on_snapshot_put);
    if (rc == 0) return 0;
    w->snapshot.active = false;
    if (w->snapshot.request.kind == REQUEST_INSTALL)
        border_fail(b, GUARD_FATAL_DISK, "install refused: %s", raft_strerror(rc));
    return rc;
}

struct snapshot_get {
    struct border *border;
    struct raft_io_snapshot_get req;
    struct raft_io_snapshot_get *core_req;
    raft_io_snapshot_get_cb cb;
};

static void on_snapshot_got(struct raft_io_snapshot_get *req, struct raft_snapshot *snapshot, int status) {
    struct snapshot_get *get = req->data;
    struct border *b = get->border;
    border_enter(b, NULL);
    get->cb(get->core_req, snapshot, status);
    border_leave(b);
    raft_free(get);
    border_settle(b);
}

int writes_snapshot_get(struct writes *w, struct raft_io_snapshot_get *req, raft_io_snapshot_get_cb cb) {
    struct border *b = w->border;
    if (b->dead) return RAFT_IOERR;
    struct snapshot_get *get = raft_malloc(sizeof *get);
    if (!get) return RAFT_NOMEM;
    *get = (struct snapshot_get){.border = b, .core_req = req, .cb = cb};
    get->req.data = get;
    int rc = b->inner->snapshot_get(b->inner, &get->req, on_snapshot_got);
    if (rc != 0) raft_free(get);
    return rc;
}

/* ---- term, vote, and what there is at the start ---- */

int writes_load(struct writes *w, raft_term *term, raft_id *voted_for, struct raft_snapshot **snapshot,
                raft_index *start_index, struct raft_entry *entries[], size_t *n_entries) {
    struct border *b = w->border;
    CHECK(!b->started);
    int rc = b->inner->load(b->inner, term, voted_for, snapshot, start_index, entries, n_entries);
    if (rc != 0) {
        memcpy(b->outer->errmsg, b->inner->errmsg, sizeof b->outer->errmsg);
        return rc;
    }
    w->disk = (struct border_disk){.term = *term, .vote = *voted_for, .last = *start_index + *n_entries - 1};
    for (size_t i = 0; i < *n_entries; i++)
        if ((*entries)[i].type == RAFT_CHANGE) w->change_index = *start_index + i;
    return 0;
}

int writes_set_term(struct writes *w, raft_term term) {
    struct border *b = w->border;
    if (b->dead) return 0;
    if (CORRECTS(INVARIANTS) && term <= w->disk.term) {
        border_fail(b, GUARD_FATAL_BREACH, "term %llu after term %" PRIu64, term, w->disk.term);
        return 0;
    }
    w->disk.unstored = true;
    w->disk.term = term;
    w->disk.vote = 0;
    return 0;
}

int writes_set_vote(struct writes *w, raft_id id) {
    struct border *b = w->border;
    if (b->dead) return 0;
    if (CORRECTS(ONE_VOTE) && w->disk.vote != 0 && w->disk.vote != id) {
        border_fail(b, GUARD_FATAL_BREACH, "second vote in term %" PRIu64 ": %" PRIu64 ", then %llu", w->disk.term,
                    w->disk.vote, id);
        return 0;
    }
    if (w->disk.vote != id) w->disk.unstored = true;
    w->disk.vote = id;
    return 0;
}

void writes_store_vote(struct writes *w) {
    struct border *b = w->border;
    if (b->dead || !w->disk.unstored) return;
    int rc = b->config->store_vote(b->config->ctx, w->disk.term, w->disk.vote);
    if (rc != 0) {
        border_fail(b, GUARD_FATAL_DISK, "storing term %" PRIu64 " and its vote failed: %s", w->disk.term,
                    raft_strerror(rc));
        return;
    }
    w->disk.unstored = false;
    w->disk.vote_ms = border_now(b);
}

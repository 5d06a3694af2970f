/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of the guard and of what is on disk. The linker puts these functions in front of the real ones
 * (conclave_mutants in CMakeLists.txt), so that no source of the program knows of them. */
#include <stdlib.h>

#include "base/check.h"
#include "consensus/log/vote.h"
#include "consensus/log/wal.h"
#include "consensus/log/wal_format.h"
#include "consensus/raft/border.h"
#include "consensus/raft/election.h"
#include "consensus/raft/incoming.h"
#include "consensus/raft/writes.h"
#include "mutant.h"

/* ---- VOTE_UNSYNCED, TERM_KEPT: the lazy disk has all that vote_write asks of a disk ---- */

int __real_vote_write(struct disk *disk, const struct identity *identity, const struct vote *vote, struct err *err);
int __wrap_vote_write(struct disk *disk, const struct identity *identity, const struct vote *vote, struct err *err);

struct lazy_disk {
    struct disk face; /* first */
    struct disk *real;
};

static int lazy_write_sync(struct disk *d, const char *name, uint64_t offset, const void *buf, size_t len,
                           struct err *err) {
    return disk_write_at(((struct lazy_disk *)d)->real, name, offset, buf, len, err);
}

int __wrap_vote_write(struct disk *disk, const struct identity *identity, const struct vote *vote, struct err *err) {
    static const struct disk_ops ops = {.write_sync = lazy_write_sync};
    struct lazy_disk lazy = {{.ops = &ops}, disk};
    struct vote written = *vote;
    if (MUTANT(TERM_KEPT) && vote->non_voting != 0 && vote->term == vote->non_voting + 1) written.term--;
    return __real_vote_write(MUTANT(VOTE_UNSYNCED) ? &lazy.face : disk, identity, &written, err);
}

/* ---- CRC_OFF, TRUNCATE_IGNORED, RESET_SKIPPED: the log ---- */

bool __real_wal_group_body_ok(const uint8_t *p, const struct wal_group_header *h);
bool __wrap_wal_group_body_ok(const uint8_t *p, const struct wal_group_header *h);
int __real_wal_record_next(const uint8_t *group, const struct wal_group_header *h, size_t *offset,
                           struct wal_record *ret);
int __wrap_wal_record_next(const uint8_t *group, const struct wal_group_header *h, size_t *offset,
                           struct wal_record *ret);
int __real_wal_append(struct wal *w, const struct wal_record *records, size_t n, wal_done_cb done, void *data);
int __wrap_wal_append(struct wal *w, const struct wal_record *records, size_t n, wal_done_cb done, void *data);

bool __wrap_wal_group_body_ok(const uint8_t *p, const struct wal_group_header *h) {
    return MUTANT(CRC_OFF) || __real_wal_group_body_ok(p, h);
}

/* A truncation at the end of the log, where nothing is cut off. */
int __wrap_wal_record_next(const uint8_t *group, const struct wal_group_header *h, size_t *offset,
                           struct wal_record *ret) {
    static uint64_t end;
    if (*offset == 0) end = h->first_index;
    int rc = __real_wal_record_next(group, h, offset, ret);
    if (rc != 1) return rc;
    if (ret->type == WAL_TRUNCATE && MUTANT(TRUNCATE_IGNORED)) ret->index = end;
    end = ret->type == WAL_TRUNCATE ? ret->index : ret->type == WAL_RESET ? ret->index + 1 : end + 1;
    return rc;
}

int __wrap_wal_append(struct wal *w, const struct wal_record *records, size_t n, wal_done_cb done, void *data) {
    if (records->type != WAL_RESET || !done || !MUTANT(RESET_SKIPPED))
        return __real_wal_append(w, records, n, done, data);
    done(data, false);
    return 0;
}

/* ---- SUFFIX_KEPT, EARLY_COMPLETION: between the guard and the disk ---- */

int __real_writes_truncate(struct writes *w, raft_index index);
int __wrap_writes_truncate(struct writes *w, raft_index index);
int __real_writes_append(struct writes *w, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                         raft_io_append_cb cb);
int __wrap_writes_append(struct writes *w, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                         raft_io_append_cb cb);
bool __real_writes_release(struct writes *w, bool all);
bool __wrap_writes_release(struct writes *w, bool all);

static int truncate_nothing(struct raft_io *io, raft_index index) {
    (void)io;
    (void)index;
    return 0;
}

int __wrap_writes_truncate(struct writes *w, raft_index index) {
    struct raft_io *inner = w->border->inner;
    int (*truncate)(struct raft_io * io, raft_index index) = inner->truncate;
    if (MUTANT(SUFFIX_KEPT)) inner->truncate = truncate_nothing;
    int rc = __real_writes_truncate(w, index);
    inner->truncate = truncate;
    return rc;
}

static struct { /* what the guard will be told is durable, as soon as the core has returned */
    struct raft_io_append *req;
    raft_io_append_cb cb;
} early[16];
static unsigned early_count;

static int (*real_append)(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                          raft_io_append_cb cb);

static void on_durable(struct raft_io_append *req, int status) {
    (void)status;
    free(req);
}

static int append_early(struct raft_io *io, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                        raft_io_append_cb cb) {
    struct raft_io_append *own = calloc(1, sizeof *own);
    CHECK(own && early_count < sizeof early / sizeof *early);
    early[early_count].req = req;
    early[early_count++].cb = cb;
    return real_append(io, own, entries, n, on_durable);
}

int __wrap_writes_append(struct writes *w, struct raft_io_append *req, const struct raft_entry entries[], unsigned n,
                         raft_io_append_cb cb) {
    struct raft_io *inner = w->border->inner;
    if (!MUTANT(EARLY_COMPLETION) || !core_leads(w->border->core)) return __real_writes_append(w, req, entries, n, cb);
    real_append = inner->append;
    inner->append = append_early;
    int rc = __real_writes_append(w, req, entries, n, cb);
    inner->append = real_append;
    return rc;
}

bool __wrap_writes_release(struct writes *w, bool all) {
    unsigned n = early_count;
    early_count = 0;
    for (unsigned i = 0; i < n; i++)
        early[i].cb(early[i].req, 0);
    return __real_writes_release(w, all) || n > 0;
}

/* ---- COMMIT_UNCLAMPED, LEARNER_VOTES, LEARNER_COMMITS: messages ---- */

void __real_border_clamp_commit(struct border *b, struct raft_append_entries *args);
void __wrap_border_clamp_commit(struct border *b, struct raft_append_entries *args);
int __real_border_send(struct border *b, const struct raft_message *message);
int __wrap_border_send(struct border *b, const struct raft_message *message);
void __real_incoming_receive(struct incoming *in, struct raft_message *m);
void __wrap_incoming_receive(struct incoming *in, struct raft_message *m);

void __wrap_border_clamp_commit(struct border *b, struct raft_append_entries *args) {
    if (!MUTANT(COMMIT_UNCLAMPED)) __real_border_clamp_commit(b, args);
}

/* Learners are asked for their votes, too. */
int __wrap_border_send(struct border *b, const struct raft_message *message) {
    const struct raft_configuration *members = core_members(b->core);
    bool ask = message->type == RAFT_IO_REQUEST_VOTE && MUTANT(LEARNER_VOTES);
    for (unsigned i = 0; ask && i < members->n; i++) {
        struct raft_message m = *message;
        if (members->servers[i].role != RAFT_STANDBY) continue;
        m.server_id = members->servers[i].id;
        m.server_address = members->servers[i].address;
        (void)__real_border_send(b, &m);
    }
    return __real_border_send(b, message);
}

/* A learner's message in the name of a voter that has not said it. */
static void pretend_voter(const struct raft *core, struct raft_message *m) {
    const struct raft_configuration *members = core_members(core);
    const struct raft_server *from = core_member(core, m->server_id);
    for (unsigned i = 0; from && from->role == RAFT_STANDBY && i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        if (server->role != RAFT_VOTER || server->id == core->id) continue;
        m->server_id = server->id;
        m->server_address = server->address;
        return;
    }
}

void __wrap_incoming_receive(struct incoming *in, struct raft_message *m) {
    bool vote = m->type == RAFT_IO_REQUEST_VOTE_RESULT && MUTANT(LEARNER_VOTES);
    bool stored = m->type == RAFT_IO_APPEND_ENTRIES_RESULT && m->append_entries_result.rejected == 0;
    if (vote || (stored && MUTANT(LEARNER_COMMITS))) pretend_voter(in->border->core, m);
    __real_incoming_receive(in, m);
}

/* ---- VOTE_APART, VOTE_AGAIN, WAIT_FIXED, PRE_VOTE_SKIPPED: elections ---- */

int __real_writes_set_term(struct writes *w, raft_term term);
int __wrap_writes_set_term(struct writes *w, raft_term term);
int __real_writes_set_vote(struct writes *w, raft_id id);
int __wrap_writes_set_vote(struct writes *w, raft_id id);
unsigned __real_waits_votes_ms(const struct waits *w, unsigned lost, uint64_t random);
unsigned __wrap_waits_votes_ms(const struct waits *w, unsigned lost, uint64_t random);
void __real_election_wind(struct election *e, bool fresh);
void __wrap_election_wind(struct election *e, bool fresh);

int __wrap_writes_set_term(struct writes *w, raft_term term) {
    int rc = __real_writes_set_term(w, term);
    if (MUTANT(VOTE_APART)) writes_store_vote(w);
    return rc;
}

int __wrap_writes_set_vote(struct writes *w, raft_id id) {
    if (MUTANT(VOTE_AGAIN)) w->disk.unstored = true;
    return __real_writes_set_vote(w, id);
}

unsigned __wrap_waits_votes_ms(const struct waits *w, unsigned lost, uint64_t random) {
    return MUTANT(WAIT_FIXED) ? w->config->election_ms / 2 : __real_waits_votes_ms(w, lost, random);
}

static bool asks_for_votes(const struct raft *core) {
    return core->state == RAFT_CANDIDATE && !core->candidate_state.in_pre_vote;
}

void __wrap_election_wind(struct election *e, bool fresh) {
    struct raft *core = e->border->core;
    bool asked = asks_for_votes(core);
    unsigned round_trip_ms = e->border->waits->round_trip_ms;
    struct waits *waits = (struct waits *)e->border->waits;
    if (asked && MUTANT(WAIT_FIXED)) waits->round_trip_ms = 0; /* it would lengthen the steps between the ranks */
    __real_election_wind(e, fresh);
    waits->round_trip_ms = round_trip_ms;
    if (!asked || asks_for_votes(core)) return;
    if (MUTANT(WAIT_FIXED)) e->stood_term = 0; /* votes that come later do not count */
    if (MUTANT(PRE_VOTE_SKIPPED)) core->candidate_state.in_pre_vote = false;
}

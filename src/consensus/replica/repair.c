/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/repair.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/loss.h"
#include "consensus/log/store.h"
#include "consensus/peers/peers.h"
#include "consensus/replica/repair_verdict.h"

#define REPORT_MS   250u  /* between two reports, and until an unanswered request is repeated */
#define FRESH_MS    2000u /* for which a report counts, on fast disks and networks */
#define MISSING_MS  2000u /* for which entries must be missing before that is reported */
#define BATCH_BYTES (512u << 10)
#define BATCH_MAX   4096u /* entries */
#define REPORTS_MAX (2u * PEER_CONFIGURATION_MAX)

#define LOST_ADVICE "If they are lost, see docs/RECOVERY.md, 'Repair damaged masters'"

struct received {
    uint64_t id, at_ms;
    struct repair_report report;
};

struct repair_work {
    struct fragments fragments;
    struct entry_runs fragment_runs;
    struct peer_members recalled; /* the latest configuration in the fragments */

    struct received *received[REPORTS_MAX];
    size_t n_received;
    struct repair_report own;
    struct entry_runs log_runs; /* of our log */
    uint64_t now_ms, reported_ms;

    struct chain_step step;
    uint64_t step_source; /* the master that was asked for the step's entries; 0: none was */
    bool has_adopted;     /* since the last plan */

    struct repair_verdict verdict;
    uint64_t missing_ms; /* since when the verdict is REPAIR_MISSING; 0: it is not */
    bool has_logged_missing;
    char advice[256];
    struct raft_entry batch[BATCH_MAX];
};

void repair_init(struct repair *r, struct local *local, const struct history *history, struct membership *membership) {
    *r = (struct repair){.local = local, .history = history, .membership = membership};
}

static bool is_damaged(const struct repair *r) {
    return store_non_voting(r->local->store) != 0;
}

static bool is_fresh(const struct repair *r, const struct received *received) {
    return r->work->now_ms < received->at_ms + FRESH_MS + 2 * local_slowness_ms(r->local);
}

static struct received *received_from(const struct repair *r, uint64_t id) {
    for (size_t i = 0; r->work && i < r->work->n_received; i++)
        if (r->work->received[i]->id == id) return r->work->received[i];
    return NULL;
}

/* ---- what we have ---- */

static struct log_place log_end(const struct raft *core) {
    const uint64_t last = core_last_index(core), snapshot = core_snapshot_index(core);
    const uint64_t index = last > snapshot ? last : snapshot;
    return (struct log_place){index, core_term_at(core, index)};
}

static void log_runs_add(const struct raft *core, struct entry_runs *runs) {
    for (uint64_t first = core_first_index(core); first <= core_last_index(core);) {
        const uint64_t term = core_entry(core, first)->term;
        uint64_t last = first, beyond = core_last_index(core) + 1;
        while (beyond - last > 1) {
            const uint64_t middle = last + (beyond - last) / 2;
            if (core_entry(core, middle)->term == term)
                last = middle;
            else
                beyond = middle;
        }
        entry_runs_add(runs, (struct entry_run){first, last, term, core_term_at(core, first - 1)});
        first = last + 1;
    }
}

static void own_report_update(struct repair *r) {
    const struct raft *core = &r->local->core;
    struct repair_report *own = &r->work->own;
    own->term = core_term(core);
    own->non_voting = store_non_voting(r->local->store);
    own->lost = store_lost_extent(r->local->store);
    own->end = log_end(core);
    own->runs = r->work->fragment_runs;
    log_runs_add(core, &own->runs);
}

/* Encodes the first entries of the run that we have. Returns false if we have none. */
static bool entries_encode(struct repair *r, const struct entry_run *wanted, struct buf *ret) {
    struct raft_append_entries found = {.term = wanted->term, .prev_log_index = wanted->first - 1};
    size_t bytes = 0;
    found.entries = r->work->batch;
    for (uint64_t index = wanted->first; index <= wanted->last && found.n_entries < BATCH_MAX; index++) {
        const struct raft_entry *live = core_entry(&r->local->core, index);
        const struct wal_record *aside = fragments_entry(&r->work->fragments, (struct log_place){index, wanted->term});
        struct raft_entry *entry = &found.entries[found.n_entries];
        if (live && live->term == wanted->term)
            *entry = *live;
        else if (aside)
            *entry = (struct raft_entry){
                aside->term, (unsigned short)aside->type, {(void *)(uintptr_t)aside->data, aside->len}, NULL};
        else
            break;
        bytes += entry->buf.len;
        if (bytes > BATCH_BYTES && found.n_entries > 0) break;
        found.n_entries++;
    }
    if (found.n_entries > 0) repair_entries_encode(&found, ret);
    return found.n_entries > 0 && !ret->failed;
}

/* ---- adopting entries ---- */

static bool matches_step(const struct chain_step *step, const struct raft_append_entries *got) {
    if (got->prev_log_index != step->prev.index || got->n_entries > step->last - step->prev.index) return false;
    for (unsigned i = 0; i < got->n_entries; i++)
        if (got->entries[i].term != step->term) return false;
    return true;
}

/* A leader of our term may count the entries that we replace, so a replacement begins a new term. */
static void entries_adopt(struct repair *r, const uint8_t *note, size_t len) {
    const struct raft *core = &r->local->core;
    struct repair_work *w = r->work;
    const struct log_place end = log_end(core);
    struct raft_message message;
    struct raft_append_entries *got = &message.append_entries;
    if (!repair_entries_decode(note, len, &message)) return;
    bool is_current = end.index == w->own.end.index && end.term == w->own.end.term && r->local->view.leader_id == 0;
    if (!is_current || w->step.prev.index < core_commit_index(core) || !matches_step(&w->step, got)) {
        peer_message_free(&message);
        return;
    }
    got->prev_log_term = w->step.prev.term;
    got->term = core_term(core) + (w->step.prev.index < end.index);
    if (got->term < w->step.term) got->term = w->step.term;
    const uint64_t last = got->prev_log_index + got->n_entries;
    if (guard_adopt(r->local->guard, got) != 0) return;
    log_event(LOG_INFO, "entries_adopted", "from=%" PRIu64 " first=%" PRIu64 " last=%" PRIu64 " term=%" PRIu64,
              w->step_source, w->step.prev.index + 1, last, w->step.term);
    w->step_source = 0;
    w->has_adopted = true;
}

/* An entry that was applied here is committed. If a better log contradicts it, history.h must report that. */
static uint64_t replaceable_after(const struct repair *r) {
    const uint64_t applied = r->history->progress.applied.index, commit = core_commit_index(&r->local->core);
    const uint64_t kept = applied < r->work->own.end.index ? applied : r->work->own.end.index;
    return kept > commit ? kept : commit;
}

/* Plans the next step, and sets `step_source`. Returns false if there is none. */
static bool step_plan(struct repair *r) {
    const struct raft *core = &r->local->core;
    struct repair_work *w = r->work;
    const struct entry_runs *sources[1 + REPORTS_MAX] = {&w->fragment_runs};
    uint64_t ids[1 + REPORTS_MAX] = {r->local->id};
    size_t n = 1;
    for (size_t i = 0; i < w->n_received; i++) {
        if (!is_fresh(r, w->received[i])) continue;
        ids[n] = w->received[i]->id;
        sources[n++] = &w->received[i]->report.runs;
    }
    const uint64_t snapshot = core_snapshot_index(core);
    w->log_runs.n = 0;
    if (snapshot != 0 && !core_entry(core, snapshot))
        entry_runs_add(&w->log_runs, (struct entry_run){snapshot, snapshot, core_term_at(core, snapshot), 0});
    log_runs_add(core, &w->log_runs);
    bool found = chain_plan(&(struct chain_log){&w->log_runs, replaceable_after(r)}, sources, n, &w->step);
    w->step_source = found ? ids[w->step.source] : 0;
    return found;
}

static void step_take(struct repair *r) {
    const struct chain_step *step = &r->work->step;
    const struct entry_run wanted = {step->prev.index + 1, step->last, step->term, 0};
    struct buf note;
    buf_init(&note, REPAIR_NOTE_MAX);
    if (r->work->step_source != r->local->id) {
        repair_request_encode(&wanted, &note);
        if (!note.failed) peers_note(r->local->peers, r->work->step_source, note.data, note.len);
    } else if (entries_encode(r, &wanted, &note)) {
        entries_adopt(r, note.data, note.len);
    }
    buf_done(&note);
}

/* ---- the verdict ---- */

static struct repair_member *member_get(const struct repair *r, struct repair_member *members, size_t *n, uint64_t id) {
    for (size_t i = 0; i < *n; i++)
        if (members[i].id == id) return &members[i];
    const struct received *received = received_from(r, id);
    members[*n] =
        (struct repair_member){.id = id, .report = received && is_fresh(r, received) ? &received->report : NULL};
    if (id == r->local->id) members[*n].report = &r->work->own;
    return &members[(*n)++];
}

static struct repair_verdict verdict_find(const struct repair *r) {
    const struct repair_work *w = r->work;
    const struct raft_configuration *ours = core_members(&r->local->core);
    struct repair_member members[1 + 2 * PEER_CONFIGURATION_MAX + REPORTS_MAX];
    size_t n = 0;
    (void)member_get(r, members, &n, r->local->id);
    for (unsigned i = 0; i < ours->n && i < PEER_CONFIGURATION_MAX; i++) {
        struct repair_member *member = member_get(r, members, &n, ours->servers[i].id);
        member->is_voter = member->is_required = ours->servers[i].role == RAFT_VOTER;
    }
    for (unsigned i = 0; w->recalled.index > w->own.end.index && i < w->recalled.n; i++)
        member_get(r, members, &n, w->recalled.items[i].id)->is_required |= w->recalled.items[i].role == RAFT_VOTER;
    for (size_t i = 0; i < w->n_received; i++)
        (void)member_get(r, members, &n, w->received[i]->id);
    return repair_judge(members, n, w->own.end);
}

/* Without a first entry or a snapshot, no master knows the voters, so there is no verdict. */
static bool is_everything_lost(const struct repair *r) {
    for (unsigned i = 0; i < r->membership->contact_count; i++) {
        const struct received *received = received_from(r, r->membership->contacts[i]);
        if (r->membership->contacts[i] == r->local->id) continue;
        if (!received || !is_fresh(r, received) || received->report.end.index != 0) return false;
    }
    return r->work->own.end.index == 0;
}

static const char *missing_advice(const struct repair_work *w) {
    if (w->own.end.index == 0) return "start any other masters; if all are running, " LOSS_RESTORE;
    return "to continue without these changes, run " LOSS_COMMAND " on a master that reports CATCHING_UP";
}

static bool has_missing_entries(const struct repair_work *w) {
    return w && w->missing_ms != 0 && w->now_ms >= w->missing_ms + MISSING_MS;
}

static void verdict_note(struct repair *r) {
    struct repair_work *w = r->work;
    char entries[LOSS_TEXT_BYTES];
    if (w->verdict.kind != REPAIR_MISSING) w->missing_ms = w->has_logged_missing = false;
    if (w->verdict.kind == REPAIR_MISSING && w->missing_ms == 0) w->missing_ms = w->now_ms;
    if (has_missing_entries(w) && !w->has_logged_missing) {
        w->has_logged_missing = true;
        log_event(LOG_ERROR, "entries_missing", "text=\"no master has %s; %s\"",
                  loss_describe(&w->verdict.extent, w->own.end, entries), missing_advice(w));
    }
    if (w->verdict.kind != REPAIR_COMPLETE || w->verdict.claim <= w->own.claim) return;
    if (w->own.claim == 0)
        log_event(w->own.accepts_loss ? LOG_WARN : LOG_INFO, "log_rebuilt",
                  "index=%" PRIu64 " term=%" PRIu64 " loss_accepted=%d", w->own.end.index, w->own.end.term,
                  w->own.accepts_loss);
    w->own.claim = w->verdict.claim;
    w->reported_ms = 0;
}

/* Follows rule 1 of repair_verdict.h. */
static void term_follow(struct repair *r) {
    struct raft_append_entries none = {0};
    for (size_t i = 0; i < r->work->n_received; i++)
        if (r->work->received[i]->report.non_voting >= none.term)
            none.term = r->work->received[i]->report.non_voting + 1;
    if (none.term > core_term(&r->local->core)) (void)guard_adopt(r->local->guard, &none);
}

/* ---- life ---- */

static void report_send(struct repair *r) {
    const struct membership *m = r->membership;
    struct buf note;
    buf_init(&note, REPAIR_NOTE_MAX);
    repair_report_encode(&r->work->own, &note);
    for (unsigned i = 0; !note.failed && i < m->contact_count; i++)
        if (m->contacts[i] != r->local->id) peers_note(r->local->peers, m->contacts[i], note.data, note.len);
    buf_done(&note);
    r->work->reported_ms = r->work->now_ms;
}

static bool is_wanted(const struct repair *r) {
    if (is_damaged(r)) return true;
    for (size_t i = 0; r->local->view.leader_id == 0 && i < r->work->n_received; i++)
        if (r->work->received[i]->report.non_voting != 0 && is_fresh(r, r->work->received[i])) return true;
    return false;
}

void repair_tick(struct repair *r, uint64_t now_ms) {
    struct repair_work *w = r->work;
    if (!w || !local_runs(r->local)) return;
    w->now_ms = now_ms;
    if (!is_wanted(r)) {
        repair_done(r);
        return;
    }
    if (r->local->view.leader_id != 0) {
        w->verdict = (struct repair_verdict){.kind = REPAIR_ELECTABLE};
        w->missing_ms = w->step_source = 0;
        return;
    }
    const struct raft *core = &r->local->core;
    const bool is_due = w->reported_ms == 0 || now_ms >= w->reported_ms + REPORT_MS;
    if ((!is_due && !w->has_adopted) || core_stored_index(core) < core_last_index(core)) return;
    w->has_adopted = false;
    term_follow(r);
    if (!local_runs(r->local)) return;
    own_report_update(r);
    if (is_due) w->own.accepts_loss = store_loss_accepted(r->local->store, w->own.end.index);
    w->verdict = verdict_find(r);
    bool has_step = (is_damaged(r) || w->verdict.kind != REPAIR_ELECTABLE) && step_plan(r);
    if (has_step && w->verdict.kind != REPAIR_ELECTABLE) w->verdict.kind = REPAIR_PENDING;
    if (!has_step && is_everything_lost(r)) w->verdict = (struct repair_verdict){REPAIR_MISSING, .extent = w->own.lost};
    verdict_note(r);
    if (is_due || w->reported_ms == 0) report_send(r);
    if (has_step) step_take(r);
}

static void report_receive(struct repair *r, uint64_t from, const uint8_t *data, size_t len) {
    struct received *received = malloc(sizeof *received);
    bool is_valid = received && repair_report_decode(data, len, &received->report);
    if (is_valid && !r->work && received->report.non_voting != 0) r->work = calloc(1, sizeof *r->work);
    struct repair_work *w = r->work;
    size_t at = 0;
    while (w && at < w->n_received && w->received[at]->id != from)
        at++;
    if (!is_valid || !w || at == REPORTS_MAX) {
        free(received);
        return;
    }
    received->id = from;
    received->at_ms = w->now_ms = clock_mono_ms();
    if (at == w->n_received) w->n_received++;
    free(w->received[at]);
    w->received[at] = received;
}

static void request_serve(struct repair *r, uint64_t from, const uint8_t *data, size_t len) {
    struct entry_run wanted;
    struct buf note;
    buf_init(&note, REPAIR_NOTE_MAX);
    if (repair_request_decode(data, len, &wanted) && entries_encode(r, &wanted, &note))
        peers_note(r->local->peers, from, note.data, note.len);
    buf_done(&note);
}

bool repair_receive(struct repair *r, uint64_t from, const uint8_t *data, size_t len) {
    const enum repair_note_kind kind = repair_note_kind(data, len);
    if (kind == REPAIR_NOTE_NONE) return false;
    if (!local_runs(r->local) || r->local->hold || history_replaced(r->history)) return true;
    if (kind == REPAIR_NOTE_REPORT && r->local->view.leader_id == 0) report_receive(r, from, data, len);
    if (kind == REPAIR_NOTE_REQUEST && r->work) request_serve(r, from, data, len);
    if (kind == REPAIR_NOTE_ENTRIES && r->work && r->work->step_source == from) entries_adopt(r, data, len);
    return true;
}

static void configuration_recall(struct repair_work *w) {
    struct log_place latest = {0};
    for (const struct fragment *f = w->fragments.items; f < w->fragments.items + w->fragments.n; f++)
        for (size_t i = 0; i < f->n; i++) {
            const struct wal_record *entry = &f->entries[i];
            const struct log_place place = {f->first + i, entry->term};
            if (entry->type != WAL_CHANGE || !log_place_before(latest, place)) continue;
            if (peer_members_from_entry(entry->data, entry->len, place.index, &w->recalled)) latest = place;
        }
}

int repair_start(struct repair *r, struct err *err) {
    if (!is_damaged(r)) return 0;
    struct repair_work *w = r->work = calloc(1, sizeof *w);
    if (!w) return err_set(err, ERR_NOMEM, "not enough memory to repair the log");
    int rc = store_read_fragments(r->local->store, core_snapshot_index(&r->local->core), &w->fragments, err);
    if (rc != 0) return rc;
    fragments_add_runs(&w->fragments, &w->fragment_runs);
    configuration_recall(w);
    membership_recall(r->membership, &w->recalled);
    return 0;
}

void repair_done(struct repair *r) {
    struct repair_work *w = r->work;
    if (!w) return;
    if (r->membership->recalled) membership_recall(r->membership, NULL);
    for (size_t i = 0; i < w->n_received; i++)
        free(w->received[i]);
    fragments_done(&w->fragments);
    free(w);
    r->work = NULL;
}

/* ---- queries ---- */

bool repair_is_complete(const struct repair *r) {
    return r->work && r->work->own.claim != 0;
}

bool repair_trusts(const struct repair *r, uint64_t candidate) {
    const struct received *received = received_from(r, candidate);
    return received && received->report.claim > store_non_voting(r->local->store);
}

const char *repair_advice(const struct repair *r) {
    struct repair_work *w = r->work;
    if (has_missing_entries(w)) return "see the alarm LOG_ENTRIES_MISSING";
    if (!w || w->verdict.kind != REPAIR_SILENT)
        return "start the other masters; this master waits for them indefinitely. " LOST_ADVICE;
    (void)snprintf(w->advice, sizeof w->advice,
                   "start master %" PRIu64 " and all other voters, with version 0.6.0 or later: any of them may have "
                   "the lost entries. " LOST_ADVICE,
                   w->verdict.member);
    return w->advice;
}

void repair_alarms(const struct repair *r, struct alarms *ret) {
    const struct repair_work *w = r->work;
    char entries[LOSS_TEXT_BYTES];
    if (!has_missing_entries(w)) return;
    alarms_add(ret, ALARM_LOG_ENTRIES_MISSING, w->missing_ms, missing_advice(w),
               "no leader can be elected: too many voters have damaged logs, and no master has %s",
               loss_describe(&w->verdict.extent, w->own.end, entries));
}

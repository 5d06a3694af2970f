/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/history.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/snapshot_file.h"
#include "consensus/log/store.h"

#define WRITE_MS 250u /* between two writes of the file */

void history_init(struct history *h, struct local *local, const struct applier *applier) {
    *h = (struct history){.local = local, .applier = applier};
}

int history_open(struct history *h, struct disk *disk, const struct identity *identity, struct err *err) {
    h->identity = identity;
    return progress_read(disk, identity, &h->progress, err);
}

void history_forget_applied(struct history *h) {
    h->progress.applied = (struct log_place){0};
    h->progress.leader = 0;
    h->changed = true;
}

static void note_applied(struct history *h) {
    uint64_t applied = applier_index(h->applier), term = core_term_at(&h->local->core, applied);
    if (applied <= h->progress.applied.index || term == 0) return;
    if (term != h->progress.applied.term) h->progress.leader = 0;
    if (term == h->local->view.term && h->local->view.leader_id != 0) h->progress.leader = h->local->view.leader_id;
    h->progress.applied.index = applied;
    h->progress.applied.term = term;
    h->changed = true;
}

void history_tick(struct history *h, uint64_t now_ms) {
    note_applied(h);
    if (!h->probe_wanted && (!h->changed || now_ms < h->written_ms + WRITE_MS)) return;
    uint8_t block[DISK_BLOCK];
    progress_encode(h->identity, &h->progress, block);
    if (!store_note(h->local->store, PROGRESS_FILE, block, h->probe_wanted)) return;
    h->changed = h->probe_wanted = false;
    h->written_ms = now_ms;
}

void history_probe_disk(struct history *h) {
    h->probe_wanted = true;
}

uint64_t history_leader_seen(const struct history *h) {
    return h->progress.leader_seen_wall_ms;
}

void history_set_leader_seen(struct history *h, uint64_t wall_ms) {
    h->progress.leader_seen_wall_ms = wall_ms;
}

/* ---- what the others have ---- */

struct log_place history_end(const struct history *h) {
    const struct raft *core = &h->local->core;
    uint64_t snapshot = core_snapshot_index(core), stored = core_stored_index(core);
    uint64_t index = stored > snapshot ? stored : snapshot;
    return (struct log_place){index, core_term_at(core, index)};
}

struct log_place history_held(const struct history *h) {
    /* The stored index bounds the result, because peers take it as a promise about our own disk. */
    const struct raft *core = &h->local->core;
    uint64_t applied = applier_index(h->applier), stored = core_stored_index(core);
    uint64_t index = applied < stored ? applied : stored, term = core_term_at(core, index);
    return term ? (struct log_place){index, term} : (struct log_place){0};
}

void history_note_member(struct history *h, uint64_t id, uint64_t directory, const struct peer_health *health) {
    struct progress_member m = {.id = id, .directory = directory, .process = health->process, .held = health->held};
    const struct progress_member *known = progress_member_of(&h->progress, id, directory);
    if (directory == 0 || m.held.index <= (known ? known->held.index : 0)) return;
    progress_note(&h->progress, &m);
    h->changed = true;
}

bool history_member_whole(const struct history *h, const struct peer_hello *hello) {
    const struct progress_member *known = progress_member_of(&h->progress, hello->from, hello->directory);
    const struct log_place *end = &hello->end;
    /* A hello from the same process is not checked, because a newer PING may have overtaken it. */
    if (!known || known->process == hello->nonce || end->index == 0) return true;
    /* A member whose log ends in a later term may have fewer entries. In that case our own history was replaced. */
    if (end->index >= known->held.index || end->term > known->held.term) return true;
    log_event(LOG_ERROR, "older_copy", "peer=%" PRIu64 " end=%" PRIu64 " had=%" PRIu64, hello->from, end->index,
              known->held.index);
    return false;
}

/* ---- what the leader has ---- */

/* The first entry that was applied here and is another one there; 0: there is none. */
static uint64_t entries_contradict(const struct history *h, const struct raft_append_entries *args) {
    uint64_t known = h->progress.applied.index, ours = core_term_at(&h->local->core, args->prev_log_index);
    if (args->prev_log_index <= known && ours != 0 && ours != args->prev_log_term) return args->prev_log_index;
    for (unsigned i = 0; i < args->n_entries && args->prev_log_index + 1 + i <= known; i++) {
        ours = core_term_at(&h->local->core, args->prev_log_index + 1 + i);
        if (ours != 0 && ours != args->entries[i].term) return args->prev_log_index + 1 + i;
    }
    return 0;
}

/* A directory that has forgotten its votes may have elected somebody in a term that had a leader. */
static bool another_led(const struct history *h, uint64_t term, uint64_t leader_id) {
    return term == h->progress.applied.term && h->progress.leader != 0 && leader_id != h->progress.leader;
}

/* A snapshot has no log to compare. But the state in it knows when its newest term began: no entry of an older term can
 * be after that. */
static uint64_t snapshot_contradicts(const struct history *h, const struct raft_install_snapshot *args) {
    uint64_t known = h->progress.applied.index, ours = core_term_at(&h->local->core, args->last_index), term, index,
             leader;
    if (args->last_index <= known) return ours != 0 && ours != args->last_term ? args->last_index : 0;
    struct snapshot_manifest m;
    const void *loader = h->local->app.loader_term && snapshot_manifest_decode(args->data.base, args->data.len, &m)
                             ? store_loader_arrived(h->local->store, &m)
                             : NULL;
    if (!loader || !h->local->app.loader_term(loader, &term, &index, &leader)) return 0;
    return index <= known && (term > h->progress.applied.term || another_led(h, term, leader)) ? index : 0;
}

bool history_agrees(struct history *h, const struct raft_message *m) {
    uint64_t at = 0, term = 0;
    note_applied(h);
    if (h->progress.applied.index == 0) return true;
    if (m->type == RAFT_IO_APPEND_ENTRIES) {
        term = m->append_entries.term;
        if (term >= core_term(&h->local->core)) at = entries_contradict(h, &m->append_entries);
    } else if (m->type == RAFT_IO_INSTALL_SNAPSHOT) {
        term = m->install_snapshot.term;
        if (term >= core_term(&h->local->core)) at = snapshot_contradicts(h, &m->install_snapshot);
    }
    if (at == 0 && term != 0 && term >= core_term(&h->local->core) && another_led(h, term, m->server_id))
        at = h->progress.applied.index;
    if (at == 0) return true;
    log_event(LOG_ERROR, "history_replaced",
              "leader=%llu term=%" PRIu64 " from=%" PRIu64 " applied=%" PRIu64
              " text=\"the leader's log is missing entries that this master applied: acknowledged writes are lost\"",
              m->server_id, term, at, h->progress.applied.index);
    if (store_mark_replaced(h->local->store) != 0) return false; /* the store has reported why it ends the process */
    h->replaced.from = at;
    h->replaced.leader_id = m->server_id;
    h->replaced.term = term;
    h->replaced.since_ms = clock_mono_ms();
    if (core_leads(&h->local->core)) /* of an older term: it must not serve on */
        local_fail(h->local, 1,
                   "master %llu is the leader in term %" PRIu64 " but is missing entry %" PRIu64
                   ", which this master applied",
                   m->server_id, term, at);
    return false;
}

bool history_replaced(const struct history *h) {
    return h->replaced.from != 0;
}

void history_alarms(const struct history *h, struct alarms *ret) {
    if (!history_replaced(h)) return;
    alarms_add(
        ret, ALARM_HISTORY_REPLACED, h->replaced.since_ms,
        "decide which history to keep (docs/RECOVERY.md, 'A data directory was rolled back'); --reinstall discards the "
        "local history",
        "applied entries %" PRIu64 " to %" PRIu64 " are not in the log of master %" PRIu64 " (term %" PRIu64
        "): the cluster lost acknowledged writes; this master retains them and has stopped participating",
        h->replaced.from, h->progress.applied.index, h->replaced.leader_id, h->replaced.term);
}

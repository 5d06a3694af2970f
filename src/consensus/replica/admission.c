/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/admission.h"

#include <inttypes.h>

#include "base/clock.h"
#include "base/log.h"
#include "consensus/log/reinstall.h"
#include "consensus/log/store.h"

#define LOG_MS 10000u /* between two lines about what we wait for */

/* ---- opening ---- */

void admission_init(struct admission *a, struct local *local, const struct history *history,
                    struct data_directory *directory, const struct repair *repair) {
    *a = (struct admission){.local = local, .history = history, .directory = directory, .repair = repair};
}

int admission_open(struct admission *a, struct disk *disk, bool reinstall, struct err *err) {
    struct identity identity;
    bool done;
    int rc = identity_read(disk, &identity, err);
    if (rc == 0) rc = reinstall_check(disk, &identity, reinstall, &done, err);
    if (rc == 0) rc = known_nodes_open(disk, &identity, &a->known_nodes, err);
    return rc;
}

/* ---- what it lets through ---- */

static bool votes(const struct raft_message *m) {
    return m->type == RAFT_IO_REQUEST_VOTE || m->type == RAFT_IO_REQUEST_VOTE_RESULT || m->type == RAFT_IO_TIMEOUT_NOW;
}

bool admission_passes(const struct admission *a, const struct raft_message *message) {
    if (a->local->hold || history_replaced(a->history)) return false;
    if (a->non_voting != 0 && !votes(message)) return true;
    if (a->non_voting != 0 && !repair_is_complete(a->repair))
        return a->known_nodes.admitted && message->type == RAFT_IO_REQUEST_VOTE &&
               repair_trusts(a->repair, message->server_id);
    if (a->known_nodes.admitted) return true;
    return !core_is_voter(&a->local->core, a->local->id) && !votes(message);
}

bool admission_ticks(const struct admission *a) {
    /* A learner has no election to begin, and its reads need the time. */
    return (a->non_voting == 0 || repair_is_complete(a->repair)) && !history_replaced(a->history) &&
           (a->known_nodes.admitted || !core_is_voter(&a->local->core, a->local->id));
}

bool admission_takes_part(const struct admission *a) {
    return a->known_nodes.admitted && !a->local->hold && !history_replaced(a->history);
}

/* ---- how it is admitted ---- */

/* How many other voters there are, and how many of them have accepted our directory. */
static unsigned others(const struct admission *a, unsigned *ret_accepted) {
    const struct raft_configuration *members = core_members(&a->local->core);
    unsigned n = 0, accepted = 0;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        if (server->role != RAFT_VOTER || server->id == a->local->id) continue;
        n++;
        for (unsigned k = 0; k < a->accepted_count; k++)
            if (a->accepted[k] == server->id) accepted++;
    }
    *ret_accepted = accepted;
    return n;
}

uint32_t admission_status(const struct admission *a) {
    unsigned accepted, needed = known_nodes_needed(others(a, &accepted));
    return (a->known_nodes.admitted || accepted >= needed ? PEER_STATUS_ADMITTED : 0) |
           (a->non_voting != 0 ? PEER_STATUS_NON_VOTING : 0) |
           (data_directory_gone(a->directory) ? PEER_STATUS_NO_DIRECTORY : 0);
}

static void try_admit(struct admission *a) {
    unsigned accepted;
    if (a->known_nodes.admitted || !core_member(&a->local->core, a->local->id)) return;
    unsigned needed = known_nodes_needed(others(a, &accepted));
    if (accepted < needed && !core_is_voter(&a->local->core, a->local->id)) return;
    if (accepted < needed) {
        uint64_t now = clock_mono_ms();
        if (a->waiting_ms == 0) a->waiting_ms = a->waiting_logged_ms = now;
        if (now - a->waiting_logged_ms < LOG_MS) return;
        a->waiting_logged_ms = now;
        log_event(LOG_WARN, "waiting_to_be_admitted",
                  "accepted=%u needed=%u text=\"a master with a new data directory joins after more than half of the "
                  "other masters respond\"",
                  accepted, needed);
        return;
    }
    struct err err;
    if (known_nodes_admit(&a->known_nodes, &err) != 0) {
        local_fail(a->local, 1, "%s", err.text);
        return;
    }
    a->waiting_ms = 0;
    log_event(LOG_INFO, "admitted", "accepted=%u needed=%u", accepted, needed);
}

void admission_start(struct admission *a) {
    a->non_voting = store_non_voting(a->local->store);
    try_admit(a);
}

/* Whether a reinstalled node has caught up, and may vote again. */
static void try_vote(struct admission *a) {
    const struct raft *core = &a->local->core;
    uint64_t commit = core_commit_index(core);
    if (a->non_voting == 0 || commit == 0 || commit == a->non_voting_seen) return;
    a->non_voting_seen = commit;
    uint64_t term = core_term_at(core, commit);
    if (term <= a->non_voting || commit > core_stored_index(core)) return;
    if (store_set_voting(a->local->store) != 0) return; /* the store has reported why it ends the process */
    log_event(LOG_INFO, "caught_up", "non_voting=%" PRIu64 " index=%" PRIu64 " term=%" PRIu64, a->non_voting, commit,
              term);
    a->non_voting = 0;
}

/* A reinstalled node without a leader waits and logs that. It must not vote, because entries that it acknowledged may
 * exist nowhere else. */
static void log_leaderless(struct admission *a) {
    if (a->non_voting == 0 || a->local->view.leader_id != 0) {
        a->leaderless_ms = 0;
        return;
    }
    uint64_t now = clock_mono_ms();
    if (a->leaderless_ms == 0) a->leaderless_ms = a->leaderless_logged_ms = now;
    if (now - a->leaderless_logged_ms < LOG_MS) return;
    a->leaderless_logged_ms = now;
    log_event(LOG_WARN, "reinstalled_without_leader", "s=%" PRIu64 " text=\"%s\"", (now - a->leaderless_ms) / 1000,
              repair_advice(a->repair));
}

/* A node that was started with `join` waits for ever if nobody adds it, or if no master reaches it. */
static void log_unadded(struct admission *a) {
    if (!a->known_nodes.identity.joined || core_members(&a->local->core)->n != 0 || a->non_voting != 0) return;
    uint64_t now = clock_mono_ms();
    if (a->unadded_logged_ms == 0) a->unadded_logged_ms = now;
    if (now - a->unadded_logged_ms < LOG_MS) return;
    a->unadded_logged_ms = now;
    log_event(LOG_WARN, "waiting_to_be_added",
              "node=%" PRIu64 " text=\"this master has not been admitted: pass its address and port to conclave "
              "members add, and check that the other masters can reach it\"",
              a->local->id);
}

void admission_tick(struct admission *a) {
    if (!local_runs(a->local)) return;
    log_unadded(a);
    try_admit(a);
    try_vote(a);
    log_leaderless(a);
}

/* ---- whom it admits ---- */

enum replica_refusal admission_refusal(const struct admission *a, uint64_t id) {
    for (unsigned i = 0; i < a->refused_count; i++)
        if (a->refused[i].id == id) return a->refused[i].why;
    return REPLICA_TAKEN;
}

static void note_refusal(struct admission *a, uint64_t id, enum replica_refusal why) {
    unsigned i = 0;
    while (i < a->refused_count && a->refused[i].id != id)
        i++;
    if (i == a->refused_count) {
        if (why == REPLICA_TAKEN) return;
        if (i == PEERS_MAX) i = a->refused_count = 0; /* after that many changes of members; they come again */
        a->refused_count++;
    }
    a->refused[i].id = id;
    a->refused[i].why = why;
}

static int meet(struct admission *a, const struct peer_hello *hello) {
    const struct raft_configuration *members = core_members(&a->local->core);
    uint64_t ids[PEERS_MAX + 1];
    unsigned n = 0;
    struct err err;
    if (!local_runs(a->local)) return ERR_CLOSED;
    for (unsigned i = 0; i < members->n && n < PEERS_MAX + 1; i++)
        ids[n++] = members->servers[i].id;
    int rc = known_nodes_meet(&a->known_nodes, hello->from, hello->directory, ids, n, &err);
    bool failed = rc != 0 && rc != ERR_FORBIDDEN && rc != ERR_LIMIT;
    /* We refuse a newcomer that cannot be noted. We do not exit, because our data now exists only in memory. */
    if (failed && data_directory_gone_now(a->directory)) return ERR_NOT_FOUND;
    if (failed) local_fail(a->local, 1, "%s", err.text);
    if (rc == 0 && !history_member_whole(a->history, hello)) return ERR_CORRUPT;
    return rc == ERR_FORBIDDEN && !a->known_nodes.admitted ? ERR_EXISTS : rc;
}

int admission_meet(struct admission *a, const struct peer_hello *hello) {
    int rc = meet(a, hello);
    note_refusal(a, hello->from,
                 rc == ERR_FORBIDDEN || rc == ERR_EXISTS ? REPLICA_REFUSED_WIPED
                 : rc == ERR_CORRUPT                     ? REPLICA_REFUSED_OLDER
                                                         : REPLICA_TAKEN);
    return rc;
}

void admission_accepted(struct admission *a, uint64_t id) {
    for (unsigned i = 0; i < a->accepted_count; i++)
        if (a->accepted[i] == id) return;
    if (a->accepted_count == PEERS_MAX) a->accepted_count = 0; /* after that many changes of members; they come again */
    a->accepted[a->accepted_count++] = id;
    admission_tick(a);
}

void admission_disowned(struct admission *a, uint64_t id, enum peer_refusal why) {
    /* That one may have been wiped itself. It ends as soon as a member that was admitted refuses it. */
    if (why == PEER_REFUSED_MET_ANOTHER && a->known_nodes.admitted) return;
    if (why == PEER_REFUSED_OLDER) {
        local_fail(a->local, 4,
                   "node %" PRIu64 " reports that this directory was restored from an older copy and is missing votes. "
                   "Restore the latest directory, or join with a new ID",
                   id);
        return;
    }
    local_fail(a->local, 4,
               "node %" PRIu64 " has a different directory on record for node %" PRIu64
               ": this directory was wiped or copied. Restore the original, or join with a new ID",
               id, a->local->id);
}

/* ---- status ---- */

bool admission_non_voting(const struct admission *a) {
    return a->non_voting != 0;
}

uint64_t admission_directory_of(const struct admission *a, uint64_t id) {
    uint64_t directory = 0;
    for (uint32_t i = 0; i < a->known_nodes.count; i++)
        if (a->known_nodes.nodes[i].id == id) directory = a->known_nodes.nodes[i].directory;
    return directory;
}

void admission_alarms(const struct admission *a, struct alarms *ret) {
    if (a->waiting_ms != 0)
        alarms_add(
            ret, ALARM_NOT_ADMITTED, a->waiting_ms,
            "start the other masters; this master joins after more than half of them respond",
            "this master has a new data directory and is waiting to join; %u other masters have accepted it so far",
            a->accepted_count);
    if (a->non_voting != 0 && a->local->view.leader_id != 0)
        alarms_add(ret, ALARM_CATCHING_UP, 0,
                   "no action needed; fault tolerance is reduced by one master until the node catches up",
                   "this node has set its data aside, and cannot vote until it has caught up with the log");
    else if (a->non_voting != 0)
        alarms_add(ret, ALARM_CATCHING_UP, a->leaderless_ms, repair_advice(a->repair),
                   "this node has set its data aside, and cannot reach a leader to resync it; it cannot vote or "
                   "become the leader");
}

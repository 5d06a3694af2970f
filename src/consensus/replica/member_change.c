/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/member_change.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "consensus/replica/handover.h"
#include "consensus/peers/peer_codec.h"
#include "consensus/raft/readdress.h"
#include "net/address.h"

#define CONFIRM_MS    2000u /* for the remaining voters to answer, plus an election timeout */
#define MOVES_LOOK_MS 100u

void member_change_init(struct member_change *c, struct local *local, const struct data_directory *directory,
                        const struct peer_healths *healths, struct health_monitor *monitor,
                        const struct proposals *proposals) {
    *c = (struct member_change){
        .local = local, .directory = directory, .healths = healths, .monitor = monitor, .proposals = proposals};
}

/* Of replica.h. */
const char *replica_change_name(enum replica_change_type type) {
    static const char *const names[] = {"add", "promote", "demote", "remove", "transfer", "move"};
    return (unsigned)type < sizeof names / sizeof *names ? names[type] : "none";
}

bool member_change_hands_over(const struct member_change *c) {
    return c->busy && c->type == REPLICA_TRANSFER && local_leads(c->local);
}

/* ---- the members, as a leader sees them ---- */

struct members_view {
    struct guard_status guard;
    struct masters_health health;
    unsigned voters;
};

static const struct guard_peer_status *view_peer(const struct members_view *v, uint64_t id) {
    for (unsigned i = 0; i < v->guard.peer_count; i++)
        if (v->guard.peers[i].id == id) return &v->guard.peers[i];
    return NULL;
}

static enum master_fault view_fault(const struct members_view *v, uint64_t id) {
    unsigned i = masters_health_index(&v->health, id);
    return i < v->health.count ? v->health.masters[i].fault : MASTER_FAULT_DOWN;
}

static bool reaches_majority(const struct members_view *v, uint64_t id) {
    unsigned target = masters_health_index(&v->health, id), reached = 0;
    for (unsigned i = 0; target < v->health.count && i < v->health.count; i++)
        reached += v->health.masters[i].voter && v->health.masters[i].links[target] <= MASTER_LINK_RECOVERING;
    return reached > v->voters / 2;
}

/* A hand-over is often the way out of a worse fault, so it accepts a master that is impaired but can still lead. */
static bool view_can_lead(const struct members_view *v, uint64_t id) {
    enum master_fault fault = view_fault(v, id);
    bool usable = fault <= MASTER_FAULT_NO_DIRECTORY || fault == MASTER_FAULT_DISK_FULL;
    return usable && view_peer(v, id) && reaches_majority(v, id);
}

/* Tells whether the peer has nearly caught up. During a transfer the core takes no proposals until the peer has all
 * entries. */
static bool view_level(const struct members_view *v, uint64_t id) {
    const struct guard_peer_status *peer = view_peer(v, id);
    return peer && peer->match_index + REPLICA_TRANSFER_LAG_MAX >= v->guard.last_index;
}

static void view_take(const struct member_change *c, struct members_view *ret) {
    guard_status(c->local->guard, &ret->guard);
    health_monitor_judge(c->monitor, &ret->health);
    ret->voters = core_voters(&c->local->core);
}

bool member_change_is_level(const struct member_change *c, uint64_t id) {
    struct members_view view;
    view_take(c, &view);
    return view_can_lead(&view, id) && view_level(&view, id);
}

/* ---- whether a change may begin ---- */

static int quorum_error(const struct masters_health *after, struct err *err) {
    for (unsigned i = 0; i < after->count; i++) {
        const struct master_health *master = &after->masters[i];
        if (master->voter && master->fault > MASTER_FAULT_RECOVERING)
            return err_set(
                err, ERR_NO_QUORUM,
                "too few healthy voters would remain for a quorum (master %" PRIu64
                ": %s); see conclave status and repair that master, or use --force, which can stop all writes",
                master->id, master_fault_name(master->fault));
    }
    return err_set(err, ERR_NO_QUORUM,
                   "too few connected voters would remain for a quorum; see conclave status and restore connectivity "
                   "first, or use --force, which can stop all writes");
}

/* Checks that the voters can still elect and commit after the change. */
static int check_quorum(const struct members_view *v, const struct replica_change *change, struct err *err) {
    struct masters_health after = v->health;
    if (change->force) return 0;
    /* Masters without a data directory still commit from memory, and that is how they are removed one by one. */
    bool removes_lost_directory = view_fault(v, change->id) == MASTER_FAULT_NO_DIRECTORY;
    for (unsigned i = 0; i < after.count; i++) {
        struct master_health *master = &after.masters[i];
        if (master->id == change->id) master->voter = change->type == REPLICA_PROMOTE;
        if (removes_lost_directory && master->fault == MASTER_FAULT_NO_DIRECTORY) master->fault = MASTER_FAULT_NONE;
    }
    if (masters_health_survives(&after, 0)) return 0;
    if (masters_health_has_quorum(&after, 0, MASTER_FAULT_RECOVERING))
        return err_set(err, ERR_BUSY,
                       "after this change, quorum would depend on a master that is still recovering from an outage; "
                       "try again when conclave status no longer reports a problem with that master");
    return quorum_error(&after, err);
}

static bool lacks_directory(const struct member_change *c, uint64_t id) {
    const struct peer_health *health = peer_healths_of(c->healths, id);
    if (id == c->local->id) return data_directory_gone(c->directory);
    return health && (health->status & PEER_STATUS_NO_DIRECTORY) != 0;
}

/* A voter without a data directory can note no new member (known_nodes.h), so it would refuse the newcomer. */
static int check_directories(const struct member_change *c, struct err *err) {
    const struct raft_configuration *members = core_members(&c->local->core);
    unsigned voters = 0, gone = 0;
    uint64_t one = 0;
    for (unsigned i = 0; i < members->n; i++) {
        if (members->servers[i].role != RAFT_VOTER) continue;
        voters++;
        if (!lacks_directory(c, members->servers[i].id)) continue;
        gone++;
        one = members->servers[i].id;
    }
    if (gone == 0) return 0;
    if (gone == voters)
        return err_set(err, ERR_FORBIDDEN,
                       "cannot admit a new master because all voters have lost their data directories: run conclave "
                       "snapshot save FILE, then restore the backup");
    return err_set(err, ERR_FORBIDDEN,
                   "master %" PRIu64
                   " has lost its data directory and cannot admit a new master: run conclave members remove %" PRIu64
                   " first",
                   one, one);
}

static int check_add(const struct member_change *c, const struct replica_change *change, struct err *err) {
    const struct raft_configuration *members = core_members(&c->local->core);
    struct address address;
    if (change->id == 0 || change->id >= PEER_NUMBER_MAX) return err_set(err, ERR_INVALID, "invalid node ID");
    if (!change->address || strlen(change->address) >= REPLICA_ADDRESS_MAX)
        return err_set(err, ERR_INVALID, "the address is missing or too long");
    int rc = address_parse(change->address, 0, 0, &address, err);
    if (rc != 0) return err_wrap(err, "address");
    rc = change->force ? 0 : check_directories(c, err);
    if (rc != 0) return rc;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        if (server->id == change->id || strcmp(server->address, change->address) == 0)
            return err_set(err, ERR_EXISTS, "member %llu already uses the address %s", server->id, server->address);
    }
    if (members->n >= REPLICA_MEMBERS_MAX)
        return err_set(err, ERR_LIMIT, "the cluster already has the maximum of %u members: remove one first",
                       members->n);
    return 0;
}

/* Whether the learner could take part at once if it had a vote; else the cluster would be one voter weaker. */
static int check_may_vote(const struct member_change *c, uint64_t id, struct err *err) {
    const struct peer_health *health = peer_healths_of(c->healths, id);
    if (!health)
        return err_set(err, ERR_BUSY,
                       "learner %" PRIu64 " has not yet reported whether it can vote: try again in a moment", id);
    if (!(health->status & PEER_STATUS_ADMITTED))
        return err_set(err, ERR_BUSY,
                       "learner %" PRIu64 " cannot be promoted until it has connected to the peer ports of a majority "
                       "of the voters; check its log, then try again",
                       id);
    if (health->status & PEER_STATUS_NON_VOTING)
        return err_set(err, ERR_BUSY, "learner %" PRIu64 " was reinstalled and has not caught up: try again later", id);
    return 0;
}

static int check_promote(const struct member_change *c, const struct members_view *v, const struct raft_server *server,
                         const struct replica_change *change, struct err *err) {
    uint64_t id = change->id;
    const struct guard_peer_status *peer = view_peer(v, id);
    if (server->role == RAFT_VOTER) return err_set(err, ERR_EXISTS, "member %" PRIu64 " is already a voter", id);
    enum master_fault fault = view_fault(v, id);
    uint64_t behind = peer && peer->match_index < v->guard.last_index ? v->guard.last_index - peer->match_index : 0;
    if (!change->force && fault > MASTER_FAULT_NOT_VOTING)
        return err_set(err, ERR_FORBIDDEN,
                       "learner %" PRIu64 " %s: start or repair it, and wait until it has caught up", id,
                       master_fault_text(fault));
    if (!change->force &&
        (fault == MASTER_FAULT_LAGGING || behind > REPLICA_PROMOTE_LAG_MAX || !peer || peer->match_index == 0))
        return err_set(err, ERR_FORBIDDEN,
                       "learner %" PRIu64 " is %" PRIu64 " entries behind: wait until it has caught up", id, behind);
    int rc = change->force ? 0 : check_may_vote(c, id, err);
    if (rc != 0) return rc;
    return check_quorum(v, change, err);
}

static int check_leave(const struct member_change *c, const struct members_view *v, const struct raft_server *server,
                       const struct replica_change *change, struct err *err) {
    bool voter = server->role == RAFT_VOTER;
    if (change->type == REPLICA_DEMOTE && !voter)
        return err_set(err, ERR_EXISTS, "member %" PRIu64 " is already a learner", change->id);
    if (!voter) return 0;
    if (v->voters == 1) return err_set(err, ERR_INVALID, "member %" PRIu64 " is the last voter", change->id);
    /* The quorum is checked first, so that nobody transfers leadership for a change that would then be rejected. */
    int rc = check_quorum(v, change, err);
    if (rc != 0 || change->id != c->local->id) return rc;
    return err_set(err, ERR_FORBIDDEN, "member %" PRIu64 " is the leader: transfer leadership first", change->id);
}

/* Returns the healthiest voter that can lead, and among equals the one with the longest log; 0 if there is none. */
static uint64_t best_successor(const struct members_view *v) {
    const struct guard_peer_status *best = NULL;
    enum master_fault best_fault = MASTER_FAULTS;
    for (unsigned i = 0; i < v->guard.peer_count; i++) {
        const struct guard_peer_status *peer = &v->guard.peers[i];
        enum master_fault fault = view_fault(v, peer->id);
        if (!peer->voter || !view_can_lead(v, peer->id) || fault > best_fault) continue;
        if (best && fault == best_fault && peer->match_index <= best->match_index) continue;
        best = peer;
        best_fault = fault;
    }
    return best ? best->id : 0;
}

/* With `*target` 0 it chooses the successor, however far behind that is. */
static int check_transfer(const struct member_change *c, const struct members_view *v, bool force, uint64_t *target,
                          struct err *err) {
    const struct raft_server *server = *target ? core_member(&c->local->core, *target) : NULL;
    if (*target == c->local->id) return err_set(err, ERR_EXISTS, "member %" PRIu64 " is already the leader", *target);
    if (*target && !server) return err_set(err, ERR_NOT_FOUND, "member %" PRIu64 " not found", *target);
    if (server && server->role != RAFT_VOTER)
        return err_set(err, ERR_FORBIDDEN, "member %" PRIu64 " is not a voter: promote it first", *target);
    if (server && view_fault(v, *target) < MASTER_FAULT_PARTITIONED && !reaches_majority(v, *target))
        return err_set(err, ERR_NO_QUORUM,
                       "member %" PRIu64 " cannot reach a majority of the voters: see conclave status", *target);
    if (server && !view_can_lead(v, *target))
        return err_set(err, ERR_NO_QUORUM, "member %" PRIu64 " %s", *target, master_fault_text(view_fault(v, *target)));
    if (server && !force && !view_level(v, *target))
        return err_set(err, ERR_FORBIDDEN, "member %" PRIu64 " is too far behind the leader: wait for it to catch up",
                       *target);
    if (!server) *target = best_successor(v);
    return *target ? 0
                   : err_set(err, ERR_NO_QUORUM,
                             "cannot transfer leadership because no other voter is healthy: see conclave status");
}

/* *ret_id: whom the change is about. */
static int check(const struct member_change *c, const struct replica_change *change, uint64_t *ret_id,
                 struct err *err) {
    const struct local *l = c->local;
    struct members_view view;
    if (!local_runs(l) || !local_leads(l) || !core_leads(&l->core))
        return err_set(err, ERR_NOT_LEADER, "this node is not the leader");
    if (c->busy)
        return err_set(err, ERR_BUSY, "another change is in progress (%s of member %" PRIu64 "): wait for it to finish",
                       replica_change_name(c->type), c->id);
    if (!guard_can_change(l->guard) || core_members_uncommitted_index(&l->core) != 0)
        return err_set(err, ERR_BUSY, "the leader is still committing earlier entries: try again in a moment");
    view_take(c, &view);
    *ret_id = change->id;
    CHECK(change->type != REPLICA_MOVE);
    if (change->type == REPLICA_ADD) return check_add(c, change, err);
    if (change->type == REPLICA_TRANSFER) return check_transfer(c, &view, change->force, ret_id, err);
    const struct raft_server *server = core_member(&l->core, change->id);
    if (!server) return err_set(err, ERR_NOT_FOUND, "member %" PRIu64 " not found", change->id);
    return change->type == REPLICA_PROMOTE ? check_promote(c, &view, server, change, err)
                                           : check_leave(c, &view, server, change, err);
}

int member_change_check(const struct member_change *c, const struct replica_change *change, struct err *err) {
    uint64_t id;
    return check(c, change, &id, err);
}

/* ---- the change ---- */

static void change_open(struct member_change *c, enum replica_change_type type, uint64_t id) {
    c->busy = true;
    c->step = type == REPLICA_TRANSFER ? CHANGE_DRAIN : CHANGE_BEGIN;
    c->learner_next = c->answered = false;
    c->type = type;
    c->id = id;
    c->since_ms = clock_mono_ms();
    c->done = NULL;
}

int member_change_ask(struct member_change *c, const struct replica_change *change,
                      void (*done)(void *ctx, int status, const char *why), void *ctx, struct err *err) {
    uint64_t id = 0;
    struct err ours;
    int rc = check(c, change, &id, err ? err : &ours);
    if (rc != 0) return rc;
    change_open(c, change->type, id);
    if (change->type == REPLICA_TRANSFER) handover_announce(c->local, change);
    bool leaves = change->type == REPLICA_REMOVE || change->type == REPLICA_DEMOTE;
    if (leaves && !change->force && core_is_voter(&c->local->core, id)) {
        c->step = CHANGE_CONFIRM;
        c->confirm_index = core_last_index(&c->local->core);
        health_monitor_probe_all(c->monitor);
    }
    (void)snprintf(c->address, sizeof c->address, "%s", change->address ? change->address : "");
    c->done = done;
    c->ctx = ctx;
    log_event(LOG_INFO, "change_asked", "what=%s member=%" PRIu64, replica_change_name(c->type), id);
    local_wake(c->local);
    return 0;
}

static void end(struct member_change *c, int status, const char *why) {
    CHECK(c->busy);
    log_event(status == 0 ? LOG_INFO : LOG_WARN, "change_ended",
              "what=%s member=%" PRIu64 " ms=%" PRIu64 " status=%s why=\"%s\"", replica_change_name(c->type), c->id,
              clock_mono_ms() - c->since_ms, status == 0 ? "ok" : err_name(status), why);
    c->busy = false;
    if (c->done) c->done(c->ctx, status, why);
}

static void answered(struct member_change *c, int status) {
    CHECK(c->busy && c->step == CHANGE_CORE && !c->answered);
    c->answered = true;
    c->status = status;
    local_wake(c->local);
}

static void on_changed(struct raft_change *request, int status) {
    answered(request->data, status);
}

static void on_transferred(struct raft_transfer *request) {
    answered(request->data, 0); /* says only that it is over */
}

static int core_move(struct member_change *c) {
    const struct raft_configuration *members = core_members(&c->local->core);
    const char *addresses[GUARD_MEMBERS_MAX] = {0};
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        addresses[i] = c->moves.addresses[i];
        if (strcmp(server->address, addresses[i]) != 0)
            log_event(LOG_INFO, "member_moved", "member=%llu from=%s to=%s", server->id, server->address, addresses[i]);
    }
    return core_readdress(&c->local->core, &c->request, addresses, on_changed);
}

static int core_ask(struct member_change *c) {
    struct raft *core = &c->local->core;
    c->request = (struct raft_change){.data = c};
    c->transfer = (struct raft_transfer){.data = c};
    switch (c->type) {
    case REPLICA_ADD:
        return c->learner_next ? raft_assign(core, &c->request, c->id, RAFT_STANDBY, on_changed)
                               : raft_add(core, &c->request, c->id, c->address, on_changed);
    case REPLICA_PROMOTE:
        return raft_assign(core, &c->request, c->id, RAFT_VOTER, on_changed);
    case REPLICA_DEMOTE:
        return raft_assign(core, &c->request, c->id, RAFT_STANDBY, on_changed);
    case REPLICA_REMOVE:
        return raft_remove(core, &c->request, c->id, on_changed);
    case REPLICA_MOVE:
        return core_move(c);
    default:
        return raft_transfer(core, &c->transfer, c->id, on_transferred);
    }
}

static void begin(struct member_change *c) {
    c->step = CHANGE_CORE;
    c->answered = false;
    int rc = core_ask(c);
    guard_settle(c->local->guard);
    if (rc == 0 || !c->busy) return;
    if (rc == RAFT_NOMEM) local_fail(c->local, 1, "not enough memory for a membership change");
    end(c, rc == RAFT_NOTLEADER && !c->learner_next ? ERR_NOT_LEADER : ERR_UNKNOWN_OUTCOME, raft_strerror(rc));
}

static void core_answered(struct member_change *c) {
    c->answered = false;
    if (c->type == REPLICA_TRANSFER && local_leads(c->local)) {
        end(c, ERR_TIMEOUT, "the target master did not become the leader within the election timeout");
    } else if (c->type == REPLICA_TRANSFER) {
        end(c, 0, "");
    } else if (c->status == 0 && c->type == REPLICA_ADD && !c->learner_next) {
        c->learner_next = true;
        begin(c);
    } else if (c->status == 0) {
        end(c, 0, "");
    } else if (c->status == RAFT_NOCONNECTION) {
        end(c, ERR_TIMEOUT, "the learner did not catch up: check its log and disk, then try again");
    } else {
        end(c, ERR_UNKNOWN_OUTCOME, "leadership was lost during the change: check the member list");
    }
}

/* A leader that ended between the two entries of an add has left a spare, which would never get the log. */
static void add_resume(struct member_change *c) {
    const struct local *l = c->local;
    const struct raft_configuration *members = core_members(&l->core);
    for (unsigned i = 0; i < members->n; i++) {
        if (members->servers[i].role != RAFT_SPARE) continue;
        if (!guard_can_change(l->guard) || core_members_uncommitted_index(&l->core) != 0) return;
        change_open(c, REPLICA_ADD, members->servers[i].id);
        c->learner_next = true;
        log_event(LOG_INFO, "change_resumed", "what=add member=%" PRIu64, c->id);
        return;
    }
}

static void move_open(struct member_change *c) {
    const struct local *l = c->local;
    uint64_t now_ms = clock_mono_ms();
    if (now_ms - c->moves_looked_ms < MOVES_LOOK_MS) return;
    c->moves_looked_ms = now_ms;
    if (!guard_can_change(l->guard) || core_members_uncommitted_index(&l->core) != 0) return;
    uint64_t moved = core_is_voter(&l->core, l->id) ? moves_find(l, &c->moves) : 0;
    if (moved != 0) change_open(c, REPLICA_MOVE, moved);
}

/* What was sent before the request has arrived after a round trip, so only later messages count. */
static bool heard_since_asked(const struct member_change *c, const struct guard_peer_status *peer, uint64_t waited_ms) {
    int64_t round_trip_ms = peers_round_trip_ms(c->local->peers, peer->id);
    int64_t after_ms = (round_trip_ms > 0 ? round_trip_ms : 0) + GUARD_TICK_MS;
    return peer->last_contact_ms >= 0 && peer->last_contact_ms + after_ms < (int64_t)waited_ms;
}

static void confirm(struct member_change *c) {
    struct members_view view;
    view_take(c, &view);
    uint64_t waited_ms = clock_mono_ms() - c->since_ms;
    unsigned heard = 1;
    for (unsigned i = 0; i < view.guard.peer_count; i++) {
        const struct guard_peer_status *peer = &view.guard.peers[i];
        heard += peer->voter && peer->id != c->id && peer->match_index >= c->confirm_index &&
                 heard_since_asked(c, peer, waited_ms);
    }
    if (heard > (view.voters - 1) / 2)
        begin(c);
    else if (waited_ms >= CONFIRM_MS + guard_election_ms(c->local->guard) + c->local->transit_ms)
        end(c, ERR_NO_QUORUM,
            "a quorum of the remaining voters did not acknowledge the log; see conclave status and repair the voters, "
            "or use --force, which can stop all writes");
}

/* The core gives up a transfer after one election timeout, even if the target is still receiving the log. */
static void transfer_extend(struct member_change *c) {
    const struct raft_progress *progress = core_progress(&c->local->core, c->id);
    if (!progress || clock_mono_ms() - c->since_ms >= PEERS_TRANSIT_MS) return;
    if (progress->match_index != c->target_index || local_sending_slowly(c->local, c->id))
        guard_transfer_extend(c->local->guard);
    c->target_index = progress->match_index;
}

void member_change_turn(struct member_change *c) {
    bool leads = local_leads(c->local) && core_leads(&c->local->core);
    if (leads && !c->busy) add_resume(c);
    if (leads && !c->busy) move_open(c);
    if (!c->busy) return;
    if (c->step == CHANGE_CORE) {
        if (c->answered)
            core_answered(c);
        else if (c->type == REPLICA_TRANSFER)
            transfer_extend(c);
    } else if (!leads) { /* not begun */
        end(c, c->type == REPLICA_TRANSFER ? 0 : ERR_NOT_LEADER, "another node became the leader");
    } else if (c->step == CHANGE_CONFIRM) {
        confirm(c);
    } else if (c->step == CHANGE_BEGIN || proposals_idle(c->proposals) ||
               clock_mono_ms() - c->since_ms >= REPLICA_DRAIN_MS + local_slowness_ms(c->local)) {
        begin(c);
    }
}

void member_change_close(struct member_change *c) {
    if (c->busy) end(c, ERR_CLOSED, "the node is shutting down");
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/member_change.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/log.h"
#include "consensus/peers/peer_codec.h"
#include "consensus/raft/readdress.h"
#include "net/address.h"

#define ALIVE_MIN_MS  1000u /* a member that was heard this lately counts as alive, or 4 election timeouts */
#define MOVES_LOOK_MS 100u

void member_change_init(struct member_change *c, struct local *local, const struct data_directory *directory,
                        const struct peer_healths *healths, const struct proposals *proposals) {
    *c = (struct member_change){.local = local, .directory = directory, .healths = healths, .proposals = proposals};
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
    const struct peers *peers;
    struct guard_status guard;
    unsigned voters, alive; /* voters, and those of them that were heard lately */
    uint64_t patience_ms;
};

static const struct guard_peer_status *view_peer(const struct members_view *v, uint64_t id) {
    for (unsigned i = 0; i < v->guard.peer_count; i++)
        if (v->guard.peers[i].id == id) return &v->guard.peers[i];
    return NULL;
}

static bool view_alive(const struct members_view *v, uint64_t id) {
    const struct guard_peer_status *peer = view_peer(v, id);
    struct peers_status link;
    if (!peer || !peers_status(v->peers, id, &link) || !link.connected) return false;
    return peer->last_contact_ms >= 0 && (uint64_t)peer->last_contact_ms < v->patience_ms;
}

/* Tells whether the peer has nearly caught up. During a transfer the core takes no proposals until the peer has all
 * entries. */
static bool view_level(const struct members_view *v, uint64_t id) {
    const struct guard_peer_status *peer = view_peer(v, id);
    return peer && peer->match_index + REPLICA_TRANSFER_LAG_MAX >= v->guard.last_index;
}

static void view_take(const struct local *l, struct members_view *ret) {
    const struct raft_configuration *members = core_members(&l->core);
    guard_status(l->guard, &ret->guard);
    ret->patience_ms = l->config.election_ms * 4u > ALIVE_MIN_MS ? l->config.election_ms * 4u : ALIVE_MIN_MS;
    ret->patience_ms += local_slowness_ms(l);
    ret->peers = l->peers;
    ret->voters = ret->alive = 0;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        if (server->role != RAFT_VOTER) continue;
        ret->voters++;
        ret->alive += server->id == l->id || view_alive(ret, server->id);
    }
}

bool member_change_is_level(const struct member_change *c, uint64_t id) {
    struct members_view view;
    view_take(c->local, &view);
    return view_alive(&view, id) && view_level(&view, id);
}

/* ---- whether a change may begin ---- */

static int check_quorum(unsigned voters, unsigned alive, const struct replica_change *change, struct err *err) {
    if (change->force || alive >= voters / 2 + 1) return 0;
    return err_set(err, ERR_NO_QUORUM,
                   "only %u of the %u voters would be alive, fewer than a majority: start the others, or say force",
                   alive, voters);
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
                       "the data directories of all voters are gone, so nobody could admit a new master: "
                       "conclave snapshot save FILE, then restore it");
    return err_set(err, ERR_FORBIDDEN,
                   "the data directory of master %" PRIu64 " is gone, so it could not admit a new master: "
                   "conclave members remove %" PRIu64 " first",
                   one, one);
}

static int check_add(const struct member_change *c, const struct replica_change *change, struct err *err) {
    const struct raft_configuration *members = core_members(&c->local->core);
    struct address address;
    if (change->id == 0 || change->id >= PEER_NUMBER_MAX) return err_set(err, ERR_INVALID, "no id of a node");
    if (!change->address || strlen(change->address) >= REPLICA_ADDRESS_MAX)
        return err_set(err, ERR_INVALID, "the address is missing or too long");
    int rc = address_parse(change->address, 0, 0, &address, err);
    if (rc != 0) return err_wrap(err, "address");
    rc = change->force ? 0 : check_directories(c, err);
    if (rc != 0) return rc;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        if (server->id == change->id || strcmp(server->address, change->address) == 0)
            return err_set(err, ERR_EXISTS, "member %llu has the address %s already", server->id, server->address);
    }
    if (members->n >= REPLICA_MEMBERS_MAX)
        return err_set(err, ERR_LIMIT, "there are %u members, the most there may be: remove one first", members->n);
    return 0;
}

/* Whether the learner could take part at once if it had a vote; else the cluster would be one voter weaker. */
static int check_may_vote(const struct member_change *c, uint64_t id, struct err *err) {
    const struct peer_health *health = peer_healths_of(c->healths, id);
    if (!health)
        return err_set(err, ERR_BUSY, "learner %" PRIu64 " has not yet said whether it may vote: try again in a moment",
                       id);
    if (!(health->status & PEER_STATUS_ADMITTED))
        return err_set(err, ERR_BUSY,
                       "learner %" PRIu64
                       " has been accepted by too few of the voters to take part as one: it must reach "
                       "the peer ports of more than half of them; look at its log, then try again",
                       id);
    if (health->status & PEER_STATUS_NON_VOTING)
        return err_set(err, ERR_BUSY,
                       "learner %" PRIu64 " was reinstalled and has not caught up: try again when it has", id);
    return 0;
}

static int check_promote(const struct member_change *c, const struct members_view *v, const struct raft_server *server,
                         const struct replica_change *change, struct err *err) {
    uint64_t id = change->id;
    const struct guard_peer_status *peer = view_peer(v, id);
    if (server->role == RAFT_VOTER) return err_set(err, ERR_EXISTS, "member %" PRIu64 " is a voter already", id);
    bool alive = view_alive(v, id);
    uint64_t behind = peer && peer->match_index < v->guard.last_index ? v->guard.last_index - peer->match_index : 0;
    if (!change->force && !alive)
        return err_set(err, ERR_FORBIDDEN,
                       "learner %" PRIu64 " does not answer: start it, and wait until it has caught up", id);
    if (!change->force && (behind > REPLICA_PROMOTE_LAG_MAX || !peer || peer->match_index == 0))
        return err_set(err, ERR_FORBIDDEN,
                       "learner %" PRIu64 " is %" PRIu64 " entries behind: wait until it has caught up", id, behind);
    int rc = change->force ? 0 : check_may_vote(c, id, err);
    if (rc != 0) return rc;
    return check_quorum(v->voters + 1, v->alive + alive, change, err);
}

/* Counts the living voters, other than `leaving`, that withhold their votes while they catch up after a reinstall. */
static unsigned count_non_voting(const struct member_change *c, const struct members_view *v, uint64_t leaving) {
    const struct raft_configuration *members = core_members(&c->local->core);
    unsigned n = 0;
    for (unsigned i = 0; i < members->n; i++) {
        const struct raft_server *server = &members->servers[i];
        const struct peer_health *health = peer_healths_of(c->healths, server->id);
        n += server->role == RAFT_VOTER && server->id != leaving && view_alive(v, server->id) && health &&
             (health->status & PEER_STATUS_NON_VOTING);
    }
    return n;
}

static int check_leave(const struct member_change *c, const struct members_view *v, const struct raft_server *server,
                       const struct replica_change *change, struct err *err) {
    bool voter = server->role == RAFT_VOTER;
    if (change->type == REPLICA_DEMOTE && !voter)
        return err_set(err, ERR_EXISTS, "member %" PRIu64 " is a learner already", change->id);
    if (!voter) return 0;
    if (v->voters == 1) return err_set(err, ERR_INVALID, "member %" PRIu64 " is the last voter", change->id);
    if (change->id == c->local->id)
        return err_set(err, ERR_FORBIDDEN, "member %" PRIu64 " leads: hand over first (transfer)", change->id);
    unsigned alive = v->alive - view_alive(v, change->id);
    int rc = check_quorum(v->voters - 1, alive, change, err);
    if (rc == 0 && check_quorum(v->voters - 1, alive - count_non_voting(c, v, change->id), change, err))
        return err_set(err, ERR_NO_QUORUM,
                       "the others could elect no leader while a reinstalled master catches up: wait, or say force");
    return rc;
}

/* With `*target` 0 it chooses the living voter with the longest log, however far behind that is. */
static int check_transfer(const struct member_change *c, const struct members_view *v, bool force, uint64_t *target,
                          struct err *err) {
    uint64_t furthest = 0;
    const struct raft_server *server = *target ? core_member(&c->local->core, *target) : NULL;
    if (*target == c->local->id) return err_set(err, ERR_EXISTS, "member %" PRIu64 " leads already", *target);
    if (*target && !server) return err_set(err, ERR_NOT_FOUND, "there is no member %" PRIu64, *target);
    if (server && server->role != RAFT_VOTER)
        return err_set(err, ERR_FORBIDDEN, "member %" PRIu64 " has no vote: promote it first", *target);
    if (server && !view_alive(v, *target))
        return err_set(err, ERR_NO_QUORUM, "member %" PRIu64 " does not answer", *target);
    if (server && !force && !view_level(v, *target))
        return err_set(err, ERR_FORBIDDEN, "member %" PRIu64 " is far behind: wait until it has caught up", *target);
    for (unsigned i = 0; !server && i < v->guard.peer_count; i++) {
        const struct guard_peer_status *peer = &v->guard.peers[i];
        if (!peer->voter || !view_alive(v, peer->id) || (*target && peer->match_index <= furthest)) continue;
        furthest = peer->match_index;
        *target = peer->id;
    }
    return *target ? 0 : err_set(err, ERR_NO_QUORUM, "no other voter answers: there is nobody to hand over to");
}

/* *ret_id: whom the change is about. */
static int check(const struct member_change *c, const struct replica_change *change, uint64_t *ret_id,
                 struct err *err) {
    const struct local *l = c->local;
    struct members_view view;
    if (!local_runs(l) || !local_leads(l) || !core_leads(&l->core))
        return err_set(err, ERR_NOT_LEADER, "this node does not lead");
    if (c->busy)
        return err_set(err, ERR_BUSY, "another change is under way (%s of member %" PRIu64 "): wait for its end",
                       replica_change_name(c->type), c->id);
    if (!guard_can_change(l->guard) || core_members_uncommitted_index(&l->core) != 0)
        return err_set(err, ERR_BUSY, "the leader has yet to commit what came before: try again in a moment");
    view_take(l, &view);
    *ret_id = change->id;
    CHECK(change->type != REPLICA_MOVE);
    if (change->type == REPLICA_ADD) return check_add(c, change, err);
    if (change->type == REPLICA_TRANSFER) return check_transfer(c, &view, change->force, ret_id, err);
    const struct raft_server *server = core_member(&l->core, change->id);
    if (!server) return err_set(err, ERR_NOT_FOUND, "there is no member %" PRIu64, change->id);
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
    bool leaves = change->type == REPLICA_REMOVE || change->type == REPLICA_DEMOTE;
    if (leaves && !change->force && core_is_voter(&c->local->core, id)) c->step = CHANGE_CONFIRM;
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
    if (rc == RAFT_NOMEM) local_fail(c->local, 1, "out of memory for a change of the membership");
    end(c, rc == RAFT_NOTLEADER && !c->learner_next ? ERR_NOT_LEADER : ERR_UNKNOWN_OUTCOME, raft_strerror(rc));
}

static void core_answered(struct member_change *c) {
    c->answered = false;
    if (c->type == REPLICA_TRANSFER && local_leads(c->local)) {
        end(c, ERR_TIMEOUT, "it did not take over within an election timeout");
    } else if (c->type == REPLICA_TRANSFER) {
        end(c, 0, "");
    } else if (c->status == 0 && c->type == REPLICA_ADD && !c->learner_next) {
        c->learner_next = true;
        begin(c);
    } else if (c->status == 0) {
        end(c, 0, "");
    } else if (c->status == RAFT_NOCONNECTION) {
        end(c, ERR_TIMEOUT, "the learner did not catch up: look at its log and its disk, then try again");
    } else {
        end(c, ERR_UNKNOWN_OUTCOME, "leadership was lost meanwhile: look who the members are");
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
    view_take(c->local, &view);
    uint64_t waited_ms = clock_mono_ms() - c->since_ms;
    unsigned heard = 1;
    for (unsigned i = 0; i < view.guard.peer_count; i++) {
        const struct guard_peer_status *peer = &view.guard.peers[i];
        heard += peer->voter && peer->id != c->id && heard_since_asked(c, peer, waited_ms);
    }
    if (heard > (view.voters - 1) / 2)
        begin(c);
    else if (waited_ms >= ALIVE_MIN_MS + guard_election_ms(c->local->guard))
        end(c, ERR_NO_QUORUM, "fewer than a majority of the remaining voters answer: start the others, or say force");
}

void member_change_turn(struct member_change *c) {
    bool leads = local_leads(c->local) && core_leads(&c->local->core);
    if (leads && !c->busy) add_resume(c);
    if (leads && !c->busy) move_open(c);
    if (!c->busy) return;
    if (c->step == CHANGE_CORE) {
        if (c->answered) core_answered(c);
    } else if (!leads) { /* not begun */
        end(c, c->type == REPLICA_TRANSFER ? 0 : ERR_NOT_LEADER, "another node leads");
    } else if (c->step == CHANGE_CONFIRM) {
        confirm(c);
    } else if (c->step == CHANGE_BEGIN || proposals_idle(c->proposals) ||
               clock_mono_ms() - c->since_ms >= REPLICA_DRAIN_MS + local_slowness_ms(c->local)) {
        begin(c);
    }
}

void member_change_close(struct member_change *c) {
    if (c->busy) end(c, ERR_CLOSED, "the node stops");
}

/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/members: who the masters are, and changes of that.
 *
 *   GET                    Members; every master answers for itself, and only the leader knows how far the others are
 *   POST a MemberChange    add, promote, demote, remove, transfer, standby (leader; answered when it is done)
 *
 * To add a member, the log first assigns an id (MemberAdd), then the node becomes a learner. To remove a member that
 * has a record, the node leaves the configuration first and the record goes after, because a failed removal must not
 * lose its addresses. For one of the first members, which have no record, the log first notes the id, so that it is
 * never used again. If the leader dies in between, an id is wasted, or members_tick removes the record later. One call
 * runs at a time. */
#include "scheduler/api/handlers.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/err_cause.h"
#include "conclave/admin.pb-c.h"
#include "net/ports.h"
#include "scheduler/api/call_parse.h"
#include "scheduler/api/changes/member_attempt.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/node/planned_work.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/members.h"
#include "scheduler/node/voters.h"
#include "scheduler/state/standby_request.h"
#include "scheduler/state/voter_goal.h"
#include "wire/health/master_rows.h"

/* A change under way. */
struct member_call {
    struct members *members;
    struct leader *lead;
    struct call call; /* Its exchange outlives the connection. */
    struct replica_change change;
    char address[REPLICA_ADDRESS_MAX], user[ELECTION_USER_BYTES];
    Conclave__Log__Idempotency *attempt; /* for the first command; borrowed until that is proposed */
};

static void answer(struct http_exchange *x, int code, const char *text) {
    if (code == ERR_UNKNOWN_OUTCOME) http_set_error_cause(x, ERR_CAUSE_MEMBER_CHANGE_INTERRUPTED);
    if (code == ERR_NO_QUORUM) http_set_error_cause(x, ERR_CAUSE_QUORUM_AT_RISK);
    if (code == ERR_NOT_LEADER || code == ERR_UNKNOWN_OUTCOME || code == ERR_BUSY || code == ERR_CLOSED)
        reply_unavailable(x, text);
    else
        http_reply_text(
            x, code == ERR_NO_QUORUM || code == ERR_FORBIDDEN || code == ERR_LIMIT ? 409 : err_http_status(code), text);
}

/* After a transfer this master no longer leads, so it cannot store the response. */
static void changed_reply(const struct call *call, const struct replica_change *change) {
    Conclave__Admin__MemberChanged out = CONCLAVE__ADMIN__MEMBER_CHANGED__INIT;
    out.verb = (char *)replica_change_name(change->type);
    out.id = change->id;
    out.has_index = true;
    out.index = state_applied_index(call->lead->state);
    if (change->type == REPLICA_TRANSFER || !call->lead->current)
        reply_message(call->x, &out.base);
    else
        call_succeed(call, &out.base);
}

static void call_end(struct member_call *c, int code, const char *text) {
    struct replica_status r;
    members_change_end(c->members);
    replica_status(c->lead->replica, &r);
    bool transferred = code == 0 && c->change.type == REPLICA_TRANSFER;
    if (transferred && c->change.id == 0) c->change.id = r.leader_id; /* whoever it was */
    if (transferred && c->change.id != r.leader_id) {
        answer(c->call.x, ERR_UNKNOWN_OUTCOME, "Leadership was lost: check which master is the leader, then try again");
    } else if (code == 0) {
        changed_reply(&c->call, &c->change);
    } else {
        answer(c->call.x, code, text);
    }
    free(c);
}

static int note(struct member_call *c, const Conclave__Admin__MemberChange *asked, proposal_done done);

/* The node has left the configuration; members_tick removes its record if this failed. */
static void forgotten(void *ctx, int status, const struct outcome *outcome) {
    (void)status, (void)outcome;
    call_end(ctx, 0, "");
}

static void change_done(void *ctx, int status, const char *why) {
    struct member_call *c = ctx;
    bool left = status == 0 && c->change.type == REPLICA_REMOVE && state_member(c->lead->state, c->change.id);
    if (!left || note(c, NULL, forgotten) != 0) call_end(c, status, why);
}

static void change_begin(struct member_call *c) {
    struct err err = {0};
    int rc = replica_change(c->lead->replica, &c->change, change_done, c, &err);
    if (rc) call_end(c, rc, err.text);
}

/* The command about the id is applied, and the configuration can change. */
static void noted(void *ctx, int status, const struct outcome *outcome) {
    struct member_call *c = ctx;
    if (status) {
        call_end(c, ERR_UNKNOWN_OUTCOME, "Leadership was lost: check the member list, then try again");
    } else if (outcome->code == OUTCOME_REFUSED) {
        call_end(c, ERR_FORBIDDEN, outcome->reason);
    } else {
        if (c->change.type == REPLICA_ADD) c->change.id = outcome->member;
        change_begin(c);
    }
}

static int propose(struct member_call *c, const struct command *command, proposal_done done) {
    command->message->idempotency = c->attempt;
    c->attempt = NULL;
    return leader_propose(c->lead, c->call.principal, command, done, c);
}

static int note(struct member_call *c, const Conclave__Admin__MemberChange *asked, proposal_done done) {
    char *http = asked ? asked->http : NULL, *link = asked ? asked->link : NULL;
    const struct command *command = c->change.type == REPLICA_ADD
                                        ? COMMAND(member_add, .peer = c->address, .http = http, .link = link,
                                                  .highest = replica_highest_id(c->lead->replica))
                                        : COMMAND(member_remove, .id = c->change.id);
    return propose(c, command, done);
}

static int change_start(struct member_call *c, const Conclave__Admin__MemberChange *asked) {
    const struct member_record *record = state_member(c->lead->state, c->change.id);
    bool first_member_leaves = c->change.type == REPLICA_REMOVE && !record;
    if (c->change.type == REPLICA_ADD || first_member_leaves) return note(c, asked, noted);
    if (c->change.type == REPLICA_PROMOTE && state_config(c->lead->state)->level >= VOTER_GOAL_LEVEL)
        return voters_pin(c->lead, c->change.id, noted, c);
    /* The leader must not promote a master that an operator has demoted, so its own plans for it end first. */
    if (c->change.type == REPLICA_DEMOTE && record && (record->demoting || record->awaits_vote)) {
        const struct command *command =
            record->demoting ? COMMAND(member_replace, .id = record->id, .step = MEMBER_REPLACE_STEP(CANCEL))
                             : COMMAND(member_promoted, .id = record->id);
        return leader_propose(c->lead, NULL, command, noted, c);
    }
    change_begin(c);
    return 0;
}

/* The log now says who has asked for the change. */
static void requested(void *ctx, int status, const struct outcome *outcome) {
    (void)outcome;
    if (status || change_start(ctx, NULL)) call_end(ctx, ERR_BUSY, "The leader is busy or has changed: try again");
}

/* Completes an address with its host or usual port, such as "10.0.0.4:5060". False: the call is answered with 400. */
static bool address_take(struct call *call, const char *what, const char *given, const char *host, uint16_t port,
                         struct arena *arena, char **ret) {
    struct address address;
    struct err err = {0};
    char text[ADDRESS_TEXT_MAX];
    int rc = address_parse(given && *given ? given : host, port, 0, &address, &err);
    if (rc == 0 && !(given && *given)) address.port = port;
    const char *out = rc == 0 ? address_format(&address, text) : "";
    if (rc == 0 && (strlen(out) >= REPLICA_ADDRESS_MAX || address.port == 0))
        rc = err_set(&err, ERR_INVALID, "not a HOST:PORT");
    if (rc == 0) *ret = arena_strndup(arena, out, strlen(out));
    if (rc == 0 && *ret) return true;
    (void)err_wrap(&err, "%s", what);
    call_reply_text(call, 400, err.text);
    return false;
}

static bool addresses_take(struct call *call, Conclave__Admin__MemberChange *asked, struct arena *arena) {
    const struct master_config *c = call->lead->config;
    if (!asked->peer || !*asked->peer) {
        call_reply_text(call, 400, "peer: expected the new master's peer address as HOST:PORT");
        return false;
    }
    return address_take(call, "peer", asked->peer, "", MASTER_PEER_PORT, arena, &asked->peer) &&
           address_take(call, "http", asked->http, asked->peer, c->http_listen.port, arena, &asked->http) &&
           address_take(call, "link", asked->link, asked->peer, c->link_listen.port, arena, &asked->link);
}

static bool type_take(const char *verb, enum replica_change_type *ret) {
    for (int i = REPLICA_ADD; i <= REPLICA_TRANSFER; i++)
        if (!strcmp(verb, replica_change_name((enum replica_change_type)i))) {
            *ret = (enum replica_change_type)i;
            return true;
        }
    return false;
}

/* Returns true if it has responded, because an earlier attempt may have made the change. */
static bool resend_settle(const struct call *call, struct replica_change *change, struct member_attempt *ret) {
    enum member_verdict verdict = member_attempt_begin(call, change, ret);
    if (verdict == MEMBER_IN_EFFECT) changed_reply(call, change);
    if (verdict == MEMBER_OVERTAKEN)
        call_reply_text(call, 409,
                        "The masters have changed since the first attempt, so the change was not repeated: check "
                        "conclave members ls, and try again");
    return verdict != MEMBER_PROCEED;
}

/* Lets the leader promote a learner automatically again. */
static void standby_post(struct call *call, uint64_t id) {
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
    Conclave__Admin__MemberChanged draft = CONCLAVE__ADMIN__MEMBER_CHANGED__INIT;
    replica_status(call->lead->replica, &status);
    const unsigned count = members_view(call->lead, &status, views), i = masters_health_index(&status.health, id);
    draft.verb = (char *)"standby";
    draft.id = id;
    if (state_config(call->lead->state)->level < STANDBY_REQUEST_LEVEL)
        call_reply_text(call, 409, "This change requires feature level 6: see conclave upgrade check");
    else if (i >= count)
        call_reply_text(call, 404, "Master not found: see conclave members ls");
    else if (views[i].voter)
        call_reply_text(call, 409, "The master is a voter: demote it first");
    else
        call_propose(call,
                     COMMAND(member_replace, .id = id, .step = MEMBER_REPLACE_STEP(DEMOTED),
                             .peer = status.peers[i].address, .http = views[i].http, .link = views[i].link,
                             .has_healthy = true, .healthy = true),
                     &draft.base);
}

static void members_post(struct call *call, ProtobufCMessage *message) {
    struct arena *arena = call->arena;
    struct err err = {0};
    struct leader *lead = call->lead;
    Conclave__Admin__MemberChange *asked = (Conclave__Admin__MemberChange *)message;
    struct replica_change change = {.id = asked->id, .force = asked->force};
    if (!strcmp(asked->verb, "standby")) {
        standby_post(call, asked->id);
        return;
    }
    if (!type_take(asked->verb, &change.type)) {
        call_reply_text(call, 400, "verb: must be add, promote, demote, remove, transfer or standby");
        return;
    }
    bool add = change.type == REPLICA_ADD, transfer = change.type == REPLICA_TRANSFER;
    if (add == (asked->has_id != 0) && !transfer) {
        call_reply_text(call, 400,
                        add ? "id: must be omitted because the cluster assigns the ID"
                            : "id: a member ID is required (see conclave members ls)");
        return;
    }
    if (add && !addresses_take(call, asked, arena)) return;
    if (add) change.id = replica_highest_id(lead->replica) + 1; /* for the check only: the log assigns the real one */
    change.address = asked->peer;
    struct member_attempt attempt = {0};
    if (!members_changing(call->parts->members) && resend_settle(call, &change, &attempt)) return;
    int rc = members_changing(call->parts->members)
                 ? err_set(&err, ERR_BUSY, "Another membership change is in progress: wait for it to finish")
                 : planned_work_check(lead, &change, &err);
    if (rc == 0) rc = replica_change_check(lead->replica, &change, &err);
    if (rc == 0 && change.type == REPLICA_PROMOTE && !change.force && keyring_owes(lead->keyring, change.id))
        rc = err_set(&err, ERR_BUSY,
                     "The target master does not have the secrets encryption key yet: try again shortly");
    struct member_call *c = rc ? NULL : malloc(sizeof *c);
    if (!c) {
        answer(call->x, rc ? rc : ERR_BUSY, rc ? err.text : "Out of memory");
        return;
    }
    *c = (struct member_call){
        .members = call->parts->members, .lead = lead, .call = *call, .change = change, .attempt = attempt.record};
    if (add) (void)snprintf(c->address, sizeof c->address, "%s", asked->peer);
    c->change.address = add ? c->address : NULL;
    (void)snprintf(c->user, sizeof c->user, "%s", call->principal);
    c->change.user = c->user;
    c->change.cause = ELECTION_OPERATOR;
    CHECK(members_change_begin(c->members));
    if (!add && (*call->principal || c->attempt)) /* It precedes the change, which may end this leadership. */
        rc = propose(c, COMMAND(member_request, .verb = asked->verb, .id = change.id), requested);
    else
        rc = change_start(c, asked);
    if (rc) call_end(c, rc == ERR_LEVEL ? ERR_FORBIDDEN : rc, rc == ERR_LEVEL ? lead->refusal : err_text(rc));
}

/* ---- reading ---- */

static Conclave__Admin__Member *member_row(const struct replica_status *r, unsigned i, const struct member_view *view,
                                           struct arena *arena) {
    const struct replica_peer_status *p = &r->peers[i];
    Conclave__Admin__Member *out = ARENA_MESSAGE(arena, Conclave__Admin__Member, CONCLAVE__ADMIN__MEMBER__INIT);
    if (!out || !master_row_write(&r->health, i, out, arena)) return NULL;
    bool self = p->id == r->node_id;
    out->id = p->id;
    out->peer = arena_strndup(arena, p->address, strlen(p->address));
    out->http = view->http[0] ? arena_strndup(arena, view->http, strlen(view->http)) : NULL;
    out->link = view->link[0] ? arena_strndup(arena, view->link, strlen(view->link)) : NULL;
    out->zone = view->zone[0] ? arena_strndup(arena, view->zone, strlen(view->zone)) : NULL;
    out->role = (char *)(p->voter ? "voter" : "learner");
    out->has_standby = out->standby = view->standby;
    out->has_pinned = out->pinned = view->pinned;
    out->has_contact_ms = 1;
    out->contact_ms = self ? 0 : p->contact_ms;
    out->has_connected = 1;
    out->connected = self || p->connected;
    out->fault = p->fault[0] ? arena_strndup(arena, p->fault, strlen(p->fault)) : NULL;
    if (p->id == r->leader_id) out->state = (char *)"leader";
    if (r->role == REPLICA_LEADER) {
        uint64_t match = self ? r->last_index : p->match_index;
        out->has_lag_entries = self || match || p->connected; /* a new leader knows nothing of an absent member */
        out->lag_entries = match >= r->last_index ? 0 : (int64_t)(r->last_index - match);
    }
    return out;
}

void serve_list_members(struct call *call) {
    struct arena *arena = call->arena;
    struct leader *lead = call->lead;
    struct replica_status r;
    struct member_view views[REPLICA_MEMBERS_MAX];
    char cluster[33];
    replica_status(lead->replica, &r);
    unsigned n = members_view(lead, &r, views);
    Conclave__Admin__Members out = CONCLAVE__ADMIN__MEMBERS__INIT;
    for (int i = 0; i < 16; i++)
        (void)snprintf(cluster + (size_t)2 * i, 3, "%02x", lead->config->replica.cluster_id[i]);
    out.cluster_id = cluster;
    out.has_term = out.has_configuration = 1;
    out.term = r.term;
    out.configuration = r.configuration_index;
    out.has_leader = r.leader_id != 0;
    out.leader = r.leader_id;
    out.has_node = out.has_tls = 1;
    out.node = r.node_id;
    out.tls = call->parts->tls != NULL;
    out.intended_voters = state_voter_goal(lead->state).voters;
    out.has_intended_voters = out.intended_voters > 0;
    if (r.change_ms >= 0) {
        out.has_change_id = out.has_change_ms = 1;
        out.change = (char *)replica_change_name(r.change);
        out.change_id = r.change_id;
        out.change_ms = r.change_ms;
    }
    out.members = arena_alloc(arena, REPLICA_MEMBERS_MAX * sizeof *out.members);
    for (unsigned i = 0; out.members && i < n; i++) {
        Conclave__Admin__Member *row = member_row(&r, i, &views[i], arena);
        if (row) out.members[out.n_members++] = row;
    }
    reply_message(call->x, &out.base);
}

void serve_change_members(struct call *call) {
    call_parse_json(call, false, members_post);
}

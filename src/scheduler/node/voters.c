/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/voters.h"

#include <string.h>

#include "scheduler/node/planned_work.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/master_zones.h"
#include "scheduler/node/voter_policy.h"
#include "scheduler/state/operations/cluster_ops.h"

#define TRANSFER_PAUSE_MS 10000u /* each attempt holds back proposals, so a failed one is not repeated at once */

_Static_assert(REPLICA_MEMBERS_MAX <= HEALTH_MASTERS_MAX, "struct voter_view has room for every member");

/* ---- facts ---- */

/* A zone is numbered by its first master. */
static unsigned zone_number(const struct leader *lead, const struct replica_status *status, unsigned i) {
    const char *zone = master_zone(lead, status->peers[i].id);
    unsigned first = 0;
    while (strcmp(master_zone(lead, status->peers[first].id), zone) != 0)
        first++;
    return *zone ? first + 1 : 0;
}

static bool has_broken_link(const struct masters_health *health, unsigned i) {
    for (unsigned k = 0; k < health->count; k++) {
        const struct master_health *other = &health->masters[k];
        if (other->voter && other->works && other->links[i] > MASTER_LINK_WORKS) return true;
    }
    return false;
}

static struct voter_facts facts_of(const struct leader *lead, const struct replica_status *status, unsigned i) {
    const struct replica_peer_status *peer = &status->peers[i];
    const struct master_health *health = &status->health.masters[i];
    const struct member_record *record = state_member(lead->state, peer->id);
    const struct replica_change promotion = {.type = REPLICA_PROMOTE, .id = peer->id};
    const bool is_held = state_op_holding_master(lead->state, peer->id) != NULL; /* It keeps its vote. */
    struct voter_facts facts = {.id = peer->id,
                                .voter = peer->voter,
                                .leader = peer->id == status->node_id,
                                .awaits_vote = record && record->awaits_vote,
                                .demoting = record && record->demoting,
                                .pinned = record && record->pinned,
                                .works = health->works,
                                .link_broken = has_broken_link(&status->health, i),
                                .failing_ms =
                                    health->fault == MASTER_FAULT_RECOVERING || is_held ? 0 : health->failing_ms,
                                .working_ms = health->working_ms,
                                .zone = zone_number(lead, status, i),
                                .zone_pending = !master_zone_is_reported(lead, peer->id)};
    struct err err;
    facts.promotable = facts.awaits_vote && !keyring_owes(lead->keyring, peer->id) &&
                       replica_change_check(lead->replica, &promotion, &err) == 0;
    return facts;
}

static struct voter_view view_of(const struct leader *lead, const struct replica_status *status) {
    const struct config_record *config = state_config(lead->state);
    struct voter_view view = {.count = status->peer_count,
                              .replace_ms = config->voter_replace_ms,
                              .stores_goal = config->level >= VOTER_GOAL_LEVEL,
                              .goal = state_voter_goal(lead->state)};
    for (unsigned i = 0; i < view.count; i++)
        view.masters[i] = facts_of(lead, status, i);
    return view;
}

/* ---- steps: one that fails is computed again at a later tick ---- */

static void on_role_changed(void *ctx, int status, const char *why) {
    (void)status, (void)why; /* the replica logs them */
    members_change_end(ctx);
}

static void role_change(struct voters *voters, const struct replica_change *change) {
    struct err err;
    if (planned_work_check(voters->lead, change, &err) != 0) return;
    if (!members_change_begin(voters->members)) return;
    if (replica_change(voters->lead->replica, change, on_role_changed, voters->members, &err) != 0)
        members_change_end(voters->members);
}

static void on_demotion_recorded(void *ctx, int status, const struct outcome *outcome) {
    (void)status, (void)outcome;
    members_change_end(ctx);
}

/* An operator's demotion depends on these records, so it must wait for them. */
static void demotion_record(struct voters *voters, const struct replica_status *status, unsigned i,
                            Conclave__Log__MemberReplace__Step step) {
    struct member_view views[REPLICA_MEMBERS_MAX];
    bool healthy = status->health.masters[i].works && state_config(voters->lead->state)->level >= VOTER_GOAL_LEVEL;
    const struct command *command =
        COMMAND(member_replace, .id = status->peers[i].id, .step = step, .has_healthy = healthy, .healthy = healthy);
    if (step == MEMBER_REPLACE_STEP(BEGIN)) {
        Conclave__Log__MemberReplace *begin = command->message->member_replace;
        (void)members_view(voters->lead, status, views);
        begin->peer = (char *)status->peers[i].address;
        begin->http = views[i].http;
        begin->link = views[i].link;
    }
    if (!members_change_begin(voters->members)) return;
    if (leader_propose(voters->lead, NULL, command, on_demotion_recorded, voters->members) != 0)
        members_change_end(voters->members);
}

static void on_recorded(void *ctx, int status, const struct outcome *outcome) {
    struct voters *voters = ctx;
    (void)status, (void)outcome;
    voters->recording = false;
}

static void record(struct voters *voters, const struct command *command) {
    voters->recording = leader_propose(voters->lead, NULL, command, on_recorded, voters) == 0;
}

/* A host removal promotes a standby before its master leaves. Meanwhile, no other voter is surplus. */
static bool is_master_leaving(const struct state *state, const struct voter_view *view) {
    for (unsigned i = 0; i < view->count; i++) {
        const struct cluster_op *op = state_op_holding_master(state, view->masters[i].id);
        if (op && op->kind == OP_HOST_REMOVE) return true;
    }
    return false;
}

void voters_tick(struct voters *voters, const struct replica_status *status, uint64_t now_ms) {
    if (voters->recording) return;
    const struct voter_view view = view_of(voters->lead, status);
    const struct voter_step step = voter_policy_next(&view);
    const uint64_t id = view.masters[step.index].id;
    const bool demotes = step.action == VOTER_TRANSFER || step.action == VOTER_BEGIN || step.action == VOTER_DEMOTE;
    if (demotes && is_master_leaving(voters->lead->state, &view)) return;
    switch (step.action) {
    case VOTER_WAIT:
        break;
    case VOTER_RECORD_GOAL:
        record(voters, COMMAND(voter_goal, .voters = step.goal.voters, .masters = step.goal.masters,
                               .spread = step.goal.spread, .standby = step.goal.standby));
        break;
    case VOTER_UNPIN:
        record(voters, COMMAND(member_pin, .id = id, .pinned = false));
        break;
    case VOTER_TRANSFER:
        if (now_ms < voters->transfer_ms) break;
        voters->transfer_ms = now_ms + TRANSFER_PAUSE_MS;
        role_change(voters, &(struct replica_change){.type = REPLICA_TRANSFER, .cause = ELECTION_VOTER_PLACEMENT});
        break;
    case VOTER_BEGIN:
        demotion_record(voters, status, step.index, MEMBER_REPLACE_STEP(BEGIN));
        break;
    case VOTER_CANCEL:
        demotion_record(voters, status, step.index, MEMBER_REPLACE_STEP(CANCEL));
        break;
    case VOTER_DEMOTE:
        role_change(voters, &(struct replica_change){.type = REPLICA_DEMOTE, .id = id});
        break;
    case VOTER_RECORD_DEMOTED:
        demotion_record(voters, status, step.index, MEMBER_REPLACE_STEP(DEMOTED));
        break;
    case VOTER_PROMOTE:
        role_change(voters, &(struct replica_change){.type = REPLICA_PROMOTE, .id = id});
        break;
    case VOTER_RECORD_PROMOTED:
        record(voters, COMMAND(member_promoted, .id = id));
        break;
    }
}

int voters_pin(struct leader *lead, uint64_t id, proposal_done done, void *ctx) {
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
    replica_status(lead->replica, &status);
    unsigned count = members_view(lead, &status, views), at = count, voters = 0;
    for (unsigned i = 0; i < count; i++) {
        if (views[i].id == id) at = i;
        voters += views[i].voter || views[i].id == id;
    }
    if (at == count) return ERR_NOT_FOUND;
    const struct command *command =
        COMMAND(member_pin, .id = id, .pinned = true, .peer = status.peers[at].address, .http = views[at].http,
                .link = views[at].link, .has_voters = true, .voters = voters);
    return leader_propose(lead, NULL, command, done, ctx);
}

void voters_alarms(const struct leader *lead, struct alarms *ret) {
    struct replica_status status;
    if (!lead->current) return;
    replica_status(lead->replica, &status);
    const struct voter_view view = view_of(lead, &status);
    uint32_t fatal = voter_policy_fatal_zone(&view);
    if (!fatal) return;
    const char *zone = master_zone(lead, view.masters[__builtin_ctz(fatal)].id);
    const char *advice = view.stores_goal ? "restore or add a master in another zone; it gets a vote after it has been "
                                            "healthy for voter_replace_ms"
                                          : "run conclave config set level 5, so that the leader moves a vote to the "
                                            "standby master";
    alarms_add(ret, ALARM_VOTERS_NOT_SPREAD, 0, advice,
               "zone %s has %u of the %u voters%s, so the cluster would lose quorum if the zone failed", zone,
               voter_set_size(fatal), voter_set_size(voter_set_current(&view)),
               view.stores_goal ? " after an automatic change" : "");
}

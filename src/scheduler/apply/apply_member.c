/* SPDX-License-Identifier: Apache-2.0
 * Masters that come and go. Apply assigns their ids, so two leaders cannot assign the same one. An id is never reused,
 * even if its master was removed or never joined. */
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/state/voter_goal.h"
#include "scheduler/state/standby_request.h"

static bool address_fits(const char *text) {
    size_t len = text ? strnlen(text, STATE_ADDRESS_MAX + 1) : 0;
    return len > 0 && len <= STATE_ADDRESS_MAX;
}

enum outcome_code apply_member_add(struct apply *a, const Conclave__Log__MemberAdd *c) {
    struct state *state = a->state;
    if (!address_fits(c->peer) || !address_fits(c->http) || !address_fits(c->link))
        return apply_refuse(a, "A master address must be 1 to %d bytes long", STATE_ADDRESS_MAX);
    uint64_t last = c->highest > state->member_last ? c->highest : state->member_last;
    if (last >= STATE_MEMBER_ID_MAX) return apply_refuse(a, "No more master IDs are available");
    /* The new record replaces that of an earlier master at this address, which never joined. */
    uint32_t old = 0;
    while (old < state->member_count && strcmp(state->members[old].peer, c->peer) != 0)
        old++;
    if (old == state->member_count && state->member_count == STATE_MEMBERS_MAX)
        return apply_refuse(a, "The limit of %d added masters has been reached: remove a master first",
                            STATE_MEMBERS_MAX);
    if (old < state->member_count) member_drop(state, old);
    state->member_last = last + 1;
    member_put(state, state->member_last, c->peer, c->http, c->link);
    a->outcome->member = state->member_last;
    return OUTCOME_OK;
}

enum outcome_code apply_member_remove(struct apply *a, const Conclave__Log__MemberRemove *c) {
    struct state *state = a->state;
    if (c->id == 0 || c->id > STATE_MEMBER_ID_MAX) return apply_refuse(a, "Invalid master ID");
    bool changed = c->id > state->member_last;
    if (changed) state->member_last = c->id;
    for (uint32_t i = 0; i < state->member_count; i++) {
        if (state->members[i].id != c->id) continue;
        member_drop(state, i);
        changed = true;
        break;
    }
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

/* An initial master has no record until the leader demotes it or an operator promotes it. Records are sorted by id. */
static enum outcome_code record_ensure(struct apply *a, uint64_t id, const char *peer, const char *http,
                                       const char *link) {
    struct state *state = a->state;
    if (state_member(state, id)) return OUTCOME_OK;
    if (!address_fits(peer) || !address_fits(http) || !address_fits(link))
        return apply_refuse(a, "A master address must be 1 to %d bytes long", STATE_ADDRESS_MAX);
    if (state->member_count == STATE_MEMBERS_MAX)
        return apply_refuse(a, "The limit of %d master records has been reached", STATE_MEMBERS_MAX);
    member_put(state, id, peer, http, link);
    uint32_t at = state->member_count - 1;
    const struct member_record added = state->members[at];
    for (; at > 0 && state->members[at - 1].id > id; at--)
        state->members[at] = state->members[at - 1];
    state->members[at] = added;
    if (id > state->member_last) state->member_last = id;
    return OUTCOME_OK;
}

enum outcome_code apply_member_replace(struct apply *a, const Conclave__Log__MemberReplace *c) {
    struct state *state = a->state;
    bool begins = c->step == MEMBER_REPLACE_STEP(BEGIN);
    if (c->id == 0 || c->id > STATE_MEMBER_ID_MAX) return apply_refuse(a, "Invalid master ID");
    const bool by_operator =
        c->step == MEMBER_REPLACE_STEP(DEMOTED) && c->peer && state_config(state)->level >= STANDBY_REQUEST_LEVEL;
    enum outcome_code code = begins || by_operator ? record_ensure(a, c->id, c->peer, c->http, c->link) : OUTCOME_OK;
    if (code != OUTCOME_OK) return code;
    const struct member_record *found = state_member(state, c->id);
    if (!found || (by_operator ? found->awaits_vote : found->demoting == begins)) return OUTCOME_NO_CHANGE;
    struct member_record *member = &state->members[found - state->members];
    member->demoting = begins;
    member->awaits_vote = c->step == MEMBER_REPLACE_STEP(DEMOTED);
    return OUTCOME_OK;
}

enum outcome_code apply_member_pin(struct apply *a, const Conclave__Log__MemberPin *c) {
    struct state *state = a->state;
    if (c->id == 0 || c->id > STATE_MEMBER_ID_MAX) return apply_refuse(a, "Invalid master ID");
    if (c->voters > STATE_MEMBERS_MAX) return apply_refuse(a, "Invalid number of voters");
    enum outcome_code code = c->pinned ? record_ensure(a, c->id, c->peer, c->http, c->link) : OUTCOME_OK;
    if (code != OUTCOME_OK) return code;
    const struct member_record *found = state_member(state, c->id);
    if (!found) return OUTCOME_NO_CHANGE;
    state->members[found - state->members].pinned = c->pinned;
    if (c->voters > 0 && state->goal_voters > 0) state->goal_voters = c->voters;
    return OUTCOME_OK;
}

enum outcome_code apply_voter_goal(struct apply *a, const Conclave__Log__VoterGoal *c) {
    const struct voter_goal goal = {
        .voters = c->voters, .masters = c->masters, .spread = c->spread, .standby = c->standby};
    if (goal.voters == 0 || goal.voters > STATE_MEMBERS_MAX || goal.spread > VOTERS_SPREAD_LOST)
        return apply_refuse(a, "Invalid voter goal");
    if (voter_goals_equal(goal, state_voter_goal(a->state))) return OUTCOME_NO_CHANGE;
    voter_goal_put(a->state, goal);
    return OUTCOME_OK;
}

/* Its only effect is the audit record that every operator's command gets. */
enum outcome_code apply_member_request(struct apply *a, const Conclave__Log__MemberRequest *c) {
    (void)a, (void)c;
    return OUTCOME_OK;
}

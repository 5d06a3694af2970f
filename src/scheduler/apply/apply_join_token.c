/* SPDX-License-Identifier: Apache-2.0 */
#include <inttypes.h>
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/state/join_tokens.h"

enum outcome_code apply_join_token_add(struct apply *a, const Conclave__Log__JoinTokenAdd *c) {
    struct state *state = a->state;
    if (c->hash.len != 16 || state_join_token(state, c->hash.data))
        return apply_refuse(a, "The token hash must be unique and 16 bytes long");
    join_tokens_expire(state, a->wall_ms);
    if (slab_count(&state->join_tokens) >= JOIN_TOKENS_MAX)
        return apply_refuse(a, "The limit of %d join tokens has been reached: revoke a token first", JOIN_TOKENS_MAX);
    struct join_token *token = record_put(state, RECORD_JOIN_TOKEN, ++state->join_token_last);
    memcpy(token->secret_hash, c->hash.data, sizeof token->secret_hash);
    token->agent = c->agent;
    token->expires_wall_ms = c->expires_wall_ms;
    token->warn_wall_ms = c->warn_wall_ms;
    return OUTCOME_OK;
}

enum outcome_code apply_join_token_revoke(struct apply *a, const Conclave__Log__JoinTokenRevoke *c) {
    if (!slab_get(&a->state->join_tokens, c->id)) {
        (void)apply_refuse(a, "Join token %" PRIu64 " not found: see conclave join-token ls", c->id);
        return OUTCOME_NOT_FOUND;
    }
    record_drop(a->state, RECORD_JOIN_TOKEN, c->id);
    return OUTCOME_OK;
}

enum outcome_code apply_member_join(struct apply *a, const Conclave__Log__MemberJoin *c) {
    struct state *state = a->state;
    struct join_token *token = slab_get(&state->join_tokens, c->token);
    if (c->host.len != 16) return apply_refuse(a, "The host secret hash must be 16 bytes");
    const char *refusal = join_token_refusal(token, c->host.data, a->wall_ms);
    if (refusal || token->agent) return apply_refuse(a, "%s", refusal ? refusal : "The token is only valid for agents");
    const struct member_record *before = state_member(state, token->member);
    if (token->member && !before)
        return apply_refuse(a, "The token was used by a master that has since been removed. Create a new token: "
                               "conclave join-token create");
    if (before && strcmp(before->peer, c->member->peer) != 0)
        return apply_refuse(a,
                            "This host already joined with address %.60s: first run conclave members remove %" PRIu64,
                            before->peer, before->id);
    if (before) {
        a->outcome->member = before->id;
        return OUTCOME_NO_CHANGE;
    }
    enum outcome_code code = apply_member_add(a, c->member);
    if (code != OUTCOME_OK) return code;
    state->members[state->member_count - 1].awaits_vote = true;
    (void)tally_touch(state, RECORD_JOIN_TOKEN, token->number);
    token->member = a->outcome->member;
    memcpy(token->host, c->host.data, sizeof token->host);
    return OUTCOME_OK;
}

enum outcome_code apply_member_promoted(struct apply *a, const Conclave__Log__MemberPromoted *c) {
    struct state *state = a->state;
    const struct member_record *member = state_member(state, c->id);
    if (!member || !member->awaits_vote) return OUTCOME_NO_CHANGE;
    state->members[member - state->members].awaits_vote = false;
    const struct join_token *token = state_join_token_next(state, 0);
    while (token && token->member != c->id)
        token = state_join_token_next(state, token->number);
    if (token) record_drop(state, RECORD_JOIN_TOKEN, token->number);
    return OUTCOME_OK;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/join_tokens.h"

#include <string.h>

#include "scheduler/state/state_private.h"

const struct join_token *state_join_token_next(const struct state *state, uint64_t after) {
    uint64_t number;
    return slab_next(&state->join_tokens, after + 1, &number);
}

const struct join_token *state_join_token(const struct state *state, const uint8_t hash[16]) {
    const struct join_token *token = state_join_token_next(state, 0);
    while (token && memcmp(token->secret_hash, hash, sizeof token->secret_hash) != 0)
        token = state_join_token_next(state, token->number);
    return token;
}

const char *join_token_refusal(const struct join_token *token, const uint8_t host[16], uint64_t wall_ms) {
    if (!token) return "The token is invalid, expired, revoked or already used";
    if (wall_ms >= token->expires_wall_ms) return "The token has expired";
    if (token->member && memcmp(token->host, host, sizeof token->host) != 0)
        return "Another host has used this token, and each master needs its own";
    return NULL;
}

/* One in user data stays until it is revoked, so that its alarm does not end while machines still fail to join. */
void join_tokens_expire(struct state *state, uint64_t wall_ms) {
    const struct join_token *token;
    for (uint64_t number = 0; (token = state_join_token_next(state, number));) {
        number = token->number;
        if (wall_ms == UINT64_MAX || (token->expires_wall_ms <= wall_ms && !token->warn_wall_ms))
            record_drop(state, RECORD_JOIN_TOKEN, number);
    }
}

/* SPDX-License-Identifier: Apache-2.0
 * The tokens with which hosts join (net/join_token.h). The state has only their hashes. All of them end with a restore
 * or a recovery, because the state may then have forgotten that one was used or revoked.
 * A master's token is dropped when that master is promoted. If the master is removed before that, the token stays
 * until it expires, but apply_member_join refuses it. */
#ifndef CONCLAVE_SCHEDULER_STATE_JOIN_TOKENS_H
#define CONCLAVE_SCHEDULER_STATE_JOIN_TOKENS_H

#include "scheduler/state/services/services.h"

#define JOIN_TOKENS_MAX 256

#define JOIN_TOKEN_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, secret_hash, BYTES16)                                                                                         \
    X(3, agent, FLAG) /* for any number of agents; else for one master */                                              \
    X(4, expires_wall_ms, U64)                                                                                         \
    X(5, member, U64)       /* the master that has used it; 0: none */                                                 \
    X(6, host, BYTES16)     /* hash of the secret of that master's host */                                             \
    X(7, warn_wall_ms, U64) /* of a token in user data: an alarm stands from then on; 0: it is no such token */

struct join_token {
    JOIN_TOKEN_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

/* The one with the lowest number above `after`, or NULL. */
const struct join_token *state_join_token_next(const struct state *state, uint64_t after);
const struct join_token *state_join_token(const struct state *state, const uint8_t hash[16]);
/* Why this host may not use the token now; NULL if it may. `token` may be NULL. */
const char *join_token_refusal(const struct join_token *token, const uint8_t host[16], uint64_t wall_ms);

#endif

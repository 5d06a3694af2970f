/* SPDX-License-Identifier: Apache-2.0
 * conclave join-token ls|revoke, and the request that makes a token. */
#ifndef CONCLAVE_CLI_ACCESS_JOIN_TOKENS_H
#define CONCLAVE_CLI_ACCESS_JOIN_TOKENS_H

#include "cli/client/client.h"
#include "conclave/join.pb-c.h"

enum join_token_use { TOKEN_FOR_MASTER, TOKEN_FOR_AGENTS, TOKEN_FOR_USER_DATA };

/* Makes a token. A `valid_ms` of 0 is the default. The host in *ret has no port if it is the usual one. */
int join_token_create(const struct options *o, enum join_token_use use, uint64_t valid_ms, struct arena *arena,
                      Conclave__Join__Token **ret, struct err *err);

#endif

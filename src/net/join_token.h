/* SPDX-License-Identifier: Apache-2.0
 * The two secrets with which a host joins a cluster.
 *
 * A join token has four parts between underscores: "cvj", "master" or "agent", a hash of the CA bundle, and a secret.
 * The last two have 32 hexadecimal digits each. By the hash the host knows the right cluster before it sends anything.
 * An open cluster has zeros there.
 *
 * A host secret is NAME.SECRET. The host makes it once and keeps it. The name in its agent's certificate follows from
 * it, so nobody else can get a certificate of that name. */
#ifndef CONCLAVE_NET_JOIN_TOKEN_H
#define CONCLAVE_NET_JOIN_TOKEN_H

#include "net/tls.h"

#define JOIN_TOKEN_BYTES  80 /* with the terminator */
#define JOIN_SECRET_BYTES 80

struct join_token_parts {
    bool agent, open;
    uint8_t ca_hash[16];
};

/* The first half of SHA-256: of a token, a host secret or a CA bundle. */
void join_hash(const char *text, uint8_t ret[16]);

/* `bundle` is NULL in an open cluster. */
void join_token_make(bool agent, const char *bundle, char ret[JOIN_TOKEN_BYTES]);
bool join_token_parse(const char *text, struct join_token_parts *ret);

void join_secret_make(const char *hostname, char ret[JOIN_SECRET_BYTES]);
/* Writes the agent's name. False: the text is no host secret. */
bool join_secret_name(const char *secret, char ret[TLS_NAME_MAX + 1]);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The secrets of principals: how they are made, sent and hashed.
 *
 * A secret is "cvt_", 128 random bits in hexadecimal, "_" and the principal's name. The prefix lets scanners find a
 * leaked one. Nobody can guess so many bits, so a fast hash protects it: the first half of SHA-256 over NAME:SECRET. */
#ifndef CONCLAVE_NET_CREDENTIAL_H
#define CONCLAVE_NET_CREDENTIAL_H

#include "net/http.h"

#define CREDENTIAL_NAME_BYTES   65 /* with the terminator */
#define CREDENTIAL_SECRET_BYTES 257
#define CREDENTIAL_ACTING_FOR   "Conclave-Principal" /* the header in which a master names whom it has checked */

enum credential_scheme { CREDENTIAL_NONE, CREDENTIAL_BASIC, CREDENTIAL_BEARER, CREDENTIAL_MALFORMED };

struct credential {
    enum credential_scheme scheme;
    char name[CREDENTIAL_NAME_BYTES];
    uint8_t hash[16];
};

void credential_generate(const char *name, char ret_secret[CREDENTIAL_SECRET_BYTES]);
/* The same with given bits, which must be as hard to guess as random ones. */
void credential_format(const char *name, const uint8_t bits[16], char ret_secret[CREDENTIAL_SECRET_BYTES]);
void credential_hash(const char *name, const char *secret, uint8_t ret[16]);
/* Compares in constant time. */
bool credential_has_hash(const struct credential *credential, const uint8_t hash[16]);
/* Reads the value of an Authorization header, which may be NULL. */
struct credential credential_parse(const char *header);
struct credential credential_of(const struct http_request *request);
/* Answers a request that is not let in. A 401 gets its challenge, and a 503 its Retry-After. */
void credential_refuse(const struct http_request *request, int status, const char *why);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Reads and creates the certificates and keys of sites. All texts are PEM, and all results live in the arena. */
#ifndef CONCLAVE_SCHEDULER_SITES_X509_H
#define CONCLAVE_SCHEDULER_SITES_X509_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "conclave/log.pb-c.h"
#include "wire/arena.h"

#define THUMBPRINT_BYTES 44

/* Stands in `names` for a name that a proxy may match more widely than it appears to: an address, a wildcard with
 * several stars, or one that is not ASCII. */
#define NAME_UNSAFE "*"

struct x509_chain {
    char *pem;   /* encoded again, without any other text */
    char *names; /* all that Traefik would serve it for, in lowercase, separated by spaces */
    char *issuer;
    uint64_t begins_wall_ms, expires_wall_ms;
    char *key; /* encoded again, if one was given */
};

/* `key` may be NULL. Otherwise it must belong to the first certificate, which must be one for a server. ERR_INVALID,
 * ERR_LIMIT. */
int x509_chain_read(const char *chain, const char *key, struct arena *arena, struct x509_chain *ret, struct err *err);
/* Sets the public fields of the command, which then borrows from the chain. */
void x509_chain_describe(const struct x509_chain *chain, Conclave__Log__CertificateSet *ret);

/* These return NULL if they fail. */
char *x509_key_generate(struct arena *arena);
char *x509_request_make(const char *key, const char *name, struct arena *arena);
/* Writes the thumbprint of RFC 7638 for a key from x509_key_generate. */
bool x509_key_thumbprint(const char *key, char ret[THUMBPRINT_BYTES]);

#endif

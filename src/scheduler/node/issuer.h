/* SPDX-License-Identifier: Apache-2.0
 * A master that has the key of the cluster's CA (--tls-ca-key). It makes and renews its own certificate, and as leader
 * it signs those of agents. It reads the CA again every few seconds, so that can be replaced in service. */
#ifndef CONCLAVE_SCHEDULER_NODE_ISSUER_H
#define CONCLAVE_SCHEDULER_NODE_ISSUER_H

#include "net/tls_authority.h"
#include "scheduler/node/leader.h"

#define ISSUER_NO_KEY                                                                                                  \
    "Hosts cannot join because the leader does not have the CA key (--tls-ca-key): see Use your own CA in "            \
    "ACCESS.md"

struct issuer {               /* begins as all zero */
    struct tls_authority *ca; /* NULL: this master has no key */
    bool clock_agreed;        /* a majority of the voters has the same time; the owner sets it before each tick */
    uint64_t looked_ms;
    struct err failure; /* of the last look; code 0: none */
};

/* Reads the CA, and makes this master's certificate if it is missing, due, or of another identity. */
int issuer_open(struct issuer *issuer, const struct master_config *config, struct err *err);
void issuer_done(struct issuer *issuer);
/* The same while the master runs. `http_names` go into the certificate; NULL: they are not known yet. `now` makes a new
 * key and certificate at once. Returns true if the TLS files have changed. */
bool issuer_tick(struct issuer *issuer, const struct master_config *config, const char *http_names, uint64_t now_ms,
                 bool now);
/* Makes the next tick read the files. */
void issuer_files_changed(struct issuer *issuer);
void issuer_alarms(const struct issuer *issuer, struct alarms *ret);

#endif

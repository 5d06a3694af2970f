/* SPDX-License-Identifier: Apache-2.0
 * Finds the service or machine that an operand names. */
#ifndef CONCLAVE_CLI_STATS_SUBJECT_H
#define CONCLAVE_CLI_STATS_SUBJECT_H

#include "cli/stats/usage.h"

struct subject {             /* All zeros are the whole cluster. */
    const char *service;     /* also of a site */
    const char *role;        /* NULL: any */
    const ServiceView *view; /* NULL if the service no longer exists */
    const AgentRow *machine;
    struct err not_found; /* for a removed service: what to report if it has no history either */
};

/* Tries a service, a machine and a site, in this order. Any other valid name may be that of a removed service. */
int subject_find(struct service_client *c, const char *operand, struct subject *ret);
/* Returns an error if the subject is neither an existing service nor one with a history. */
int subject_require_known(struct service_client *c, const struct subject *subject, const struct usage *usage,
                          const struct usage_series *series);

#endif

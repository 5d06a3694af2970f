/* SPDX-License-Identifier: Apache-2.0
 * Decides when the single proxy requests its missing certificates again. Traefik does that only when its configuration
 * changes, and then for all names at once. The pauses keep it within Let's Encrypt's 5 failures per hour. Pure. */
#ifndef CONCLAVE_SCHEDULER_SITES_RESOLVER_RETRY_H
#define CONCLAVE_SCHEDULER_SITES_RESOLVER_RETRY_H

#include "scheduler/sites/table.h"

#define RESOLVER_PAUSE_MIN_MS (UINT64_C(15) * 60 * 1000)
#define RESOLVER_PAUSE_MAX_MS (UINT64_C(6) * 3600 * 1000)

struct resolver_retry {        /* private; begins as all zeros */
    uint64_t due_ms, pause_ms; /* 0: no certificate is missing */
    uint64_t early_ms;         /* from when a changed DNS record may bring a retry forward */
};

/* Returns whether a retry is due, and then counts it as done. */
bool resolver_retry_take(struct resolver_retry *r, const struct site_table *sites, uint64_t now_ms);

#endif

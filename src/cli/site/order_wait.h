/* SPDX-License-Identifier: Apache-2.0
 * Follows the order of a certificate. The leader places the order whether or not a command waits for it. */
#ifndef CONCLAVE_CLI_SITE_ORDER_WAIT_H
#define CONCLAVE_CLI_SITE_ORDER_WAIT_H

#include "cli/site/site.h"

struct order_wait {
    const char *name;
    uint64_t limit_ms; /* 0: the default for this kind of order */
    bool is_renewal;   /* the order was requested, so the present certificate does not end the wait */
    uint64_t stored_wall_ms, failed_wall_ms; /* private */
};

/* Records the results of earlier orders. Call it before the change that causes the order. */
int order_wait_begin(struct service_client *c, struct order_wait *wait);
/* Returns 0 once the site has its certificate, an error, or 1 after explaining why it does not have it yet. */
int order_wait_finish(struct service_client *c, const struct order_wait *wait);

#endif

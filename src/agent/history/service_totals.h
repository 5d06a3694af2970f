/* SPDX-License-Identifier: Apache-2.0
 * The services that have had a copy on this machine in the last hour, with their metrics for Prometheus. */
#ifndef CONCLAVE_AGENT_HISTORY_SERVICE_TOTALS_H
#define CONCLAVE_AGENT_HISTORY_SERVICE_TOTALS_H

#include "agent/history/round.h"

#define SERVICE_TOTALS_MAX 2000 /* A service without a copy gives way to a new one, and further ones are left out. */

struct service_totals {                              /* private; all zeros are an empty one */
    struct service_total *items[SERVICE_TOTALS_MAX]; /* by name */
    size_t count;
    uint64_t rounds;
};

void service_totals_done(struct service_totals *totals);
void service_totals_add(struct service_totals *totals, const struct round *round);
void service_totals_write(const struct service_totals *totals, struct buf *out);
/* Returns the role of a service of this framework, or NULL. */
const char *service_totals_role(const struct service_totals *totals, const char *framework_id, const char *service);

#endif

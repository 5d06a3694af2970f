/* SPDX-License-Identifier: Apache-2.0
 * The alarms of sites and proxies. A problem is only a warning unless visitors are known to be affected. */
#ifndef CONCLAVE_SCHEDULER_SITES_ALARMS_H
#define CONCLAVE_SCHEDULER_SITES_ALARMS_H

#include "base/alarms.h"
#include "scheduler/sites/context.h"
#include "scheduler/sites/verdict.h"

void site_alarms_add(const struct site_context *c, const struct site_circumstances *circumstances, struct alarms *ret);
/* Any master may become the leader, so each one reports that it could not order certificates. */
void acme_client_alarms_add(const struct state *state, struct alarms *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Two unrelated losses of quorum. In each, a majority of the masters and one agent fail and recover together, so no
 * leader ever sees the faults. Each must be one incident that names exactly those machines, and the agent's services.
 * history_judge.h lists the rules. */
#ifndef CONCLAVE_TESTS_SIM_CLUSTER_INCIDENTS_BLACKOUTS_H
#define CONCLAVE_TESTS_SIM_CLUSTER_INCIDENTS_BLACKOUTS_H

#include "../health.h"

/* Call it on a healthy cluster without active incidents. */
void blackouts_check(struct cluster *c);

#endif

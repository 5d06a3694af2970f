/* SPDX-License-Identifier: Apache-2.0
 * Compares the incident history with the faults that the health checker has injected. A red seed names its rule:
 *
 *   incident-missing   Each fault that has an effect is recorded with its machine and a matching cause. After a lost
 *                      quorum, the faulty masters are named. So is a service that a failed machine has taken down.
 *   incident-duration  Its duration is right within 5 s.
 *   incident-blames    No healthy machine is recorded as failed, and no service is blamed on one.
 *   incident-repeats   A periodic fault has one entry, and a dead machine causes one incident and one grouped alert.
 *   incident-merges    Quorum losses with a healthy cluster between them are separate incidents (blackouts.h).
 *   incident-stays     Every incident ends after healing. */
#ifndef CONCLAVE_TESTS_SIM_CLUSTER_INCIDENTS_HISTORY_JUDGE_H
#define CONCLAVE_TESTS_SIM_CLUSTER_INCIDENTS_HISTORY_JUDGE_H

#include "../health.h"

/* Call it when the cluster has recovered from the first `fault_count` faults of the run. */
void history_judge(struct cluster *c, unsigned fault_count);

#endif

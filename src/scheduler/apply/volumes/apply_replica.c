/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/volumes/apply_volumes.h"

enum outcome_code apply_replica_step(struct apply *a, const Conclave__Log__ReplicaStep *c) {
    (void)a, (void)c;
    return OUTCOME_NO_CHANGE;
}

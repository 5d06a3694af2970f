/* SPDX-License-Identifier: Apache-2.0
 * The part of volume_advice.h that is about replicated volumes. */
#ifndef CONCLAVE_SCHEDULER_API_VOLUMES_REPLICA_ADVICE_H
#define CONCLAVE_SCHEDULER_API_VOLUMES_REPLICA_ADVICE_H

#include "scheduler/api/volumes/volume_advice.h"
#include "scheduler/planner/replica_status.h"

struct replica_request {
    const struct state *state;
    const char *role;
    const Conclave__Services__Spec *spec;
    const struct policy *policy;
    const struct version *stored; /* the one that it replaces, or NULL */
};

/* Says what the new version will do to its replicated volumes, and what would prevent their failover. */
void replica_notes_add(const struct replica_request *request, struct volume_notes *ret);
#define REMEDY_BYTES 600
/* Returns the next step for a volume whose primary is dead and that cannot fail over. */
const char *replica_remedy(const struct volume_status *vs, char ret[REMEDY_BYTES]);
void replicated_volume_alarms(const struct state *state, struct alarms *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Which copies of a stack start cold, and what they wait for. Pure.
 *
 * A version waits for depends_on only once (order.h). A copy starts *cold* if the one before it was lost with its
 * machine, or if its service was stopped. What it depends on may then be on its way back too, so the planner holds the
 * launch for a limited time (planner/sequence.c). Apply knows nothing of that. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_COLD_START_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_COLD_START_H

#include "scheduler/state/services/order.h"

#define COLD_WAIT_MS 120000 /* for one service, from when that itself waits no more */

enum cold_cause { COLD_NONE, COLD_STOPPED, COLD_MACHINE };

/* Says why the slot's next copy starts cold. */
enum cold_cause slot_cold_cause(const struct state *state, const struct slot *slot);

struct cold_witness { /* the state takes a copy for running until somebody reports otherwise */
    bool (*vouches)(const void *ctx, const struct task *copy);
    const void *ctx;
};

/* Returns a dependency of the version that is not there now, and may come by itself; or NULL. That may also be one of
 * a job that has finished, because the job does not run again. */
const Conclave__Services__Dependency *cold_start_awaits(const struct state *state, const struct version *version,
                                                        struct cold_witness witness);

#endif

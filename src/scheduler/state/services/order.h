/* SPDX-License-Identifier: Apache-2.0
 * The order in which services start: depends_on. Pure.
 *
 * A version that depends on others is *blocked* until all of them are as it asks. Then the planner proposes STEP_clear,
 * and the version never waits again. So a copy that fails is started again whatever the others do, and an update that
 * has begun is not left half done. While the wanted version is blocked, the slots go on with the versions that they
 * have (invariant starts_in_order). cold_start.h has the one other wait, which is bounded.
 *
 * A condition is about the wanted version of the other service. One command puts all services of a file, so a new web
 * server never takes the migration of the version before for its own.
 *
 * All roles share the names of services, so the name that a stack awaits may come to be that of another role's. From
 * feature level 3 on, such a service counts only where one file has given its services several roles: the dependency is
 * required, and the service was there when the version was made. The leader lets no other put name one. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_ORDER_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_ORDER_H

#include "scheduler/state/services/services.h"
#include "services/spec/spec_order.h"

enum order_state {
    ORDER_MET,
    ORDER_PENDING, /* it may come by itself; all that follow need an operator */
    ORDER_ABSENT,
    ORDER_STOPPED,
    ORDER_NO_JOB, /* a service cannot complete */
    ORDER_FAILED  /* its run, its update or its copies have */
};

struct order_wait {
    enum order_state state;
    const Conclave__Services__Dependency *dependency; /* NULL with ORDER_MET */
};

static inline bool version_held(const struct version *version) {
    return version->parsed->n_depends_on > 0 && !version->cleared;
}

/* Returns the service that a dependency of the version stands for, or NULL. */
const struct service *order_target(const struct state *state, const struct version *version,
                                   const Conclave__Services__Dependency *dependency);
/* Judges one dependency of the version, as it is now. */
enum order_state order_judge(const struct state *state, const struct version *version,
                             const Conclave__Services__Dependency *dependency);
/* Returns what the version waits for, if it is blocked. What needs an operator comes first. */
struct order_wait order_wait(const struct state *state, const struct version *version);
/* Whether apply accepts STEP_clear. At level 4, it does not count completed setup steps, unlike the two functions
 * above. The planner then releases the version with a put. */
bool order_clears(const struct state *state, const struct version *version);
/* Whether others await this job, and it needs another run, because none of its wanted version has succeeded. */
bool job_lacks_run(const struct state *state, const struct service *job);
/* Returns the name of a service that would wait for itself after these puts, or NULL. */
const char *order_cycle(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count);
/* Returns a service of another role, not among the puts, that a stack's service would newly await; or NULL. */
const struct service *order_stranger(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count);

#endif

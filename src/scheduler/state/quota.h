/* SPDX-License-Identifier: Apache-2.0
 * What an operator has set for a role, from feature level 2 on. Pure.
 *
 *   weight      is for the pool, which orders the roles of one parent by their shares over their weights
 *   guarantee   is for the pool too, which keeps what is unused of it from all other roles
 *   limit       is a promise of the log: apply launches nothing beyond it (invariant limit_is_never_passed)
 *   counts      bound the records that the role can make: services, their copies, and volumes
 *
 * All but the weight include the roles below. A role for which anything is set keeps its record. */
#ifndef CONCLAVE_SCHEDULER_QUOTA_H
#define CONCLAVE_SCHEDULER_QUOTA_H

#include "scheduler/state/services/services.h"
#include "wire/names.h"
#include "wire/resources_use.h"

#define QUOTA_LEVEL       2
#define CPU_BINDING_LEVEL 5
#define MULTI_NODE_LEVEL  6
#define ELASTIC_LEVEL     6
#define QUOTA_ROLES_MAX   10000                 /* for which anything is set */
#define QUOTA_NAMES_MAX   RESOURCES_AMOUNTS_MAX /* of resources, in all limits and guarantees together */
#define WEIGHT_ONE        1000
#define WEIGHT_MAX        1000000000

#define QUOTA_MEMORY_UNSTATED "The task's role has a memory limit, so the task must state how much memory it takes"

enum quota_count { COUNT_SERVICES, COUNT_COPIES, COUNT_VOLUMES, QUOTA_COUNTS };

struct quota { /* follows from the role's record */
    struct resources_amounts guarantee, limit;
    uint32_t volumes;          /* records of the role, and of those below it */
    uint64_t replicated_bytes; /* the sizes of those that are replicated */
};

static inline uint32_t role_weight(const struct role *role) {
    return role->weight_milli ? role->weight_milli : WEIGHT_ONE;
}
/* Whether it has a guarantee or a limit of its own. */
static inline bool role_has_quota(const struct role *role) {
    return *role->guarantee || *role->limit;
}
/* Compares like strcmp, but a role comes right before those below it. */
int role_name_order(const char *a, const char *b);
/* Returns the role of that name, or else the nearest one above it that has a record. NULL: there is none. */
const struct role *role_nearest(const struct state *state, const char *name);
/* Whether Slurm jobs span machines in the role or in one of its parents. */
bool role_is_multi_node(const struct state *state, const char *name);
/* Whether CPU binding is enabled for the role or for one of its parents. */
bool role_binds_cpus(const struct state *state, const char *name);
/* Whether the role or one of its parents makes new batches elastic by default. */
bool role_is_elastic(const struct state *state, const char *name);

/* Computes the scalars that count against the role's limit and for its guarantee: its reservations, and what
 * its tasks take beside reservations. As in Mesos, tasks on an unreachable agent do not count, or a role at its limit
 * could not replace them. `ret` is initialised. */
void role_consumed(const struct role *role, struct resources *ret);

struct quota_breach {
    const struct role *role; /* whose limit would be passed; NULL: nobody's */
    const struct resources_named_amount *limit;
    int64_t consumed;
};
/* Finds a limit of the role, or of one above it, that has no headroom for `more` once `less` has ended. `less` may be
 * NULL. Only resources that `more` has are looked at. */
struct quota_breach quota_breach(const struct state *state, uint32_t role, const struct resources *more,
                                 const struct resources *less);
/* The same as a static text, or NULL. */
const char *quota_refusal(const struct state *state, uint32_t role, const struct resources *more);
/* The same for making the reservations `to` out of `from`. */
const char *quota_reservation_refusal(const struct state *state, const struct resources *from,
                                      const struct resources *to);
/* Whether the role, or one above it, has a limit of memory. Its tasks must then say how much they take. */
bool quota_limits_memory(const struct state *state, const struct role *role);
bool spec_states_memory(const Conclave__Services__Spec *spec, const struct policy *policy);

/* Returns how many the role may have: what was set, or a tenth of the cluster's bound if the role has a limit.
 * 0: it has no bound of its own. */
uint32_t role_count_max(const struct role *role, enum quota_count count);
/* Returns what a service counts for among the copies: all that are wanted, or the runs that a job keeps. */
uint32_t quota_copies_of(const struct state *state, const struct service *service);
/* Returns the role of that name, or one above it, that has no headroom for so many more volumes; or NULL. */
const struct role *quota_volumes_full(const struct state *state, const char *role, uint32_t more);

/* Returns the next role with a quota whose reservations the last command has changed. 0 begins and ends. */
uint32_t state_restocked_next(const struct state *state, uint32_t after);
/* Changes whenever something is set for a role. It is in no record, and starts anew with a snapshot. */
uint64_t state_quota_changes(const struct state *state);
uint32_t state_quota_roles(const struct state *state); /* for which anything is set */

/* ---- for the state itself ---- */

bool role_is_set(const struct role *role); /* by the fields of its record */
/* Makes role->quota follow the record. False: a text is not valid, or not in its one form. */
bool quota_derive(struct state *state, struct role *role);
void quotas_link(struct state *state); /* for a state that is loaded, before its volumes */
void quota_volume_note(struct state *state, const char *role, int by);
void quota_volumes_recount(struct state *state);
/* NULL, or what is wrong with the role's fields; and with what follows from them. */
const char *quota_fault(const struct state *state, const struct role *role);
const char *quota_sums_fault(const struct state *state, const struct role *role);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What each framework uses in each role. The sums follow from the tasks and are in no record. Pure.
 *
 * Every master keeps them as it applies the log, so a new leader knows all shares without reading any task. */
#ifndef CONCLAVE_SCHEDULER_HOLDINGS_H
#define CONCLAVE_SCHEDULER_HOLDINGS_H

#include "scheduler/state/state.h"

#define ALL_FRAMEWORKS 0 /* in place of a framework: all of them together */

/* Returns the scalars that the framework's tasks hold in this very role, without the roles below it. Never NULL. It is
 * borrowed until the next command. */
const struct resources *state_holding(const struct state *state, uint32_t framework, uint32_t role);
/* NULL: nobody uses a role of that name. */
const struct role *state_role_by_name(const struct state *state, const char *name);

/* For the state itself. */
void holdings_add(struct state *state, uint32_t framework, uint32_t role, const struct resources *taken);
void holdings_sub(struct state *state, uint32_t framework, uint32_t role, const struct resources *taken);
/* Derives all sums anew, and says whether the kept ones are equal. */
bool holdings_sound(const struct state *state);
void holdings_done(struct state *state);

#endif

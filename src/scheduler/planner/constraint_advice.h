/* SPDX-License-Identifier: Apache-2.0
 * Finds constraints that name something which no machine has. Such a one is mostly a typo: with == it keeps the service
 * from every machine, and with != from none. Pure. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_CONSTRAINT_ADVICE_H
#define CONCLAVE_SCHEDULER_PLANNER_CONSTRAINT_ADVICE_H

#include "services/spec/spec.h"
#include "scheduler/state/state.h"

#define CONSTRAINT_ADVICE_AGENTS 1000 /* a budget that holds up no thread */

struct constraint_advice {
    bool equal;      /* the constraint has == */
    char lacks[160]; /* "the attribute rakc" */
    char meant[200]; /* a constraint that was probably meant, or "" */
};

/* Returns whether there are machines, and none has what the constraint names. It takes those that it looks at from
 * *budget, and returns false if that is not enough. */
bool constraint_advise(const struct state *state, const char *constraint, int64_t *budget,
                       struct constraint_advice *ret);

#endif

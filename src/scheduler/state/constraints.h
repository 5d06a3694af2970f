/* SPDX-License-Identifier: Apache-2.0
 * Judges an agent by the constraints of a specification. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_CONSTRAINTS_H
#define CONCLAVE_SCHEDULER_STATE_CONSTRAINTS_H

#include "conclave/services.pb-c.h"
#include "scheduler/state/state.h"

/* An agent reports an attribute that looks like a number as a scalar, so "3" equals "3.0". */
typedef bool scalar_compare(const double *scalar, const char *text);

/* For apply, which does no floating-point arithmetic: it takes decimals below 1e15, and compares them to three places
 * as Mesos does. */
bool scalar_is_decimal(const double *scalar, const char *text);
/* Returns the first constraint that the agent does not meet, or NULL. */
const char *constraints_unmet(const Conclave__Services__Spec *spec, const struct agent *agent, scalar_compare *equals);

#endif

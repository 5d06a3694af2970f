/* SPDX-License-Identifier: Apache-2.0
 * Judges an agent by the constraints of a specification. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_CONSTRAINTS_H
#define CONCLAVE_SCHEDULER_STATE_CONSTRAINTS_H

#include "conclave/services.pb-c.h"
#include "scheduler/state/state.h"

/* Returns the first constraint that the agent does not meet, or NULL. */
const char *constraints_unmet(const Conclave__Services__Spec *spec, const struct agent *agent);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * A slot keeps its count of failures when a later copy is stopped on purpose. Its next copy has not failed. Pure. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_PAST_FAILURES_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_PAST_FAILURES_H

#include "scheduler/state/services/services.h"

/* Whether a working copy was stopped since the latest failure that the slot remembers. */
bool failures_are_past(const struct state *state, const struct slot *slot);

#endif

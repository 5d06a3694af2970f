/* SPDX-License-Identifier: Apache-2.0
 * A global service has one copy on each machine that could have one. Pure.
 *
 * Its slots are ordinary ones, with at most one copy on a machine. The planner counts machines and slots, and scales
 * the service. Slots are numbered without gaps, so the slot of a machine that has left stays as a spare one for the
 * next that comes. It is not launched meanwhile, or it would take the machine of a copy that is being replaced. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_GLOBAL_H
#define CONCLAVE_SCHEDULER_PLANNER_GLOBAL_H

#include "scheduler/state/services/services.h"

bool service_is_global(const struct state *state, const struct service *service);
/* Whether the slot is of a global service, and its machine needs it no more. It does not count as a missing copy. */
bool slot_is_spare(const struct state *state, const struct slot *slot);
/* Returns the machine on which the slot's new copy starts beside its old one, or NULL. Only the cluster's proxy does
 * that, because clients connect to each of its machines. */
const struct agent *slot_overlap_agent(const struct state *state, const struct slot *slot);
/* Whether the slot has the proxy's only serving copy, on a machine that an update excludes. That copy stays until
 * another one serves, because every site would be down while the image is pulled. */
bool global_keeps_last_proxy(const struct state *state, const struct slot *slot);

#endif

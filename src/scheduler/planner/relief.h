/* SPDX-License-Identifier: Apache-2.0
 * Replacements on a machine that has run out of a resource. Such a machine starts nothing, and a copy normally keeps
 * running until its replacement can start. That would block the very restart that frees the resource, so the agent
 * names the copies that hold enough of it, and those may stop first. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_RELIEF_H
#define CONCLAVE_SCHEDULER_PLANNER_RELIEF_H

#include "scheduler/planner/planner.h"

/* Returns whether the agent can start tasks, either now or after the slot's old copy has stopped. */
bool relief_agent_ready(const struct planner_view *view, const struct slot *slot, uint32_t agent);
/* Returns whether the slot must leave its turn in an update to another copy on its machine that frees the resource. */
bool relief_goes_first(const struct planner_view *view, const struct slot *slot, uint64_t cluster_ms);

#endif

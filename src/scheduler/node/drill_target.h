/* SPDX-License-Identifier: Apache-2.0
 * Reads the target from the plan of a drill, to tell planned failures from real ones. Pure. */
#ifndef CONCLAVE_SCHEDULER_NODE_DRILL_TARGET_H
#define CONCLAVE_SCHEDULER_NODE_DRILL_TARGET_H

#include "conclave/drill_api.pb-c.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/incidents/history.h"
#include "wire/arena.h"

#define DRILL_PLAN_ARENA_BYTES (64u << 20) /* enough for the plans of all retained drills */

typedef Conclave__DrillApi__Drill DrillPlan;

/* Returns NULL if the record's bytes are not valid. */
DrillPlan *drill_plan_parse(const struct drill *drill, struct arena *arena);
bool drill_plan_has_master(const DrillPlan *plan, uint64_t id);
bool drill_plan_has_machine(const DrillPlan *plan, const char *hostname);
/* Whether the service, which may be NULL, had a problem before the drill. */
bool drill_plan_ignores(const DrillPlan *plan, const char *service);
/* Whether the planned fault accounts for this failure or election, if that happens during the drill. */
bool drill_plan_explains(const DrillPlan *plan, const struct incident_entry *entry);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Turns a request for a roll or an upgrade into a plan. The leader must be current. */
#ifndef CONCLAVE_SCHEDULER_OPERATIONS_ROLL_PLAN_H
#define CONCLAVE_SCHEDULER_OPERATIONS_ROLL_PLAN_H

#include "base/bits.h"
#include "scheduler/operations/roll/roll.h"
#include "scheduler/reader/reader.h"

#define ROLL_WAIT_MAX_MS 86400000

struct roll_draft {
    RollPlan *plan;
    const char *target;
    const char *refusal, *question; /* NULL: none */
};

/* Fills in the defaults of the request. ERR_INVALID, with a message for the user. */
int roll_request_complete(struct master_parts *parts, RollRequest *request, bool is_upgrade, struct err *err);
/* `package` is NULL for a roll. The draft borrows from the request and the state. */
struct roll_draft roll_draft_make(struct master_parts *parts, RollRequest *request, HostPackage *package,
                                  struct arena *arena);
/* Asks the reader for a forecast. Returns NULL if that fails. */
struct reader_request *roll_forecast_ask(const struct master_parts *parts, reader_done done, void *ctx);
/* Parses and releases the reader's answer. Returns NULL if memory is short. */
const RollForecast *roll_forecast_take(struct reader_answer *answer, struct arena *arena);
/* Adds the part of a forecast that concerns the plan's hosts, for a dry run. */
void roll_forecast_add(const struct state *state, const RollForecast *forecast, struct arena *arena, RollPlan *plan);
/* Returns the set of the plan's agents. The caller frees it with bits_clear. */
struct bits roll_agents(const RollPlan *plan);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/notify/planned_effects.h"

#include <string.h>

#include "base/alarm_table/table.h"
#include "base/reason_codes.h"
#include "scheduler/operations/operations.h"
#include "scheduler/operations/roll/roll.h"
#include "scheduler/reader/problem.h"
#include "scheduler/state/volumes/replicas.h"

#define LIST_BYTES_MAX (64u << 20)

static bool is_held(const struct agent *agent) {
    return agent && agent->held;
}

/* A second failure still raises the alert of its own machine or master, and a full disk on a held host is news too. */
static bool alarm_is_planned(const struct state *state, const struct problem *p) {
    const struct volume *volume = p->volume ? state_volume(state, p->volume) : NULL;
    if (alarm_has_trait(p->name, TRAIT_ANY_ABSENCE)) return true;
    if (!alarm_has_trait(p->name, TRAIT_OWN_ABSENCE)) return false;
    if (volume) return is_held(volume_agent(state, volume)) || is_held(volume_secondary(state, volume));
    return is_held(state_agent(state, p->agent)) || state_op_holding_master(state, p->master);
}

static bool service_is_planned(const struct state *state, const struct op_run *roll, const struct problem *p) {
    const struct service *service = state_service_by_name(state, p->name);
    const struct agent *agent = state_agent(state, p->agent);
    if (p->code &&
        (!strcmp(p->code, SERVICE_REASON_FAILOVER_AT_RISK) || !strcmp(p->code, SERVICE_REASON_FAILOVER_NOT_READY)))
        return true;
    if (agent) return agent->held;
    if (!roll || !service) return false;
    return roll_affects_service(roll, service->number) || (p->dependency && roll_affects_service(roll, p->dependency));
}

void planned_effects_mute(const struct master_parts *parts, struct buf *problems) {
    const struct state *state = parts->lead->state;
    const struct cluster_op *op = state_op_running(state);
    struct buf all = *problems;
    struct problem p;
    if (!op || op->hold == HOLD_NONE) return;
    const struct op_run *roll = operations_run(parts->operations, OP_ROLL);
    buf_init(problems, LIST_BYTES_MAX);
    for (size_t at = 0; problem_next(&all, &at, &p);) {
        if (p.severity ? service_is_planned(state, roll, &p) : !strcmp(p.kind, "alarm") && alarm_is_planned(state, &p))
            p.delay_ms = PROBLEM_NEVER;
        problem_append(problems, &p);
    }
    buf_done(&all);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/drill_target.h"

#include <string.h>

#include "wire/protobuf.h"

DrillPlan *drill_plan_parse(const struct drill *drill, struct arena *arena) {
    if (!drill->plan.len) return NULL;
    return protobuf_load(&conclave__drill_api__drill__descriptor, drill->plan.data, drill->plan.len, arena);
}

bool drill_plan_has_master(const DrillPlan *plan, uint64_t id) {
    for (size_t i = 0; i < plan->n_masters; i++)
        if (plan->masters[i] == id) return true;
    return false;
}

static bool is_listed(char *const *names, size_t count, const char *name) {
    for (size_t i = 0; name && i < count; i++)
        if (!strcmp(names[i], name)) return true;
    return false;
}

bool drill_plan_has_machine(const DrillPlan *plan, const char *hostname) {
    return is_listed(plan->machines, plan->n_machines, hostname);
}

bool drill_plan_ignores(const DrillPlan *plan, const char *service) {
    return is_listed(plan->ignored_services, plan->n_ignored_services, service);
}

bool drill_plan_explains(const DrillPlan *plan, const struct incident_entry *e) {
    switch (e->kind) {
    case INCIDENT_MACHINE:
        return drill_plan_has_machine(plan, e->name);
    case INCIDENT_MACHINES:
        return e->count < plan->n_machines;
    case INCIDENT_MASTER:
    case INCIDENT_ELECTION:
        return drill_plan_has_master(plan, e->master);
    case INCIDENT_QUORUM: /* A slow election among a connected majority is compared with its own prediction. */
        return plan->election && !strcmp(e->cause, "no-leader");
    default:
        return false;
    }
}

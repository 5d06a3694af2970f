/* SPDX-License-Identifier: Apache-2.0
 * Decides whether a new copy takes over before the end of its `monitor` time. Pure.
 *
 * That time also lets a program without a health check finish starting. So a copy takes over early only if its agent
 * reports that it can serve, or that the service has no clients. Without such a report, the copy waits as usual. */
#include <string.h>

#include "scheduler/planner/private.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/port_report.h"
#include "scheduler/state/services/unchecked.h"

static bool has_passed_check(const struct state *state, const struct version *version, const struct task *copy) {
    const Conclave__Services__Spec *spec = version->parsed;
    return spec->readiness || (spec->health && !spec->health->of_image) ||
           copy_passes_image_check(state, version, copy);
}

/* A service that shares the copy's network namespace may listen on its address. */
static bool has_guest(const struct state *state, const struct service *service, const struct task *copy) {
    const struct agent *agent = state_agent(state, copy->agent);
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct version *version = copy_version(state, task);
        const char *host = version ? version->parsed->network_of : NULL;
        if (host && !strcmp(host, service->name)) return true;
    }
    return false;
}

enum step early_switch_step(const struct state *state, const struct slot *slot) {
    const struct task *copy = state_task(state, slot->task), *old = state_task(state, slot->old_task);
    const struct port_report report = copy_port_report(state, copy);
    if (report.numbers[PORT_AWAITED] || report.numbers[PORT_CLOSED]) return STEP_none;
    if (has_passed_check(state, state_version(state, slot->version), copy) || report.numbers[PORT_OPENED])
        return STEP_switch;
    /* A server listens on nothing while it starts, so only the old copy shows that the service is a worker. */
    if (!report.numbers[PORT_NONE] || !copy_port_report(state, old).numbers[PORT_NONE]) return STEP_none;
    if (has_guest(state, state_service(state, slot->service), old)) return STEP_none;
    const Conclave__Services__Spec *before = state_version(state, slot->old_version)->parsed;
    return before->has_drain_ms || before->n_port_names ? STEP_switch : STEP_switch_worker;
}

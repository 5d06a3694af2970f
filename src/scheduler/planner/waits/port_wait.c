/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/waits/port_wait.h"

#include <string.h>

#include "base/hash.h"
#include "scheduler/state/services/port_report.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/services/unchecked.h"
#include "services/spec/exposed_ports.h"

#define PORT_WAIT_LEVEL 4    /* Ending the wait may require ServicePut.no_deps. */
#define EXEMPT_MAX      4096 /* services; beyond that, the earlier exemptions are forgotten */
#define SLOTS_MAX       8    /* Only the last copies of a larger dependency are examined. */

static uint64_t name_hash(const char *name) {
    return hash64_of(name, strlen(name)) >> 1 | 1;
}

void planner_port_wait_exempt(struct planner *p, const char *service, bool exempt) {
    if (!exempt) {
        (void)bits_drop(&p->port_wait_exempt, name_hash(service));
        return;
    }
    if (p->port_wait_exempt.count >= EXEMPT_MAX) bits_clear(&p->port_wait_exempt);
    (void)bits_add(&p->port_wait_exempt, name_hash(service));
}

static bool is_rolled_back(const struct state *state, const struct service *service) {
    if (service->phase == SERVICE_ROLLING_BACK) return true;
    const char *name = version_stack_name(state_version(state, service->version));
    const struct stack_record *stack = name ? state_stack(state, service_role(state, service), name) : NULL;
    return stack && stack_latest(stack)->restored;
}

static bool may_wait(const struct planner *p, const struct service *service) {
    return state_config(p->view.state)->level >= PORT_WAIT_LEVEL && !is_rolled_back(p->view.state, service) &&
           !bits_has(&p->port_wait_exempt, name_hash(service->name));
}

/* Whether the failed dependency's copies were running without an open port while the version was waiting for them. */
static bool exited_during_wait(const struct planner *p, const struct version *version,
                               const Conclave__Services__Dependency *dependency) {
    const struct state *state = p->view.state;
    const struct service *other = order_target(state, version, dependency);
    const struct slot *slot = NULL;
    bool exited = false;
    if (other->phase != SERVICE_STEADY || dependency_condition(dependency) != CONDITION_HEALTHY) return false;
    for (unsigned n = 0; n < SLOTS_MAX && (slot = service_slot_before(other, slot)); n++) {
        if (slot->ready_ms) continue;
        const struct task *end = slot_end(state, slot, 0);
        if (!end || slot->version != other->version || end->changed_wall_ms < version->created_wall_ms) return false;
        if (p->now.wall_s * 1000 >= end->changed_wall_ms + PORT_WAIT_MS) return false;
        if (!copy_port_report(state, end).numbers[PORT_UNOPENED]) return false;
        exited = true;
    }
    return exited;
}

bool port_wait_was_missed(const struct planner *p, struct service_note *note, const struct service *service) {
    const struct state *state = p->view.state;
    const struct version *wanted = state_version(state, service->version);
    if (note->unmet_version == wanted->number || order_wait(state, wanted).state != ORDER_FAILED) return false;
    bool missed = may_wait(p, service);
    for (size_t i = 0; missed && i < wanted->parsed->n_depends_on; i++) {
        const Conclave__Services__Dependency *dependency = wanted->parsed->depends_on[i];
        enum order_state found = order_judge(state, wanted, dependency);
        missed = found == ORDER_MET || (found == ORDER_FAILED && exited_during_wait(p, wanted, dependency));
    }
    if (!missed) note->unmet_version = wanted->number; /* A condition that is met only later must not release it. */
    return missed;
}

bool port_wait_is_over(const struct planner *p, const struct service_note *note, const struct service *service) {
    if (note->port_wait_version != service->version) return false;
    return p->now.mono_ms >= note->port_wait_ms + PORT_WAIT_MS ||
           order_wait(p->view.state, state_version(p->view.state, service->version)).state > ORDER_PENDING;
}

bool port_wait_holds(const struct planner *p, struct service_note *note, const struct service *service) {
    const struct state *state = p->view.state;
    const struct version *wanted = state_version(state, service->version);
    if (!may_wait(p, service)) return false;
    const Conclave__Services__Dependency *awaited = order_wait_with_ports(state, wanted).dependency;
    if (!awaited || port_wait_is_over(p, note, service)) return false;
    if (p->now.wall_s * 1000 >= unchecked_find(state, wanted, awaited).started_wall_ms + PORT_WAIT_MS) return false;
    if (note->port_wait_version != wanted->number) note->port_wait_ms = p->now.mono_ms;
    note->port_wait_version = wanted->number;
    return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/port_wait.h"

#include <string.h>

#include "base/hash.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/services/unchecked.h"
#include "services/spec/exposed_ports.h"

#define PORT_WAIT_LEVEL 4    /* Ending the wait may require ServicePut.no_deps. */
#define EXEMPT_MAX      4096 /* services; beyond that, the earlier exemptions are forgotten */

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

bool port_wait_is_over(const struct planner *p, const struct service_note *note, const struct service *service) {
    if (note->port_wait_version != service->version) return false;
    return p->now.mono_ms >= note->port_wait_ms + PORT_WAIT_MS ||
           order_wait(p->view.state, state_version(p->view.state, service->version)).state > ORDER_PENDING;
}

bool port_wait_holds(const struct planner *p, struct service_note *note, const struct service *service) {
    const struct state *state = p->view.state;
    const struct version *wanted = state_version(state, service->version);
    if (state_config(state)->level < PORT_WAIT_LEVEL || is_rolled_back(state, service)) return false;
    if (bits_has(&p->port_wait_exempt, name_hash(service->name))) return false;
    const Conclave__Services__Dependency *awaited = order_wait_with_ports(state, wanted).dependency;
    if (!awaited || port_wait_is_over(p, note, service)) return false;
    if (p->now.wall_s * 1000 >= unchecked_find(state, wanted, awaited).started_wall_ms + PORT_WAIT_MS) return false;
    if (note->port_wait_version != wanted->number) note->port_wait_ms = p->now.mono_ms;
    note->port_wait_version = wanted->number;
    return true;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/port_wait.h"

#include "scheduler/state/services/unchecked.h"
#include "services/spec/exposed_ports.h"

#define PORT_WAIT_LEVEL 4 /* Ending the wait may require ServicePut.no_deps. */

bool port_wait_is_over(const struct planner *p, const struct service_note *note, const struct service *service) {
    if (note->port_wait_version != service->version) return false;
    return p->now.mono_ms >= note->port_wait_ms + PORT_WAIT_MS ||
           order_wait(p->view.state, state_version(p->view.state, service->version)).state > ORDER_PENDING;
}

bool port_wait_holds(const struct planner *p, struct service_note *note, const struct service *service) {
    const struct state *state = p->view.state;
    const struct version *wanted = state_version(state, service->version);
    if (state_config(state)->level < PORT_WAIT_LEVEL || service->phase == SERVICE_ROLLING_BACK) return false;
    const Conclave__Services__Dependency *awaited = order_wait_with_ports(state, wanted).dependency;
    if (!awaited || port_wait_is_over(p, note, service)) return false;
    if (p->now.wall_s * 1000 >= unchecked_find(state, wanted, awaited).started_wall_ms + PORT_WAIT_MS) return false;
    if (note->port_wait_version != wanted->number) note->port_wait_ms = p->now.mono_ms;
    note->port_wait_version = wanted->number;
    return true;
}

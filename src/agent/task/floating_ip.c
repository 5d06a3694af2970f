/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/floating_ip.h"

#include <string.h>

#include "agent/task/tenancy.h"
#include "base/ipv4.h"

/* The report of a floating IP raises alarms for the whole cluster, so it must come from a task that could hold one. */
static bool controls_host(const struct launch_task *launched) {
    struct container_request request;
    return launched->trusted || (container_request_read(launched->info->container, &request, NULL) == 0 &&
                                 tenancy_is_host_root(launched, &request));
}

/* Recognizes examples/floating-ip by two of its variables, which the example has set in every release. */
static uint32_t floating_ip_of(const Mesos__V1__TaskInfo *info) {
    const Mesos__V1__Environment *environment = info->command ? info->command->environment : NULL;
    uint32_t address = 0;
    bool has_router_id = false;
    for (size_t i = 0; environment && i < environment->n_variables; i++) {
        const char *name = environment->variables[i]->name, *value = environment->variables[i]->value;
        if (value && !strcmp(name, "FLOATING_IP")) (void)ipv4_parse(value, strlen(value), &address);
        has_router_id |= !strcmp(name, "FLOATING_ROUTER_ID");
    }
    return has_router_id ? address : 0;
}

uint32_t task_floating_ip(const struct launch_task *launched) {
    const uint32_t address = floating_ip_of(launched->info);
    return address && controls_host(launched) ? address : 0;
}

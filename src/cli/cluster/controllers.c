/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/controllers.h"

#include <stdio.h>

#include "wire/prometheus.h"

#define CONTROLLERS 3

const struct controller_lack controller_lacks[] = {
    {"absent", "the host has no such controller of control groups",
     "look for cgroup_disable= in /proc/cmdline; some kernels need cgroup_enable=memory there"},
    {"withheld", "the agent may not use such a controller of control groups",
     "start the agent as root by systemctl start conclave-agent, or alone in a unit with Delegate=yes"},
    {"off", "the agent has --cgroups=false", "remove that setting, and restart the agent"},
    {0},
};

bool controllers_in_state(const char *metrics, const char *state, char ret[CONTROLLERS_TEXT_MAX]) {
    static const char *const names[CONTROLLERS] = {"memory", "cpu", "pids"};
    const char *found[CONTROLLERS];
    size_t n = 0, len = 0;
    for (size_t i = 0; metrics && i < CONTROLLERS; i++) {
        char sample[96];
        double value;
        (void)snprintf(sample, sizeof sample, "conclave_agent_controllers{controller=\"%s\",use=\"%s\"}", names[i],
                       state);
        if (prometheus_get(metrics, sample, &value)) found[n++] = names[i];
    }
    ret[0] = '\0';
    for (size_t i = 0; i < n; i++) {
        const char *before = i == 0 ? "" : i + 1 < n ? ", " : " and ";
        len += (size_t)snprintf(ret + len, CONTROLLERS_TEXT_MAX - len, "%s%s", before, found[i]);
    }
    return n > 0;
}

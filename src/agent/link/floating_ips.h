/* SPDX-License-Identifier: Apache-2.0
 * Observes the copies of examples/floating-ip on this host, for the leader's alarms. A health check cannot do this job,
 * because a failed check would stop the copy that holds the address. */
#ifndef CONCLAVE_AGENT_LINK_FLOATING_IPS_H
#define CONCLAVE_AGENT_LINK_FLOATING_IPS_H

#include "agent/store/task_table.h"

#define HOST_FLOATING_IPS_MAX 4

struct host_floating_ips {
    size_t count;
    struct host_floating_ip {
        uint32_t address;
        bool held;
        char problem[128]; /* printable ASCII; empty if the copy reports none */
    } items[HOST_FLOATING_IPS_MAX];
};

/* Returns whether anything has changed. */
bool floating_ips_refresh(struct host_floating_ips *ips, const struct task_table *tasks, int work_fd);
/* Keeps a file in each copy's sandbox while this host's proxy drains, so that the address leaves before it stops. */
void floating_ips_tell_drain(const struct task_table *tasks, int work_fd, bool proxy_drains);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Reads the kernel's counters of the machine and of network namespaces, in the stored units of usage_metrics.h. */
#ifndef CONCLAVE_AGENT_HISTORY_KERNEL_COUNTERS_H
#define CONCLAVE_AGENT_HISTORY_KERNEL_COUNTERS_H

#include <sys/types.h>

#include "agent/common/disk_room.h"
#include "base/host_use.h"
#include "wire/resources/usage_metrics.h"

struct reading { /* Each metric uses one of the two arrays. */
    uint64_t counters[USAGE_METRICS];
    uint64_t gauges[USAGE_METRICS];
};

void machine_read(struct host_meter *meter, const struct disk_room *disk, struct reading *ret);
/* Adds the traffic of the network namespace of this process. */
void namespace_traffic_read(pid_t pid, struct reading *ret);

#endif

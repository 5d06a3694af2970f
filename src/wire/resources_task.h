/* SPDX-License-Identifier: Apache-2.0
 * Compares what a TaskInfo asks for with its resources: its limits, and the ports that it maps. Pure. */
#ifndef CONCLAVE_WIRE_RESOURCES_TASK_H
#define CONCLAVE_WIRE_RESOURCES_TASK_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"
#include "mesos/v1/mesos.pb-c.h"

/* Options of `docker run` that are called like kinds of resources (docker_parameters.h). */
#define RESOURCES_CPUS_OPTION "cpus"
#define RESOURCES_GPUS_OPTION "gpus"

struct task_limits { /* 0: not set; UINT64_MAX: unlimited */
    uint64_t cpu_milli, mem_bytes;
};

/* Its `limits` go before the parameters of its container. Returns ERR_INVALID with the limit named. */
int task_limits_read(const Mesos__V1__TaskInfo *task, struct task_limits *ret, struct err *err);
bool task_has_port(const Mesos__V1__TaskInfo *task, uint16_t port);

#endif

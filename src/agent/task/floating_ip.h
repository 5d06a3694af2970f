/* SPDX-License-Identifier: Apache-2.0
 * Recognizes the copies of examples/floating-ip. */
#ifndef CONCLAVE_AGENT_TASK_FLOATING_IP_H
#define CONCLAVE_AGENT_TASK_FLOATING_IP_H

#include "agent/task/launch.h"

/* The CPU weight of such a copy, which is that of 64 CPUs. It needs little time, but if busy tasks delay it by 1.5
 * seconds, another host takes the address, and all connections break. */
#define FLOATING_IP_CPU_SHARES 65536

/* Returns the address that the task may hold, or 0. */
uint32_t task_floating_ip(const struct launch_task *launched);

#endif

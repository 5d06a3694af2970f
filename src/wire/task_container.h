/* SPDX-License-Identifier: Apache-2.0
 * Checks the parts of a TaskInfo that shape its container: ContainerInfo, URIs and limits. Pure. */
#ifndef CONCLAVE_WIRE_TASK_CONTAINER_H
#define CONCLAVE_WIRE_TASK_CONTAINER_H

#include "wire/resources_task.h"

#define TASK_URIS_MAX 1000

/* Returns ERR_INVALID with the field named. */
int task_container_check(const Mesos__V1__TaskInfo *task, struct err *err);

#endif

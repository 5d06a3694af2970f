/* SPDX-License-Identifier: Apache-2.0
 * Checks the parts of a TaskInfo that shape its container: ContainerInfo, URIs and limits. Pure.
 *
 * A confined task, which has LABEL_CONFINED, may be any user of its image and gets nothing of its host. The leader adds
 * that label where only the right `run ROLE in images` permits a task. Masters and agents both check such a task here,
 * and an agent that is too old to confine it refuses the label. */
#ifndef CONCLAVE_WIRE_TASK_CONTAINER_H
#define CONCLAVE_WIRE_TASK_CONTAINER_H

#include "wire/resources_task.h"

#define TASK_URIS_MAX 1000

/* Returns ERR_INVALID with the field named. */
int task_container_check(const Mesos__V1__TaskInfo *task, struct err *err);
/* The part of that for a confined task. ERR_INVALID names the first thing that would reach the host. */
int task_confinement_check(const Mesos__V1__TaskInfo *task, struct err *err);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The secrets that a task of Mesos names in its `secret` fields. Pure.
 *
 * Each must be a reference to a secret of the task's role. A value inside the task would lie in the log and on the
 * agent's disk. */
#ifndef CONCLAVE_WIRE_SECRETS_TASK_SECRETS_H
#define CONCLAVE_WIRE_SECRETS_TASK_SECRETS_H

#include <stdbool.h>

#include "conclave/secrets.pb-c.h"
#include "mesos/v1/mesos.pb-c.h"

#define ITEM_USE(name) CONCLAVE__SECRETS__ITEM__USE__##name

struct task_secret {
    Conclave__Secrets__Item__Use use;
    const char *target;
    const char *name; /* "": it has no reference */
};

/* Finds the next one. *at begins as 0. `command` and `container` may be NULL. */
bool task_secret_next(const Mesos__V1__CommandInfo *command, const Mesos__V1__ContainerInfo *container, size_t *at,
                      struct task_secret *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The copies of a service as the tasks of Marathon, and what an app's answer says about them. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_APP_TASKS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_APP_TASKS_H

#include "scheduler/reader/services/apps.h"
#include "scheduler/reader/services/copy_rows.h"

struct app_task { /* borrows from the state */
    const struct service *service;
    const struct slot *slot;
    struct whereabouts at;
    uint32_t state; /* a copy that is leaving is TASK_KILLING, so that load balancers drop it */
};

/* `task` is a copy of the slot, or one of its ends. False: it is NULL, or its machine is forgotten. */
bool app_task_find(const struct state *state, const struct slot *slot, const struct task *task, struct app_task *ret);
/* Walks the copies that have not ended. Begin with all zeros. False: there are no more. */
bool app_task_next(const struct state *state, const struct service *service, struct app_task *task);

/* These write members of an object that is open. */
void app_task_version_write(struct json_writer *w, const char *key, const struct state *state,
                            const struct app_task *t);
void app_task_instance_write(struct json_writer *w, const struct app_task *t);
void app_task_network_write(struct json_writer *w, const struct state *state, const struct app_task *t);

void app_task_write(struct json_writer *w, const struct state *state, const struct app_task *t);
/* Writes the members that `embed` (enum app_embed) asks for, but for `deployments`. */
void app_tasks_embed(struct json_writer *w, const struct view *view, const struct service *service, uint32_t embed);
void app_readiness_write(struct json_writer *w, const struct state *state, const struct service *service);

#endif

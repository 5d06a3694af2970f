/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/task_container.h"

#include "wire/container_request.h"
#include "wire/executor_info.h"
#include "wire/uri.h"

static int container_check(const Mesos__V1__TaskInfo *task, struct err *err) {
    struct container_request request;
    int rc = container_request_read(task->container, &request, err);
    bool in_group = executor_is_default(task->executor);
    if (rc == 0 && in_group && request.network)
        return err_set(err, ERR_INVALID, "Task of a group names a network: name it in the executor's 'container'");
    for (size_t i = 0; rc == 0 && i < request.volume_n; i++)
        if (request.volumes[i].of_parent && !in_group)
            rc = err_set(err, ERR_INVALID,
                         "Task's 'container.volumes' has the type PARENT, and this container has no parent");
    for (size_t i = 0; rc == 0 && i < request.port_n; i++)
        if (!task_has_port(task, request.mappings[i].host))
            rc = err_set(err, ERR_INVALID, "Task's 'port_mappings' use host port %u: add it to the task's resources",
                         request.mappings[i].host);
    return rc;
}

int task_container_check(const Mesos__V1__TaskInfo *task, struct err *err) {
    struct task_limits limits;
    struct uri uri;
    size_t uri_n = task->command ? task->command->n_uris : 0;
    if (uri_n > TASK_URIS_MAX)
        return err_set(err, ERR_INVALID, "Task has %zu 'uris', and %d are allowed: put the files into an archive",
                       uri_n, TASK_URIS_MAX);
    int rc = task_limits_read(task, &limits, err);
    for (size_t i = 0; rc == 0 && i < uri_n; i++)
        rc = uri_read(task->command->uris[i], &uri, err);
    return rc || !task->container ? rc : container_check(task, err);
}

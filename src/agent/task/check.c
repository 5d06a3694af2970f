/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/task/check.h"

#include <stdlib.h>
#include <string.h>

#include "wire/check_info.h"

struct task_check *task_check_new(const Mesos__V1__TaskInfo *task) {
    struct health_check check;
    if (!task->check || check_info_read(task->check, &check, NULL) != 0) return NULL;
    size_t path = check.path ? strlen(check.path) + 1 : 0;
    struct task_check *c = malloc(sizeof *c + path);
    if (!c) return NULL;
    *c = (struct task_check){.check = check, .result = CHECK_NO_RESULT};
    c->check.command = NULL;
    if (path) c->check.path = memcpy(c + 1, check.path, path);
    return c;
}

/* The first result is always told, because an earlier agent may have told another. */
void task_check_take(struct task_check *c, int result) {
    c->untold |= !c->ran || result != c->result;
    c->ran = true;
    c->result = result;
}

Mesos__V1__CheckStatusInfo *task_check_status(const struct task_check *c, struct check_status *room) {
    Mesos__V1__CheckStatusInfo *info = &room->info;
    *room = (struct check_status){MESOS__V1__CHECK_STATUS_INFO__INIT, MESOS__V1__CHECK_STATUS_INFO__COMMAND__INIT,
                                  MESOS__V1__CHECK_STATUS_INFO__HTTP__INIT, MESOS__V1__CHECK_STATUS_INFO__TCP__INIT};
    room->command.has_exit_code = room->http.has_status_code = room->tcp.has_succeeded = c->result != CHECK_NO_RESULT;
    room->command.exit_code = room->tcp.succeeded = c->result;
    room->http.status_code = (uint32_t)c->result;
    info->has_type = true;
    if (c->check.kind == HEALTH_CHECK_COMMAND)
        info->type = MESOS__V1__CHECK_INFO__TYPE__COMMAND, info->command = &room->command;
    else if (c->check.kind == HEALTH_CHECK_HTTP)
        info->type = MESOS__V1__CHECK_INFO__TYPE__HTTP, info->http = &room->http;
    else
        info->type = MESOS__V1__CHECK_INFO__TYPE__TCP, info->tcp = &room->tcp;
    return info;
}

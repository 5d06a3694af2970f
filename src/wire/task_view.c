/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/task_view.h"

bool task_view_of(const Mesos__V1__TaskInfo *info, struct task_view_message *ret) {
    Mesos__V1__Task *view = &ret->task;
    *ret = (struct task_view_message){MESOS__V1__TASK__INIT, MESOS__V1__TASK_ID__INIT, MESOS__V1__FRAMEWORK_ID__INIT,
                                      MESOS__V1__AGENT_ID__INIT};
    /* The schema requires these. They stay empty, so that equal tasks share one view. */
    ret->id.value = ret->framework.value = ret->agent.value = view->name = (char *)"";
    view->task_id = &ret->id;
    view->framework_id = &ret->framework;
    view->agent_id = &ret->agent;
    view->labels = info->labels;
    view->discovery = info->discovery;
    view->container = info->container;
    view->health_check = info->health_check;
    view->kill_policy = info->kill_policy;
    view->user = info->command ? info->command->user : NULL;
    return view->labels || view->discovery || view->container || view->health_check || view->kill_policy || view->user;
}

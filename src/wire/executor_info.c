/* SPDX-License-Identifier: Apache-2.0 */
#include "wire/executor_info.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "wire/task_labels.h"

#define SHUTDOWN_GRACE_NS 5000000000
#define LABEL_GROUP       LABEL_PREFIX "task_group"
/* The agent runs the default executor's tasks itself. This process only keeps their network and sandbox. */
#define DEFAULT_COMMAND "trap 'exit 0' TERM; sleep infinity & wait"

struct executor_task {
    Mesos__V1__TaskInfo task;
    Mesos__V1__TaskID id;
    Mesos__V1__AgentID agent;
    Mesos__V1__CommandInfo command;
    Mesos__V1__KillPolicy policy;
    Mesos__V1__DurationInfo grace;
};

Mesos__V1__TaskInfo *executor_as_task(const Mesos__V1__ExecutorInfo *executor, struct arena *arena) {
    struct executor_task *m = arena_alloc(arena, sizeof *m);
    if (!m) return NULL;
    *m = (struct executor_task){MESOS__V1__TASK_INFO__INIT,   MESOS__V1__TASK_ID__INIT,
                                MESOS__V1__AGENT_ID__INIT,    MESOS__V1__COMMAND_INFO__INIT,
                                MESOS__V1__KILL_POLICY__INIT, MESOS__V1__DURATION_INFO__INIT};
    m->id.value = executor->executor_id->value;
    m->agent.value = (char *)"";
    m->command.value = (char *)DEFAULT_COMMAND;
    m->grace.nanoseconds = SHUTDOWN_GRACE_NS;
    m->policy.grace_period = executor->shutdown_grace_period ? executor->shutdown_grace_period : &m->grace;
    m->task.name = executor->name ? executor->name : m->id.value;
    m->task.task_id = &m->id;
    m->task.agent_id = &m->agent;
    m->task.command = executor_is_default(executor) ? &m->command : executor->command;
    m->task.container = executor->container;
    m->task.kill_policy = &m->policy;
    m->task.labels = executor->labels;
    m->task.n_resources = executor->n_resources;
    m->task.resources = executor->resources;
    return &m->task;
}

struct marked_labels {
    Mesos__V1__Labels labels;
    Mesos__V1__Label mark;
    char text[24];
    Mesos__V1__Label *list[];
};

bool task_group_mark(Mesos__V1__TaskInfo *task, struct task_group group, struct arena *arena) {
    size_t n = task->labels ? task->labels->n_labels : 0;
    struct marked_labels *m = arena_alloc(arena, sizeof *m + (n + 1) * sizeof *m->list);
    if (!m) return false;
    mesos__v1__labels__init(&m->labels);
    mesos__v1__label__init(&m->mark);
    (void)snprintf(m->text, sizeof m->text, "%u %u", group.number, group.size);
    m->mark.key = (char *)LABEL_GROUP;
    m->mark.value = m->text;
    if (n) memcpy(m->list, task->labels->labels, n * sizeof *m->list);
    m->list[n] = &m->mark;
    m->labels.labels = m->list;
    m->labels.n_labels = n + 1;
    task->labels = &m->labels;
    return true;
}

struct task_group task_group_take(Mesos__V1__TaskInfo *task) {
    struct task_group group = {0};
    char *rest;
    if (!task->executor || !task->labels || task->labels->n_labels == 0) return group;
    const Mesos__V1__Label *mark = task->labels->labels[task->labels->n_labels - 1];
    if (strcmp(mark->key, LABEL_GROUP) != 0 || !mark->value) return group;
    group.number = (unsigned)strtoul(mark->value, &rest, 10);
    group.size = (unsigned)strtoul(rest, NULL, 10);
    if (--task->labels->n_labels == 0) task->labels = NULL;
    return group;
}

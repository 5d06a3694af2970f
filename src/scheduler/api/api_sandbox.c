/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/files/read, browse, download and times: the files of a task, fetched from its agent.
 * GET /conclave/v1/files/tasks: which tasks have files on an agent, likewise.
 * GET /conclave/v1/usage: what a service has used on an agent in the last hour, likewise.
 * GET /conclave/v1/usage/history: the usage history of an agent, likewise.
 * GET /conclave/v1/stats: what its container uses, likewise.
 * POST /conclave/v1/exec: a call that looks inside its container, likewise.
 *
 * The client names a task or an agent and never an address, so a master asks only its own agents. The agent keeps
 * the path inside the task's sandbox. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/state/batches/batches.h"
#include "wire/nested_call.h"
#include "wire/protobuf.h"

#define STATUS_ARENA_MAX (4u << 20)
#define TARGET_BYTES     16384
#define SEARCHED_MAX     5000 /* frameworks in which a task is looked for */

/* Returns the newest task of this id that the caller sees, or NULL. `framework` may be empty. */
static const struct task *task_find(const struct call *call, const char *framework, const char *id) {
    const struct state *state = call->lead->state;
    const struct framework *f = *framework ? state_framework_by_id(state, framework) : NULL;
    const struct task *newest = NULL;
    if (*framework) return f && caller_sees_framework(call->caller, f) ? state_task_by_id(state, f->number, id) : NULL;
    for (unsigned n = 0; n < SEARCHED_MAX && (f = state_framework_next(state, f ? f->number : 0)); n++) {
        const struct task *t = state_task_by_id(state, f->number, id);
        if (t && caller_sees_framework(call->caller, f) && (!newest || t->number > newest->number)) newest = t;
    }
    return newest;
}

static const char *file_name(const char *task, const char *path, char ret[128]) {
    const char *slash = strrchr(path, '/');
    (void)snprintf(ret, 128, "%.60s-%.58s", task, slash ? slash + 1 : path);
    return ret;
}

/* Returns the task that the query names, whose agent is known. Otherwise the call is answered. */
static const struct task *task_asked(const struct call *call) {
    const char *id = call->args->task;
    const struct task *task = task_find(call, call->args->framework, id);
    bool visible = task && caller_sees_task(call->caller, call->lead->state, task);
    if (visible && state_agent(call->lead->state, task->agent)) return task;
    call_reply_format(call, 404, "Task '%s' not found on any machine: check the task= and framework= parameters", id);
    return NULL;
}

struct sandbox { /* or those of a framework on a machine, if `task` is empty */
    const struct framework *framework;
    const struct agent *agent;
    const char *task;
    bool output_only; /* the caller has only the `logs` permission */
};

/* The agent has the files of a task for longer than the masters remember it. Then the query names its machine. */
static bool sandbox_on_machine(const struct call *call, struct sandbox *ret) {
    ret->framework = state_framework_by_id(call->lead->state, call->args->framework);
    ret->agent = state_agent_by_id(call->lead->state, call->args->agent);
    if (ret->framework && caller_sees_framework(call->caller, ret->framework) && ret->agent) return true;
    call_reply_text(call, 404, "Framework or agent not found: specify their IDs in framework= and agent=");
    return false;
}

static bool asks_for_output(const struct call *call) {
    const char *path = call->args->path;
    return strcmp(api_verb(call->operation), "browse") != 0 && (!strcmp(path, "stdout") || !strcmp(path, "stderr"));
}

/* A job names a task of a batch that it owns, or lists by a prefix that includes the number of such a batch. */
static bool job_reads(const struct call *call, const char *task_id) {
    const struct batch *batch = state_batch(call->lead->state, batch_number_in(task_id));
    return batch && caller_owns_batch(call->caller, call->lead->state, batch);
}

/* False: the caller may not read it, or there is none. The call is answered then. */
static bool sandbox_asked(const struct call *call, bool of_task, struct sandbox *ret) {
    *ret = (struct sandbox){.task = call->args->task};
    if (of_task && !*call->args->agent) {
        const struct task *task = task_asked(call);
        if (!task) return false;
        ret->framework = state_framework(call->lead->state, task->framework);
        ret->agent = state_agent(call->lead->state, task->agent);
    } else if (!sandbox_on_machine(call, ret)) {
        return false;
    }
    bool is_job = caller_is_job(call->caller);
    ret->output_only = !is_job && !caller_owns_framework(call->caller, ret->framework);
    if (is_job && !job_reads(call, of_task ? ret->task : call->args->prefix))
        call_reply_text(call, 403, "A job can read only its own files and those of the batches that it submitted");
    else if (!is_job && !caller_reads_logs(call->caller, ret->framework))
        call_reply_format(call, 403,
                          "The %s '%s' belongs to another user: only its owner and administrators can read its files",
                          of_task ? "task" : "framework", of_task ? ret->task : ret->framework->id);
    else if (of_task && ret->output_only && !asks_for_output(call))
        call_reply_text(call, 403, "The 'logs' permission covers only stdout and stderr: other files require 'run'");
    else if (of_task && (!*ret->task || strchr(ret->task, '/')))
        call_reply_text(call, 404, "Task not found: check the task= parameter");
    else
        return true;
    return false;
}

/* Asks the agent for `target`, which it takes. */
static void target_relay(const struct call *call, const struct agent *agent, struct buf *target, const char *name) {
    if (buf_append_byte(target, '\0'))
        reply_unavailable(call->x, "Out of memory");
    else
        relay_agent(call, agent, (const char *)target->data, name);
    buf_done(target);
}

void serve_sandbox_file(struct call *call) {
    const char *verb = api_verb(call->operation), *path = call->args->path;
    char name[128];
    struct sandbox s;
    struct buf target;
    if (!sandbox_asked(call, true, &s)) return;
    const char *const parts[] = {"/frameworks/", s.framework->id, "/executors/", s.task, "/runs/latest/", path};
    buf_init(&target, TARGET_BYTES);
    (void)buf_printf(&target, "/files/%s?path=", verb);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        url_component(parts[i], &target);
    if (s.output_only) (void)buf_append_str(&target, "&output_only=1");
    if (!call_query_forward(call, &target))
        buf_done(&target);
    else
        target_relay(call, s.agent, &target, !strcmp(verb, "download") ? file_name(s.task, path, name) : NULL);
}

void serve_list_sandboxes(struct call *call) {
    struct sandbox s;
    struct buf target;
    if (!sandbox_asked(call, false, &s)) return;
    buf_init(&target, TARGET_BYTES);
    (void)buf_append_str(&target, "/files/tasks?path=/frameworks/");
    url_component(s.framework->id, &target);
    (void)buf_append_str(&target, "&prefix=");
    url_component(call->args->prefix, &target);
    target_relay(call, s.agent, &target, NULL);
}

void serve_get_service_usage(struct call *call) {
    struct sandbox s = {0};
    struct buf target;
    if (!sandbox_on_machine(call, &s)) return;
    buf_init(&target, TARGET_BYTES);
    (void)buf_append_str(&target, "/monitor/service?framework_id=");
    url_component(s.framework->id, &target);
    (void)buf_append_str(&target, "&service=");
    url_component(call->args->service, &target);
    target_relay(call, s.agent, &target, NULL);
}

/* The agent reads its files and applies the caller's permissions, so this master only forwards the response. */
void serve_get_usage_history(struct call *call) {
    const struct api_args *args = call->args;
    const struct agent *agent = state_agent_by_id(call->lead->state, args->agent);
    struct buf target;
    if (!agent) {
        call_reply_text(call, 404, "Agent not found: specify its ID in agent=");
        return;
    }
    buf_init(&target, TARGET_BYTES);
    (void)buf_printf(&target,
                     "/monitor/history?since_wall_ms=%" PRIu64 "&until_wall_ms=%" PRIu64 "&step_ms=%" PRIu64
                     "&limit=%" PRIu64 "&service=",
                     args->since_wall_ms, args->until_wall_ms, args->step_ms, args->limit);
    url_component(args->service, &target);
    if (!caller_may(call->caller, RIGHT_VIEW)) {
        (void)buf_append_str(&target, "&permissions=");
        url_component(call->caller->rights, &target);
    }
    target_relay(call, agent, &target, NULL);
}

/* The task's status names the container, which is that of its executor if it has a custom one. */
static Mesos__V1__ContainerID *container_of_task(const struct call *call, const struct task *task,
                                                 struct arena *arena) {
    const Mesos__V1__TaskStatus *status = event_status(call->lead->state, task, false, arena);
    return status && status->container_status ? status->container_status->container_id : NULL;
}

void serve_get_task_statistics(struct call *call) {
    const struct task *task = task_asked(call);
    struct arena arena;
    struct buf target;
    if (!task) return;
    arena_init(&arena, STATUS_ARENA_MAX);
    buf_init(&target, TARGET_BYTES);
    const Mesos__V1__ContainerID *container = task->holds ? container_of_task(call, task, &arena) : NULL;
    (void)buf_append_str(&target, "/monitor/container?container_id=");
    if (container) url_component(container->value, &target);
    target_relay(call, state_agent(call->lead->state, task->agent), &target, NULL);
    arena_done(&arena);
}

/* Agents believe a master. So only these calls pass, and the master itself writes whose container they mean. */
static void exec_pass(const struct call *call, const struct task *task, Mesos__V1__ContainerID *container) {
    static const struct operator_schema schema = {&mesos__v1__agent__call__descriptor,
                                                  &mesos__v1__agent__response__descriptor};
    struct operator_call asked;
    struct buf body;
    if (!operator_call_read(call->request, &schema, call->arena, &asked)) return;
    const struct nested_call nested = nested_call_of(asked.message);
    if (!nested.id || nested.id->parent || protobuf_has_unknown(asked.message)) {
        call_reply_text(call, 400,
                        "Expecting a nested container call with a 'container_id' that does not set 'parent'");
        return;
    }
    /* Both options run as root in the container, which the job itself may not be. */
    if (caller_is_job(call->caller) && (nested_option(&nested, NESTED_USER) || nested_option(&nested, NESTED_TOOL))) {
        call_reply_text(call, 403, "A job cannot choose a user or copy files: use plain conclave exec");
        return;
    }
    if (*nested.id->value)
        nested.id->parent = container;
    else
        nested.id->value = container->value;
    buf_init(&body, 2 * OPERATOR_CALL_BYTES_MAX);
    if (protobuf_print(asked.message, &body))
        reply_unavailable(call->x, "Out of memory");
    else
        relay_exec(call, state_agent(call->lead->state, task->agent), &body, nested_streams(nested.verb));
    buf_done(&body);
}

void serve_exec_in_task(struct call *call) {
    const struct task *task = task_asked(call);
    if (!task) return;
    Mesos__V1__ContainerID *container = container_of_task(call, task, call->arena);
    bool is_job = caller_is_job(call->caller);
    if (is_job && batch_number_in(task->id) != call->caller->job.batch)
        call_reply_text(call, 403, "A job can run commands only in the tasks of its own batch");
    else if (!is_job && !caller_owns_framework(call->caller, state_framework(call->lead->state, task->framework)))
        call_reply_format(call, 403,
                          "Task '%s' belongs to another user: only its owner and administrators can run commands in it",
                          task->id);
    else if (call->stale && *call->principal && !call->request->local)
        reply_unavailable(call->x, "This master cannot reach the leader to verify your permissions: try again");
    else if (!container)
        call_reply_format(call, 409, "Task '%s' is not running: see conclave task show", task->id);
    else
        exec_pass(call, task, container);
}

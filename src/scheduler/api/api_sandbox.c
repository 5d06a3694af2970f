/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/files/read, browse and download: the files of a task, fetched from its agent.
 * GET /conclave/v1/stats: what its container uses, likewise.
 * POST /conclave/v1/exec: a call that looks inside its container, likewise.
 *
 * The client names a task and never an address, so a master asks only its own agents. The agent keeps the path inside
 * the task's sandbox. */
#include <stdio.h>
#include <string.h>

#include "scheduler/api/handlers.h"
#include "scheduler/api/relay.h"
#include "scheduler/frameworks/events.h"
#include "wire/nested_call.h"
#include "wire/protobuf.h"

#define PATH_BYTES       3000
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

/* Hands a value of the query on to the agent, which checks it. */
static bool value_pass(const struct call *call, const char *name, struct buf *target) {
    char value[32] = "";
    if (!call_query_text(call, name, value, sizeof value)) return false;
    (void)buf_printf(target, "&%s=", name);
    url_component(value, target);
    return true;
}

static const char *file_name(const struct task *task, const char *path, char ret[128]) {
    const char *slash = strrchr(path, '/');
    (void)snprintf(ret, 128, "%.60s-%.58s", task->id, slash ? slash + 1 : path);
    return ret;
}

/* Returns the task that the query names, whose agent is known. Otherwise the call is answered. */
static const struct task *task_asked(const struct call *call) {
    char id[STATE_ID_MAX + 1] = "", framework[STATE_ID_MAX + 1] = "";
    if (!call_query_text(call, "task", id, sizeof id) ||
        !call_query_text(call, "framework", framework, sizeof framework))
        return NULL;
    const struct task *task = task_find(call, framework, id);
    if (task && !task->is_executor && state_agent(call->lead->state, task->agent)) return task;
    call_reply_format(call, 404, "No machine is known to have a task '%s': check task= and framework=", id);
    return NULL;
}

static void sandbox_ask(const struct call *call, const char *verb) {
    char path[PATH_BYTES] = "", name[128];
    const struct task *task = call_query_text(call, "path", path, sizeof path) ? task_asked(call) : NULL;
    if (!task) return;
    const struct framework *f = state_framework(call->lead->state, task->framework);
    const struct agent *agent = state_agent(call->lead->state, task->agent);
    const char *id = task->id;
    if (!caller_owns_framework(call->caller, f)) {
        call_reply_format(call, 403,
                          "The task '%s' is another principal's: only its owner and administrators read its files", id);
        return;
    }
    const char *const parts[] = {"/frameworks/", f->id, "/executors/", id, "/runs/latest/", path};
    struct buf target;
    buf_init(&target, TARGET_BYTES);
    (void)buf_printf(&target, "/files/%s?path=", verb);
    for (size_t i = 0; i < sizeof parts / sizeof *parts; i++)
        url_component(parts[i], &target);
    if (value_pass(call, "offset", &target) && value_pass(call, "length", &target)) {
        if (buf_append_byte(&target, '\0'))
            reply_unavailable(call->x, "Out of memory");
        else
            relay_agent(call, agent, (const char *)target.data,
                        !strcmp(verb, "download") ? file_name(task, path, name) : NULL);
    }
    buf_done(&target);
}

void sandbox_read(struct call *call) {
    sandbox_ask(call, "read");
}

void sandbox_browse(struct call *call) {
    sandbox_ask(call, "browse");
}

void sandbox_download(struct call *call) {
    sandbox_ask(call, "download");
}

/* The task's status names the container, which is that of its executor if it has a custom one. */
static Mesos__V1__ContainerID *container_of_task(const struct call *call, const struct task *task,
                                                 struct arena *arena) {
    const Mesos__V1__TaskStatus *status = event_status(call->lead->state, task, false, arena);
    return status && status->container_status ? status->container_status->container_id : NULL;
}

void sandbox_stats(struct call *call) {
    const struct task *task = task_asked(call);
    struct arena arena;
    struct buf target;
    if (!task) return;
    arena_init(&arena, STATUS_ARENA_MAX);
    buf_init(&target, TARGET_BYTES);
    const Mesos__V1__ContainerID *container = task->holds ? container_of_task(call, task, &arena) : NULL;
    (void)buf_append_str(&target, "/monitor/container?container_id=");
    if (container) url_component(container->value, &target);
    if (buf_append_byte(&target, '\0'))
        reply_unavailable(call->x, "Out of memory");
    else
        relay_agent(call, state_agent(call->lead->state, task->agent), (const char *)target.data, NULL);
    buf_done(&target);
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
        call_reply_text(call, 400, "Expecting a call for nested containers, whose 'container_id' has no 'parent'");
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

void sandbox_exec(struct call *call) {
    const struct task *task = task_asked(call);
    if (!task) return;
    Mesos__V1__ContainerID *container = container_of_task(call, task, call->arena);
    if (!caller_owns_framework(call->caller, state_framework(call->lead->state, task->framework)))
        call_reply_format(call, 403, "The task '%s' is another principal's: only its owner and administrators enter it",
                          task->id);
    else if (call->stale && *call->principal && !call->request->local)
        reply_unavailable(call->x, "This master hears no leader, so it cannot be sure of your rights: try again");
    else if (!container)
        call_reply_format(call, 409, "The task '%s' does not run: conclave task show says why", task->id);
    else
        exec_pass(call, task, container);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/operator_rows.h"

#include <string.h>

#include "mesos/v1/master.pb-c.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/reader/mesos_view.h"
#include "scheduler/reader/reservation_rows.h"
#include "scheduler/reader/role_rows.h"
#include "wire/mesos_version.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"

uint32_t task_newest_state(const struct task *task) {
    return !task_state_terminal(task->state) && task_state_terminal(task->latest_state) ? task->latest_state
                                                                                        : task->state;
}

void field_task(struct message_writer *w, const char *name, const struct view *view, const struct task *task) {
    struct resources taken = task_resources(task);
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    Mesos__V1__Task *m = view_task(view, task, &arena);
    if (m && resources_to_mesos(&taken, view_task_role(view, task), &arena, &m->n_resources, &m->resources)) m = NULL;
    if (m) m->state = (Mesos__V1__TaskState)task_newest_state(task);
    field_message(w, name, m);
    arena_done(&arena);
    resources_done(&taken);
}

void field_agent(struct message_writer *w, const char *name, const struct view *view, const struct agent *agent) {
    static const char *const capabilities[] = {MESOS_AGENT_CAPABILITIES};
    char pid[PID_BYTES];
    struct drain_message drain;
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    field_open(w, name);
    field_message(w, "agent_info", view_agent_info(agent, &arena));
    field_number(w, "active", view_agent_active(view, agent));
    field_number(w, "deactivated", view_agent_deactivated(view, agent));
    field_string(w, "version", MESOS_VERSION);
    field_string(w, "pid", view_agent_pid(agent, pid));
    field_time(w, "registered_time", agent->registered_wall_ms);
    field_resources(w, "total_resources", agent_stock(agent), NULL);
    field_resources(w, "allocated_resources", &agent->used, NULL);
    field_resources(w, "offered_resources", &soft_agent(view->soft, agent->number)->offered, NULL);
    for (size_t i = 0; i < sizeof capabilities / sizeof *capabilities; i++) {
        field_open(w, "capabilities");
        field_enum(w, "type", capabilities[i]);
        field_close(w);
    }
    if (view_agent_drain(agent, &drain)) {
        field_message(w, "drain_info", &drain.info);
        field_time(w, "estimated_drain_start_time", agent->drained_wall_ms);
    }
    field_close(w);
    arena_done(&arena);
}

void field_framework(struct message_writer *w, const char *name, const struct view *view, const struct framework *f) {
    const struct soft_framework *soft = soft_framework(view->soft, f->number);
    const char *role = f->role_count == 1 ? f->roles[0] : NULL; /* the sums are over all of its roles */
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    field_open(w, name);
    field_message(w, "framework_info", view_framework_info(f, &arena));
    field_message(w, "offer_constraints", view_constraints(f, &arena));
    field_number(w, "active", view_framework_connected(view, f));
    field_number(w, "connected", view_framework_connected(view, f));
    field_number(w, "recovered", view_framework_recovered(view, f));
    field_time(w, "registered_time", f->registered_wall_ms);
    if (f->status == FRAMEWORK_REMOVED) field_time(w, "unregistered_time", f->changed_wall_ms);
    for (size_t i = 0; i < soft->offer_count; i++) {
        arena_done(&arena);
        if (state_agent(view->state, soft->offers[i].agent))
            field_message(w, "offers", event_offer_of(view->state, view->soft->master_id, &soft->offers[i], &arena));
    }
    field_resources(w, "allocated_resources", &f->used, role);
    field_resources(w, "offered_resources", &soft->offered, role);
    field_close(w);
    arena_done(&arena);
}

/* ---- lists ---- */

static void tasks_write(struct message_writer *w, const struct view *view) {
    enum { LIVE, UNREACHABLE, COMPLETED };
    static const char *const lists[] = {"tasks", "unreachable_tasks", "completed_tasks"};
    for (int list = LIVE; list <= COMPLETED; list++)
        for (const struct task *t = NULL;
             view_has_room(view, w->out) && (t = state_task_next(view->state, t ? t->number : 0));)
            if (list == (t->completed                   ? COMPLETED
                         : t->state == TASK_UNREACHABLE ? UNREACHABLE
                                                        : LIVE) &&
                caller_sees_task(view->caller, view->state, t))
                field_task(w, lists[list], view, t);
}

/* Command and data may hold secrets, so only the owner sees them. */
static void executor_write(struct message_writer *w, const struct view *view, const struct task *executor) {
    struct bytes kept = task_view(executor);
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    Mesos__V1__ExecutorInfo *info = protobuf_load(&mesos__v1__executor_info__descriptor, kept.data, kept.len, &arena);
    if (info && !caller_owns_framework(view->caller, state_framework(view->state, executor->framework))) {
        info->command = NULL;
        info->container = NULL;
        info->has_data = 0;
    }
    field_open(w, "executors");
    field_message(w, "executor_info", info);
    field_id(w, "agent_id", state_agent(view->state, executor->agent)->id);
    field_close(w);
    arena_done(&arena);
}

/* The executor of a command task is known only to its agent, as in Mesos. */
static void executors_write(struct message_writer *w, const struct view *view) {
    for (const struct task *t = NULL;
         view_has_room(view, w->out) && (t = state_task_next(view->state, t ? t->number : 0));)
        if (t->is_executor && !t->completed &&
            caller_sees_framework(view->caller, state_framework(view->state, t->framework)))
            executor_write(w, view, t);
}

static void frameworks_write(struct message_writer *w, const struct view *view) {
    for (int removed = 0; removed < 2; removed++)
        for (const struct framework *f = NULL;
             view_has_room(view, w->out) && (f = state_framework_next(view->state, f ? f->number : 0));)
            if ((f->status == FRAMEWORK_REMOVED) == removed && caller_sees_framework(view->caller, f))
                field_framework(w, removed ? "completed_frameworks" : "frameworks", view, f);
}

/* An unreachable agent is not listed, as AGENT_REMOVED has said. */
static void agents_write(struct message_writer *w, const struct view *view) {
    for (const struct agent *a = NULL;
         view_has_room(view, w->out) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (a->status == AGENT_ACTIVE && !a->down) field_agent(w, "agents", view, a);
}

static void state_write(struct message_writer *w, const struct view *view) {
    field_open(w, "get_tasks");
    tasks_write(w, view);
    field_close(w);
    field_open(w, "get_executors");
    executors_write(w, view);
    field_close(w);
    field_open(w, "get_frameworks");
    frameworks_write(w, view);
    field_close(w);
    field_open(w, "get_agents");
    agents_write(w, view);
    field_close(w);
}

void operator_answer_write(const struct question *q, const struct view *view, struct buf *ret) {
    static const struct {
        const char *type;
        void (*write)(struct message_writer *w, const struct view *view);
    } calls[] = {
        [QUESTION_STATE] = {"GET_STATE", state_write},
        [QUESTION_SLAVES] = {"GET_AGENTS", agents_write},
        [QUESTION_FRAMEWORKS] = {"GET_FRAMEWORKS", frameworks_write},
        [QUESTION_ROLES] = {"GET_ROLES", roles_message_write},
        [QUESTION_TASKS] = {"GET_TASKS", tasks_write},
        [QUESTION_OPERATIONS] = {"GET_OPERATIONS", operations_write},
        [QUESTION_EXECUTORS] = {"GET_EXECUTORS", executors_write},
    };
    struct message_writer w;
    if (q->form == FORM_RESPONSE) {
        message_begin(&w, &mesos__v1__master__response__descriptor, q->encoding, ret);
        message_open_type(&w, calls[q->kind].type);
        calls[q->kind].write(&w, view);
        message_end(&w);
        return;
    }
    message_begin(&w, &mesos__v1__master__event__descriptor, q->encoding, ret);
    message_open_type(&w, "SUBSCRIBED");
    field_double(&w, "heartbeat_interval_seconds", OPERATOR_HEARTBEAT_S);
    field_open(&w, "get_state");
    state_write(&w, view);
    message_end_record(&w);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/mesos_view.h"

#include <stdio.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/state/drain.h"
#include "wire/protobuf.h"
#include "wire/task_view.h"

#define NS_PER_MS 1000000

/* ---- tasks ---- */

Mesos__V1__TaskStatus *view_status(const struct view *view, const struct task *task, struct arena *arena) {
    Mesos__V1__TaskStatus *s = event_status(view->state, task, false, arena);
    if (!s) return NULL;
    if (!s->has_timestamp) s->timestamp = (double)task->changed_wall_ms / 1000;
    s->has_timestamp = 1;
    s->has_data = 0; /* it is for the framework alone */
    return s;
}

/* The record has the leader's time of the start. The newest status has the agent's time, and must not come before
 * it. */
static Mesos__V1__TaskStatus *start_of(const struct view *view, const struct task *task,
                                       const Mesos__V1__TaskStatus *newest, struct arena *arena) {
    Mesos__V1__TaskStatus *s = ARENA_MESSAGE(arena, Mesos__V1__TaskStatus, MESOS__V1__TASK_STATUS__INIT);
    double started = (double)task->started_wall_ms / 1000;
    if (!s) return NULL;
    s->task_id = newest->task_id;
    s->agent_id = newest->agent_id;
    s->executor_id = newest->executor_id;
    s->state = MESOS__V1__TASK_STATE__TASK_RUNNING;
    s->has_timestamp = 1;
    s->timestamp = started < newest->timestamp ? started : newest->timestamp;
    s->container_status =
        newest->container_status ? newest->container_status : event_container(view->state, task, arena);
    return s;
}

static void statuses_add(const struct view *view, const struct task *task, Mesos__V1__Task *m, struct arena *arena) {
    Mesos__V1__TaskStatus *newest = view_status(view, task, arena);
    m->statuses = arena_alloc(arena, 2 * sizeof *m->statuses);
    if (!newest || !m->statuses) return;
    if (task->started_wall_ms && task->state != TASK_RUNNING)
        m->statuses[m->n_statuses++] = start_of(view, task, newest, arena);
    m->statuses[m->n_statuses++] = newest;
    m->has_status_update_state = m->has_status_update_uuid = task->has_uuid;
    m->status_update_state = newest->state;
    m->status_update_uuid = (ProtobufCBinaryData){.len = sizeof task->uuid, .data = (uint8_t *)task->uuid};
}

Mesos__V1__Task *view_task(const struct view *view, const struct task *task, struct arena *arena) {
    const struct framework *f = state_framework(view->state, task->framework);
    const struct agent *agent = state_agent(view->state, task->agent);
    struct bytes kept = {0};
    if (!task->is_executor) kept = task_view(task);
    Mesos__V1__Task *m = protobuf_load(&mesos__v1__task__descriptor, kept.data, kept.len, arena);
    if (!m) m = ARENA_MESSAGE(arena, Mesos__V1__Task, MESOS__V1__TASK__INIT);
    if (!m) return NULL;
    task_view_conceal(m);
    m->name = task->name;
    m->task_id = event_task_id(task->id, arena);
    m->framework_id = event_framework_id(f ? f->id : "", arena);
    m->agent_id = event_agent_id(agent ? agent->id : "", arena);
    m->state = (Mesos__V1__TaskState)task->state;
    m->n_statuses = 0;
    if (task->state != TASK_STAGING) statuses_add(view, task, m, arena);
    return arena->error ? NULL : m;
}

const char *view_task_role(const struct view *view, const struct task *task) {
    return state_role(view->state, task_role(task))->name;
}

/* ---- frameworks ---- */

/* The inner framework of services has never sent a FrameworkInfo. */
Mesos__V1__FrameworkInfo *view_framework_info(const struct framework *f, struct arena *arena) {
    Mesos__V1__FrameworkInfo *info =
        protobuf_load(&mesos__v1__framework_info__descriptor, f->info.data, f->info.len, arena);
    if (!info) {
        info = ARENA_MESSAGE(arena, Mesos__V1__FrameworkInfo, MESOS__V1__FRAMEWORK_INFO__INIT);
        if (!info) return NULL;
        if (f->role_count) info->role = f->roles[0];
    }
    info->name = f->name;
    info->user = f->user;
    info->principal = *f->principal ? f->principal : NULL;
    info->has_failover_timeout = 1;
    info->failover_timeout = (double)f->failover_timeout_ms / 1000;
    info->id = event_framework_id(f->id, arena);
    return info->id ? info : NULL;
}

const Mesos__V1__Scheduler__OfferConstraints *view_constraints(const struct framework *f, struct arena *arena) {
    static const Mesos__V1__Scheduler__OfferConstraints none = MESOS__V1__SCHEDULER__OFFER_CONSTRAINTS__INIT;
    return f->constraints.len ? protobuf_load(none.base.descriptor, f->constraints.data, f->constraints.len, arena)
                              : &none;
}

bool view_framework_recovered(const struct view *view, const struct framework *f) {
    return f->status == FRAMEWORK_CONNECTED && !view->of_event && !soft_framework(view->soft, f->number)->connected;
}

bool view_framework_connected(const struct view *view, const struct framework *f) {
    return f->status == FRAMEWORK_INNER || (f->status == FRAMEWORK_CONNECTED && !view_framework_recovered(view, f));
}

const char *view_offer_role(const struct framework *f, const struct offer *offer) {
    return offer->role < f->role_count ? f->roles[offer->role] : "*";
}

/* ---- agents ---- */

Mesos__V1__AgentInfo *view_agent_info(const struct agent *agent, struct arena *arena) {
    char host[256];
    Mesos__V1__AgentInfo *info =
        protobuf_load(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, arena);
    if (!info) info = ARENA_MESSAGE(arena, Mesos__V1__AgentInfo, MESOS__V1__AGENT_INFO__INIT);
    if (!info) return NULL;
    info->hostname = agent->hostname;
    info->has_port = 1;
    info->port = address_split(agent->http, host);
    info->id = event_agent_id(agent->id, arena);
    return info->id ? info : NULL;
}

const char *view_agent_pid(const struct agent *agent, char ret[PID_BYTES]) {
    (void)snprintf(ret, PID_BYTES, "slave(1)@%s", agent->http);
    return ret;
}

bool view_agent_deactivated(const struct view *view, const struct agent *agent) {
    const struct soft_agent *soft = soft_agent(view->soft, agent->number);
    return agent_drains(agent) || (soft->here && !soft->offerable);
}

bool view_agent_active(const struct view *view, const struct agent *agent) {
    return agent->status == AGENT_ACTIVE && !view_agent_silent(view, agent->number) &&
           !view_agent_deactivated(view, agent);
}

/* Mesos calls an agent DRAINED only when all terminal updates are acknowledged too. */
bool view_agent_drain(const struct agent *agent, struct drain_message *ret) {
    if (!agent_drains(agent) || agent->keep_copies) return false;
    *ret = (struct drain_message){MESOS__V1__DRAIN_INFO__INIT, MESOS__V1__DRAIN_CONFIG__INIT,
                                  MESOS__V1__DURATION_INFO__INIT};
    ret->info.state = agent->task_count ? MESOS__V1__DRAIN_STATE__DRAINING : MESOS__V1__DRAIN_STATE__DRAINED;
    ret->info.config = &ret->config;
    ret->config.has_mark_gone = 1;
    ret->config.mark_gone = agent->mark_gone;
    ret->config.max_grace_period = agent->has_max_grace ? &ret->grace : NULL;
    ret->grace.nanoseconds =
        agent->max_grace_ms < INT64_MAX / NS_PER_MS ? (int64_t)agent->max_grace_ms * NS_PER_MS : INT64_MAX;
    return true;
}

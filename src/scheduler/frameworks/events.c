/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/frameworks/events.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/state/executors.h"
#include "wire/container_id.h"
#include "wire/executor_info.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"

/* The three id messages have one shape. */
#define EVENT_ID(Type, name, INIT)                                                                                     \
    Type *name(const char *value, struct arena *arena) {                                                               \
        Type *id = ARENA_MESSAGE(arena, Type, INIT);                                                                   \
        if (id) id->value = (char *)value;                                                                             \
        return id;                                                                                                     \
    }
EVENT_ID(Mesos__V1__TaskID, event_task_id, MESOS__V1__TASK_ID__INIT)
EVENT_ID(Mesos__V1__AgentID, event_agent_id, MESOS__V1__AGENT_ID__INIT)
EVENT_ID(Mesos__V1__FrameworkID, event_framework_id, MESOS__V1__FRAMEWORK_ID__INIT)

static Mesos__V1__ExecutorID *event_executor_id(const char *value, struct arena *arena) {
    Mesos__V1__ExecutorID *id = ARENA_MESSAGE(arena, Mesos__V1__ExecutorID, MESOS__V1__EXECUTOR_ID__INIT);
    if (id) id->value = (char *)value;
    return id;
}

static const char *task_agent_id(const struct state *state, const struct task *task) {
    const struct agent *agent = state_agent(state, task->agent);
    return agent ? agent->id : NULL;
}

Mesos__V1__TaskStatus *event_status_generated(const char *task_id, const char *agent_id, uint32_t state, int reason,
                                              const char *message, struct arena *arena) {
    Mesos__V1__TaskStatus *s = ARENA_MESSAGE(arena, Mesos__V1__TaskStatus, MESOS__V1__TASK_STATUS__INIT);
    if (!s) return NULL;
    s->task_id = event_task_id(task_id, arena);
    s->state = (Mesos__V1__TaskState)state;
    s->has_source = 1;
    s->source = MESOS__V1__TASK_STATUS__SOURCE__SOURCE_MASTER;
    s->has_reason = reason >= 0;
    s->reason = (Mesos__V1__TaskStatus__Reason)reason;
    s->message = (char *)message;
    s->has_timestamp = 1;
    s->timestamp = (double)clock_wall_ms() / 1000.0;
    s->executor_id = event_executor_id(task_id, arena);
    if (agent_id) s->agent_id = event_agent_id(agent_id, arena);
    return s->task_id && s->executor_id && (s->agent_id || !agent_id) ? s : NULL;
}

struct container_message {
    Mesos__V1__ContainerStatus status;
    Mesos__V1__ContainerID id;
    Mesos__V1__NetworkInfo network, *networks[1];
    Mesos__V1__NetworkInfo__IPAddress address, *addresses[1];
    char text[CONTAINER_ID_TEXT], host[256];
};

/* A custom executor's task runs in the container of that executor. */
static struct launch_id container_launch_of(const struct state *state, const struct task *task, struct arena *arena) {
    struct bytes kept = task_view(task);
    if (task->is_executor || task->completed || !kept.len) return task->launch;
    const Mesos__V1__Task *view = protobuf_load(&mesos__v1__task__descriptor, kept.data, kept.len, arena);
    if (!view || !view->executor_id) return task->launch;
    const struct task *executor = state_executor(state, task->framework, task->agent, view->executor_id->value);
    if (!executor) return task->launch;
    kept = task_view(executor);
    const Mesos__V1__ExecutorInfo *info =
        protobuf_load(&mesos__v1__executor_info__descriptor, kept.data, kept.len, arena);
    return executor_is_custom(info) ? executor->launch : task->launch;
}

/* Clients take the container's id and address from a TASK_RUNNING without checking that they are there. */
Mesos__V1__ContainerStatus *event_container(const struct state *state, const struct task *task, struct arena *arena) {
    const struct framework *f = state_framework(state, task->framework);
    const struct agent *agent = state_agent(state, task->agent);
    struct container_message *m = arena_alloc(arena, sizeof *m);
    if (!m || !f) return NULL;
    *m = (struct container_message){.status = MESOS__V1__CONTAINER_STATUS__INIT,
                                    .id = MESOS__V1__CONTAINER_ID__INIT,
                                    .network = MESOS__V1__NETWORK_INFO__INIT,
                                    .networks = {&m->network},
                                    .address = MESOS__V1__NETWORK_INFO__IPADDRESS__INIT,
                                    .addresses = {&m->address}};
    const struct launch_id launch = container_launch_of(state, task, arena);
    container_id_of(f->id, launch.index, launch.n, launch.k, m->text);
    if (agent) (void)address_split(agent->http, m->host);
    m->id.value = m->text;
    m->address.ip_address = address_ip(m->host) ? m->host : NULL;
    m->network.ip_addresses = m->addresses;
    m->status.container_id = &m->id;
    m->status.network_infos = m->networks;
    m->status.n_network_infos = m->network.n_ip_addresses = 1;
    return &m->status;
}

void event_add_task(const struct state *state, const struct task *task, Mesos__V1__TaskStatus *status,
                    struct arena *arena) {
    const char *agent_id = task_agent_id(state, task);
    struct bytes kept = task_view(task);
    const Mesos__V1__Task *view =
        kept.len ? protobuf_load(&mesos__v1__task__descriptor, kept.data, kept.len, arena) : NULL;
    if (view && view->executor_id) status->executor_id = view->executor_id;
    if (!status->agent_id && agent_id) status->agent_id = event_agent_id(agent_id, arena);
    if (status->state == MESOS__V1__TASK_STATE__TASK_RUNNING)
        status->container_status = event_container(state, task, arena);
}

/* The status of a state that no agent has reported. Its time is that of the change, so that every reader and every
 * master tells the same. */
static Mesos__V1__TaskStatus *status_of_record(const struct state *state, const struct task *task, bool reconciliation,
                                               struct arena *arena) {
    int reason = reconciliation ? MESOS__V1__TASK_STATUS__REASON__REASON_RECONCILIATION : task->mesos_reason;
    Mesos__V1__TaskStatus *s =
        event_status_generated(task->id, task_agent_id(state, task), task->state, reason, task->message, arena);
    if (!s) return NULL;
    s->timestamp = (double)task->changed_wall_ms / 1000.0;
    event_add_task(state, task, s, arena);
    return s;
}

Mesos__V1__TaskStatus *event_status(const struct state *state, const struct task *task, bool reconciliation,
                                    struct arena *arena) {
    ProtobufCMessage *parsed = NULL;
    struct bytes sent = task_status(state, task);
    if (sent.len == 0 ||
        protobuf_parse(&mesos__v1__task_status__descriptor, sent.data, sent.len, 0, arena, &parsed, NULL))
        return status_of_record(state, task, reconciliation, arena);
    Mesos__V1__TaskStatus *s = (Mesos__V1__TaskStatus *)parsed;
    if (s->state != (Mesos__V1__TaskState)task->state) /* the masters have changed the state since: lost, unreachable */
        return status_of_record(state, task, reconciliation, arena);
    if (reconciliation) {
        s->has_source = s->has_reason = 1;
        s->source = MESOS__V1__TASK_STATUS__SOURCE__SOURCE_MASTER;
        s->reason = MESOS__V1__TASK_STATUS__REASON__REASON_RECONCILIATION;
        s->message = NULL;
        s->has_data = 0;
    }
    /* The uuid and the ids come from the log, because the agent's own bytes are not trusted. */
    s->has_uuid = !reconciliation && task->unacked;
    s->uuid = (ProtobufCBinaryData){.len = sizeof task->uuid, .data = (uint8_t *)task->uuid};
    s->task_id = event_task_id(task->id, arena);
    if (!s->executor_id) s->executor_id = event_executor_id(task->id, arena);
    const char *agent_id = task_agent_id(state, task);
    if (agent_id) s->agent_id = event_agent_id(agent_id, arena);
    return s->task_id && s->executor_id && (s->agent_id || !agent_id) ? s : NULL;
}

int event_wait_status(const struct state *state, const struct task *executor) {
    struct arena arena;
    int status = -1;
    arena_init(&arena, STATE_TASK_BYTES_MAX);
    const Mesos__V1__TaskStatus *s = event_status(state, executor, false, &arena);
    const Mesos__V1__Label *label = s && s->labels && s->labels->n_labels ? s->labels->labels[0] : NULL;
    if (label && label->value && !strcmp(label->key, EXECUTOR_EXIT_LABEL)) status = (int)strtol(label->value, NULL, 10);
    arena_done(&arena);
    return status;
}

int event_kill_reason(const struct state *state, const struct task *task) {
    const struct agent *agent = state_agent(state, task->agent);
    if (agent && agent->evicted) return MESOS__V1__TASK_STATUS__REASON__REASON_AGENT_DRAINING;
    return task->revocable && task->evicted ? MESOS__V1__TASK_STATUS__REASON__REASON_CONTAINER_PREEMPTED
                                            : MESOS_REASON_NONE;
}

Mesos__V1__TaskStatus *event_update(const struct state *state, const struct task *task, bool reconciliation,
                                    struct arena *arena) {
    Mesos__V1__TaskStatus *s = event_status(state, task, reconciliation, arena);
    if (!s || !task->kill_wanted) return s;
    if (task->state == TASK_RUNNING && framework_can(state_framework(state, task->framework), CAP_TASK_KILLING_STATE))
        s->state = MESOS__V1__TASK_STATE__TASK_KILLING;
    int reason = event_kill_reason(state, task);
    if (task->state == TASK_KILLED && !s->has_reason && reason != MESOS_REASON_NONE) {
        s->has_reason = 1;
        s->reason = (Mesos__V1__TaskStatus__Reason)reason;
    }
    return s;
}

void event_add_unreachable_time(const struct leader *lead, Mesos__V1__TaskStatus *status, struct arena *arena) {
    if (status->state != MESOS__V1__TASK_STATE__TASK_UNREACHABLE || !status->agent_id) return;
    const struct agent *agent = state_agent_by_id(lead->state, status->agent_id->value);
    uint64_t ago_ms = agent && agent->away_cluster_ms ? leader_cluster_ms(lead) - agent->away_cluster_ms : 0;
    status->unreachable_time = ARENA_MESSAGE(arena, Mesos__V1__TimeInfo, MESOS__V1__TIME_INFO__INIT);
    if (status->unreachable_time)
        status->unreachable_time->nanoseconds = (int64_t)((clock_wall_ms() - ago_ms) * 1000000);
}

static Mesos__V1__Resource__AllocationInfo *event_allocation(const char *role, struct arena *arena) {
    Mesos__V1__Resource__AllocationInfo *a =
        ARENA_MESSAGE(arena, Mesos__V1__Resource__AllocationInfo, MESOS__V1__RESOURCE__ALLOCATION_INFO__INIT);
    if (a) a->role = (char *)role;
    return a;
}

Mesos__V1__Unavailability *event_unavailability(uint64_t start_ns, bool has_duration, uint64_t duration_ns,
                                                struct arena *arena) {
    Mesos__V1__Unavailability *u = ARENA_MESSAGE(arena, Mesos__V1__Unavailability, MESOS__V1__UNAVAILABILITY__INIT);
    Mesos__V1__TimeInfo *start = ARENA_MESSAGE(arena, Mesos__V1__TimeInfo, MESOS__V1__TIME_INFO__INIT);
    Mesos__V1__DurationInfo *duration = ARENA_MESSAGE(arena, Mesos__V1__DurationInfo, MESOS__V1__DURATION_INFO__INIT);
    if (!u || !start || !duration) return NULL;
    start->nanoseconds = (int64_t)start_ns;
    duration->nanoseconds = (int64_t)duration_ns;
    u->start = start;
    u->duration = has_duration ? duration : NULL;
    return u;
}

Mesos__V1__URL *event_agent_url(const struct agent *agent, struct arena *arena) {
    Mesos__V1__URL *url = ARENA_MESSAGE(arena, Mesos__V1__URL, MESOS__V1__URL__INIT);
    char *host = arena_alloc(arena, 256);
    if (!url || !host) return NULL;
    uint16_t port = address_split(agent->http, host);
    url->scheme = (char *)"http";
    url->address = event_address(host, port, arena);
    url->path = (char *)"/slave(1)";
    return url->address ? url : NULL;
}

/* What is reserved for its role is not borrowed. False: the arena is full. */
static bool event_revocable(Mesos__V1__Offer *offer, struct arena *arena) {
    Mesos__V1__Resource__RevocableInfo *mark =
        ARENA_MESSAGE(arena, Mesos__V1__Resource__RevocableInfo, MESOS__V1__RESOURCE__REVOCABLE_INFO__INIT);
    for (size_t i = 0; i < offer->n_resources; i++)
        if (offer->resources[i]->n_reservations == 0) offer->resources[i]->revocable = mark;
    return mark != NULL;
}

/* Attributes and fault domain as the agent gave them. */
static void event_attributes(const struct agent *agent, Mesos__V1__Offer *ret, struct arena *arena) {
    ProtobufCMessage *parsed = NULL;
    if (protobuf_parse(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, 0, arena, &parsed, NULL))
        return;
    Mesos__V1__AgentInfo *info = (Mesos__V1__AgentInfo *)parsed;
    ret->n_attributes = info->n_attributes;
    ret->attributes = info->attributes;
    ret->domain = info->domain;
}

/* As in Mesos, the executors of command tasks are not listed. False: the arena is full. */
static bool event_executor_ids(const struct agent *agent, uint32_t framework, Mesos__V1__Offer *ret,
                               struct arena *arena) {
    uint32_t left = agent->executor_count;
    if (left && !(ret->executor_ids = arena_alloc(arena, left * sizeof *ret->executor_ids))) return false;
    for (const struct task *t = agent_task_first(agent); t && left; t = agent_task_after(agent, t)) {
        left -= t->is_executor;
        if (!t->is_executor || t->framework != framework || !t->holds) continue;
        if (!(ret->executor_ids[ret->n_executor_ids++] = event_executor_id(t->name, arena))) return false;
    }
    return true;
}

Mesos__V1__Offer *event_offer_of(const struct state *state, const char *master, const struct offer *offer,
                                 struct arena *arena) {
    const struct agent *agent = state_agent(state, offer->agent);
    const struct framework *framework = state_framework(state, offer->framework);
    if (!agent || !framework) return NULL;
    Mesos__V1__Offer *o = ARENA_MESSAGE(arena, Mesos__V1__Offer, MESOS__V1__OFFER__INIT);
    Mesos__V1__OfferID *id = ARENA_MESSAGE(arena, Mesos__V1__OfferID, MESOS__V1__OFFER_ID__INIT);
    char *text = arena_alloc(arena, 128);
    if (!o || !id || !text) return NULL;
    (void)snprintf(text, 128, "%s-O%" PRIu64, master, offer->number);
    id->value = text;
    o->id = id;
    o->framework_id = event_framework_id(framework->id, arena);
    o->agent_id = event_agent_id(agent->id, arena);
    o->hostname = agent->hostname;
    o->url = event_agent_url(agent, arena);
    if (agent->scheduled &&
        !(o->unavailability = event_unavailability(agent->start_ns, agent->has_duration, agent->duration_ns, arena)))
        return NULL;
    const char *role = offer->role < framework->role_count ? framework->roles[offer->role] : "*";
    bool multi_role = framework->capabilities & CAP_MULTI_ROLE;
    if (resources_to_mesos(&offer->resources, multi_role ? role : NULL, arena, &o->n_resources, &o->resources))
        return NULL;
    if (offer->revocable && !event_revocable(o, arena)) return NULL;
    resources_mesos_format(o->n_resources, o->resources, framework_can(framework, CAP_RESERVATION_REFINEMENT));
    if (multi_role && !(o->allocation_info = event_allocation(role, arena))) return NULL;
    event_attributes(agent, o, arena);
    if (!event_executor_ids(agent, framework->number, o, arena)) return NULL;
    return o->framework_id && o->agent_id && o->url ? o : NULL;
}

Mesos__V1__OperationStatus *event_operation(const struct state *state, const struct operation_record *operation,
                                            bool reconciliation, struct arena *arena) {
    const struct framework *f = state_framework(state, operation->framework);
    Mesos__V1__OperationStatus *s = ARENA_MESSAGE(arena, Mesos__V1__OperationStatus, MESOS__V1__OPERATION_STATUS__INIT);
    Mesos__V1__OperationID *id = ARENA_MESSAGE(arena, Mesos__V1__OperationID, MESOS__V1__OPERATION_ID__INIT);
    Mesos__V1__UUID *uuid = ARENA_MESSAGE(arena, Mesos__V1__UUID, MESOS__V1__UUID__INIT);
    if (!s || !id || !uuid ||
        resources_to_mesos(&operation->to, framework_can(f, CAP_MULTI_ROLE) ? operation->role : NULL, arena,
                           &s->n_converted_resources, &s->converted_resources))
        return NULL;
    resources_mesos_format(s->n_converted_resources, s->converted_resources,
                           framework_can(f, CAP_RESERVATION_REFINEMENT));
    id->value = operation->id;
    uuid->value = (ProtobufCBinaryData){sizeof operation->uuid, (uint8_t *)(uintptr_t)operation->uuid};
    s->operation_id = id;
    s->state = MESOS__V1__OPERATION_STATE__OPERATION_FINISHED;
    s->uuid = reconciliation ? NULL : uuid;
    s->agent_id = event_agent_id(operation->agent_id, arena);
    return s->agent_id ? s : NULL;
}

Mesos__V1__Offer *event_offer(const struct leader *lead, const struct offer *offer, struct arena *arena) {
    char master[96];
    leader_master_id(lead, master, sizeof master);
    return event_offer_of(lead->state, master, offer, arena);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/legacy.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/leader/events.h"
#include "scheduler/state/drain.h"
#include "wire/json.h"
#include "wire/mesos_version.h"
#include "wire/protobuf.h"
#include "wire/resources_mesos.h"

#define LEGACY_ARENA_MAX (4u << 20)

void legacy_seconds(struct json_writer *w, const char *key, uint64_t wall_ms) {
    json_key(w, key);
    json_milli(w, (int64_t)wall_ms);
}

static void legacy_string(struct json_writer *w, const char *key, const char *value) {
    json_key(w, key);
    json_string(w, value);
}

void legacy_version(struct json_writer *w) {
    legacy_string(w, "version", MESOS_VERSION);
    legacy_string(w, "conclave_version", CONCLAVE_VERSION);
    legacy_string(w, "build_date", "");
    json_key(w, "build_time");
    json_u64(w, 0);
    legacy_string(w, "build_user", "");
}

static void legacy_milli(struct json_writer *w, const char *key, int64_t milli) {
    json_key(w, key);
    json_milli(w, milli);
}

static void legacy_labels(struct json_writer *w, const Mesos__V1__Labels *labels) {
    json_key(w, "labels");
    json_begin_array(w);
    for (size_t i = 0; i < labels->n_labels; i++)
        json_message(w, &labels->labels[i]->base, 0);
    json_end_array(w);
}

static void legacy_status(struct json_writer *w, const struct view *view, const struct task *task,
                          struct arena *arena) {
    Mesos__V1__TaskStatus *s = event_status(view->state, task, false, arena);
    if (!s) return;
    json_begin_object(w);
    legacy_string(w, "state", task_state_name(task->state));
    json_key(w, "timestamp");
    json_double(w, s->has_timestamp ? s->timestamp : (double)task->changed_wall_ms / 1000.0);
    if (s->labels) legacy_labels(w, s->labels);
    if (s->container_status) {
        json_key(w, "container_status");
        json_message(w, &s->container_status->base, JSON_ONLY_SET);
    }
    if (s->has_healthy) {
        json_key(w, "healthy");
        json_bool(w, s->healthy);
    }
    json_end_object(w);
}

static void legacy_view(struct json_writer *w, const struct task *task, struct arena *arena) {
    ProtobufCMessage *parsed = NULL;
    struct bytes bytes = task_view(task);
    if (bytes.len == 0 || protobuf_parse(&mesos__v1__task__descriptor, bytes.data, bytes.len, 0, arena, &parsed, NULL))
        return;
    const Mesos__V1__Task *view = (const Mesos__V1__Task *)parsed;
    if (view->user) legacy_string(w, "user", view->user);
    if (view->labels) legacy_labels(w, view->labels);
    if (view->discovery) {
        json_key(w, "discovery");
        json_message(w, &view->discovery->base, JSON_ONLY_SET);
    }
    if (view->container) {
        json_key(w, "container");
        json_message(w, &view->container->base, JSON_ONLY_SET);
    }
    if (view->health_check) {
        json_key(w, "health_check");
        json_message(w, &view->health_check->base, JSON_ONLY_SET);
    }
}

void legacy_task(struct json_writer *w, const struct view *view, const struct task *task) {
    const struct framework *f = state_framework(view->state, task->framework);
    const struct agent *agent = state_agent(view->state, task->agent);
    struct resources taken = task_resources(task);
    struct arena arena;
    arena_init(&arena, LEGACY_ARENA_MAX);
    json_begin_object(w);
    legacy_string(w, "id", task->id);
    legacy_string(w, "name", task->name);
    legacy_string(w, "framework_id", f ? f->id : "");
    legacy_string(w, "executor_id", "");
    legacy_string(w, "slave_id", agent ? agent->id : "");
    legacy_string(w, "state", task_state_name(task->state));
    json_key(w, "resources");
    resources_json_summary(w, &taken);
    resources_done(&taken);
    legacy_string(w, "role", state_role(view->state, task_role(task))->name);
    json_key(w, "statuses");
    json_begin_array(w);
    if (task->state != TASK_STAGING) legacy_status(w, view, task, &arena);
    json_end_array(w);
    legacy_view(w, task, &arena);
    json_end_object(w);
    arena_done(&arena);
}

void legacy_attributes(struct json_writer *w, const struct agent *agent) {
    struct arena arena;
    ProtobufCMessage *parsed = NULL;
    arena_init(&arena, LEGACY_ARENA_MAX);
    if (protobuf_parse(&mesos__v1__agent_info__descriptor, agent->info.data, agent->info.len, 0, &arena, &parsed, NULL))
        parsed = NULL;
    const Mesos__V1__AgentInfo *info = (const Mesos__V1__AgentInfo *)parsed;
    json_key(w, "attributes");
    json_begin_object(w);
    for (size_t i = 0; info && i < info->n_attributes; i++) {
        const Mesos__V1__Attribute *a = info->attributes[i];
        if (!a->scalar && !a->text) continue;
        json_key(w, a->name);
        if (a->scalar)
            json_double(w, a->scalar->value);
        else
            json_string(w, a->text->value);
    }
    json_end_object(w);
    arena_done(&arena);
}

/* Mesos calls an agent DRAINED only when all terminal updates are acknowledged too. */
static void legacy_drain(struct json_writer *w, const struct agent *agent) {
    json_key(w, "drain_info");
    json_begin_object(w);
    legacy_string(w, "state", agent->task_count ? "DRAINING" : "DRAINED");
    json_key(w, "config");
    json_begin_object(w);
    json_key(w, "mark_gone");
    json_bool(w, false);
    json_end_object(w);
    json_end_object(w);
    legacy_seconds(w, "estimated_drain_start_time_seconds", agent->drained_wall_ms);
}

void legacy_slave(struct json_writer *w, const struct view *view, const struct agent *agent) {
    const struct soft_agent *soft = soft_agent(view->soft, agent->number);
    char pid[300];
    (void)snprintf(pid, sizeof pid, "slave(1)@%s", agent->http);
    char host[256];
    uint16_t port = address_split(agent->http, host);
    json_begin_object(w);
    legacy_string(w, "id", agent->id);
    legacy_string(w, "hostname", agent->hostname);
    json_key(w, "port");
    json_u64(w, port);
    legacy_attributes(w, agent);
    legacy_string(w, "pid", pid);
    legacy_seconds(w, "registered_time", agent->registered_wall_ms);
    json_key(w, "resources");
    resources_json_summary(w, &agent->total);
    json_key(w, "used_resources");
    resources_json_summary(w, &agent->used);
    json_key(w, "offered_resources");
    resources_json_summary(w, &soft->offered);
    json_key(w, "reserved_resources");
    json_begin_object(w);
    json_end_object(w);
    json_key(w, "unreserved_resources");
    resources_json_summary(w, &agent->total);
    json_key(w, "active");
    json_bool(w, agent->status == AGENT_ACTIVE);
    json_key(w, "deactivated"); /* Mesos: "gets no offers" */
    json_bool(w, agent_drains(agent) || (soft->here && !soft->offerable));
    if (agent_drains(agent)) legacy_drain(w, agent);
    legacy_string(w, "version", MESOS_VERSION);
    legacy_string(w, "conclave_version", agent->version);
    json_key(w, "capabilities");
    json_begin_array(w);
    json_end_array(w);
    json_key(w, "reserved_resources_full");
    json_begin_object(w);
    json_end_object(w);
    json_key(w, "unreserved_resources_full");
    resources_json_messages(w, &agent->total);
    json_key(w, "used_resources_full");
    resources_json_messages(w, &agent->used);
    json_key(w, "offered_resources_full");
    resources_json_messages(w, &soft->offered);
    json_end_object(w);
}

void legacy_counts(struct json_writer *w, const struct state *state) {
    static const uint32_t shown[] = {TASK_STAGING, TASK_STARTING, TASK_RUNNING, TASK_KILLING, TASK_FINISHED,
                                     TASK_KILLED,  TASK_FAILED,   TASK_LOST,    TASK_ERROR,   TASK_UNREACHABLE};
    uint64_t counts[14] = {0};
    for (const struct task *t = NULL; (t = state_task_next(state, t ? t->number : 0));)
        if (t->state < 14) counts[t->state]++;
    for (size_t i = 0; i < sizeof shown / sizeof shown[0]; i++) {
        json_key(w, task_state_name(shown[i]));
        json_u64(w, counts[shown[i]]);
    }
}

static void legacy_capabilities(struct json_writer *w, uint32_t bits) {
    static const char *const names[] = {"UNKNOWN",       "REVOCABLE_RESOURCES",    "TASK_KILLING_STATE",
                                        "GPU_RESOURCES", "SHARED_RESOURCES",       "PARTITION_AWARE",
                                        "MULTI_ROLE",    "RESERVATION_REFINEMENT", "REGION_AWARE"};
    json_key(w, "capabilities");
    json_begin_array(w);
    for (uint32_t i = 1; i < sizeof names / sizeof names[0]; i++)
        if (bits >> i & 1) json_string(w, names[i]);
    json_end_array(w);
}

/* Writes the host name, web address and labels from its FrameworkInfo. */
static void legacy_framework_info(struct json_writer *w, const struct framework *f, bool full) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    arena_init(&arena, LEGACY_ARENA_MAX);
    if (protobuf_parse(&mesos__v1__framework_info__descriptor, f->info.data, f->info.len, 0, &arena, &message, NULL))
        message = NULL;
    const Mesos__V1__FrameworkInfo *info = (const Mesos__V1__FrameworkInfo *)message;
    legacy_string(w, "hostname", info && info->hostname ? info->hostname : "");
    legacy_string(w, "webui_url", info && info->webui_url ? info->webui_url : "");
    if (full && info && info->labels) legacy_labels(w, info->labels);
    arena_done(&arena);
}

static void legacy_framework_tasks(struct json_writer *w, const struct view *view, const struct framework *f) {
    json_key(w, "tasks");
    json_begin_array(w);
    for (const struct queue *q = f->tasks.next; q != &f->tasks && view_goes_on(view, w); q = q->next) {
        const struct task *t = QUEUE_ENTRY(q, struct task, in_framework);
        if (t->state != TASK_UNREACHABLE) legacy_task(w, view, t);
    }
    json_end_array(w);
    json_key(w, "unreachable_tasks");
    json_begin_array(w);
    for (const struct queue *q = f->tasks.next; q != &f->tasks && view_goes_on(view, w); q = q->next) {
        const struct task *t = QUEUE_ENTRY(q, struct task, in_framework);
        if (t->state == TASK_UNREACHABLE) legacy_task(w, view, t);
    }
    json_end_array(w);
    json_key(w, "completed_tasks");
    json_begin_array(w);
    for (const struct queue *q = f->completed.next; q != &f->completed && view_goes_on(view, w); q = q->next)
        legacy_task(w, view, QUEUE_ENTRY(q, struct task, in_framework));
    json_end_array(w);
    json_key(w, "offers");
    json_begin_array(w);
    json_end_array(w);
    json_key(w, "executors");
    json_begin_array(w);
    json_end_array(w);
}

void legacy_framework(struct json_writer *w, const struct view *view, const struct framework *f, bool full) {
    const struct soft_framework *soft = soft_framework(view->soft, f->number);
    bool connected = f->status == FRAMEWORK_INNER || (f->status == FRAMEWORK_CONNECTED && soft->connected);
    json_begin_object(w);
    legacy_string(w, "id", f->id);
    legacy_string(w, "name", f->name);
    json_key(w, "used_resources");
    resources_json_summary(w, &f->used);
    json_key(w, "offered_resources");
    resources_json_summary(w, &soft->offered);
    legacy_capabilities(w, f->capabilities);
    legacy_framework_info(w, f, full);
    json_key(w, "active");
    json_bool(w, connected);
    json_key(w, "connected");
    json_bool(w, connected);
    json_key(w, "recovered");
    json_bool(w, f->status == FRAMEWORK_CONNECTED && !connected);
    if (full) {
        legacy_string(w, "user", f->user);
        legacy_milli(w, "failover_timeout", (int64_t)f->failover_timeout_ms);
        json_key(w, "checkpoint");
        json_bool(w, true);
        legacy_seconds(w, "registered_time", f->registered_wall_ms);
        legacy_seconds(w, "unregistered_time", f->status == FRAMEWORK_REMOVED ? f->changed_wall_ms : 0);
        if (f->principal[0]) legacy_string(w, "principal", f->principal);
        json_key(w, "resources");
        resources_json_summary(w, &f->used);
        if (f->capabilities & CAP_MULTI_ROLE) {
            json_key(w, "roles");
            json_begin_array(w);
            for (uint32_t i = 0; i < f->role_count; i++)
                json_string(w, f->roles[i]);
            json_end_array(w);
        } else {
            legacy_string(w, "role", f->role_count ? f->roles[0] : "*");
        }
        legacy_framework_tasks(w, view, f);
    }
    json_end_object(w);
}

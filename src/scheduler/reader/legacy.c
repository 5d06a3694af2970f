/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/legacy.h"

#include <inttypes.h>
#include <stdio.h>

#include "scheduler/frameworks/events.h"
#include "wire/mesos_version.h"

void legacy_task_record(struct json_writer *w, const struct view *view, const struct task *task) {
    struct resources taken = task_resources(task);
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    const Mesos__V1__Task *message = view_task(view, task, &arena);
    if (message)
        legacy_task(w, message, &taken, view_task_role(view, task));
    else
        view_fail(w);
    arena_done(&arena);
    resources_done(&taken);
}

/* ---- agents ---- */

void legacy_slave_attributes(struct json_writer *w, const struct agent *agent) {
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    legacy_attributes(w, view_agent_info(agent, &arena));
    arena_done(&arena);
}

void legacy_slave_summary(struct json_writer *w, const struct view *view, const struct agent *agent) {
    char pid[PID_BYTES], host[256];
    struct drain_message drain;
    struct domain_message domain;
    member_string(w, "id", agent->id);
    member_string(w, "hostname", agent->hostname);
    member_u64(w, "port", address_split(agent->http, host));
    legacy_slave_attributes(w, agent);
    if (*agent->zone) legacy_message(w, "domain", domain_message(agent->region, agent->zone, &domain));
    member_string(w, "pid", view_agent_pid(agent, pid));
    legacy_seconds(w, "registered_time", agent->registered_wall_ms);
    legacy_agent_resources(w, agent_stock(agent));
    legacy_resources(w, "used_resources", &agent->used);
    legacy_resources(w, "offered_resources", &soft_agent(view->soft, agent->number)->offered);
    member_bool(w, "active", view_agent_active(view, agent));
    member_bool(w, "deactivated", view_agent_deactivated(view, agent));
    member_string(w, "version", MESOS_VERSION);
    member_string(w, "conclave_version", agent->version);
    legacy_agent_capabilities(w);
    legacy_resources_full(w, "used_resources_full", &agent->used);
    legacy_resources_full(w, "offered_resources_full", &soft_agent(view->soft, agent->number)->offered);
    if (!view_agent_drain(agent, &drain)) return;
    legacy_message(w, "drain_info", &drain.info);
    legacy_seconds(w, "estimated_drain_start_time_seconds", agent->drained_wall_ms);
}

void legacy_slave(struct json_writer *w, const struct view *view, const struct agent *agent) {
    json_begin_object(w);
    legacy_slave_summary(w, view, agent);
    json_end_object(w);
}

/* ---- frameworks ---- */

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

static void live_tasks_write(struct json_writer *w, const struct view *view, const struct framework *f,
                             bool unreachable) {
    member_array(w, unreachable ? "unreachable_tasks" : "tasks");
    for (const struct task *t = framework_task_first(f); t && view_goes_on(view, w); t = framework_task_after(f, t))
        if ((t->state == TASK_UNREACHABLE) == unreachable && !t->is_executor) legacy_task_record(w, view, t);
    json_end_array(w);
}

static void offer_write(struct json_writer *w, const struct view *view, const struct framework *f,
                        const struct offer *offer) {
    const struct agent *agent = state_agent(view->state, offer->agent);
    char id[128];
    if (!agent) return;
    (void)snprintf(id, sizeof id, "%s-O%" PRIu64, view->soft->master_id, offer->number);
    json_begin_object(w);
    member_string(w, "id", id);
    member_string(w, "framework_id", f->id);
    member_object(w, "allocation_info");
    member_string(w, "role", view_offer_role(f, offer));
    json_end_object(w);
    member_string(w, "slave_id", agent->id);
    legacy_resources(w, "resources", &offer->resources);
    json_end_object(w);
}

static void executor_write(struct json_writer *w, const struct view *view, const struct framework *f,
                           const struct task *executor) {
    struct resources held = task_resources(executor);
    json_begin_object(w);
    member_string(w, "executor_id", executor->name);
    member_string(w, "name", executor->name);
    member_string(w, "framework_id", f->id);
    member_string(w, "slave_id", state_agent(view->state, executor->agent)->id);
    member_string(w, "role", state_role(view->state, task_role(executor))->name);
    legacy_resources(w, "resources", &held);
    json_end_object(w);
    resources_done(&held);
}

static void details_write(struct json_writer *w, const struct view *view, const struct framework *f) {
    const struct soft_framework *soft = soft_framework(view->soft, f->number);
    struct resources held = {0};
    resources_sum_add(&held, &f->used);
    resources_sum_add(&held, &soft->offered);
    legacy_resources(w, "resources", &held);
    resources_done(&held);
    legacy_seconds(w, "registered_time", f->registered_wall_ms);
    legacy_seconds(w, "unregistered_time", f->status == FRAMEWORK_REMOVED ? f->changed_wall_ms : 0);
    live_tasks_write(w, view, f, false);
    live_tasks_write(w, view, f, true);
    member_array(w, "completed_tasks");
    for (const struct task *t = framework_completed_first(f); t && view_goes_on(view, w);
         t = framework_completed_after(f, t))
        if (!t->is_executor) legacy_task_record(w, view, t);
    json_end_array(w);
    member_array(w, "offers");
    for (size_t i = 0; i < soft->offer_count; i++)
        offer_write(w, view, f, &soft->offers[i]);
    json_end_array(w);
    member_array(w, "executors");
    for (const struct task *t = framework_task_first(f); t && view_goes_on(view, w); t = framework_task_after(f, t))
        if (t->is_executor) executor_write(w, view, f, t);
    json_end_array(w);
}

static void framework_write(struct json_writer *w, const struct view *view, const struct framework *f, bool full) {
    struct arena arena;
    arena_init(&arena, VIEW_ARENA_MAX);
    const Mesos__V1__FrameworkInfo *info = view_framework_info(f, &arena);
    if (!info) view_fail(w);
    member_string(w, "id", f->id);
    member_string(w, "name", f->name);
    legacy_resources(w, "used_resources", &f->used);
    legacy_resources(w, "offered_resources", &soft_framework(view->soft, f->number)->offered);
    legacy_capabilities(w, f->capabilities);
    member_string(w, "hostname", info && info->hostname ? info->hostname : "");
    member_string(w, "webui_url", info && info->webui_url ? info->webui_url : "");
    member_bool(w, "active", view_framework_connected(view, f));
    member_bool(w, "connected", view_framework_connected(view, f));
    member_bool(w, "recovered", view_framework_recovered(view, f));
    if (full && info) {
        legacy_framework_terms(w, info);
        legacy_labels(w, info->labels);
        legacy_message(w, "offer_constraints", view_constraints(f, &arena));
        details_write(w, view, f);
    }
    arena_done(&arena);
}

void legacy_framework_summary(struct json_writer *w, const struct view *view, const struct framework *f) {
    framework_write(w, view, f, false);
}

void legacy_framework(struct json_writer *w, const struct view *view, const struct framework *f) {
    json_begin_object(w);
    framework_write(w, view, f, true);
    json_end_object(w);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/marathon/app_events.h"

#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "services/marathon/app.h"
#include "scheduler/reader/services/app_rows.h"
#include "scheduler/reader/services/app_tasks.h"
#include "scheduler/reader/services/deployments.h"

#define MESSAGE_ARENA (4u << 20)

static const char *const types[] = {
    "event_stream_attached",
    "api_post_event",
    "group_change_success",
    "status_update_event",
    "instance_changed_event",
    "health_status_changed_event",
    "instance_health_changed_event",
    "failed_health_check_event",
    "app_terminated_event",
    "deployment_info",
    "deployment_step_success",
    "deployment_success",
    "deployment_failed",
};

struct telling {
    struct view view;
    const struct app_listener *listener;
    struct buf *out;
    struct json_writer w;
    uint64_t begun, failed, ended; /* the last deployments that were reported so */
};

uint32_t app_event_type(const char *name) {
    for (size_t i = 0; i < sizeof types / sizeof *types; i++)
        if (!strcmp(types[i], name)) return 1u << i;
    return 0;
}

/* False: the listener does not want it. Otherwise its members follow, and then event_end. */
static bool event_begin(struct telling *t, const char *type) {
    CHECK(app_event_type(type));
    if (!(t->listener->types & app_event_type(type))) return false;
    (void)buf_printf(t->out, "event: %s\r\ndata: ", type);
    json_writer_init(&t->w, t->out);
    json_begin_object(&t->w);
    member_string(&t->w, "eventType", type);
    member_app_time(&t->w, "timestamp", clock_wall_ms());
    return true;
}

static void event_end(struct telling *t) {
    json_end_object(&t->w);
    (void)buf_append_str(t->out, "\r\n\r\n");
}

void app_event_attached(const struct app_listener *listener, const char *address, struct buf *ret) {
    struct telling t = {.listener = listener, .out = ret};
    if (!event_begin(&t, "event_stream_attached")) return;
    member_string(&t.w, "remoteAddress", address);
    event_end(&t);
}

static bool is_seen(const struct telling *t, const struct service *service) {
    return !service->job &&
           caller_sees_framework(t->listener->caller, state_framework(t->view.state, service->framework));
}

/* ---- tasks ---- */

/* Writes the id and the version of the task's app, under the names that the events of instances have, or the others. */
static void task_members_write(struct telling *t, const struct app_task *task, bool of_instance) {
    char id[APP_ID_BYTES];
    member_string(&t->w, of_instance ? "runSpecId" : "appId", app_id(t->view.state, task->service, id));
    app_task_version_write(&t->w, of_instance ? "runSpecVersion" : "version", t->view.state, task);
    app_task_instance_write(&t->w, task);
}

static void status_tell(struct telling *t, const struct app_task *task) {
    const char *state = task_state_name(task->state == TASK_LOST ? TASK_GONE : task->state);
    char condition[32];
    struct arena arena;
    if (event_begin(t, "status_update_event")) {
        arena_init(&arena, MESSAGE_ARENA);
        const char *message = view_task_message(&t->view, task->at.task, &arena);
        task_members_write(t, task, false);
        member_string(&t->w, "taskId", task->at.task->id);
        member_string(&t->w, "taskStatus", task_state_name(task->state));
        member_string(&t->w, "message", message ? message : "");
        app_task_network_write(&t->w, t->view.state, task);
        event_end(t);
        arena_done(&arena);
    }
    if (!event_begin(t, "instance_changed_event")) return;
    (void)snprintf(condition, sizeof condition, "%.*s", (int)strcspn(state + 5, "_"),
                   state + 5); /* TASK_GONE is Gone */
    for (char *at = condition + 1; *at; at++)
        *at = (char)(*at - 'A' + 'a');
    task_members_write(t, task, true);
    member_string(&t->w, "condition", condition);
    member_string(&t->w, "agentId", task->at.agent->id);
    member_string(&t->w, "host", task->at.address);
    event_end(t);
}

static void health_tell(struct telling *t, const struct app_task *task) {
    bool healthy = task->at.task->healthy;
    if (!healthy && event_begin(t, "failed_health_check_event")) {
        const struct compose_service stored =
            app_stored(t->view.state, task->service, (struct desired_state){.version = task->at.version->number});
        json_auto_t *definition = app_implied(&stored);
        task_members_write(t, task, false);
        json_key(&t->w, "healthCheck");
        value_write(&t->w, json_array_get(value_at(definition, "healthChecks"), 0));
        event_end(t);
    }
    for (int of_instance = 0; of_instance < 2; of_instance++) {
        if (!event_begin(t, of_instance ? "instance_health_changed_event" : "health_status_changed_event")) continue;
        task_members_write(t, task, of_instance);
        member_bool(&t->w, of_instance ? "healthy" : "alive", healthy);
        event_end(t);
    }
}

static void task_tell(struct telling *t, const struct task *task, struct task_before before) {
    const struct slot *slot = task->in_slot ? state_slot_of_task(t->view.state, task->number) : NULL;
    struct app_task found;
    if (!slot || !is_seen(t, state_service(t->view.state, slot->service)) ||
        !app_task_find(t->view.state, slot, task, &found))
        return;
    bool launched = task->launch.index == state_applied_index(t->view.state) && !task->confirmed;
    bool killed = task->kill_wanted && !before.kill_wanted && found.state == TASK_KILLING;
    bool judged = task->has_healthy && (!before.has_healthy || task->healthy != before.healthy);
    /* The result of a readiness check changes neither, and yet a load balancer must look again. */
    bool checked = found.at.version->parsed->readiness && found.state == TASK_RUNNING && !judged;
    if (launched || killed || checked || (task->state != before.state && task->state != TASK_KILLING))
        status_tell(t, &found);
    if (judged && !task_state_terminal(task->state)) health_tell(t, &found);
}

/* A copy that drains is told as being killed from the start, so that load balancers let it go in time. */
static void slot_tell(struct telling *t, const struct slot *slot) {
    const struct task *task = state_task(t->view.state, slot->old_stop_ms ? slot->old_task
                                                        : slot->stop_ms   ? slot->task
                                                                          : 0);
    struct app_task found;
    if (task && !task->kill_wanted && is_seen(t, state_service(t->view.state, slot->service)) &&
        app_task_find(t->view.state, slot, task, &found))
        status_tell(t, &found);
}

/* ---- deployments ---- */

/* Clients of the full form of a plan need `original` and `target`, which would each be the whole root group. */
static void plan_tell(struct telling *t, const char *type, const struct deployment *d) {
    char id[DEPLOYMENT_ID_BYTES];
    if (!event_begin(t, type)) return;
    member_string(&t->w, "id", deployment_id(t->view.state, d->services[0]->wish, id));
    member_object(&t->w, "plan");
    deployment_plan_write(&t->w, t->view.state, d);
    for (int i = 0; i < 2; i++) {
        member_object(&t->w, i ? "target" : "original");
        member_string(&t->w, "id", "/");
        json_end_object(&t->w);
    }
    json_end_object(&t->w);
    member_object(&t->w, "currentStep");
    deployment_actions_write(&t->w, "actions", t->view.state, d);
    json_end_object(&t->w);
    event_end(t);
}

static void failure_tell(struct telling *t, uint64_t number) {
    char id[DEPLOYMENT_ID_BYTES];
    if (t->failed == number || !event_begin(t, "deployment_failed")) return;
    t->failed = number;
    member_string(&t->w, "id", deployment_id(t->view.state, number, id));
    event_end(t);
}

static void change_tell(struct telling *t, const struct deployment *d) {
    const struct state *state = t->view.state;
    char group[APP_ID_BYTES], id[APP_ID_BYTES], uri[APP_ID_BYTES + 16];
    (void)app_id(state, d->services[0], group);
    if (d->count == 1 && !d->services[0]->removed && event_begin(t, "api_post_event")) {
        (void)snprintf(uri, sizeof uri, "/v2/apps%s", group);
        member_string(&t->w, "clientIp", ""); /* the log does not have it */
        member_string(&t->w, "uri", uri);
        json_key(&t->w, "appDefinition");
        app_write(&t->w, &t->view, d->services[0], app_desired(state, d->services[0]), 0);
        event_end(t);
    }
    if (!event_begin(t, "group_change_success")) return;
    for (size_t i = 0; i < d->count; i++)
        while (!app_id_within(app_id(state, d->services[i], id), group))
            strrchr(group, '/')[strrchr(group, '/') == group] = '\0';
    member_string(&t->w, "groupId", group);
    member_app_time(&t->w, "version", d->wall_ms);
    event_end(t);
}

static void service_tell(struct telling *t, const struct service *service) {
    const struct state *state = t->view.state;
    bool is_new = service->wish != service->before.wish,
         over = !service->pending && (is_new || service->before.pending);
    bool begins = is_new && t->begun != service->wish, fulfilled = over && service_fulfilled(state, service);
    char id[APP_ID_BYTES];
    struct deployment d;
    if (!is_seen(t, service)) return;
    if (is_new && service->before.pending) failure_tell(t, service->before.wish);
    if (over && !fulfilled) failure_tell(t, service->wish);
    if (fulfilled && service->removed && event_begin(t, "app_terminated_event")) {
        member_string(&t->w, "appId", app_id(state, service, id));
        event_end(t);
    }
    if (!begins && !(fulfilled && t->ended != service->wish)) return;
    deployment_find(state, t->listener->caller, service->wish, &d);
    if (begins) {
        t->begun = service->wish;
        change_tell(t, &d);
        plan_tell(t, "deployment_info", &d);
    }
    if (fulfilled) t->ended = service->wish;
    if (fulfilled && !d.pending) {
        plan_tell(t, "deployment_step_success", &d);
        plan_tell(t, "deployment_success", &d);
    }
    deployment_done(&d);
}

void app_events_append(const struct state *state, const struct app_listener *listener, struct buf *ret) {
    struct telling t = {.view = {.state = state, .caller = listener->caller}, .listener = listener, .out = ret};
    size_t count;
    const struct touched_record *all = state_changed(state, &count);
    for (size_t i = 0; i < count && !ret->failed; i++) {
        if (all[i].kind == RECORD_TASK) task_tell(&t, all[i].record, all[i].before.task);
        if (all[i].kind == RECORD_SLOT) slot_tell(&t, all[i].record);
    }
    for (size_t i = 0; i < count && !ret->failed; i++)
        if (all[i].kind == RECORD_SERVICE) service_tell(&t, all[i].record);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/app_tasks.h"

#include <stdio.h>
#include <string.h>

#include "base/hex.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/reader/services/diagnosis.h"

#define STATUS_ARENA (4u << 20)

bool app_task_find(const struct state *state, const struct slot *slot, const struct task *task, struct app_task *ret) {
    if (!task || !state_agent(state, task->agent) || !whereabouts_find(state, slot, task, &ret->at)) return false;
    bool leaves = task->kill_wanted || (task->number == slot->task ? slot->stop_ms : slot->old_stop_ms);
    ret->service = state_service(state, slot->service);
    ret->slot = slot;
    ret->state = leaves && task->state == TASK_RUNNING ? TASK_KILLING : task->state;
    return true;
}

bool app_task_next(const struct state *state, const struct service *service, struct app_task *t) {
    const struct slot *slot = t->slot;
    if (slot && t->at.task->number == slot->old_task && app_task_find(state, slot, state_task(state, slot->task), t))
        return true;
    while ((slot = service_slot_after(service, slot)))
        if (app_task_find(state, slot, state_task(state, slot->old_task), t) ||
            app_task_find(state, slot, state_task(state, slot->task), t))
            return true;
    return false;
}

/* ---- one task ---- */

/* It is the version that the app had when the task was launched, if that is still known. */
void app_task_version_write(struct json_writer *w, const char *key, const struct state *state,
                            const struct app_task *t) {
    const struct task *task = t->at.task;
    struct desired_state desired;
    bool known = t->at.version->parsed->app &&
                 app_desired_at(state, t->service, task->created_wall_ms, false, &desired) &&
                 (desired.version == t->at.version->number || task_state_terminal(task->state));
    member_app_time(w, key, known ? desired.wall_ms : t->at.version->created_wall_ms);
}

/* The task web.2.7 is the instance web.instance-2-7. */
void app_task_instance_write(struct json_writer *w, const struct app_task *t) {
    const char *id = t->at.task->id;
    char text[STATE_ID_MAX + 16];
    int len = (int)strcspn(id, ".");
    (void)snprintf(text, sizeof text, "%.*s.instance-%s", len, id, id + len + (id[len] == '.'));
    for (char *at = text + len + 1; (at = strchr(at, '.'));)
        *at = '-';
    member_string(w, "instanceId", text);
}

static void address_write(struct json_writer *w, const char *address) {
    bool six = strchr(address, ':') != NULL;
    if (!six && address[strspn(address, "0123456789.")]) return; /* the agent goes by a name */
    json_begin_object(w);
    member_string(w, "ipAddress", address);
    member_string(w, "protocol", six ? "IPv6" : "IPv4");
    json_end_object(w);
}

void app_task_network_write(struct json_writer *w, const struct state *state, const struct app_task *t) {
    bool own = spec_network(t->at.version->parsed) != NULL;
    struct arena arena;
    member_string(w, "slaveId", t->at.agent->id);
    member_string(w, "host", t->at.address);
    member_array(w, RESOURCES_PORTS_KEY);
    for (size_t i = 0; i < t->at.port_count; i++)
        json_u64(w, t->at.numbers[i]);
    json_end_array(w);
    arena_init(&arena, STATUS_ARENA);
    const Mesos__V1__TaskStatus *s = own ? event_status(state, t->at.task, false, &arena) : NULL;
    const Mesos__V1__ContainerStatus *c = s ? s->container_status : NULL;
    const Mesos__V1__NetworkInfo *network = c && c->n_network_infos ? c->network_infos[0] : NULL;
    member_array(w, "ipAddresses");
    if (!own) address_write(w, t->at.address);
    for (size_t i = 0; network && i < network->n_ip_addresses; i++)
        if (network->ip_addresses[i]->ip_address) address_write(w, network->ip_addresses[i]->ip_address);
    json_end_array(w);
    arena_done(&arena);
}

static void check_result_write(struct json_writer *w, const struct state *state, const struct task *task) {
    struct arena arena;
    arena_init(&arena, STATUS_ARENA);
    const Mesos__V1__TaskStatus *s = event_status(state, task, false, &arena);
    const Mesos__V1__CheckStatusInfo *c = s ? s->check_status : NULL;
    bool http = c && c->http && c->http->has_status_code, tcp = c && c->tcp && c->tcp->has_succeeded;
    if (http || tcp || (c && c->command && c->command->has_exit_code)) {
        member_object(w, "checkResult");
        member_object(w, http ? "http" : tcp ? "tcp" : "command");
        json_key(w, http ? "statusCode" : tcp ? "succeeded" : "exitCode");
        if (!http && tcp)
            json_bool(w, c->tcp->succeeded);
        else
            json_i64(w, http ? (int64_t)c->http->status_code : c->command->exit_code);
        json_end_object(w);
        json_end_object(w);
    }
    arena_done(&arena);
}

/* The volume shop-db_data of the service shop-db is the app's persistent volume "data". Its uuid is that of its home,
 * because a machine has one volume of a name. */
static void local_volumes_write(struct json_writer *w, const struct state *state, const struct app_task *t) {
    const struct policy *policy = &t->at.version->policy;
    const char *service = t->service->name;
    char id[APP_ID_BYTES], safe[APP_ID_BYTES], hex[33], uuid[40], whole[3 * APP_ID_BYTES];
    size_t len = strlen(service);
    (void)snprintf(safe, sizeof safe, "%s", app_id(state, t->service, id) + 1);
    for (char *at = safe; (at = strchr(at, '/'));)
        *at = '_';
    hex16_text(t->at.agent->uuid, hex);
    (void)snprintf(uuid, sizeof uuid, "%.8s-%.4s-%.4s-%.4s-%.12s", hex, hex + 8, hex + 12, hex + 16, hex + 20);
    member_array(w, "localVolumes");
    for (size_t i = 0; i < policy->mount_count; i++) {
        const char *name = policy->mounts[i].name;
        if (*name == '/') continue;
        if (!strncmp(name, service, len) && name[len] == '_' && name[len + 1]) name += len + 1;
        (void)snprintf(whole, sizeof whole, "%s#%.255s#%s", safe, name, uuid);
        json_begin_object(w);
        member_string(w, "runSpecId", id);
        member_string(w, "containerPath", name);
        member_string(w, "uuid", uuid);
        member_string(w, "persistenceId", whole);
        json_end_object(w);
    }
    json_end_array(w);
}

void app_task_write(struct json_writer *w, const struct state *state, const struct app_task *t) {
    const struct task *task = t->at.task;
    const Conclave__Services__App *app = t->at.version->parsed->app;
    const Conclave__Services__Health *health = t->at.version->parsed->health;
    char id[APP_ID_BYTES];
    json_begin_object(w);
    member_string(w, "id", task->id);
    member_string(w, "appId", app_id(state, t->service, id));
    member_string(w, "state", task_state_name(t->state));
    member_string(w, "role", service_role(state, t->service));
    member_app_time(w, "stagedAt", task->created_wall_ms);
    if (task->started_wall_ms) member_app_time(w, "startedAt", task->started_wall_ms);
    app_task_version_write(w, "version", state, t);
    app_task_network_write(w, state, t);
    member_array(w, "servicePorts");
    for (size_t i = 0; app && i < app->n_port_list; i++)
        if (app->port_list[i]->service_port) json_u64(w, app->port_list[i]->service_port);
    json_end_array(w);
    local_volumes_write(w, state, t);
    if (*t->at.agent->zone) member_string(w, "region", t->at.agent->region);
    if (*t->at.agent->zone) member_string(w, "zone", t->at.agent->zone);
    member_array(w, "healthCheckResults");
    for (size_t i = 0; task->has_healthy && i <= (health ? health->n_also : 0); i++) { /* they share one result */
        json_begin_object(w);
        member_bool(w, "alive", task->healthy);
        member_u64(w, "consecutiveFailures", !task->healthy); /* only the agent counts them */
        app_task_instance_write(w, t);
        json_end_object(w);
    }
    json_end_array(w);
    if (app && app->check) check_result_write(w, state, task);
    json_end_object(w);
}

/* ---- all of an app ---- */

struct app_counts {
    uint32_t staged, running, healthy, unhealthy;
};

static void count_add(struct app_counts *n, const struct app_task *t) {
    bool runs = t->state == TASK_RUNNING;
    n->staged += t->state == TASK_STAGING || t->state == TASK_STARTING;
    n->running += runs;
    n->healthy += runs && t->at.task->has_healthy && t->at.task->healthy;
    n->unhealthy += runs && t->at.task->has_healthy && !t->at.task->healthy;
}

/* A service that is no app has always counted a running copy without a check as healthy. */
static void counts_write(struct json_writer *w, const struct view *view, const struct service *service) {
    struct app_counts n = {0};
    for (struct app_task t = {0}; app_task_next(view->state, service, &t);)
        count_add(&n, &t);
    if (view->soft && !app_spec(view->state, service)->app) {
        struct diagnosis d;
        diagnose(view, service, &(int64_t){0}, &d);
        n = (struct app_counts){n.staged, d.running, d.ready, d.unhealthy};
        diagnosis_done(&d);
    }
    member_u64(w, "tasksStaged", n.staged);
    member_u64(w, "tasksRunning", n.running);
    member_u64(w, "tasksHealthy", n.healthy);
    member_u64(w, "tasksUnhealthy", n.unhealthy);
}

static void stats_write(struct json_writer *w, const struct state *state, const struct service *service) {
    static const char *const names[] = {"startedAfterLastScaling", "withLatestConfig", "withOutdatedConfig",
                                        "totalSummary"};
    struct app_counts n[4] = {0};
    uint64_t since_ms = app_desired(state, service).wall_ms;
    for (struct app_task t = {0}; app_task_next(state, service, &t);) {
        if (t.at.task->created_wall_ms >= since_ms) count_add(&n[0], &t);
        count_add(&n[t.at.version->number == service->version ? 1 : 2], &t);
        count_add(&n[3], &t);
    }
    member_object(w, "taskStats");
    for (size_t i = 0; i < 4; i++) {
        if (n[i].staged + n[i].running == 0) continue;
        member_object(w, names[i]);
        member_object(w, "stats");
        member_object(w, "counts");
        member_u64(w, "staged", n[i].staged);
        member_u64(w, "running", n[i].running);
        member_u64(w, "healthy", n[i].healthy);
        member_u64(w, "unhealthy", n[i].unhealthy);
        for (int depth = 0; depth < 3; depth++)
            json_end_object(w);
    }
    json_end_object(w);
}

static bool has_failed(const struct task *end) {
    return end->state != TASK_FINISHED && (end->state != TASK_KILLED || (end->has_healthy && !end->healthy));
}

static void failure_write(struct json_writer *w, const struct view *view, const struct service *service) {
    struct app_task last = {0};
    const struct task *end;
    struct arena arena;
    char id[APP_ID_BYTES];
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        for (unsigned i = 0; (end = slot_end(view->state, slot, i)); i++)
            if (has_failed(end) && (!last.slot || end->changed_wall_ms > last.at.task->changed_wall_ms))
                (void)app_task_find(view->state, slot, end, &last);
    if (!last.slot) return;
    arena_init(&arena, STATUS_ARENA);
    const char *message = view_task_message(view, last.at.task, &arena);
    member_object(w, "lastTaskFailure");
    member_string(w, "appId", app_id(view->state, service, id));
    member_string(w, "host", last.at.address);
    member_string(w, "message", message ? message : "");
    member_string(w, "state", task_state_name(last.state));
    member_string(w, "taskId", last.at.task->id);
    member_app_time(w, "timestamp", last.at.task->changed_wall_ms);
    app_task_version_write(w, "version", view->state, &last);
    member_string(w, "slaveId", last.at.agent->id);
    json_end_object(w);
    arena_done(&arena);
}

void app_readiness_write(struct json_writer *w, const struct state *state, const struct service *service) {
    member_array(w, "readinessCheckResults");
    for (struct app_task t = {0}; app_spec(state, service)->readiness && app_task_next(state, service, &t);) {
        bool checked = t.at.task->number == t.slot->task ? t.slot->checked : t.slot->old_checked;
        if (!t.at.version->parsed->readiness || (checked && !service->pending)) continue;
        json_begin_object(w);
        member_string(w, "name", "readinessCheck");
        member_string(w, "taskId", t.at.task->id);
        member_bool(w, "ready", checked);
        json_end_object(w);
    }
    json_end_array(w);
}

/* Of a service that is no app only the copies in discovery are listed, as clients take each for one that serves. */
void app_tasks_embed(struct json_writer *w, const struct view *view, const struct service *service, uint32_t embed) {
    const struct state *state = view->state;
    if (embed & EMBED_COUNTS) counts_write(w, view, service);
    if (embed & EMBED_READINESS) app_readiness_write(w, state, service);
    if (embed & EMBED_FAILURE) failure_write(w, view, service);
    if (embed & EMBED_STATS) stats_write(w, state, service);
    if (!(embed & EMBED_TASKS)) return;
    member_array(w, "tasks");
    for (struct app_task t = {0}; view_goes_on(view, w) && app_task_next(state, service, &t);)
        if (app_spec(state, service)->app || slot_endpoint(state, t.slot) == t.at.task) app_task_write(w, state, &t);
    json_end_array(w);
}

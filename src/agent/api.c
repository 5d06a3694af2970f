/* SPDX-License-Identifier: Apache-2.0
 * The agent's HTTP API: /health, /version, /state (the fields that clients of Mesos read), /metrics (metrics.c), and
 * the paths of files.c. */
#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "agent/agent_private.h"
#include "agent/health.h"
#include "agent/status.h"
#include "base/clock.h"
#include "net/http_guard.h"
#include "wire/mesos_version.h"
#include "wire/prometheus.h"
#include "wire/resources_mesos.h"

#define ANSWER_BYTES_MAX (64u << 20)

void http_error_reply(struct http_exchange *x, int status, const char *fmt, ...) {
    char text[512];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text - 1, fmt, ap);
    va_end(ap);
    (void)strcat(text, "\n");
    http_reply_text(x, status, text);
}

static void key_string(struct json_writer *w, const char *key, const char *text) {
    json_key(w, key);
    json_string(w, text);
}

static void resources_write(struct json_writer *w, const char *key, const struct resources *r) {
    json_key(w, key);
    resources_json_summary(w, r);
}

static void sandbox_write(struct json_writer *w, const struct agent_process *a, const char *container,
                          const char *task_id) {
    char sandbox[TASK_PATH_MAX], directory[TASK_PATH_MAX + 4096];
    task_dir_sandbox(container, task_id, sandbox);
    (void)snprintf(directory, sizeof directory, "%s/%s", a->store.work, sandbox);
    key_string(w, "directory", directory);
}

static void task_write(struct json_writer *w, const struct agent_process *a, const struct instance *t) {
    char container[CONTAINER_ID_TEXT], launch[64];
    container_id_make(&t->key, container);
    (void)snprintf(launch, sizeof launch, "%" PRIu64 ".%u.%u", t->key.launch.index, t->key.launch.n, t->key.launch.k);
    json_begin_object(w);
    key_string(w, "id", t->key.task_id);
    key_string(w, "name", t->name ? t->name : t->key.task_id);
    key_string(w, "framework_id", t->key.framework_id);
    key_string(w, "executor_id", "");
    key_string(w, "slave_id", a->store.agent_id);
    key_string(w, "state", task_state_name(t->updates.latest));
    key_string(w, "role", t->role ? t->role : "*");
    key_string(w, "container", container);
    key_string(w, "launch", launch);
    key_string(w, "workload", workload_state_name(t->workload.state));
    json_key(w, "unacknowledged");
    json_u64(w, t->updates.count);
    if (t->workload.pid) {
        json_key(w, "pid");
        json_u64(w, t->workload.pid);
    }
    if (t->health && t->health->now != HEALTH_UNKNOWN) {
        json_key(w, "healthy");
        json_bool(w, t->health->now == HEALTH_GOOD);
    }
    if (t->path) sandbox_write(w, a, t->path, t->key.task_id);
    resources_write(w, "resources", &t->resources);
    if (t->measured_ms) {
        json_key(w, "disk_used_bytes");
        json_u64(w, t->disk_used);
    }
    json_end_object(w);
}

static void kept_write(struct json_writer *w, const struct agent_process *a, const struct kept *k) {
    json_begin_object(w);
    key_string(w, "id", k->key.task_id);
    key_string(w, "framework_id", k->key.framework_id);
    sandbox_write(w, a, k->path, k->key.task_id);
    json_end_object(w);
}

static void isolation_write(struct json_writer *w, const struct agent_process *a) {
    json_key(w, "isolation");
    json_begin_object(w);
    key_string(w, "containment", containment_name(&a->containment));
    key_string(w, "containment_notice", a->containment.notice);
    json_key(w, "cgroup_version");
    json_u64(w, a->scope.groups.version);
    json_key(w, "controllers");
    json_begin_array(w);
    for (size_t i = 0; i < a->scope.groups.n; i++)
        json_string(w, a->scope.groups.base[i].controller[0] ? a->scope.groups.base[i].controller : "unified");
    json_end_array(w);
    key_string(w, "place", a->scope.n ? a->scope.dirs[0] : "");
    key_string(w, "notice", a->scope.groups.notice);
    json_end_object(w);
}

/* What keeps this agent from starting tasks. */
static void room_write(struct json_writer *w, const struct room *room) {
    json_key(w, "alarms");
    json_begin_array(w);
    for (int i = 0; i < ROOM_LACKS; i++) {
        if (!room->lacks[i]) continue;
        json_begin_object(w);
        key_string(w, "code", room_code((enum room_lack)i));
        key_string(w, "text", room->texts[i]);
        key_string(w, "next", room_next((enum room_lack)i));
        json_end_object(w);
    }
    json_end_array(w);
}

static void state_write(struct json_writer *w, const struct agent_process *a) {
    char pid[ADDRESS_TEXT_MAX + 16];
    const struct task_table *tasks = engine_tasks(a->engine);
    (void)snprintf(pid, sizeof pid, "slave(1)@%s", a->config.endpoint);
    json_begin_object(w);
    key_string(w, "version", MESOS_VERSION);
    key_string(w, "conclave_version", CONCLAVE_VERSION);
    json_key(w, "start_time");
    json_double(w, (double)a->started_wall_ms / 1000.0);
    key_string(w, "id", a->store.agent_id);
    key_string(w, "pid", pid);
    key_string(w, "hostname", a->config.hostname);
    key_string(w, "leader", master_link_leader(a->masters));
    json_key(w, "term");
    json_u64(w, a->store.fence.term);
    resources_write(w, "resources", &a->config.resources);
    json_key(w, "attributes");
    json_begin_object(w);
    for (size_t i = 0; i < a->config.attribute_n; i++)
        key_string(w, a->config.attributes[i].name, a->config.attributes[i].value);
    json_end_object(w);
    isolation_write(w, a);
    room_write(w, engine_room(a->engine));
    json_key(w, "tasks");
    json_begin_array(w);
    for (const struct instance *t = task_table_next(tasks, NULL); t; t = task_table_next(tasks, t))
        task_write(w, a, t);
    json_end_array(w);
    json_key(w, "completed_tasks");
    json_begin_array(w);
    for (const struct kept *k = kept_next(tasks, NULL); k; k = kept_next(tasks, k))
        kept_write(w, a, k);
    json_end_array(w);
    json_end_object(w);
}

static void body_reply(struct http_exchange *x, const char *type, struct buf *body) {
    const struct http_field field = {"Content-Type", type};
    if (body->failed)
        http_error_reply(x, 500, "The answer is too long");
    else
        http_reply(x, 200, &field, 1, body->data, body->len);
    buf_done(body);
}

static void state_handle(struct agent_process *a, struct http_exchange *x) {
    struct buf body;
    struct json_writer w;
    buf_init(&body, ANSWER_BYTES_MAX);
    json_writer_init(&w, &body);
    state_write(&w, a);
    body_reply(x, "application/json", &body);
}

static void version_handle(struct agent_process *a, struct http_exchange *x) {
    (void)a;
    struct buf body;
    buf_init(&body, 4096);
    (void)buf_printf(&body, "{\"version\":\"%s\",\"conclave_version\":\"%s\"}", MESOS_VERSION, CONCLAVE_VERSION);
    body_reply(x, "application/json", &body);
}

static void health_handle(struct agent_process *a, struct http_exchange *x) {
    (void)a;
    http_reply(x, 200, NULL, 0, NULL, 0);
}

static void ready_handle(struct agent_process *a, struct http_exchange *x) {
    if (!master_link_is_welcome(a->masters))
        http_error_reply(x, 503, "This agent has no leader: its log says why");
    else if (room_full(engine_room(a->engine)))
        http_error_reply(x, 503, "This agent cannot start tasks: conclave status says why");
    else
        http_reply(x, 200, NULL, 0, NULL, 0);
}

static void metrics_handle(struct agent_process *a, struct http_exchange *x) {
    struct buf body;
    buf_init(&body, 65536);
    metrics_write(a, &body);
    body_reply(x, PROMETHEUS_CONTENT_TYPE, &body);
}

/* An agent's page is read by people who came from a master's, under whatever name the masters or the agent have. */
static void guard_fill(void *ctx, struct http_guard_ours *ret) {
    const struct agent_process *a = ctx;
    http_guard_add_machine(&ret->machine);
    http_guard_add(&ret->machine, a->config.hostname);
    http_guard_add(&ret->servers, a->config.endpoint);
    http_guard_add(&ret->machine, a->store.masters);
    if (a->masters) http_guard_add(&ret->named, master_link_http_names(a->masters));
    ret->port = a->config.listen.port;
}

void api_handle(void *ctx, const struct http_request *request) {
    static const struct {
        const char *path;
        void (*handle)(struct agent_process *, struct http_exchange *);
    } routes[] = {{"/health", health_handle},        {"/version", version_handle}, {"/state", state_handle},
                  {"/state.json", state_handle},     {"/metrics", metrics_handle}, {"/slave(1)/health", health_handle},
                  {"/slave(1)/state", state_handle}, {"/ready", ready_handle}};
    struct agent_process *a = ctx;
    if (!http_guard_admits(request, guard_fill, a)) return;
    if (strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0) {
        http_error_reply(request->exchange, 405, "Expecting 'GET', received '%.20s'", request->method);
        return;
    }
    if (!a->engine || !a->masters || a->stopping) { /* still taking back its tasks */
        http_error_reply(request->exchange, 503, "The agent is not up yet");
        return;
    }
    if (files_handle(a, request)) return;
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++)
        if (strcmp(request->path, routes[i].path) == 0) {
            routes[i].handle(a, request->exchange);
            return;
        }
    http_error_reply(request->exchange, 404, "Not found");
}

/* SPDX-License-Identifier: Apache-2.0
 * The routes of the agent's HTTP server. "/slave(1)/state" and "/state" are one route. */
#include "agent/api/api.h"

#include <stdlib.h>
#include <string.h>

#include "agent/api/files.h"
#include "agent/api/metrics.h"
#include "agent/api/routes.h"
#include "agent/common/mount_records.h"
#include "base/log.h"
#include "agent/images/images.h"
#include "base/check.h"
#include "base/err_cause.h"
#include "base/released_text.h"
#include "net/operator/routes.h"
#include "wire/legacy_json.h"
#include "wire/prometheus.h"
#include "wire/pushed_image.h"
#include "wire/volume_stream.h"

#define PROCESS_NAME  "/slave(1)"
#define METRICS_BYTES (65536 + 256 * SERVICE_TOTALS_MAX)

static void health_handle(struct agent_api *a, const struct http_request *request) {
    (void)a;
    http_reply_text(request->exchange, 200, NULL);
}

static void ready_handle(struct agent_api *a, const struct http_request *request) {
    if (!master_link_is_welcome(a->options.masters))
        http_reply_text(request->exchange, 503,
                        "This agent is not connected to a leader: see the agent log for details");
    else if (room_full(engine_room(a->options.engine)))
        http_reply_text(request->exchange, 503, "This agent cannot start tasks: for details, run conclave status");
    else
        http_reply_text(request->exchange, 200, NULL);
}

static void version_handle(struct agent_api *a, const struct http_request *request) {
    (void)a;
    process_reply_object(request->exchange, legacy_version);
}

static void flags_handle(struct agent_api *a, const struct http_request *request) {
    (void)a;
    process_reply_object(request->exchange, legacy_flags);
}

static void unbuilt_handle(struct agent_api *a, const struct http_request *request) {
    (void)a;
    operator_reply_unbuilt(request->exchange, request->path);
}

static void metrics_handle(struct agent_api *a, const struct http_request *request) {
    struct buf body;
    buf_init(&body, METRICS_BYTES);
    metrics_write(&a->options, &body);
    service_totals_write(sampler_totals(a->sampler), &body);
    http_reply_buffer(request->exchange, PROMETHEUS_CONTENT_TYPE, &body);
}

static void figures_handle(struct agent_api *a, const struct http_request *request) {
    figures_reply(request->exchange, metrics_figures, &a->options);
}

static void read_handle(struct agent_api *a, const struct http_request *request) {
    const struct file_source source = files_source(&a->options);
    files_read(&source, request);
}

static void browse_handle(struct agent_api *a, const struct http_request *request) {
    const struct file_source source = files_source(&a->options);
    files_browse(&source, request);
}

static void download_handle(struct agent_api *a, const struct http_request *request) {
    const struct file_source source = files_source(&a->options);
    files_download(&source, request);
}

static void times_handle(struct agent_api *a, const struct http_request *request) {
    files_times(&a->options, request);
}

static void tasks_handle(struct agent_api *a, const struct http_request *request) {
    files_tasks(&a->options, request);
}

static void archive_handle(struct agent_api *a, const struct http_request *request) {
    volumes_archive_handle(a->options.volumes, request);
}

static void upload_handle(struct agent_api *a, const struct http_request *request) {
    if (a->options.images)
        images_upload_handle(a->options.images, request);
    else
        unbuilt_handle(a, request);
}

/* The path is a recorded mount point, or below a missing one. A disk that is mounted there stays guarded. */
static void mount_accept_handle(struct agent_api *a, const struct http_request *request) {
    char point[PATH_MAX], record[MOUNT_RECORD_BYTES];
    int work_fd = a->options.store->work_fd;
    struct err err;
    if (strcmp(request->method, "POST") != 0) {
        operator_reply_method(request, "POST");
        return;
    }
    bool found = http_query_get(request->query, "path", point, sizeof point) == 0;
    for (size_t len = found ? strlen(point) : 0; len > 1 && point[len - 1] == '/'; len--)
        point[len - 1] = '\0';
    while (found && !mount_record_load(work_fd, point, record))
        found = mount_path_ascend(point) && !mount_table_has(point);
    if (!found) {
        http_reply_text(
            request->exchange, 404,
            "No task on this agent has used a mount point at that path: use the path that conclave status shows");
    } else if (mount_record_save(work_fd, point, mount_table_has(point) ? MOUNT_UNIDENTIFIED : MOUNT_ACCEPTED, &err) ||
               mount_paths_release(work_fd, point, &err)) {
        http_reply_text(request->exchange, 500, err.text);
    } else {
        mount_note_remove(work_fd, point, MOUNT_NOTE_CHANGED);
        mount_note_remove(work_fd, point, MOUNT_NOTE_BARE);
        log_event(LOG_INFO, "mount_accepted", "path=%s", point);
        http_reply_text(request->exchange, 204, NULL);
    }
}

enum methods { READS, ANY_METHOD };

static const struct agent_route {
    const char *path;
    enum methods methods;
    enum right right; /* RIGHT_RUN: and the caller must own the file that the query names */
    void (*handle)(struct agent_api *a, const struct http_request *request);
} routes[] = {
    {"/health", READS, RIGHT_ANYBODY, health_handle},
    {"/ready", READS, RIGHT_ANYBODY, ready_handle},
    {"/version", READS, RIGHT_ANYBODY, version_handle},
    {"/flags", READS, RIGHT_VIEW, flags_handle},
    {"/metrics", READS, RIGHT_VIEW, metrics_handle},
    {"/metrics/snapshot", READS, RIGHT_VIEW, figures_handle},
    {"/state", READS, RIGHT_VIEW, state_handle},
    {"/containers", READS, RIGHT_VIEW, containers_handle},
    {"/monitor/statistics", READS, RIGHT_VIEW, statistics_handle},
    {"/monitor/container", READS, RIGHT_VIEW, usage_handle},
    {"/monitor/service", READS, RIGHT_VIEW, last_hour_handle},
    {"/monitor/history", READS, RIGHT_VIEW, history_handle},
    {"/files/read", READS, RIGHT_RUN, read_handle},
    {"/files/browse", READS, RIGHT_RUN, browse_handle},
    {"/files/download", READS, RIGHT_RUN, download_handle},
    {"/files/times", READS, RIGHT_RUN, times_handle},
    {"/files/tasks", READS, RIGHT_RUN, tasks_handle},
    {"/files/debug", READS, RIGHT_ADMIN, real_paths_handle},
    {"/mounts/accept", ANY_METHOD, RIGHT_OPERATE, mount_accept_handle},
    {VOLUME_ARCHIVE_PATH, ANY_METHOD, RIGHT_ADMIN, archive_handle},
    {PUSHED_UPLOAD_PATH, ANY_METHOD, RIGHT_ADMIN, upload_handle},
    {"/api/v1", ANY_METHOD, RIGHT_VIEW_OWN, operator_handle},
    {"/api/v1/executor", ANY_METHOD, RIGHT_ANYBODY, executor_handle}, /* It checks the executor's token. */
    {"/api/v1/resource_provider", ANY_METHOD, RIGHT_VIEW_OWN, unbuilt_handle},
    {"/containerizer/debug", ANY_METHOD, RIGHT_VIEW_OWN, unbuilt_handle},
    {"/system/stats", ANY_METHOD, RIGHT_VIEW_OWN, unbuilt_handle},
    {"/logging/toggle", ANY_METHOD, RIGHT_VIEW_OWN, unbuilt_handle},
    {"/help", ANY_METHOD, RIGHT_VIEW_OWN, unbuilt_handle},
};

static const struct agent_route *route_of(const char *path) {
    const struct agent_route *best = NULL;
    if (route_matches(PROCESS_NAME, path, false)) path += strlen(PROCESS_NAME);
    for (size_t i = 0; i < sizeof routes / sizeof *routes; i++)
        if (route_matches(routes[i].path, path, false) && (!best || strlen(routes[i].path) > strlen(best->path)))
            best = &routes[i];
    return best;
}

static bool takes_type(const char *path, const char *type) {
    const struct agent_route *route = route_of(path);
    if (route && route->handle == archive_handle) return http_type_is(type, VOLUME_STREAM_TYPE);
    if (route && route->handle == upload_handle) return http_type_is(type, PUSHED_BODY_TYPE);
    return route && route->handle == operator_handle && http_type_is(type, "application/recordio");
}

/* An agent's page is read by people who came from a master's, under whatever name the masters or the agent have. */
static void guard_fill(void *ctx, struct http_guard_ours *ret) {
    const struct agent_api *a = ctx;
    http_guard_add_machine(&ret->machine);
    http_guard_add(&ret->machine, a->options.profile->hostname);
    http_guard_add(&ret->servers, a->options.profile->endpoint);
    http_guard_add(&ret->machine, a->options.store->masters);
    http_guard_add(&ret->named, master_link_http_names(a->options.masters));
    http_guard_add(&ret->servers, a->http_masters.text);
    ret->masters_port = a->http_masters_port;
    ret->takes = takes_type;
    ret->port = a->options.profile->port;
}

static void guard_fill_any_host(void *ctx, struct http_guard_ours *ret) {
    guard_fill(ctx, ret);
    ret->any_host = true;
}

/* Masters and principals may use any host name. Only the leader can tell whether this is a principal. */
static bool guard_admits(struct agent_api *a, const struct http_request *request) {
    char why[HTTP_GUARD_WHY_BYTES];
    bool has_credentials = a->options.permits && !a->closing &&
                           (http_request_header(request, "Authorization") || request->identity.role == TLS_MASTER);
    if (!has_credentials || http_guard_judge(request, guard_fill, a, why) != 421)
        return http_guard_admits(request, guard_fill, a);
    return permits_allow(a->options.permits, request,
                         (struct permit_need){.right = RIGHT_VIEW_OWN, .foreign_host = true}) &&
           http_guard_admits(request, guard_fill_any_host, a);
}

static enum file_access file_access_of(const struct agent_route *route) {
    if (route->handle == tasks_handle) return FILES_LIST_TASKS;
    return route->handle == browse_handle ? FILES_BROWSE : FILES_READ;
}

static bool route_allows(struct agent_api *a, const struct agent_route *route, const struct http_request *request) {
    char path[FILES_PATH_BYTES];
    if (route->right == RIGHT_RUN && http_query_get(request->query, "path", path, sizeof path) == 0)
        return files_allow(&a->options, request, path, file_access_of(route));
    bool own_api = route->handle == metrics_handle || route->handle == archive_handle ||
                   route->handle == upload_handle || route->handle == mount_accept_handle ||
                   route->handle == history_handle;
    return permits_allow(a->options.permits, request, (struct permit_need){.right = route->right, .own_api = own_api});
}

void agent_api_handle(struct agent_api *a, const struct http_request *request) {
    if (strcmp(request->path, VOLUME_STREAM_PATH) == 0) { /* No page has its token, so any Host will do. */
        volumes_stream_handle(a->options.volumes, request);
        return;
    }
    if (strcmp(request->path, IMAGE_BLOB_PATH) == 0 && a->options.images) { /* likewise */
        images_blob_handle(a->options.images, request);
        return;
    }
    if (!guard_admits(a, request)) return;
    const struct agent_route *route = route_of(request->path);
    if (!route) http_set_error_cause(request->exchange, ERR_CAUSE_UNKNOWN_ROUTE);
    if (route_matches("/api/v1/scheduler", request->path, true))
        http_reply_text(request->exchange, 404, "This is an agent: frameworks must subscribe to a master on port 5050");
    else if (!route)
        http_reply_text(request->exchange, 404, RELEASED_UNKNOWN_ROUTE);
    else if (route->methods == READS && strcmp(request->method, "GET") != 0 && strcmp(request->method, "HEAD") != 0)
        operator_reply_method(request, "GET");
    else if (a->closing)
        http_reply_text(request->exchange, 503, "The agent is still starting");
    else if (route_allows(a, route, request))
        route->handle(a, request);
}

void agent_api_masters_set(struct agent_api *a, char *const *masters, size_t n) {
    struct address first;
    a->http_masters = (struct http_guard_list){0};
    for (size_t i = 0; i < n; i++)
        http_guard_add(&a->http_masters, masters[i]);
    if (n > 0 && address_parse(masters[0], 0, 0, &first, NULL) == 0) a->http_masters_port = first.port;
}

struct agent_api *agent_api_open(const struct agent_api_options *options) {
    CHECK(options->loop && options->engine && options->volumes && options->masters && options->profile);
    struct agent_api *a = calloc(1, sizeof *a);
    if (!a) return NULL;
    a->options = *options;
    slot_pool_init(&a->lines, options->lines_max);
    a->listings = listings_new(options->loop, options->store, engine_tasks(options->engine), &options->scope->groups);
    const struct round_sources sources = {engine_tasks(options->engine), options->volumes, options->fabric,
                                          &options->scope->groups};
    a->sampler = a->listings ? sampler_open(options->loop, options->store->work_fd, &sources) : NULL;
    if (!a->sampler) {
        if (a->listings) listings_free(a->listings);
        free(a);
        return NULL;
    }
    a->executor_pace = pace_new(options->loop, options->connections_max, executor_serve, a);
    return a;
}

void agent_api_close(struct agent_api *a) {
    CHECK(!a->closing);
    a->closing = true;
    listings_close(a->listings);
    sampler_close(a->sampler);
    pace_close(a->executor_pace);
    prune_close(a);
}

void agent_api_free(struct agent_api *a) {
    if (!a) return;
    CHECK(a->closing);
    listings_free(a->listings);
    sampler_free(a->sampler);
    free(a);
}

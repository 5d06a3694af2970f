/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/routes.h"

#include <string.h>

#include "net/operator/routes.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/marathon.h"
#include "scheduler/api/sites/site_calls.h"
#include "scheduler/sites/probes.h"
#include "wire/pushed_image.h"
#include "wire/volume_stream.h"

/* Without the leading process name: "/master/state" and "/state" are one route. A row without its rights does not
 * compile. */
static const struct route routes[] = {
    {"/", ROUTE_EXACT, RIGHT_ANYBODY, RIGHT_NONE, api_index},
    {"/page", 0, RIGHT_ANYBODY, RIGHT_NONE, api_page},
    {"/health", ROUTE_PROBE, RIGHT_ANYBODY, RIGHT_NONE, api_health},
    {"/ready", ROUTE_EXACT | ROUTE_PROBE, RIGHT_ANYBODY, RIGHT_NONE, api_ready},
    {ACME_CHALLENGE_PATH, ROUTE_PROBE, RIGHT_ANYBODY, RIGHT_NONE, api_acme_challenge},
    {"/version", 0, RIGHT_ANYBODY, RIGHT_NONE, api_version},
    {"/redirect", ROUTE_EXACT, RIGHT_ANYBODY, RIGHT_NONE, api_redirect},
    {"/metrics", ROUTE_EXACT, RIGHT_VIEW, RIGHT_NONE, api_metrics},
    {"/metrics/snapshot", 0, RIGHT_VIEW, RIGHT_NONE, api_metrics_snapshot},
    {"/metrics/services", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, api_metrics_services},

    {"/ping", ROUTE_EXACT | ROUTE_PROBE, RIGHT_ANYBODY, RIGHT_NONE, api_ping},
    {"/v2", ROUTE_ANY | ROUTE_FRESH, RIGHT_VIEW_OWN, RIGHT_RUN, api_marathon},
    {"/v2/apps", ROUTE_ANY | ROUTE_FRESH | ROUTE_LASTS, RIGHT_VIEW_OWN, RIGHT_RUN, api_marathon},
    {"/v2/leader", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_ADMIN, api_marathon},

    {"/api/v1/scheduler", ROUTE_LEADER, RIGHT_RUN, RIGHT_RUN, api_scheduler},
    {"/state", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_state},
    {"/state-summary", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_state_summary},
    {"/slaves", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_slaves},
    {"/frameworks", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_frameworks},
    {"/tasks", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_tasks},

    {"/api/v1", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_operator}, /* each call has a right of its own */
    {"/teardown", ROUTE_LEADER | ROUTE_FORM, RIGHT_OPERATE, RIGHT_OPERATE, api_teardown},
    {"/roles", ROUTE_LEADER, RIGHT_VIEW, RIGHT_NONE, api_roles},
    {"/weights", ROUTE_LEADER | ROUTE_FORM, RIGHT_VIEW, RIGHT_OPERATE, api_weights}, /* `curl -d` calls JSON a form */
    {"/quota", ROUTE_LEADER | ROUTE_FORM, RIGHT_VIEW, RIGHT_OPERATE, api_quota},
    {"/flags", 0, RIGHT_VIEW, RIGHT_NONE, api_flags},
    {"/files/read", 0, RIGHT_ADMIN, RIGHT_NONE, api_files_read},
    {"/files/browse", 0, RIGHT_ADMIN, RIGHT_NONE, api_files_browse},
    {"/files/download", 0, RIGHT_ADMIN, RIGHT_NONE, api_files_download},
    {"/files/debug", 0, RIGHT_ADMIN, RIGHT_NONE, api_files_debug},
    {"/maintenance/schedule", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_OPERATE, api_maintenance_schedule},
    {"/maintenance/status", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_NONE, api_maintenance_status},
    {"/machine/down", ROUTE_LEADER, RIGHT_OPERATE, RIGHT_OPERATE, api_machine_down},
    {"/machine/up", ROUTE_LEADER, RIGHT_OPERATE, RIGHT_OPERATE, api_machine_up},
    {"/reserve", ROUTE_LEADER | ROUTE_FORM, RIGHT_OPERATE, RIGHT_OPERATE, api_reserve},
    {"/unreserve", ROUTE_LEADER | ROUTE_FORM, RIGHT_OPERATE, RIGHT_OPERATE, api_unreserve},
    {"/create-volumes", ROUTE_LEADER | ROUTE_FORM, RIGHT_OPERATE, RIGHT_OPERATE, api_create_volumes},
    {"/destroy-volumes", ROUTE_LEADER | ROUTE_FORM, RIGHT_OPERATE, RIGHT_OPERATE, api_destroy_volumes},
    {"/system/stats", 0, RIGHT_VIEW_OWN, RIGHT_NONE, api_unbuilt},
    {"/logging/toggle", 0, RIGHT_VIEW_OWN, RIGHT_NONE, api_unbuilt},
    {"/help", 0, RIGHT_VIEW_OWN, RIGHT_NONE, api_unbuilt},

    /* Releases authenticate and forward a request for an unknown path below these before they reject it. New
     * operations need no row here. */
    {API_PREFIX "/batches", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, NULL},
    {API_PREFIX "/commands", 0, RIGHT_VIEW, RIGHT_OPERATE, NULL},
    {API_PREFIX "/maintenance", 0, RIGHT_VIEW_OWN, RIGHT_OPERATE, NULL},
    {API_PREFIX "/reservations", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_OPERATE, NULL},
    {API_PREFIX "/secrets", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, NULL},
    {API_PREFIX "/services", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, NULL},
    {API_PREFIX "/stacks", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, NULL},
    {API_PREFIX "/users", ROUTE_ANY, RIGHT_ADMIN, RIGHT_ADMIN, NULL},
    {API_PREFIX "/volumes", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_VIEW_OWN, NULL},
};

enum { CHANGES_GET = 0, CHANGES_POST = 1, CHANGES_PUT = 1, CHANGES_DELETE = 1 };

/* Indexed by enum api_id. */
static const struct route operation_routes[] = {
#define OPERATION(id, method, path, permission, level, resend, handler, flags, ...)                                    \
    {API_PREFIX path, flags, RIGHT_##permission,                                                                       \
     CHANGES_##method && !((flags) & (ROUTE_AGENT | ROUTE_LOCAL)) ? RIGHT_##permission : RIGHT_NONE, handler},
#include "net/api/operations.def"
};

const struct route *route_nth(size_t i) {
    return i < sizeof routes / sizeof routes[0] ? &routes[i] : NULL;
}

const char *route_path(const char *path) {
    return strncmp(path, "/master/", strlen("/master/")) ? path : path + strlen("/master");
}

const struct route *route_find(const char *method, const char *path) {
    path = route_path(path);
    const struct api_operation *operation = api_match(method, path);
    if (operation) return &operation_routes[operation->id];
    const struct route *best = NULL;
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (!route_matches(routes[i].path, path, routes[i].flags & ROUTE_EXACT)) continue;
        if (!best || strlen(routes[i].path) > strlen(best->path)) best = &routes[i];
    }
    if (best) return best;
    while ((operation = api_next_on_path(path, operation)))
        if (!best || api_method_reads(operation->method) == api_method_reads(method))
            best = &operation_routes[operation->id];
    return best;
}

bool route_is_of_api(const struct route *route) {
    return !strncmp(route->path, API_PREFIX, strlen(API_PREFIX));
}

const struct api_operation *route_operation(const struct route *route, const char *method) {
    if (!route_is_of_api(route) || !route->handler) return NULL;
    const struct api_operation *operation = &api_operations[route - operation_routes];
    return api_accepts_method(operation, method) ? operation : NULL;
}

bool route_takes(const char *path, const char *type) {
    const struct route *route = route_find("POST", path);
    if (route && (route->flags & ROUTE_TAR)) return http_type_is(type, VOLUME_STREAM_TYPE);
    if (route && (route->flags & ROUTE_BYTES)) return http_type_is(type, PUSHED_BODY_TYPE);
    return route && (route->flags & ROUTE_FORM) && http_type_is(type, "application/x-www-form-urlencoded");
}

bool route_changes(const struct route *route, const char *method) {
    return route->change != RIGHT_NONE && !api_method_reads(method);
}

enum right route_right(const struct route *route, const char *method) {
    return route_changes(route, method) ? route->change : route->read;
}

bool route_is_of_mesos(const struct route *route) {
    return !route_is_of_api(route) && !(route->flags & ROUTE_ANY) && route->handler != api_index &&
           route->handler != api_page && route->handler != api_metrics && route->handler != api_acme_challenge;
}

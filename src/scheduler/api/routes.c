/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/routes.h"

#include <string.h>

#include "net/operator/routes.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/marathon.h"
#include "wire/pushed_image.h"
#include "wire/volume_stream.h"

/* Without the leading process name: "/master/state" and "/state" are one route. A row without its rights does not
 * compile. */
static const struct route routes[] = {
    {"/", ROUTE_EXACT, RIGHT_ANYBODY, RIGHT_NONE, api_index},
    {"/page", 0, RIGHT_ANYBODY, RIGHT_NONE, api_page},
    {"/health", ROUTE_PROBE, RIGHT_ANYBODY, RIGHT_NONE, api_health},
    {"/ready", ROUTE_EXACT | ROUTE_PROBE, RIGHT_ANYBODY, RIGHT_NONE, api_ready},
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

    {"/conclave/v1/status", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_status},
    {"/conclave/v1/agents", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_agents},
    {"/conclave/v1/agents/release-brake", ROUTE_EXACT | ROUTE_URGENT, RIGHT_OPERATE, RIGHT_OPERATE, admin_brake},
    {"/conclave/v1/frameworks", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_frameworks},
    {"/conclave/v1/tasks", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_tasks},
    {"/conclave/v1/services", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, admin_services},
    {"/conclave/v1/batches", ROUTE_ANY | ROUTE_FRESH, RIGHT_VIEW_OWN, RIGHT_RUN, admin_batches},
    {"/conclave/v1/stacks", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, admin_stacks},
    {"/conclave/v1/deployments", ROUTE_EXACT | ROUTE_ANY, RIGHT_RUN, RIGHT_RUN, admin_deployments},
    {"/conclave/v1/volumes", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_VIEW_OWN, admin_volumes}, /* each change has its own */
    {"/conclave/v1/unknown-replicas", ROUTE_LEADER, RIGHT_VIEW_OWN, RIGHT_VIEW_OWN, admin_unknown_replicas},
    {"/conclave/v1/secrets", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, admin_secrets},
    {"/conclave/v1/images", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_RUN, admin_images},
    {"/conclave/v1/images/upload", ROUTE_EXACT | ROUTE_ANY | ROUTE_BYTES | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE,
     admin_image_upload},
    {"/conclave/v1/reservations", ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_OPERATE, admin_reservations},
    {"/conclave/v1/http_sd", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, admin_http_sd},
    {"/conclave/v1/traefik", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, admin_traefik},
    {"/conclave/v1/overview", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, admin_overview},
    {"/conclave/v1/machines", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, admin_machines},
    {"/conclave/v1/survival", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, admin_survival},
    {"/conclave/v1/roles", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_OPERATE, admin_roles},
    {"/conclave/v1/frameworks/why", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, admin_framework_why},
    {"/conclave/v1/demand", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW, RIGHT_NONE, admin_demand},
    {"/conclave/v1/masters", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_masters},
    {"/conclave/v1/series", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_series},
    {"/conclave/v1/diff", ROUTE_EXACT | ROUTE_ANY, RIGHT_ADMIN, RIGHT_NONE, admin_diff},
    {"/conclave/v1/files/read", ROUTE_EXACT | ROUTE_ANY | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE, sandbox_read},
    {"/conclave/v1/files/browse", ROUTE_EXACT | ROUTE_ANY | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE, sandbox_browse},
    {"/conclave/v1/files/download", ROUTE_EXACT | ROUTE_ANY | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE, sandbox_download},
    {"/conclave/v1/files/times", ROUTE_EXACT | ROUTE_ANY | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE, sandbox_times},
    {"/conclave/v1/files/tasks", ROUTE_EXACT | ROUTE_ANY | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE, sandbox_tasks},
    {"/conclave/v1/exec", ROUTE_EXACT | ROUTE_ANY | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE,
     sandbox_exec}, /* The log has no part in it. */
    {"/conclave/v1/volumes/archive", ROUTE_EXACT | ROUTE_ANY | ROUTE_TAR | ROUTE_AGENT, RIGHT_RUN, RIGHT_NONE,
     admin_volume_files},
    {"/conclave/v1/stats", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, sandbox_stats},
    {"/conclave/v1/usage", ROUTE_EXACT | ROUTE_ANY, RIGHT_VIEW_OWN, RIGHT_NONE, sandbox_usage},
    {"/conclave/v1/config", ROUTE_EXACT, RIGHT_VIEW, RIGHT_OPERATE, admin_config},
    {"/conclave/v1/config/webhook_url", ROUTE_EXACT | ROUTE_ANY, RIGHT_ADMIN, RIGHT_ADMIN, admin_config_url},
    {"/conclave/v1/config/heartbeat_url", ROUTE_EXACT | ROUTE_ANY, RIGHT_ADMIN, RIGHT_ADMIN, admin_config_url},
    {"/conclave/v1/commands", 0, RIGHT_VIEW, RIGHT_OPERATE, admin_command},
    {"/conclave/v1/maintenance", 0, RIGHT_VIEW_OWN, RIGHT_OPERATE, admin_maintenance},
    {"/conclave/v1/members", ROUTE_EXACT | ROUTE_URGENT, RIGHT_VIEW, RIGHT_ADMIN, admin_members},
    {"/conclave/v1/whoami", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_whoami},
    {"/conclave/v1/users", ROUTE_ANY, RIGHT_ADMIN, RIGHT_ADMIN, admin_users},
    {"/conclave/v1/audit", ROUTE_EXACT | ROUTE_ANY, RIGHT_ADMIN, RIGHT_NONE, admin_audit},
    {"/conclave/v1/ca", ROUTE_EXACT, RIGHT_ANYBODY, RIGHT_NONE, admin_ca},
    {"/conclave/v1/join", ROUTE_EXACT | ROUTE_LEADER, RIGHT_ANYBODY, RIGHT_ANYBODY, admin_join},
    {"/conclave/v1/join-tokens", ROUTE_EXACT | ROUTE_ANY, RIGHT_ADMIN, RIGHT_ADMIN, admin_join_tokens},
    {"/conclave/v1/events", ROUTE_EXACT, RIGHT_VIEW_OWN, RIGHT_NONE, admin_events},
    {"/conclave/v1/hash", ROUTE_EXACT, RIGHT_VIEW, RIGHT_NONE, admin_hash},
    {"/conclave/v1/read", ROUTE_EXACT, RIGHT_VIEW, RIGHT_NONE, admin_read},
    {"/conclave/v1/snapshots", ROUTE_EXACT, RIGHT_VIEW, RIGHT_NONE, admin_snapshots},
    {"/conclave/v1/snapshot", ROUTE_EXACT, RIGHT_ADMIN, RIGHT_NONE, admin_snapshot},
    {"/conclave/v1/archive", ROUTE_EXACT, RIGHT_ADMIN, RIGHT_NONE, admin_archive},
    {"/conclave/v1/log", ROUTE_EXACT, RIGHT_ADMIN, RIGHT_NONE, admin_log},
};

const struct route *route_nth(size_t i) {
    return i < sizeof routes / sizeof routes[0] ? &routes[i] : NULL;
}

const struct route *route_find(const char *path) {
    if (!strncmp(path, "/master/", 8)) path += 7;
    const struct route *best = NULL;
    for (size_t i = 0; i < sizeof routes / sizeof routes[0]; i++) {
        if (!route_matches(routes[i].path, path, routes[i].flags & ROUTE_EXACT)) continue;
        if (!best || strlen(routes[i].path) > strlen(best->path)) best = &routes[i];
    }
    return best;
}

bool route_takes(const char *path, const char *type) {
    const struct route *route = route_find(path);
    if (route && (route->flags & ROUTE_TAR)) return http_type_is(type, VOLUME_STREAM_TYPE);
    if (route && (route->flags & ROUTE_BYTES)) return http_type_is(type, PUSHED_BODY_TYPE);
    return route && (route->flags & ROUTE_FORM) && http_type_is(type, "application/x-www-form-urlencoded");
}

bool route_changes(const struct route *route, const char *method) {
    return route->change != RIGHT_NONE && strcmp(method, "GET") && strcmp(method, "HEAD");
}

enum right route_right(const struct route *route, const char *method) {
    return route_changes(route, method) ? route->change : route->read;
}

bool route_is_of_mesos(const struct route *route) {
    return strncmp(route->path, "/conclave/", 10) && !(route->flags & ROUTE_ANY) && route->handler != api_index &&
           route->handler != api_page && route->handler != api_metrics;
}

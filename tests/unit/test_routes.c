/* SPDX-License-Identifier: Apache-2.0
 * Which handler a path leads to, and the right that each request needs. */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/api/handlers.h"
#include "scheduler/api/routes.h"

static void test_paths(void **state) {
    static const struct {
        const char *path;
        void (*handler)(struct call *call);
    } cases[] = {
        {"/", api_index},
        {"/state", api_state},
        {"/master/state", api_state},
        {"/state.json", api_state},
        {"/state/", api_state},
        {"/state-summary", api_state_summary},
        {"/metrics", api_metrics},
        {"/metrics/snapshot", api_metrics_snapshot},
        {"/conclave/v1/tasks", serve_list_tasks},
        {"/conclave/v1/frameworks", serve_list_frameworks},
        {"/conclave/v1/commands/agent_gone", serve_command},
        {"/conclave/v1/tasks/", serve_list_tasks},
        {"/tasks", api_tasks},
        {"/nothing", NULL},
        {"/statement", NULL},
        {"/metrics/others", NULL},
        {"/conclave/v1", NULL},
        {"/conclave/v1/status/more", NULL},
        {"", NULL},
        {"*", NULL},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct route *route = route_find("POST", cases[i].path);
        if ((route ? route->handler : NULL) != cases[i].handler) fail_msg("%s", cases[i].path);
    }
}

static void test_every_route_has_its_right(void **state) {
    const struct route *route;
    size_t n = 0;
    (void)state;
    for (; (route = route_nth(n)); n++) {
        if (route->read == RIGHT_NONE || !route->handler != route_is_of_api(route) ||
            route_find("PATCH", route->path) != route)
            fail_msg("%s", route->path);
        if (route->change == RIGHT_ANYBODY) fail_msg("anybody may change %s", route->path);
    }
    for (const struct api_operation *op = api_operations; op < api_operations + API_OPERATION_COUNT; op++) {
        char path[100];
        (void)snprintf(path, sizeof path, API_PREFIX "%s", op->path);
        route = route_find(op->method, path);
        assert_non_null(route);
        assert_ptr_equal(route_operation(route, op->method), op);
        assert_int_not_equal(route_right(route, op->method), RIGHT_NONE);
        assert_false(route_is_of_mesos(route));
        bool is_public = op->id == API_get_ca_bundle || op->id == API_join_cluster; /* Its body has a token. */
        assert_int_equal(route_right(route, op->method) == RIGHT_ANYBODY, is_public);
    }
    assert_true(n > 0);
}

static void test_rights(void **state) {
    static const struct {
        const char *method, *path;
        enum right right;
        bool changes;
    } cases[] = {
        {"GET", "/ready", RIGHT_ANYBODY, false},
        {"GET", "/health", RIGHT_ANYBODY, false},
        {"GET", "/conclave/v1/log", RIGHT_ADMIN, false},
        {"GET", "/conclave/v1/snapshot", RIGHT_ADMIN, false},
        {"POST", "/api/v1/scheduler", RIGHT_RUN, true},
        {"GET", "/conclave/v1/config", RIGHT_VIEW, false},
        {"HEAD", "/conclave/v1/config", RIGHT_VIEW, false},
        {"PUT", "/conclave/v1/config", RIGHT_OPERATE, true},
        {"POST", "/conclave/v1/commands/agent_gone", RIGHT_OPERATE, true},
        {"get", "/conclave/v1/config", RIGHT_OPERATE, true},
        {"POST", "/conclave/v1/members", RIGHT_ADMIN, true},
        {"POST", "/state", RIGHT_VIEW_OWN, false},
    };
    (void)state;
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++) {
        const struct route *route = route_find(cases[i].method, cases[i].path);
        assert_non_null(route);
        if (route_right(route, cases[i].method) != cases[i].right ||
            route_changes(route, cases[i].method) != cases[i].changes)
            fail_msg("%s %s", cases[i].method, cases[i].path);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_paths),
        cmocka_unit_test(test_every_route_has_its_right),
        cmocka_unit_test(test_rights),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

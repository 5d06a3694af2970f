/* SPDX-License-Identifier: Apache-2.0
 * The place of tasks among control groups, on a made-up root: with managers that are no systemd. That one is met for
 * real by tests/integration/service_restart.py. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/host/systemd_scope.h"
#include "agent/host/tasks_scope.h"
#include "base/files/tree.h"

static char root[64];

static int setup(void **state) {
    (void)state;
    (void)snprintf(root, sizeof root, "/tmp/conclave-scope-XXXXXX");
    return mkdtemp(root) ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    char command[128];
    (void)snprintf(command, sizeof command, "rm -rf '%s'", root);
    return system(command);
}

static const char *path(const char *name) {
    static char full[256];
    (void)snprintf(full, sizeof full, "%s/%s", root, name);
    return full;
}

/* A group as the kernel makes it: with its files. */
static void group_make(const char *name) {
    static const char *const files[] = {"cgroup.procs", "cgroup.subtree_control"};
    assert_int_equal(mkdir(path(name), 0700), 0);
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        char file[128];
        (void)snprintf(file, sizeof file, "%s/%s", name, files[i]);
        int fd = open(path(file), O_WRONLY | O_CREAT, 0600);
        assert_true(fd >= 0);
        (void)close(fd);
    }
}

static struct tasks_scope scope_of(const char *self) {
    struct tasks_scope s = {.root = root, .self = self, .work = "/nowhere", .id = "abc", .limits = true};
    tasks_scope_open(&s);
    return s;
}

static void v2_make(void) {
    static const char *const files[] = {"cgroup.controllers", "cgroup.subtree_control"};
    for (size_t i = 0; i < sizeof files / sizeof files[0]; i++) {
        int fd = open(path(files[i]), O_WRONLY | O_CREAT, 0600);
        assert_true(fd >= 0);
        (void)close(fd);
    }
}

static void tasks_of_a_service_are_beside_it(void **state) {
    (void)state;
    v2_make();
    group_make("openrc.agent");
    group_make("conclave-tasks-abc");
    group_make("conclave-tasks-abc/shims");
    group_make("conclave-tasks-abc/conclave-abc");
    struct tasks_scope s = scope_of("0::/openrc.agent\n");
    assert_int_equal(s.n, 1);
    assert_string_equal(s.dirs[0], path("conclave-tasks-abc/shims"));
    assert_int_equal(s.groups.version, 2);
    assert_string_equal(s.groups.base[0].dir, path("conclave-tasks-abc/conclave-abc"));
    tasks_scope_close(&s);
}

static void tasks_do_not_leave_a_container(void **state) {
    (void)state;
    v2_make();
    group_make("docker");
    group_make("docker/box");
    group_make("docker/box/conclave-abc");
    struct tasks_scope s = scope_of("0::/docker/box\n");
    assert_int_equal(s.n, 0);
    assert_string_equal(s.groups.base[0].dir, path("docker/box/conclave-abc"));
    tasks_scope_close(&s);
    group_make("conclave-abc");
    s = scope_of("0::/\n"); /* with a namespace of its own the container is the top */
    assert_int_equal(s.n, 0);
    assert_string_equal(s.groups.base[0].dir, path("conclave-abc"));
    tasks_scope_close(&s);
}

static void v1_leaves_the_managers_hierarchy_and_keeps_the_limits(void **state) {
    (void)state;
    group_make("openrc");
    group_make("openrc/agent");
    group_make("openrc/conclave-tasks-abc");
    group_make("memory");
    group_make("memory/agent");
    struct tasks_scope s = scope_of("2:memory:/agent\n1:name=openrc:/agent\n");
    assert_int_equal(s.n, 1);
    assert_string_equal(s.dirs[0], path("openrc/conclave-tasks-abc"));
    assert_int_equal(s.groups.version, 1);
    assert_string_equal(s.groups.base[0].dir, path("memory/agent/conclave-abc"));
    tasks_scope_close(&s);
}

static void where_no_place_can_be_had_tasks_stay_with_the_agent(void **state) {
    (void)state;
    v2_make();
    group_make("openrc.agent");
    group_make("openrc.agent/conclave-abc");
    struct tasks_scope s = scope_of("0::/openrc.agent\n"); /* a new group has no files here: it cannot be entered */
    assert_int_equal(s.n, 0);
    assert_string_equal(s.groups.base[0].dir, path("openrc.agent/conclave-abc"));
    assert_false(tasks_scope_renewed(&s));
    tasks_scope_close(&s);
}

/* A launch waits for systemd meanwhile, and the whole agent with it. */
static void a_place_that_cannot_be_made_again_is_not_tried_for_each_launch(void **state) {
    (void)state;
    v2_make();
    group_make("openrc.agent");
    group_make("conclave-tasks-abc");
    group_make("conclave-tasks-abc/shims");
    struct tasks_scope s = scope_of("0::/openrc.agent\n");
    assert_int_equal(s.n, 1);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(tree_remove(AT_FDCWD, path("conclave-tasks-abc"), NULL), 0);
        assert_false(tasks_scope_renewed(&s)); /* a new group has no files here: it cannot be entered */
        assert_int_equal(access(path("conclave-tasks-abc"), F_OK), i == 0 ? 0 : -1);
    }
    tasks_scope_close(&s);
}

static void malformed_lines_have_no_place(void **state) {
    (void)state;
    static char line[9000];
    static const char *const texts[] = {"", "\n", ":", "::", "0:", "0::", "0::x", "0:name=:/a\n", "no colon\n\n0:a\n"};
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++) {
        struct tasks_scope s = scope_of(texts[i]);
        assert_int_equal(s.n, 0);
        tasks_scope_close(&s);
    }
    memset(line, 'a', sizeof line - 1);
    memcpy(line, "0::/", 4);
    struct tasks_scope s = scope_of(line);
    assert_int_equal(s.n, 0);
    tasks_scope_close(&s);
}

static void the_innermost_unit_says_whether_it_is_a_service(void **state) {
    (void)state;
    assert_non_null(systemd_service_of("/system.slice/conclave-agent.service"));
    assert_non_null(systemd_service_of("/system.slice/conclave-agent.service/below"));
    assert_non_null(systemd_service_of("/user.slice/user-7.slice/user@7.service/app.slice/agent.service"));
    assert_null(systemd_service_of("/user.slice/user-7.slice/user@7.service/app.slice/terminal.scope"));
    assert_null(systemd_service_of("/user.slice/user-7.slice/user@7.service/app.slice"));
    assert_null(systemd_service_of("/system.slice/box.scope"));
    assert_null(systemd_service_of("/"));
    assert_null(systemd_service_of(""));
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void) {
    const struct CMUnitTest tests[] = {
        T(tasks_of_a_service_are_beside_it),
        T(tasks_do_not_leave_a_container),
        T(v1_leaves_the_managers_hierarchy_and_keeps_the_limits),
        T(where_no_place_can_be_had_tasks_stay_with_the_agent),
        T(a_place_that_cannot_be_made_again_is_not_tried_for_each_launch),
        T(malformed_lines_have_no_place),
        T(the_innermost_unit_says_whether_it_is_a_service),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

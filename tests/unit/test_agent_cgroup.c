/* SPDX-License-Identifier: Apache-2.0
 * Control groups on a made-up root, since no host has all kinds. */
#include "../lib/cmocka_all.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/eventfd.h>
#include <sys/mount.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/cgroup.h"

static char root[64];
static struct err err;

static int setup(void **state) {
    (void)state;
    (void)snprintf(root, sizeof root, "/tmp/conclave-cgroup-XXXXXX");
    return mkdtemp(root) ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    char command[128];
    (void)umount2(root, MNT_DETACH); /* where a test failed with the kernel's groups mounted here */
    (void)snprintf(command, sizeof command, "rm -rf '%s'", root);
    return system(command);
}

static const char *path(const char *name) {
    static char full[256];
    (void)snprintf(full, sizeof full, "%s/%s", root, name);
    return full;
}

static void file_make(const char *name, const char *text) {
    int fd = open(path(name), O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    (void)close(fd);
}

static const char *file_text(const char *name) {
    static char text[256];
    int fd = open(path(name), O_RDONLY);
    ssize_t n = fd >= 0 ? read(fd, text, sizeof text - 1) : -1;
    if (fd >= 0) (void)close(fd);
    text[n > 0 ? n : 0] = '\0';
    return text;
}

static void files_make(const char *dir, const char *names) {
    char list[256], *rest = list;
    (void)snprintf(list, sizeof list, "%s", names);
    assert_true(mkdir(path(dir), 0700) == 0 || errno == EEXIST);
    for (const char *name; (name = strsep(&rest, " "));) {
        char file[128];
        (void)snprintf(file, sizeof file, "%s/%s", dir, name);
        file_make(file, "");
    }
}

/* The kernel has the controllers `of_host`, and the agent's group /own has got `delegated`. */
static void v2_host_make(const char *of_host, const char *delegated) {
    files_make("own", "cgroup.subtree_control cgroup.procs");
    files_make("own/conclave", "cgroup.subtree_control pids.max");
    file_make("cgroup.controllers", of_host);
    file_make("own/cgroup.controllers", delegated);
    file_make("own/cgroup.type", "domain\n");
}

/* A task in the group /task, whose agent has found the controllers that are named. */
static const struct spec *spec_of(unsigned version, const char *controllers) {
    static struct spec spec;
    static char entries[SPEC_CGROUPS_MAX][128];
    char list[64], *rest = list;
    spec = (struct spec){
        .cgroup_version = version, .mem_bytes = 64u << 20, .cpu_shares = 1024, .pids = 99, .cpu_milli = 1500};
    (void)snprintf(list, sizeof list, "%s%s", version == 2 && *controllers ? " " : "", controllers);
    for (const char *name; (name = strsep(&rest, " ")); spec.cgroup_n++) {
        (void)snprintf(entries[spec.cgroup_n], sizeof entries[0], "%s:%s/task", name, root);
        spec.cgroups[spec.cgroup_n] = entries[spec.cgroup_n];
    }
    return &spec;
}

static void v2_hands_out_controllers(void **state) {
    (void)state;
    struct cgroup_host host;
    v2_host_make("cpuset cpu io memory pids\n", "cpu memory pids\n");
    cgroup_host_find(root, "1:name=systemd:/x\n0::/own\n", "conclave", &host);
    assert_int_equal(host.version, 2);
    assert_string_equal(host.notice, "");
    for (int i = 0; i < CGROUP_CONTROLLERS; i++)
        assert_int_equal(host.use[i], CGROUP_USED);
}

static void v2_uses_each_controller_by_itself(void **state) {
    (void)state;
    struct cgroup_host host;
    v2_host_make("cpuset cpu pids\n", "cpuset pids\n");
    cgroup_host_find(root, "0::/own\n", "conclave", &host);
    assert_int_equal(host.use[CGROUP_MEMORY], CGROUP_ABSENT);
    assert_int_equal(host.use[CGROUP_CPU], CGROUP_WITHHELD);
    assert_int_equal(host.use[CGROUP_PIDS], CGROUP_USED);
    assert_string_equal(file_text("own/conclave/cgroup.subtree_control"), "+pids");
    assert_non_null(strstr(host.notice, "without limits on memory and cpu"));
}

static void v2_leaves_a_shared_group_alone(void **state) {
    (void)state;
    struct cgroup_host host;
    char members[32];
    v2_host_make("cpu pids\n", "cpu pids\n");
    files_make("own/conclave-agent", "cgroup.procs");
    (void)snprintf(members, sizeof members, "%d\n1\n", (int)getpid());
    file_make("own/cgroup.procs", members);
    cgroup_host_find(root, "0::/own\n", "conclave", &host);
    assert_int_equal(host.version, 0);
    assert_non_null(strstr(host.notice, "it contains other processes"));
    assert_string_equal(file_text("own/cgroup.subtree_control"), "");

    (void)snprintf(members, sizeof members, "%d\n", (int)getpid());
    file_make("own/cgroup.procs", members);
    cgroup_host_find(root, "0::/own\n", "conclave", &host);
    assert_int_equal(host.use[CGROUP_CPU], CGROUP_USED);
    assert_string_equal(file_text("own/conclave-agent/cgroup.procs"), members);
}

static void v2_sets_limits(void **state) {
    (void)state;
    struct cgroup group;
    char pid[16];
    files_make("task", "memory.max memory.oom.group cpu.max cpu.weight pids.max cgroup.procs"); /* and no swap */
    assert_int_equal(cgroup_open(&group, spec_of(2, "memory cpu pids"), &err), 0);
    assert_string_equal(group.ops->name, "v2");
    assert_string_equal(file_text("task/memory.max"), "67108864");
    assert_string_equal(file_text("task/cpu.weight"), "39");
    assert_string_equal(file_text("task/cpu.max"), "150000");
    assert_string_equal(file_text("task/pids.max"), "99");
    file_make("task/memory.peak", "4096\n");
    assert_int_equal(cgroup_memory_peak(&group), 4096);
    file_make("task/pids.events", "max 0\n");
    assert_false(cgroup_forks_refused(&group));
    file_make("task/pids.events", "max 2\n");
    assert_true(cgroup_forks_refused(&group));
    pid_t child = group.ops->fork(&group); /* the kernel does not take this directory for a group, so it is moved */
    if (child == 0) _exit(0);
    (void)snprintf(pid, sizeof pid, "%d", (int)child);
    assert_string_equal(file_text("task/cgroup.procs"), pid);
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void only_a_controller_that_is_there_must_take_its_limit(void **state) {
    (void)state;
    struct cgroup group;
    files_make("task", "pids.max");
    assert_int_equal(cgroup_open(&group, spec_of(2, "pids"), &err), 0);
    assert_string_equal(file_text("task/pids.max"), "99");
    assert_int_equal(cgroup_open(&group, spec_of(2, "memory pids"), &err), -ENOENT);
    assert_non_null(strstr(err.text, "67108864 to the task's cgroup file memory.max"));
    assert_int_equal(symlink("/dev/full", path("task/cpu.shares")), 0);
    assert_int_equal(cgroup_open(&group, spec_of(1, "cpu"), &err), -ENOSPC);
    assert_int_equal(cgroup_resize(spec_of(1, "cpu"), &err), -ENOSPC);
}

static void a_child_that_its_group_refuses_is_not_left_running(void **state) {
    (void)state;
    struct cgroup group;
    files_make("task", "pids.max");
    assert_int_equal(cgroup_open(&group, spec_of(1, "pids"), &err), 0);
    pid_t child = group.ops->fork(&group);
    if (child == 0) _exit(pause());
    assert_int_equal(child, -1);
    assert_int_equal(waitpid(-1, NULL, WNOHANG), -1);
}

/* The spec of e321a4b names the directory alone. */
static void v2_finds_and_resizes_the_group_of_an_older_agent(void **state) {
    (void)state;
    files_make("task", "memory.max");
    assert_int_equal(cgroup_resize(spec_of(2, ""), &err), 0);
    assert_string_equal(file_text("task/memory.max"), "67108864");
}

static void v2_tells_whose_memory_ran_out(void **state) {
    (void)state;
    struct cgroup group;
    files_make("task", "memory.events");
    cgroup_find(&group, spec_of(2, "memory"));
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_NONE);
    file_make("task/memory.events", "low 0\nmax 7\noom 0\noom_kill 1\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_HOST);
    file_make("task/memory.events", "low 0\nmax 7\noom 3\noom_kill 1\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_LIMIT);
}

static void v1_tells_whose_memory_ran_out(void **state) {
    (void)state;
    struct cgroup group;
    files_make("task", "memory.limit_in_bytes cgroup.event_control");
    assert_int_equal(cgroup_open(&group, spec_of(1, "memory"), &err), 0);
    assert_string_equal(group.ops->name, "v1");
    file_make("task/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 0\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_NONE);
    file_make("task/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 2\n");
    file_make("task/memory.max_usage_in_bytes", "30000000\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_HOST);
    file_make("task/memory.max_usage_in_bytes", "67104768\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_LIMIT);
    int watch = cgroup_oom_watch(&group); /* It stays silent, so it was page cache that reached the limit. */
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_HOST);
    assert_int_equal(eventfd_write(watch, 1), 0);
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_LIMIT);
    (void)close(watch);
}

/* Creates a task that was killed below its own limit, under a combined limit of 300 MB. */
static void v1_killed_task_make(struct cgroup *group, const char *failures, const char *combined_peak) {
    files_make("task", "memory.limit_in_bytes");
    file_make("memory.memsw.limit_in_bytes", "314572800\n");
    file_make("memory.memsw.failcnt", failures);
    file_make("memory.memsw.max_usage_in_bytes", combined_peak);
    assert_int_equal(cgroup_open(group, spec_of(1, "memory"), &err), 0);
    file_make("task/memory.oom_control", "oom_kill_disable 0\nunder_oom 0\noom_kill 1\n");
    file_make("task/memory.max_usage_in_bytes", "30000000\n");
}

static void v1_ignores_an_old_combined_peak_if_failures_are_counted(void **state) {
    (void)state;
    struct cgroup group;
    v1_killed_task_make(&group, "7\n", "314572800\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_HOST);
    file_make("memory.memsw.failcnt", "8\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_AGENT);
}

static void v1_uses_the_combined_peak_if_failures_are_not_counted(void **state) {
    (void)state;
    struct cgroup group;
    v1_killed_task_make(&group, "0\n", "200000000\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_HOST);
    file_make("memory.memsw.max_usage_in_bytes", "314572800\n");
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_AGENT);
}

static void v1_ignores_the_combined_peak_if_an_outer_group_ran_out(void **state) {
    (void)state;
    struct cgroup group;
    v1_killed_task_make(&group, "0\n", "314572800\n");
    group.outer_watch_fd = eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK);
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_AGENT);
    assert_int_equal(eventfd_write(group.outer_watch_fd, 1), 0);
    assert_int_equal(group.ops->oom(&group), CGROUP_OOM_HOST);
    (void)close(group.outer_watch_fd);
}

/* Where a child of `group` finds itself. */
static void place_read(const struct cgroup *group, char *ret, size_t size) {
    int fds[2];
    assert_int_equal(pipe(fds), 0);
    pid_t child = group->ops->fork(group);
    if (child == 0) {
        int fd = open("/proc/self/cgroup", O_RDONLY);
        ssize_t n = read(fd, ret, size);
        _exit(n > 0 && write(fds[1], ret, (size_t)n) == n ? 0 : 1);
    }
    (void)close(fds[1]);
    ssize_t n = read(fds[0], ret, size - 1);
    (void)close(fds[0]);
    ret[n > 0 ? n : 0] = '\0';
    assert_int_equal(waitpid(child, NULL, 0), child);
}

/* In the kernel's own hierarchy, mounted for this process alone; needs root. */
static void v2_child_begins_in_its_group(void **state) {
    (void)state;
    char self[4096], text[4096], group_text[600], procs[600];
    int fd = open("/proc/self/cgroup", O_RDONLY);
    ssize_t n = read(fd, self, sizeof self - 1);
    (void)close(fd);
    self[n > 0 ? n : 0] = '\0';
    char *own = strstr(self, "0::/");
    assert_non_null(own);
    own += strlen("0::/");
    own[strcspn(own, "\n")] = '\0';
    assert_int_equal(unshare(CLONE_NEWNS), 0);
    assert_int_equal(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL), 0);
    assert_int_equal(mount("cgroup2", root, "cgroup2", 0, NULL), 0);

    static struct spec spec;
    struct cgroup group;
    (void)snprintf(group_text, sizeof group_text, ":%s/%s/conclave-cgroup-%d", root, own, (int)getpid());
    spec.cgroup_version = 2;
    spec.cgroups[spec.cgroup_n++] = group_text;
    assert_int_equal(cgroup_open(&group, &spec, &err), 0);
    (void)snprintf(procs, sizeof procs, "%s/cgroup.procs", group.part[0].dir);
    assert_int_equal(mount("/dev/null", procs, NULL, MS_BIND, NULL), 0); /* so nobody can be moved there */
    place_read(&group, text, sizeof text);
    assert_int_equal(umount(procs), 0);
    group.ops->remove(&group);
    assert_non_null(strstr(text, strrchr(group_text, '/')));
}

static void v2_that_is_not_delegated_gives_a_notice_and_no_limits(void **state) {
    (void)state;
    struct cgroup_host host;
    file_make("cgroup.controllers", "");
    cgroup_host_find(root, "0::/nowhere\n", "conclave", &host);
    assert_int_equal(host.version, 0);
    assert_non_null(strstr(host.notice, "without limits"));
    cgroup_host_find(root, "", "conclave", &host);
    assert_int_equal(host.version, 0);
}

static void v1_takes_the_controllers_that_are_there(void **state) {
    (void)state;
    struct cgroup_host host;
    struct cgroup group;
    assert_int_equal(mkdir(path("memory"), 0700), 0);
    assert_int_equal(mkdir(path("memory/own"), 0700), 0);
    assert_int_equal(mkdir(path("pids"), 0700), 0);
    cgroup_host_find(root, "4:memory:/own\n3:cpu,cpuacct:/\n6:pids:/\n", "conclave", &host);
    assert_int_equal(host.version, 1);
    assert_int_equal(host.n, 2);
    assert_non_null(strstr(host.notice, "no cpu controller"));
    assert_non_null(strstr(host.base[0].dir, "memory/own/conclave"));
    cgroup_host_leave(&host); /* as at the end of an agent; a shim that comes later makes it again */
    assert_int_equal(access(path("memory/own/conclave"), F_OK), -1);

    static struct spec spec;
    char dir[600];
    (void)snprintf(dir, sizeof dir, "memory:%s/task", host.base[0].dir);
    spec.cgroup_version = 1;
    spec.cgroups[spec.cgroup_n++] = dir;
    assert_int_equal(cgroup_open(&group, &spec, &err), 0);
    assert_int_equal(access(path("memory/own/conclave/task"), F_OK), 0);
}

static uint64_t number_of(const char *name) {
    char text[32];
    int fd = open(name, O_RDONLY | O_CLOEXEC);
    ssize_t n = read(fd, text, sizeof text - 1);
    (void)close(fd);
    text[n > 0 ? n : 0] = '\0';
    return strtoull(text, NULL, 10);
}

static void a_task_and_all_tasks_leave_processes_to_the_host(void **state) {
    (void)state;
    struct cgroup_host host;
    uint64_t pid_max = number_of("/proc/sys/kernel/pid_max");
    assert_int_equal(mkdir(path("pids"), 0700), 0);
    assert_int_equal(mkdir(path("pids/conclave"), 0700), 0);
    file_make("pids/conclave/pids.max", "max");
    cgroup_host_find(root, "6:pids:/\n", "conclave", &host);
    assert_in_range(host.pids, 1, pid_max / 4);
    assert_in_range(number_of(path("pids/conclave/pids.max")), host.pids, pid_max - pid_max / 4);
    file_make("pids/conclave/pids.max", "");
    file_make("pids/pids.max", "1000\n"); /* the agent is in a container that may have no more */
    cgroup_host_find(root, "6:pids:/\n", "conclave", &host);
    assert_int_equal(host.pids, 250);
    assert_string_equal(file_text("pids/conclave/pids.max"), "750");
}

static void without_any_hierarchy_there_is_a_notice(void **state) {
    (void)state;
    struct cgroup_host host;
    cgroup_host_find(root, "", "conclave", &host);
    assert_int_equal(host.version, 0);
    assert_non_null(strstr(host.notice, "memory"));
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(void) {
    const struct CMUnitTest tests[] = {
        T(v2_hands_out_controllers),
        T(v2_uses_each_controller_by_itself),
        T(v2_leaves_a_shared_group_alone),
        T(v2_sets_limits),
        T(only_a_controller_that_is_there_must_take_its_limit),
        T(a_child_that_its_group_refuses_is_not_left_running),
        T(v2_finds_and_resizes_the_group_of_an_older_agent),
        T(v2_tells_whose_memory_ran_out),
        T(v1_tells_whose_memory_ran_out),
        T(v1_ignores_an_old_combined_peak_if_failures_are_counted),
        T(v1_uses_the_combined_peak_if_failures_are_not_counted),
        T(v1_ignores_the_combined_peak_if_an_outer_group_ran_out),
        T(v2_that_is_not_delegated_gives_a_notice_and_no_limits),
        T(v1_takes_the_controllers_that_are_there),
        T(a_task_and_all_tasks_leave_processes_to_the_host),
        T(without_any_hierarchy_there_is_a_notice),
    };
    const struct CMUnitTest as_root[] = {T(v2_child_begins_in_its_group)};
    int failed = cmocka_run_group_tests(tests, NULL, NULL);
    return geteuid() == 0 ? failed + cmocka_run_group_tests(as_root, NULL, NULL) : failed;
}

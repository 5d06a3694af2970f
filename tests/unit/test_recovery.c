/* SPDX-License-Identifier: Apache-2.0
 * What an agent does with each directory that an earlier process has left. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/engine/recovery.h"
#include "agent/host/strays.h"
#include "agent/store/task_dir.h"
#include "../lib/launch_order.h"
#include "base/files/tree.h"

static char work[64];
static struct store store;
static struct err err;
static struct recovery_counts counts;
static pid_t shim;                               /* 0: none */
static char resumed[256], kept[256], noted[256]; /* indexes of launches, each behind a space */

static int setup(void **state) {
    (void)state;
    (void)snprintf(work, sizeof work, "/tmp/conclave-recovery-XXXXXX");
    resumed[0] = kept[0] = noted[0] = '\0';
    return mkdtemp(work) && agent_store_open(work, &store, &err) == 0 ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    if (shim) {
        (void)kill(shim, SIGKILL);
        (void)waitpid(shim, NULL, 0);
        shim = 0;
    }
    agent_store_close(&store);
    return tree_remove(AT_FDCWD, work, &err);
}

static void list(char ret[256], const struct launch_key *key) {
    size_t len = strlen(ret);
    (void)snprintf(ret + len, 256 - len, " %d", (int)key->launch.index);
}

static int on_resumed(void *ctx, const char *path, const struct launch_task *launched, struct updates *updates) {
    (void)ctx, (void)updates;
    assert_non_null(path);
    list(resumed, &launched->key);
    return 0;
}

static void on_kept(void *ctx, const struct launch_key *key, const char *path, uint64_t ended_wall_ms, bool succeeded) {
    (void)succeeded;
    (void)ctx, (void)path;
    assert_true(ended_wall_ms > 0);
    list(kept, key);
}

static void on_noted(void *ctx, const struct launch_key *key) {
    (void)ctx;
    list(noted, key);
}

static void recover(void) {
    static const struct recovery_callbacks callbacks = {on_resumed, on_kept, on_noted};
    if (recovery_run(&store, &callbacks, NULL, &counts, &err)) fail_msg("%s", err.text);
}

/* A container as the agent leaves it before a shim comes up. */
static void container_make(unsigned index, char ret[CONTAINER_PATH_MAX]) {
    struct order o;
    const struct launch_key key = {"fw", "t1", {index, 0, 0}};
    order_init(&o);
    o.id.index = index;
    struct buf message = order_print(&o);
    container_dir_path(&key, ret);
    assert_int_equal(container_dir_create(store.work_fd, ret, message.data, message.len, &err), 0);
    assert_int_equal(task_dir_create(store.work_fd, ret, "t1", NULL, &err), 0);
    assert_int_equal(journal_start(store.journal, &key), 0);
    buf_done(&message);
    order_done(&o);
}

static void file_make(const char *container, const char *name, const char *text) {
    char path[CONTAINER_PATH_MAX + 32];
    (void)snprintf(path, sizeof path, "%s/%s", container, name);
    int fd = openat(store.work_fd, path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(fd, text, strlen(text)), (ssize_t)strlen(text));
    (void)close(fd);
}

#define ENDPOINT "192.0.2.1:5051"

/* The whole life of the process that shim_start() starts: it says that it runs, and waits to be killed. */
static int shim_main(void) {
    return write(STDOUT_FILENO, "x", 1) == 1 ? pause() : 1;
}

/* Starts this program as a process that holds the container's lock and looks like its shim. The call waits for a byte
 * from shim_main(), because exec closes descriptors before /proc shows the new command line and environment. */
static void shim_start(const char *container) {
    int done[2];
    char lock_name[CONTAINER_PATH_MAX + 8], directory[sizeof work + CONTAINER_PATH_MAX];
    (void)snprintf(lock_name, sizeof lock_name, "%s/lock", container);
    (void)snprintf(directory, sizeof directory, "%s/%s", work, container);
    char *const line[] = {"conclave", "shim", "--dir", directory, NULL};
    char *const environment[] = {STRAY_MARK ENDPOINT " cpus:1;mem:64", NULL};
    assert_int_equal(pipe2(done, O_CLOEXEC), 0);
    shim = fork();
    if (shim == 0) {
        struct flock lock = {.l_type = F_WRLCK, .l_whence = SEEK_SET};
        (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
        if (dup2(done[1], STDOUT_FILENO) >= 0 && fcntl(openat(store.work_fd, lock_name, O_RDWR), F_SETLK, &lock) == 0)
            (void)execve("/proc/self/exe", line, environment);
        _exit(1);
    }
    (void)close(done[1]);
    char byte;
    assert_int_equal(read(done[0], &byte, 1), 1);
    (void)close(done[0]);
    assert_int_equal(container_dir_shim(store.work_fd, container), shim);
}

static size_t strays(void) {
    struct strays found;
    struct resources taken;
    if (strays_find(&store, ENDPOINT, &found, &err) != 0) fail_msg("%s", err.text);
    size_t n = found.n;
    assert_int_equal(resources_parse_text("cpus:1;mem:64", &taken, &err), 0);
    assert_int_equal(resources_equal(&found.used, &taken), n == 1);
    resources_done(&taken);
    strays_done(&found);
    return n;
}

static void what_may_have_started_is_never_taken_back(void **state) {
    (void)state;
    const struct update end = {.uuid = {1}, .state = TASK_FINISHED};
    char path[CONTAINER_PATH_MAX];
    container_make(1, path); /* no shim came up */
    container_make(2, path);
    file_make(path, "started", "42 7\n");
    container_make(3, path);
    assert_int_equal(task_dir_update_add(store.work_fd, path, "t1", &end, &err), 0);
    assert_int_equal(task_dir_update_ack(store.work_fd, path, "t1", end.uuid, &err), 0);
    container_make(4, path);
    assert_int_equal(container_dir_remove(store.work_fd, path, &err), 0);
    recover();
    assert_string_equal(resumed, " 2");
    assert_string_equal(kept, " 3");
    assert_int_equal(counts.taken_back, 1);
    const struct launch_key first = {"fw", "t1", {1, 0, 0}}, third = {"fw", "t1", {3, 0, 0}};
    assert_null(journal_find(store.journal, &first));
    assert_true(journal_find(store.journal, &third)->settled);
    assert_string_equal(noted, " 2 4"); /* the last one has lost its directory */
}

static void after_a_reboot_a_missing_marker_proves_nothing(void **state) {
    (void)state;
    char path[CONTAINER_PATH_MAX];
    container_make(1, path);
    store.rebooted = true;
    recover();
    assert_string_equal(resumed, " 1");
    assert_int_equal(counts.taken_back, 0);
}

static void a_damaged_directory_keeps_no_other_back(void **state) {
    (void)state;
    char path[CONTAINER_PATH_MAX];
    container_make(1, path);
    file_make(path, "launch", "torn");
    container_make(2, path);
    file_make(path, "started", "42 7\n");
    recover();
    assert_string_equal(resumed, " 2");
    assert_int_equal(counts.damaged, 1);
    assert_int_equal(faccessat(store.work_fd, "containers/fw/1.0.0", F_OK, 0), 0); /* for people to look at */
}

/* Its task is reported lost, and the leader gives away what it had. */
static void a_live_container_that_cannot_be_read_keeps_its_resources(void **state) {
    (void)state;
    char path[CONTAINER_PATH_MAX];
    container_make(1, path);
    shim_start(path);
    assert_int_equal(strays(), 0);
    file_make(path, "launch", "torn");
    assert_int_equal(strays(), 1);
    recover();
    assert_string_equal(resumed, "");
    assert_string_equal(noted, " 1");
}

static void a_live_container_whose_end_was_reported_keeps_its_resources(void **state) {
    (void)state;
    const struct launch_key key = {"fw", "t1", {1, 0, 0}};
    const uint8_t uuid[16] = {1};
    char path[CONTAINER_PATH_MAX];
    container_make(1, path);
    shim_start(path);
    assert_int_equal(journal_settle(store.journal, &key, TASK_LOST, uuid), 0);
    assert_int_equal(strays(), 1); /* `launch` was restored after its task was lost */
}

static void a_live_shim_proves_that_the_host_was_not_restarted(void **state) {
    (void)state;
    char path[CONTAINER_PATH_MAX];
    container_make(1, path); /* no shim came up */
    container_make(2, path);
    shim_start(path);
    store.rebooted = true; /* as meta/boot says */
    recover();
    assert_false(store.rebooted);
    assert_string_equal(resumed, " 2");
    assert_int_equal(counts.taken_back, 1);
}

static void a_live_container_without_its_lock_file_is_no_copy(void **state) {
    (void)state;
    char path[CONTAINER_PATH_MAX], lock_name[CONTAINER_PATH_MAX + 8];
    struct strays found;
    container_make(1, path);
    shim_start(path);
    (void)snprintf(lock_name, sizeof lock_name, "%s/lock", path);
    assert_int_equal(unlinkat(store.work_fd, lock_name, 0), 0);
    assert_int_equal(strays_find(&store, ENDPOINT, &found, &err), ERR_EXISTS);
    assert_non_null(strstr(err.text, "/lock was deleted"));
    assert_null(strstr(err.text, "was copied"));
}

int main(int argc, char **argv) {
    if (argc == 4 && strcmp(argv[1], "shim") == 0) return shim_main();
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(what_may_have_started_is_never_taken_back, setup, teardown),
        cmocka_unit_test_setup_teardown(after_a_reboot_a_missing_marker_proves_nothing, setup, teardown),
        cmocka_unit_test_setup_teardown(a_damaged_directory_keeps_no_other_back, setup, teardown),
        cmocka_unit_test_setup_teardown(a_live_container_that_cannot_be_read_keeps_its_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(a_live_container_whose_end_was_reported_keeps_its_resources, setup, teardown),
        cmocka_unit_test_setup_teardown(a_live_shim_proves_that_the_host_was_not_restarted, setup, teardown),
        cmocka_unit_test_setup_teardown(a_live_container_without_its_lock_file_is_no_copy, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * What an agent must not forget: journal, meta files, task directories; torn and damaged ones. */
#include "../lib/cmocka_all.h"

#include <errno.h>
#include <fcntl.h>
#include <sched.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mount.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/store/store.h"
#include "agent/host/strays.h"
#include "agent/store/task_dir.h"
#include "agent/store/task_table.h"
#include "base/files/tree.h"

static char work[64];
static struct err err;

static int setup(void **state) {
    (void)state;
    (void)snprintf(work, sizeof work, "/tmp/conclave-store-XXXXXX");
    return mkdtemp(work) ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    return tree_remove(AT_FDCWD, work, &err);
}

static struct launch_key key_of(unsigned i) {
    return (struct launch_key){"fw", "task", {100 + i, 0, i}};
}

static const uint8_t uuid[16] = {9, 8, 7};

/* An agent that is killed while it starts a shim: the child has its descriptors until it execs. */
static void a_lock_that_a_starting_shim_still_holds_is_waited_for(void **state) {
    (void)state;
    struct store s;
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    pid_t child = fork();
    if (child == 0) {
        (void)usleep(100000);
        _exit(0);
    }
    agent_store_close(&s);
    if (agent_store_open(work, &s, &err) != 0) fail_msg("%s", err.text);
    agent_store_close(&s);
    assert_int_equal(waitpid(child, NULL, 0), child);
}

static void ids_and_fence_survive_and_a_second_agent_is_kept_out(void **state) {
    (void)state;
    struct store s, second;
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    assert_int_equal(agent_store_open(work, &second, &err), ERR_LOCKED);
    uint8_t before[16];
    memcpy(before, s.uuid, sizeof before);
    assert_int_equal(store_agent_id_set(&s, "c-1-S7", &err), 0);
    assert_int_equal(store_agent_id_set(&s, "../x", &err), ERR_INVALID);
    assert_int_equal(store_fence_set(&s, &(struct fence){.set = true, .incarnation = 1, .term = 44}, &err), 0);
    char path[128];
    struct stat first, later;
    (void)snprintf(path, sizeof path, "%s/meta/fence", work);
    assert_int_equal(stat(path, &first), 0);
    assert_int_equal(store_fence_set(&s, &(struct fence){.set = true, .incarnation = 1, .term = 45}, &err), 0);
    assert_int_equal(stat(path, &later), 0);
    assert_int_equal(first.st_ino,
                     later.st_ino); /* in place: a full disk must not keep an agent from the next leader */
    assert_int_equal(store_boot_save(&s, &err), 0);
    agent_store_close(&s);
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    (void)snprintf(path, sizeof path, "%s/meta/boot", work);
    assert_int_equal(stat(path, &first), 0);
    assert_int_equal(store_boot_save(&s, &err), 0);
    assert_int_equal(stat(path, &later), 0);
    assert_int_equal(first.st_ino, later.st_ino); /* and not from starting */
    assert_memory_equal(s.uuid, before, 16);
    assert_string_equal(s.agent_id, "c-1-S7");
    assert_int_equal(s.fence.term, 45);
    assert_false(s.rebooted);
    agent_store_close(&s);
}

static void meta_write(const char *name, const char *text, size_t len) {
    char path[128];
    (void)snprintf(path, sizeof path, "%s/meta/%s", work, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_true(fd >= 0 && write(fd, text, len) == (ssize_t)len);
    (void)close(fd);
}

static void damaged_meta_files_are_refused_by_name(void **state) {
    (void)state;
    static const struct {
        const char *name, *text;
    } cases[] = {{"agent.uuid", "zz"},  {"agent.id", "a\nb\n"}, {"agent.id", "zz\377"},
                 {"agent.id", "a/b\n"}, {"fence", "x"},         {"boot", "\n"}};
    struct store s;
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        assert_int_equal(agent_store_open(work, &s, &err), 0);
        agent_store_close(&s);
        meta_write(cases[i].name, cases[i].text, strlen(cases[i].text));
        assert_int_equal(agent_store_open(work, &s, &err), ERR_CORRUPT);
        assert_non_null(strstr(err.text, cases[i].name));
        char path[128];
        (void)snprintf(path, sizeof path, "%s/meta/%s", work, cases[i].name);
        (void)unlink(path);
    }
}

static void another_boot_id_shows_as_a_reboot_until_it_is_saved(void **state) {
    (void)state;
    struct store s;
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    agent_store_close(&s);
    meta_write("boot", "other\n", 6);
    for (int i = 0; i < 2; i++) {
        assert_int_equal(agent_store_open(work, &s, &err), 0);
        assert_true(s.rebooted);
        if (i == 1) assert_int_equal(store_boot_save(&s, &err), 0);
        agent_store_close(&s);
    }
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    assert_false(s.rebooted);
    agent_store_close(&s);
}

static void a_new_boot_id_needs_no_room_on_the_disk(void **state) {
    (void)state;
    static const char other[] = "00000000-0000-0000-0000-000000000000\n";
    char path[128];
    struct stat before, after;
    struct store s;
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    agent_store_close(&s);
    meta_write("boot", other, sizeof other - 1);
    (void)snprintf(path, sizeof path, "%s/meta/boot", work);
    assert_int_equal(stat(path, &before), 0);
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    assert_true(s.rebooted);
    assert_int_equal(store_boot_save(&s, &err), 0);
    agent_store_close(&s);
    assert_int_equal(stat(path, &after), 0);
    assert_int_equal(before.st_ino, after.st_ino); /* in place */
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    assert_false(s.rebooted);
    agent_store_close(&s);
}

static int dir_fd(void) {
    return open(work, O_RDONLY | O_DIRECTORY);
}

static void a_synced_launch_is_known_after_a_restart(void **state) {
    (void)state;
    struct journal *j;
    int fd = dir_fd();
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    for (unsigned i = 0; i < 3; i++) {
        struct launch_key key = key_of(i);
        assert_int_equal(journal_start(j, &key), 0);
    }
    struct launch_key one = key_of(1), two = key_of(2), lost = key_of(3);
    assert_int_equal(journal_settle(j, &one, TASK_FINISHED, uuid), 0);
    assert_int_equal(journal_drop(j, &two), 0);
    assert_int_equal(journal_sync(j, &err), 0);
    assert_int_equal(journal_start(j, &lost), 0); /* not synced */
    journal_close(j);
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    struct launch_key zero = key_of(0);
    assert_false(journal_find(j, &zero)->settled);
    assert_true(journal_find(j, &one)->settled);
    assert_int_equal(journal_find(j, &one)->state, TASK_FINISHED);
    assert_memory_equal(journal_find(j, &one)->uuid, uuid, 16);
    assert_null(journal_find(j, &two));
    assert_null(journal_find(j, &lost));
    journal_close(j);
    (void)close(fd);
}

static void a_journal_that_is_over_half_full_is_opened_without_a_new_file(void **state) {
    (void)state;
    struct journal *j;
    struct stat before, after;
    int fd = dir_fd();
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    for (unsigned i = 0; i < JOURNAL_FILE_BYTES / 45; i++) {
        struct launch_key key = key_of(i);
        assert_int_equal(journal_start(j, &key), 0);
    }
    assert_int_equal(journal_sync(j, &err), 0);
    journal_close(j);
    assert_int_equal(fstatat(fd, "j", &before, 0), 0);
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    assert_int_equal(fstatat(fd, "j", &after, 0), 0);
    assert_int_equal(before.st_ino, after.st_ino);
    journal_close(j);
    (void)close(fd);
}

/* Two synced groups; returns the length of the first and of both. */
static void two_groups(int fd, size_t *ret_first, size_t *ret_both) {
    struct journal *j;
    struct stat st;
    (void)unlinkat(fd, "j", 0);
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    struct launch_key a = key_of(0), b = key_of(1);
    assert_int_equal(journal_start(j, &a), 0);
    assert_int_equal(journal_sync(j, &err), 0);
    assert_int_equal(journal_start(j, &b), 0);
    assert_int_equal(journal_sync(j, &err), 0);
    journal_close(j);
    *ret_first = 16 + 1 + 16 + 3 + 1 + 5;
    *ret_both = 2 * *ret_first;
    assert_int_equal(fstatat(fd, "j", &st, 0), 0);
    assert_int_equal(st.st_size, JOURNAL_FILE_BYTES);
}

static void byte_change(int fd, size_t at, uint8_t mask) {
    int file = openat(fd, "j", O_RDWR);
    uint8_t byte;
    assert_int_equal(pread(file, &byte, 1, (off_t)at), 1);
    byte = (uint8_t)(mask ? byte ^ mask : 0);
    assert_int_equal(pwrite(file, &byte, 1, (off_t)at), 1);
    (void)close(file);
}

static void a_journal_torn_at_each_byte_keeps_what_was_synced_before(void **state) {
    (void)state;
    size_t first, both;
    int fd = dir_fd();
    struct launch_key a = key_of(0), b = key_of(1);
    two_groups(fd, &first, &both);
    struct buf whole;
    buf_init(&whole, JOURNAL_FILE_BYTES);
    assert_int_equal(file_load(fd, "j", &whole, &err), 0);
    for (size_t cut = first; cut < both; cut++) {
        struct journal *j;
        int file = openat(fd, "j", O_WRONLY | O_TRUNC);
        assert_int_equal(pwrite(file, whole.data, cut, 0), (ssize_t)cut); /* zeroes behind it, as preallocated */
        assert_int_equal(ftruncate(file, 8192), 0);
        (void)close(file);
        assert_int_equal(journal_open(fd, "j", &j, &err), 0);
        assert_non_null(journal_find(j, &a));
        assert_null(journal_find(j, &b));
        journal_close(j);
    }
    buf_done(&whole);
    (void)close(fd);
}

static void a_flipped_bit_before_a_good_group_is_refused_with_its_place(void **state) {
    (void)state;
    size_t first, both;
    int fd = dir_fd();
    struct journal *j;
    for (size_t at = 0; at < 42; at += 5) {
        two_groups(fd, &first, &both);
        byte_change(fd, at, 0x10);
        assert_int_equal(journal_open(fd, "j", &j, &err), ERR_CORRUPT);
        assert_non_null(strstr(err.text, "byte 0"));
    }
    (void)close(fd);
}

static void a_full_journal_is_rewritten_and_keeps_everything_that_matters(void **state) {
    (void)state;
    struct journal *j;
    int fd = dir_fd();
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    struct launch_key alive = {"fw", "alive", {1, 0, 0}};
    assert_int_equal(journal_start(j, &alive), 0);
    for (unsigned i = 0; i < 70000; i++) {
        struct launch_key key = key_of(i);
        assert_int_equal(journal_start(j, &key), 0);
        assert_int_equal(journal_settle(j, &key, TASK_FINISHED, uuid), 0);
        if (i % 1000 == 0) assert_int_equal(journal_sync(j, &err), 0);
    }
    assert_int_equal(journal_sync(j, &err), 0);
    assert_int_equal(journal_settled_count(j), JOURNAL_SETTLED_MAX);
    journal_close(j);
    assert_int_equal(journal_open(fd, "j", &j, &err), 0);
    struct launch_key last = key_of(69999), first = key_of(0);
    assert_true(journal_find(j, &last)->settled);
    assert_null(journal_find(j, &first));
    assert_false(journal_find(j, &alive)->settled);
    assert_ptr_equal(journal_next_started(j, NULL), journal_find(j, &alive));
    assert_null(journal_next_started(j, journal_find(j, &alive)));
    journal_close(j);
    (void)close(fd);
}

static void updates_torn_at_each_byte_keep_the_whole_ones(void **state) {
    (void)state;
    int fd = dir_fd();
    struct updates u;
    const struct update a = {.uuid = {1}, .state = TASK_RUNNING, .status = (uint8_t[]){"run"}, .len = 3};
    const struct update b = {.uuid = {2}, .state = TASK_FINISHED, .status = (uint8_t[]){"fin"}, .len = 3};
    assert_int_equal(mkdirat(fd, "c", 0700), 0);
    assert_int_equal(mkdirat(fd, "c/tasks", 0700), 0);
    assert_int_equal(task_dir_create(fd, "c", "t", NULL, &err), 0);
    assert_int_equal(task_dir_update_add(fd, "c", "t", &a, &err), 0);
    assert_int_equal(task_dir_update_ack(fd, "c", "t", a.uuid, &err), 0);
    assert_int_equal(task_dir_update_add(fd, "c", "t", &b, &err), 0);
    struct buf whole;
    buf_init(&whole, 4096);
    int dir = openat(fd, "c/tasks/t", O_RDONLY);
    assert_int_equal(file_load(dir, "updates", &whole, &err), 0);
    for (size_t cut = 0; cut <= whole.len; cut++) {
        updates_init(&u);
        size_t good = updates_replay(whole.data, cut, &u);
        assert_true(good <= cut);
        assert_int_equal(u.has_acked, cut >= 32 + 29);
        assert_int_equal(u.latest == TASK_FINISHED, cut == whole.len);
        updates_done(&u);
        int file = openat(dir, "updates", O_WRONLY | O_TRUNC);
        assert_int_equal(write(file, whole.data, cut), (ssize_t)cut);
        (void)close(file);
        updates_init(&u);
        assert_int_equal(task_dir_updates_load(fd, "c", "t", &u, &err), 0);
        struct stat st;
        assert_int_equal(fstatat(dir, "updates", &st, 0), 0);
        assert_int_equal(st.st_size, (off_t)good);
        updates_done(&u);
    }
    buf_done(&whole);
    (void)close(dir);
    (void)close(fd);
}

/* A task's health may change any number of times: its file has what is left of them, and no more. */
static void updates_that_are_saved_come_back_with_the_tasks_health(void **state) {
    (void)state;
    int fd = dir_fd();
    struct updates u, back;
    struct stat st;
    assert_int_equal(mkdirat(fd, "c", 0700), 0);
    assert_int_equal(mkdirat(fd, "c/tasks", 0700), 0);
    assert_int_equal(task_dir_create(fd, "c", "t", NULL, &err), 0);
    updates_init(&u);
    for (uint8_t i = 1; i <= 100; i++) {
        const struct update update = {.uuid = {i},
                                      .state = TASK_RUNNING,
                                      .health = i % 2 ? HEALTH_BAD : HEALTH_GOOD,
                                      .status = (uint8_t[]){"run"},
                                      .len = 3};
        assert_int_equal(updates_add(&u, &update), 0);
        assert_int_equal(task_dir_updates_save(fd, "c", "t", &u, &err), 0);
        updates_init(&back);
        assert_int_equal(task_dir_updates_load(fd, "c", "t", &back, &err), 0);
        assert_int_equal(updates_head(&back)->health, update.health);
        assert_int_equal(back.has_acked, i > 1);
        if (i > 1) assert_int_not_equal(back.acked.health, update.health);
        updates_done(&back);
        assert_true(updates_ack(&u, update.uuid));
        assert_int_equal(task_dir_update_ack(fd, "c", "t", update.uuid, &err), 0);
    }
    assert_int_equal(fstatat(fd, "c/tasks/t/updates", &st, 0), 0);
    assert_int_equal(st.st_size, 2 * (32 + 29));
    updates_done(&u);
    (void)close(fd);
}

static void the_reason_of_a_kill_comes_back(void **state) {
    (void)state;
    int fd = dir_fd();
    struct kill_note note = {KILL_HEALTH, 123, 45, "3 health checks in a row failed: 1 2 3"}, back = {0};
    assert_int_equal(mkdirat(fd, "c", 0700), 0);
    assert_int_equal(mkdirat(fd, "c/tasks", 0700), 0);
    assert_int_equal(task_dir_create(fd, "c", "t", NULL, &err), 0);
    assert_int_equal(task_dir_kill_read(fd, "c", "t", &back), ERR_NOT_FOUND);
    assert_int_equal(task_dir_kill_write(fd, "c", "t", &note, &err), 0);
    assert_int_equal(task_dir_kill_read(fd, "c", "t", &back), 0);
    assert_true(back.cause == KILL_HEALTH && back.since_ms == 123 && back.grace_ms == 45);
    assert_string_equal(back.why, note.why);
    note = (struct kill_note){.cause = KILL_ORDER, .since_ms = 7};
    assert_int_equal(task_dir_kill_write(fd, "c", "t", &note, &err), 0);
    assert_int_equal(task_dir_kill_read(fd, "c", "t", &back), 0);
    assert_string_equal(back.why, "");
    (void)close(fd);
}

static void a_directory_that_started_is_never_taken_back(void **state) {
    (void)state;
    int fd = dir_fd();
    char path[CONTAINER_PATH_MAX];
    struct launch_key key = {"..", "a b", {1, 2, 3}};
    container_dir_path(&key, path);
    assert_string_equal(path, "containers/%2E./1.2.3");
    assert_int_equal(container_dir_create(fd, path, "launch", 6, &err), 0);
    struct buf launch;
    assert_int_equal(container_dir_launch(fd, path, &launch, &err), 0);
    assert_memory_equal(launch.data, "launch", 6);
    buf_done(&launch);
    assert_int_equal(task_dir_create(fd, path, key.task_id, NULL, &err), 0);
    char sandbox[TASK_PATH_MAX];
    task_dir_sandbox(path, key.task_id, sandbox);
    assert_string_equal(sandbox, "containers/%2E./1.2.3/tasks/a%20b/sandbox");
    assert_int_equal(faccessat(fd, sandbox, F_OK, 0), 0);
    assert_int_equal(container_dir_create(fd, path, "again", 5, &err), 0); /* not started: made anew */
    assert_int_equal(faccessat(fd, sandbox, F_OK, 0), -1);
    char started[CONTAINER_PATH_MAX + 16];
    (void)snprintf(started, sizeof started, "%s/started", path);
    int file = openat(fd, started, O_WRONLY | O_CREAT, 0600);
    assert_int_equal(write(file, "42 7\n", 5), 5);
    (void)close(file);
    assert_int_equal(container_dir_create(fd, path, "third", 5, &err), ERR_EXISTS);
    uint32_t pid;
    uint64_t at;
    assert_true(container_dir_started(fd, path, &pid, &at));
    assert_int_equal(pid, 42);
    assert_int_equal(at, 7);
    assert_int_equal(container_dir_remove(fd, path, &err), 0);
    assert_int_equal(faccessat(fd, "containers/%2E.", F_OK, 0), -1);
    (void)close(fd);
}

/* As an agent that may open few files, and after a removal that was cut short. */
static int remove_with_few_descriptors(int fd, const char *path) {
    struct rlimit before, few;
    assert_int_equal(getrlimit(RLIMIT_NOFILE, &before), 0);
    few = before;
    few.rlim_cur = 40;
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &few), 0);
    int rc = tree_remove(fd, path, &err);
    assert_int_equal(setrlimit(RLIMIT_NOFILE, &before), 0);
    return rc;
}

static void removing_a_directory_follows_no_link(void **state) {
    (void)state;
    int fd = dir_fd();
    assert_int_equal(mkdirat(fd, "victim", 0700), 0);
    assert_int_equal(mkdirat(fd, "t", 0700), 0);
    int file = openat(fd, "victim/f", O_WRONLY | O_CREAT, 0600);
    (void)close(file);
    assert_int_equal(symlinkat("../victim", fd, "t/link"), 0);
    assert_int_equal(tree_remove(fd, "t", &err), 0);
    assert_int_equal(faccessat(fd, "t", F_OK, 0), -1);
    assert_int_equal(faccessat(fd, "victim/f", F_OK, 0), 0);
    (void)close(fd);
}

static void removing_a_directory_has_no_depth_limit(void **state) {
    (void)state;
    char top[] = "/dev/shm/conclave-deep-XXXXXX"; /* in memory: it makes and removes many */
    assert_non_null(mkdtemp(top));
    int deep = open(top, O_RDONLY);
    for (int i = 0; i < 9000; i++) {
        assert_int_equal(mkdirat(deep, "d", 0700), 0);
        int next = openat(deep, "d", O_RDONLY);
        (void)close(deep);
        deep = next;
    }
    (void)close(deep);
    int fd = open(top, O_RDONLY);
    assert_int_equal(mkdirat(fd, ".lifted-0", 0700), 0);
    assert_int_equal(mkdirat(fd, ".lifted-0/d", 0500), 0);
    (void)close(fd);
    assert_int_equal(remove_with_few_descriptors(AT_FDCWD, top), 0);
    assert_int_equal(access(top, F_OK), -1);
}

#define EXPECT(condition)                                                                                              \
    do {                                                                                                               \
        if (!(condition)) return __LINE__ % 256;                                                                       \
    } while (0)

/* Mounts are made where nobody else sees them, by root or in a user namespace. Returns the line that failed. */
static int remove_around_mounts(void) {
    struct stat before, after;
    EXPECT(unshare(geteuid() == 0 ? CLONE_NEWNS : CLONE_NEWUSER | CLONE_NEWNS) == 0);
    EXPECT(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 && chdir(work) == 0);
    EXPECT(mkdir("victim", 0750) == 0 && mkdir("t", 0700) == 0 && mkdir("t/x", 0700) == 0 && mkdir("t/d", 0700) == 0);
    EXPECT(mkdir("t/d/host", 0700) == 0 && mkdir("victim/f", 0700) == 0 && stat("victim", &before) == 0);
    EXPECT(close(open("t/file", O_CREAT | O_WRONLY, 0600)) == 0 &&
           close(open("host-file", O_CREAT | O_WRONLY, 0600)) == 0);
    EXPECT(mount("victim", "t/d/host", NULL, MS_BIND, NULL) == 0);
    EXPECT(mount("host-file", "t/file", NULL, MS_BIND, NULL) == 0);
    EXPECT(tree_remove(AT_FDCWD, "t", &err) == ERR_BUSY && strstr(err.text, "contains a mount point"));
    EXPECT(access("victim/f", F_OK) == 0 && access("t/file", F_OK) == 0);
    EXPECT(stat("victim", &after) == 0 && after.st_mode == before.st_mode);
    EXPECT(access("t/x", F_OK) != 0); /* nothing else is kept */
    EXPECT(tree_remove(AT_FDCWD, "t/d/host", &err) == ERR_BUSY && access("victim/f", F_OK) == 0);
    EXPECT(umount("t/d/host") == 0 && umount("t/file") == 0);
    EXPECT(tree_remove(AT_FDCWD, "t", &err) == 0 && access("t", F_OK) != 0 && access("victim/f", F_OK) == 0);
    return 0;
}

static void child_check(int (*run)(void)) {
    int status = -1;
    pid_t pid = fork();
    if (pid == 0) _exit(run());
    assert_int_equal(waitpid(pid, &status, 0), pid);
    if (status) fail_msg("line %d (modulo 256) of the child", WEXITSTATUS(status));
}

static void what_is_mounted_in_a_directory_outlives_it(void **state) {
    (void)state;
    child_check(remove_around_mounts);
}

/* In a child, for the same reason. */
static int directory_changes(void) {
    struct store s;
    EXPECT(unshare(geteuid() == 0 ? CLONE_NEWNS : CLONE_NEWUSER | CLONE_NEWNS) == 0);
    EXPECT(mount(NULL, "/", NULL, MS_REC | MS_PRIVATE, NULL) == 0 && chdir(work) == 0);
    EXPECT(mkdir("disk", 0700) == 0 && mount("disk", "disk", NULL, MS_BIND, NULL) == 0);
    EXPECT(agent_store_open("disk/agent", &s, &err) == 0 && store_directory_check(&s) == 0);
    EXPECT(rename("disk/agent", "disk/away") == 0 && store_directory_check(&s) == ENOENT);
    EXPECT(mkdir("disk/agent", 0700) == 0 && store_directory_check(&s) == ENOENT);
    EXPECT(rename("disk/away", "disk/agent") == 0 && store_directory_check(&s) == 0);
    EXPECT(mount("disk", "disk", NULL, MS_BIND, NULL) == 0);
    EXPECT(mount(NULL, "disk", NULL, MS_BIND | MS_REMOUNT | MS_RDONLY, NULL) == 0 &&
           store_directory_check(&s) == EROFS);
    EXPECT(umount("disk") == 0 && store_directory_check(&s) == 0);
    EXPECT(tree_remove(AT_FDCWD, "disk/agent", &err) == 0 && store_directory_check(&s) == ENOENT);
    agent_store_close(&s);
    return 0;
}

static void a_directory_that_is_gone_or_read_only_is_noticed(void **state) {
    (void)state;
    child_check(directory_changes);
}

static void the_newest_launch_of_a_task_is_found_among_live_and_kept(void **state) {
    (void)state;
    struct task_table *t = task_table_new();
    struct launch_key first = {"fw", "t", {5, 0, 0}}, second = {"fw", "t", {9, 0, 0}}, other = {"fw", "u", {99, 0, 0}};
    assert_non_null(task_table_add(t, &first, "p5"));
    assert_non_null(task_table_add(t, &other, "p99"));
    assert_string_equal(task_table_path(t, "fw", "t", NULL), "p5");
    assert_int_equal(kept_add(t, &second, "p9", 1, false), 0);
    assert_string_equal(task_table_path(t, "fw", "t", NULL), "p9");
    assert_null(task_table_path(t, "fw", "v", NULL));
    assert_non_null(task_table_find(t, &first));
    assert_null(task_table_find(t, &second));
    task_table_free(t);
}

static void file_make(const char *name, const char *text) {
    char path[128];
    (void)snprintf(path, sizeof path, "%s/%s", work, name);
    int file = open(path, O_WRONLY | O_CREAT | O_TRUNC, 0600);
    assert_int_equal(write(file, text, strlen(text)), (ssize_t)strlen(text));
    (void)close(file);
}

static void a_directory_of_another_version_is_refused_with_both(void **state) {
    (void)state;
    struct store s;
    char path[128];
    (void)snprintf(path, sizeof path, "%s/meta", work);
    assert_int_equal(mkdir(path, 0700), 0);
    file_make("meta/agent.uuid", "00112233445566778899aabbccddeeff\n"); /* the first version noted none */
    assert_int_equal(agent_store_open(work, &s, &err), ERR_INCOMPATIBLE);
    assert_non_null(strstr(err.text, "has version 1, but this binary supports version " WORK_VERSION));
    file_make("meta/version", "99\n");
    assert_int_equal(agent_store_open(work, &s, &err), ERR_INCOMPATIBLE);
    assert_non_null(strstr(err.text, "has version 99, but this binary supports version " WORK_VERSION));
    (void)snprintf(path, sizeof path, "%s/containers", work);
    assert_int_equal(access(path, F_OK), -1); /* nothing was changed */
    file_make("meta/version", WORK_VERSION "\n");
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    agent_store_close(&s);
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
static void a_directory_belongs_to_the_machine_that_it_noted(void **state) {
    (void)state;
    struct store s;
    assert_int_equal(agent_store_open(work, &s, &err), 0);
    assert_int_equal(store_machine_take(&s, NULL, false, &err), 0); /* a host without one notes nothing */
    assert_int_equal(store_machine_take(&s, "\n", false, &err), 0);
    assert_int_equal(store_machine_take(&s, "uninitialized\n", false, &err), 0);
    assert_int_equal(store_machine_take(&s, "aaaa\n", false, &err), 0);
    assert_int_equal(store_machine_take(&s, "bbbb\n", false, &err), ERR_FORBIDDEN);
    assert_non_null(strstr(err.text, "--adopt"));
    assert_int_equal(store_machine_take(&s, "", false, &err), 0);
    assert_int_equal(store_machine_take(&s, "aaaa", false, &err), 0);
    assert_int_equal(store_machine_take(&s, "bbbb\n", true, &err), 0);
    assert_int_equal(store_machine_take(&s, "bbbb\n", false, &err), 0);
    assert_int_equal(store_machine_take(&s, "aaaa\n", false, &err), ERR_FORBIDDEN);
    agent_store_close(&s);
}

static void the_mark_of_a_shim_says_whose_it_is_and_what_it_takes(void **state) {
    (void)state;
    struct resources taken, read;
    struct buf mark;
    buf_init(&mark, 4096);
    assert_int_equal(resources_parse_text("cpus:1.5;mem:64;ports:[31000-31002]", &taken, &err), 0);
    assert_int_equal(stray_mark_print("10.0.0.1:5051", &taken, &mark), 0);
    const char *text = (char *)mark.data + strlen(STRAY_MARK);
    assert_true(stray_mark_read(text, "10.0.0.1:5051", &read));
    assert_true(resources_equal(&taken, &read));
    resources_done(&read);
    assert_false(stray_mark_read(text, "10.0.0.1:505", &read));
    assert_false(stray_mark_read(text, "10.0.0.2:5051", &read));
    assert_false(stray_mark_read("10.0.0.1:5051", "10.0.0.1:5051", &read));
    assert_false(stray_mark_read("10.0.0.1:5051 cpus:-1", "10.0.0.1:5051", &read));
    resources_done(&taken);
    buf_done(&mark);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        T(ids_and_fence_survive_and_a_second_agent_is_kept_out),
        T(a_lock_that_a_starting_shim_still_holds_is_waited_for),
        T(damaged_meta_files_are_refused_by_name),
        T(a_directory_of_another_version_is_refused_with_both),
        T(another_boot_id_shows_as_a_reboot_until_it_is_saved),
        T(a_new_boot_id_needs_no_room_on_the_disk),
        T(a_synced_launch_is_known_after_a_restart),
        T(a_journal_that_is_over_half_full_is_opened_without_a_new_file),
        T(a_journal_torn_at_each_byte_keeps_what_was_synced_before),
        T(a_flipped_bit_before_a_good_group_is_refused_with_its_place),
        T(a_full_journal_is_rewritten_and_keeps_everything_that_matters),
        T(updates_torn_at_each_byte_keep_the_whole_ones),
        T(updates_that_are_saved_come_back_with_the_tasks_health),
        T(the_reason_of_a_kill_comes_back),
        T(a_directory_that_started_is_never_taken_back),
        T(removing_a_directory_follows_no_link),
        T(removing_a_directory_has_no_depth_limit),
        T(what_is_mounted_in_a_directory_outlives_it),
        T(a_directory_that_is_gone_or_read_only_is_noticed),
        T(the_newest_launch_of_a_task_is_found_among_live_and_kept),
        cmocka_unit_test_setup_teardown(a_directory_belongs_to_the_machine_that_it_noted, setup, teardown),
        cmocka_unit_test(the_mark_of_a_shim_says_whose_it_is_and_what_it_takes),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

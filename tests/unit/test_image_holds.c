/* SPDX-License-Identifier: Apache-2.0
 * Which cached images stay locked after their last task has ended (agent/engine/image_holds.h). */
#include "../lib/cmocka_all.h"

#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/cache_files.h"
#include "agent/common/preparer.h"
#include "agent/engine/image_holds.h"
#include "base/files/tree.h"

#define MINUTE 60000ull
#define HOUR   (60 * MINUTE)
#define LOCKS  CACHE_DIRECTORY "/" CACHE_LOCKS

static struct {
    char path[40];
    int work_fd;
    struct image_holds holds;
} f;

static int setup(void **unused) {
    (void)unused;
    strcpy(f.path, "/tmp/image-holds-XXXXXX");
    assert_non_null(mkdtemp(f.path));
    f.work_fd = open(f.path, O_RDONLY | O_DIRECTORY);
    assert_int_equal(mkdirat(f.work_fd, CACHE_DIRECTORY, 0700), 0);
    return mkdirat(f.work_fd, CACHE_DIRECTORY "/images", 0700);
}

static int teardown(void **unused) {
    (void)unused;
    image_holds_done(&f.holds);
    (void)close(f.work_fd);
    return tree_remove(AT_FDCWD, f.path, NULL);
}

/* Returns the descriptor with the task's lock. */
static int task_start(const char *image, bool long_ago) {
    int images_fd = openat(f.work_fd, CACHE_DIRECTORY "/images", O_RDONLY | O_DIRECTORY);
    int fd = openat(f.work_fd, LOCKS, O_RDWR | O_CREAT, 0600);
    struct flock range = cache_lock_range(image, F_RDLCK);
    (void)mkdirat(images_fd, image, 0700);
    assert_int_equal(utimensat(images_fd, image, long_ago ? (struct timespec[2]){{1, 0}, {1, 0}} : NULL, 0), 0);
    assert_int_equal(fcntl(fd, F_OFD_SETLK, &range), 0);
    (void)close(images_fd);
    return fd;
}

static bool is_locked(const char *image) {
    struct flock range = cache_lock_range(image, F_WRLCK);
    int fd = openat(f.work_fd, LOCKS, O_RDONLY);
    assert_int_equal(fcntl(fd, F_OFD_GETLK, &range), 0);
    (void)close(fd);
    return range.l_type != F_UNLCK;
}

static void scan(uint64_t now_ms, bool has_crash) {
    image_holds_scan(&f.holds, f.work_fd, (struct image_needs){.has_crash = has_crash}, now_ms);
}

static void crash(const char *image, uint64_t now_ms) {
    int task = task_start(image, true);
    scan(now_ms - MINUTE, false);
    (void)close(task);
    scan(now_ms, true);
}

static void only_the_image_of_a_crashed_copy_is_held_until_it_runs_again(void **unused) {
    int stopped = task_start("stopped", true);
    (void)unused;
    scan(MINUTE, false);
    (void)close(stopped);
    crash("crashed", HOUR);
    assert_true(is_locked("crashed"));
    assert_false(is_locked("stopped"));
    int restarted = task_start("crashed", true);
    scan(HOUR + MINUTE, false);
    (void)close(restarted);
    assert_false(is_locked("crashed"));
}

static void a_copy_that_no_scan_has_seen_keeps_its_image(void **unused) {
    (void)unused;
    (void)close(task_start("brief", false));
    scan(HOUR, false);
    assert_false(is_locked("brief"));
    scan(HOUR, true);
    assert_true(is_locked("brief"));
}

/* Each start creates KEY.tmp while it looks up the image, and the next start waits for the lock of that name. */
static void a_crash_during_a_pull_does_not_block_later_pulls(void **unused) {
    (void)unused;
    (void)close(task_start("image.tmp", false));
    scan(HOUR, true);
    assert_false(is_locked("image.tmp"));
}

static void the_hold_outlasts_a_full_disk_but_not_a_day(void **unused) {
    (void)unused;
    crash("first", HOUR);
    assert_false(image_holds_expire(&f.holds, true, 5 * HOUR));
    assert_false(image_holds_expire(&f.holds, false, 5 * HOUR + 5 * MINUTE));
    assert_true(image_holds_expire(&f.holds, false, 6 * HOUR));
    assert_false(is_locked("first"));
    crash("second", 10 * HOUR);
    assert_false(image_holds_expire(&f.holds, true, 33 * HOUR));
    assert_true(image_holds_expire(&f.holds, true, 34 * HOUR));
}

static void a_restarted_agent_holds_only_what_was_held(void **unused) {
    (void)unused;
    crash("released", HOUR);
    assert_true(image_holds_release(&f.holds));
    crash("crashed", 2 * HOUR);
    (void)close(task_start("unused", true));
    image_holds_done(&f.holds);
    assert_false(is_locked("crashed"));
    scan(MINUTE, false);
    assert_true(is_locked("crashed"));
    assert_false(is_locked("released"));
    assert_false(is_locked("unused"));
    assert_true(image_holds_expire(&f.holds, false, HOUR));
    scan(HOUR, false);
    scan(HOUR + MINUTE, false);
    assert_false(is_locked("crashed"));
}

static void a_reboot_keeps_the_images_of_running_copies(void **unused) {
    const struct image_needs copies = {.has_copies = true};
    const int running = task_start("running", true), stopped = task_start("stopped", true);
    (void)unused;
    image_holds_scan(&f.holds, f.work_fd, copies, HOUR);
    (void)close(stopped);
    image_holds_scan(&f.holds, f.work_fd, copies, HOUR + MINUTE);
    (void)close(running);
    image_holds_done(&f.holds);
    scan(MINUTE, false);
    assert_true(is_locked("running"));
    assert_false(is_locked("stopped"));
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(only_the_image_of_a_crashed_copy_is_held_until_it_runs_again),
        TEST(a_copy_that_no_scan_has_seen_keeps_its_image),
        TEST(a_crash_during_a_pull_does_not_block_later_pulls),
        TEST(the_hold_outlasts_a_full_disk_but_not_a_day),
        TEST(a_restarted_agent_holds_only_what_was_held),
        TEST(a_reboot_keeps_the_images_of_running_copies),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

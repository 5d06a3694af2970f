/* SPDX-License-Identifier: Apache-2.0
 * What a sandbox takes of the disk. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/disk_usage.h"
#include "base/files/tree.h"

#define GB (1ull << 30)
#define MB (1ull << 20)

static char directory[64];

static int setup(void **state) {
    (void)state;
    (void)snprintf(directory, sizeof directory, "/tmp/conclave-usage-XXXXXX");
    return mkdtemp(directory) ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    return tree_remove(AT_FDCWD, directory, NULL);
}

static void file_make(const char *name, size_t bytes) {
    static char block[65536] = "x";
    char path[128];
    (void)snprintf(path, sizeof path, "%s/%s", directory, name);
    int fd = open(path, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_true(fd >= 0);
    for (size_t done = 0; done < bytes; done += sizeof block)
        assert_int_equal(write(fd, block, sizeof block), sizeof block);
    assert_int_equal(fsync(fd), 0); /* blocks are counted when they are given */
    (void)close(fd);
}

static unsigned paces;

static bool go_on(void *ctx) {
    paces++;
    return ctx == NULL;
}

static uint64_t usage_of(const char *path) {
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct disk_walk *w = disk_walk_new(fd, ".", 65536);
    assert_non_null(w);
    struct stat out;
    if (fstatat(fd, "stdout", &out, 0) == 0) disk_walk_outputs(w, out.st_ino, 0);
    (void)close(fd);
    assert_true(disk_walk_run(w, go_on, NULL));
    uint64_t bytes = disk_walk_bytes(w);
    disk_walk_free(w);
    return bytes;
}

static uint64_t usage(void) {
    return usage_of(directory);
}

static void blocks_count_once_and_links_lead_nowhere(void **state) {
    (void)state;
    char path[128], other[128];
    (void)snprintf(path, sizeof path, "%s/below", directory);
    assert_int_equal(mkdir(path, 0700), 0);
    uint64_t before = usage();
    file_make("below/big", MB);
    uint64_t one = usage() - before;
    assert_true(one >= MB && one < MB + 65536);
    (void)snprintf(path, sizeof path, "%s/below/big", directory);
    (void)snprintf(other, sizeof other, "%s/again", directory);
    assert_int_equal(link(path, other), 0);
    (void)snprintf(other, sizeof other, "%s/outside", directory);
    assert_int_equal(symlink("/usr", other), 0);
    (void)snprintf(other, sizeof other, "%s/sparse", directory);
    int fd = open(other, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(ftruncate(fd, (off_t)GB), 0);
    (void)close(fd);
    assert_true(usage() - before < MB + 65536);
    file_make("stdout", MB); /* its shim frees what is over */
    assert_true(usage() - before < MB + 2 * 65536 + 4096);
    file_make("below/stdout", MB); /* another file of that name */
    assert_true(usage() - before >= 2 * MB);
}

static void a_walk_rests_anywhere_and_finds_all(void **state) {
    (void)state;
    char name[32], path[128];
    for (int i = 0; i < 3 * USAGE_STEP; i++) {
        (void)snprintf(name, sizeof name, "%d", i % 3 ? i : i * 1000);
        (void)snprintf(path, sizeof path, "%s/%s", directory, name);
        if (i % 3 == 0) assert_int_equal(mkdir(path, 0700), 0);
        (void)snprintf(name, sizeof name, i % 3 ? "%d" : "%d/f", i % 3 ? i : i * 1000);
        file_make(name, 1);
    }
    paces = 0;
    uint64_t whole = usage();
    assert_true(whole > (uint64_t)4 * USAGE_STEP * 4096 && paces >= 4);
    int fd = open(directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC); /* a walk crosses no mount, and /tmp may be one */
    struct disk_walk *w = disk_walk_new(fd, ".", 65536);
    assert_non_null(w);
    (void)close(fd);
    unsigned rests = 0;
    while (!disk_walk_run(w, go_on, &rests))
        rests++;
    assert_true(rests >= 4);
    assert_int_equal(disk_walk_bytes(w), whole);
    disk_walk_free(w);
}

static int below_open(int fd, const char *name) {
    assert_int_equal(mkdirat(fd, name, 0700), 0);
    int below = openat(fd, name, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_true(below >= 0);
    (void)close(fd);
    return below;
}

static void megabyte_put(int fd, const char *name) {
    int file = openat(fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    assert_int_equal(posix_fallocate(file, 0, (off_t)MB), 0);
    (void)close(file);
}

static char deep_top[64]; /* in memory: it makes and removes many directories */

static int deep_setup(void **state) {
    (void)state;
    (void)snprintf(deep_top, sizeof deep_top, "/dev/shm/conclave-deep-XXXXXX");
    return mkdtemp(deep_top) ? 0 : -1;
}

static int deep_teardown(void **state) {
    (void)state;
    return tree_remove(AT_FDCWD, deep_top, NULL);
}

/* Directories on both sides of the way down, so that the walk must find its place in each again. */
static void a_file_is_found_at_any_depth(void **state) {
    (void)state;
    int fd = open(deep_top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    for (int i = 0; i < 3000; i++) {
        if (i % 500 == 0) {
            (void)close(below_open(dup(fd), "a"));
            megabyte_put(fd, "m");
        }
        fd = below_open(fd, "d");
        if (i % 500 == 0) megabyte_put(fd, "z");
    }
    megabyte_put(fd, "big");
    (void)close(fd);
    uint64_t bytes = usage_of(deep_top);
    assert_int_equal(bytes / MB, 13);
}

static int moved_to;

/* A task that moves the directory which is measured. */
static bool move(void *ctx) {
    int *fd = ctx;
    if (moved_to++ == 0) (void)renameat(*fd, "a/b/c", *fd, "a/x");
    return true;
}

static void a_directory_that_moves_under_the_walk_leads_it_nowhere_else(void **state) {
    (void)state;
    int top = open(deep_top, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int fd = below_open(below_open(below_open(below_open(dup(top), "sandbox"), "a"), "b"), "c");
    char name[16];
    for (int i = 0; i < 2 * USAGE_STEP; i++) {
        (void)snprintf(name, sizeof name, "%d", i);
        (void)close(openat(fd, name, O_WRONLY | O_CREAT | O_CLOEXEC, 0600));
    }
    (void)close(fd);
    megabyte_put(top, "not-of-the-sandbox");
    int sandbox = openat(top, "sandbox", O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    struct disk_walk *w = disk_walk_new(top, "sandbox", 0);
    moved_to = 0;
    assert_true(disk_walk_run(w, move, &sandbox));
    assert_true(moved_to > 0 && disk_walk_bytes(w) < MB);
    disk_walk_free(w);
    (void)close(sandbox);
    (void)close(top);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(blocks_count_once_and_links_lead_nowhere, setup, teardown),
        cmocka_unit_test_setup_teardown(a_walk_rests_anywhere_and_finds_all, setup, teardown),
        cmocka_unit_test_setup_teardown(a_file_is_found_at_any_depth, deep_setup, deep_teardown),
        cmocka_unit_test_setup_teardown(a_directory_that_moves_under_the_walk_leads_it_nowhere_else, deep_setup,
                                        deep_teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

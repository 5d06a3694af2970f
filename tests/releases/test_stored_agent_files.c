/* SPDX-License-Identifier: Apache-2.0
 * Small files of an agent that matter only in situations which the kept directories cannot reproduce. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/drills/drills.h"
#include "agent/store/container_dir.h"
#include "agent/volumes/removals.h"

struct stored {
    char directory[32];
    const char *name;
    int fd; /* of the directory */
};

static struct stored stored_make(const char *name, const void *bytes, size_t len) {
    struct stored file = {.directory = "/tmp/conclave-stored-XXXXXX", .name = name};
    assert_non_null(mkdtemp(file.directory));
    file.fd = open(file.directory, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    assert_int_equal(file_replace(file.fd, name, bytes, len, false, NULL), 0);
    return file;
}

static void stored_remove(const struct stored *file) {
    (void)unlinkat(file->fd, file->name, 0);
    (void)close(file->fd);
    (void)rmdir(file->directory);
}

/* An agent that is upgraded during a drill must not cut its host off a second time. */
static void the_drill_of_0_5_0_is_read(void **unused) {
    static const uint8_t record[] = {2, 1, 0, 0, 4, 3, 0, 0, 1, 0, 0, 0, 1};
    (void)unused;
    const struct stored file = stored_make("drill", record, sizeof record);
    struct store store = {.meta_fd = file.fd};
    struct agent_drills drills = {.store = &store};
    agent_drills_open(&drills);
    stored_remove(&file);

    assert_int_equal(drills.attempt.incarnation, 0x102);
    assert_int_equal(drills.attempt.number, 0x100000304);
    assert_true(drills.attempt.recorded && drills.attempt.injected);
    assert_int_equal(drills.attempt.failure.code, 0);
}

/* Masters that were rolled back must not make an upgraded agent repeat a removal. */
static void the_removals_of_0_6_0_are_read(void **unused) {
    static const uint8_t entries[2][24] = {{7, [15] = 8, 2, 1}, {9, [16] = 3}};
    (void)unused;
    const struct stored file = stored_make("removals", entries, sizeof entries);
    const bool has_both = removals_have(file.fd, entries[0], 0x102) && removals_have(file.fd, entries[1], 3);
    const bool has_another = removals_have(file.fd, entries[0], 3);
    stored_remove(&file);

    assert_true(has_both);
    assert_false(has_another);
}

/* A batch task that runs during an upgrade keeps its updated time limit. */
static void the_time_limit_of_0_6_0_is_read(void **unused) {
    uint64_t limit_ms = 1;
    (void)unused;
    const struct stored file = stored_make("time-limit", "7200000", 7);
    container_dir_time_limit(file.fd, ".", &limit_ms);
    stored_remove(&file);

    assert_int_equal(limit_ms, 7200000);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(the_drill_of_0_5_0_is_read),
        cmocka_unit_test(the_removals_of_0_6_0_are_read),
        cmocka_unit_test(the_time_limit_of_0_6_0_is_read),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

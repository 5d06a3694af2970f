/* SPDX-License-Identifier: Apache-2.0
 * Output files that are bounded while somebody writes: by a hole, and by copying where there are no holes. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/shim/output_trim.h"
#include "base/files/tree.h"

#define KEEP (64u << 10)

static char directory[260]; /* a long task id makes a long path */
static struct output_trim trim;
static int writer;

static int setup(void **state) {
    (void)state;
    (void)snprintf(directory, sizeof directory, "/tmp/conclave-output-%0230d-XXXXXX", 0);
    if (!mkdtemp(directory)) return -1;
    output_trim_open(&trim, directory, KEEP, 1000);
    char path[300];
    (void)snprintf(path, sizeof path, "%s/stdout", directory);
    writer = open(path, O_WRONLY | O_APPEND | O_CLOEXEC);
    return writer >= 0 ? 0 : -1;
}

static int teardown(void **state) {
    (void)state;
    (void)close(writer);
    for (int i = 0; i < OUTPUT_FILES; i++)
        (void)close(trim.files[i].log.fd), (void)close(trim.files[i].log.times_fd);
    return tree_remove(AT_FDCWD, directory, NULL);
}

static void lines_write(unsigned from, unsigned to) {
    for (unsigned i = from; i < to; i++) {
        char line[17];
        (void)snprintf(line, sizeof line, "%015u\n", i);
        assert_int_equal(write(writer, line, 16), 16);
    }
}

static struct stat look(void) {
    struct stat st;
    output_trim_look(&trim, UINT64_MAX);
    assert_int_equal(fstat(trim.files[0].log.fd, &st), 0);
    return st;
}

static void the_older_part_is_freed_and_no_offset_changes(void **state) {
    (void)state;
    char line[17] = "";
    lines_write(0, 4096);
    assert_int_equal(output_gone(trim.files[0].log.fd), 0);
    assert_int_equal(look().st_size, KEEP); /* just what it may keep: nothing goes */
    assert_int_equal(output_gone(trim.files[0].log.fd), 0);
    lines_write(4096, 20000);
    struct stat st = look();
    assert_int_equal(st.st_size, 320000);
    assert_true(st.st_blocks * 512 <= KEEP + 4096);
    uint64_t gone = output_gone(trim.files[0].log.fd);
    assert_true(gone <= 320000 - KEEP && gone > 320000 - KEEP - 4096);
    assert_int_equal(pread(trim.files[0].log.fd, line, 16, (off_t)gone), 16);
    assert_int_equal(strtoul(line, NULL, 10), gone / 16);
    lines_write(20000, 20001);
    assert_int_equal(pread(trim.files[0].log.fd, line, 16, 320000), 16);
    assert_string_equal(line, "000000000020000\n");
}

static void a_task_that_cuts_its_own_output_begins_anew(void **state) {
    (void)state;
    lines_write(0, 20000);
    (void)look();
    assert_int_equal(ftruncate(trim.files[0].log.fd, 0), 0);
    lines_write(0, 12000);
    assert_true(look().st_blocks * 512 <= KEEP + 4096);
    assert_int_equal(ftruncate(trim.files[0].log.fd, 0), 0);
    lines_write(0, 30000); /* past where it was at the last look */
    assert_true(look().st_blocks * 512 <= KEEP + 4096);
    assert_true(output_gone(trim.files[0].log.fd) > 480000 - KEEP - 4096);
}

static void without_holes_the_newest_half_is_copied_behind_a_line_that_says_so(void **state) {
    (void)state;
    static char text[KEEP + 4096];
    trim.no_holes = true;
    lines_write(0, 20000);
    struct stat st = look();
    assert_true(st.st_size <= KEEP && st.st_size > KEEP / 2);
    lines_write(20000, 20001); /* goes on at the new end */
    ssize_t n = pread(trim.files[0].log.fd, text, sizeof text - 1, 0);
    assert_int_equal(n, st.st_size + 16);
    unsigned long long gone = 0;
    assert_int_equal(sscanf(text, "[conclave: %llu bytes of older output were removed here]", &gone), 1);
    assert_int_equal(gone, 320000 - KEEP / 2);
    const char *at = strchr(text, '\n') + 1;
    for (unsigned i = (unsigned)gone / 16; i < 20001; i++, at += 16)
        assert_int_equal(strtoul(at, NULL, 10), i);
    assert_int_equal(*at, '\0');
}

static void a_file_that_grows_fast_is_looked_at_often(void **state) {
    (void)state;
    uint64_t now = 1000;
    assert_int_equal(output_trim_wait_ms(&trim, now), OUTPUT_PAUSE_MIN_MS);
    for (int i = 0; i < 10; i++) {
        now += (uint64_t)output_trim_wait_ms(&trim, now);
        output_trim_look(&trim, now);
    }
    assert_int_equal(output_trim_wait_ms(&trim, now), OUTPUT_PAUSE_MAX_MS);
    lines_write(0, 10000);
    now += OUTPUT_PAUSE_MAX_MS;
    output_trim_look(&trim, now);
    assert_int_equal(output_trim_wait_ms(&trim, now), OUTPUT_PAUSE_MIN_MS);
    const struct output_trim none = {0};
    assert_int_equal(output_trim_wait_ms(&none, now), -1);
}

static struct output_mark mark_read(size_t i) {
    struct output_mark mark;
    assert_int_equal(pread(trim.files[0].log.times_fd, &mark, sizeof mark, (off_t)(i * sizeof mark)), sizeof mark);
    return mark;
}

static off_t times_size(void) {
    return lseek(trim.files[0].log.times_fd, 0, SEEK_END);
}

static void times_open(void) {
    assert_int_equal(chdir(directory), 0);
    output_trim_times_open(&trim);
    assert_int_equal(chdir("/"), 0);
}

static void a_block_after_one_of_the_other_stream_gets_a_mark(void **state) {
    (void)state;
    times_open();
    output_log_append(&trim.files[0].log, "one\n", 4);
    output_log_append(&trim.files[1].log, "two\n", 4);
    output_log_append(&trim.files[0].log, "three\n", 6);
    assert_int_equal(times_size(), 3 * sizeof(struct output_mark));
    assert_int_equal(mark_read(1).offset, 0);
    assert_int_equal(mark_read(2).offset, 4);
    assert_true(mark_read(2).wall_us >= mark_read(1).wall_us);
    assert_int_equal(look().st_size, 10);
}

static void marks_survive_a_torn_one_and_an_emptied_output(void **state) {
    (void)state;
    times_open();
    lines_write(0, 10);
    assert_int_equal(ftruncate(trim.files[0].log.times_fd, sizeof(struct output_mark) + 5), 0);
    output_log_mark(&trim.files[0].log);
    assert_int_equal(mark_read(1).offset, 160);
    assert_int_equal(ftruncate(writer, 16), 0);
    output_log_mark(&trim.files[0].log);
    assert_int_equal(times_size(), sizeof(struct output_mark));
    assert_int_equal(mark_read(0).offset, 16);
}

static void the_marks_have_the_bound_of_the_output(void **state) {
    (void)state;
    times_open();
    for (unsigned i = 0; i < KEEP / 4; i++)
        output_log_mark(&trim.files[0].log);
    (void)look();
    assert_int_equal(output_gone(trim.files[0].log.times_fd), 3 * KEEP);
    trim.no_holes = true;
    (void)look();
    assert_int_equal(times_size(), 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup_teardown(a_block_after_one_of_the_other_stream_gets_a_mark, setup, teardown),
        cmocka_unit_test_setup_teardown(marks_survive_a_torn_one_and_an_emptied_output, setup, teardown),
        cmocka_unit_test_setup_teardown(the_marks_have_the_bound_of_the_output, setup, teardown),
        cmocka_unit_test_setup_teardown(the_older_part_is_freed_and_no_offset_changes, setup, teardown),
        cmocka_unit_test_setup_teardown(a_task_that_cuts_its_own_output_begins_anew, setup, teardown),
        cmocka_unit_test_setup_teardown(without_holes_the_newest_half_is_copied_behind_a_line_that_says_so, setup,
                                        teardown),
        cmocka_unit_test_setup_teardown(a_file_that_grows_fast_is_looked_at_often, setup, teardown),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * Which sandboxes serve a second task, and what that task finds in them. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/store/blank.h"
#include "agent/store/task_dir.h"
#include "base/files/tree.h"

#define FIRST "containers/f/1.0.0"
#define NEXT  "containers/f/2.0.0"

static void shell(const char *work, const char *below, const char *script) {
    char line[2048];
    (void)snprintf(line, sizeof line, "set -e; cd %s/%s; %s", work, below, script);
    if (system(line) != 0) fail_msg("%s", line);
}

static int sandbox_make(int work_fd, const char *path, const char *id, char ret[TASK_PATH_MAX]) {
    assert_int_equal(task_dir_create(work_fd, path, id, NULL, NULL), 0);
    assert_int_equal(task_dir_tmp_make(work_fd, path, id, NULL), 0);
    task_dir_sandbox(path, id, ret);
    return openat(work_fd, ret, O_RDONLY | O_CLOEXEC);
}

/* Returns whether the next task gets the sandbox in which batch-1.1.1 has run the script. Either way it looks new. */
static bool passed_on(const char *script, const char *next_path, const char *next_id) {
    char work[] = "/tmp/conclave-blank-XXXXXX", sandbox[TASK_PATH_MAX];
    struct blank blank = {.number = 1};
    struct stat first, next;
    assert_non_null(mkdtemp(work));
    int work_fd = open(work, O_RDONLY | O_CLOEXEC);
    shell(work, ".", "mkdir -p removing containers/f/other containers/g");
    assert_int_equal(container_dir_create(work_fd, FIRST, "x", 1, NULL), 0);
    int first_fd = sandbox_make(work_fd, FIRST, "batch-1.1.1", sandbox);
    shell(work, sandbox, "touch stdout stderr; cd ../../..; touch spec started exit");
    shell(work, sandbox, script);
    assert_int_equal(blank_make(work_fd, FIRST, &blank, NULL), 0);
    assert_true(blank_take(work_fd, &blank, next_path, next_id));
    int next_fd = sandbox_make(work_fd, next_path, next_id, sandbox);
    shell(work, sandbox,
          "touch stdout stderr; test \"$(find . -type f -printf '%m/%s/%n\\n' -o -printf '%m\\n' | sort | xargs)\" = "
          "'1777 644/0/1 644/0/1 750'");
    assert_int_equal(fstat(first_fd, &first) | fstat(next_fd, &next), 0);
    assert_int_equal(close(first_fd) | close(next_fd) | close(work_fd) | tree_remove(AT_FDCWD, work, NULL), 0);
    return first.st_ino == next.st_ino;
}

static void a_sandbox_serves_only_its_own_batch(void **state) {
    (void)state;
    assert_true(passed_on("true", NEXT, "batch-1.2.1"));
    assert_false(passed_on("true", NEXT, "batch-11.2.1"));
    assert_false(passed_on("true", "containers/g/2.0.0", "batch-1.2.1"));
}

static void output_is_not_passed_on(void **state) {
    (void)state;
    assert_true(passed_on("echo x >stdout; chmod 666 stderr", NEXT, "batch-1.2.1"));
    assert_true(passed_on("ln -sf stderr stdout; ln stderr ../../../../linked", NEXT, "batch-1.2.1"));
}

static void a_changed_sandbox_is_removed(void **state) {
    static const char *const scripts[] = {"touch left",     "touch .tmp/left",          "chmod 777 .",
                                          "chmod 700 .tmp", "rmdir .tmp; ln -s . .tmp", "rm stdout; mkdir stdout"};
    (void)state;
    for (size_t i = 0; i < sizeof scripts / sizeof *scripts; i++)
        if (passed_on(scripts[i], NEXT, "batch-1.2.1")) fail_msg("%s", scripts[i]);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(a_sandbox_serves_only_its_own_batch),
                                       cmocka_unit_test(output_is_not_passed_on),
                                       cmocka_unit_test(a_changed_sandbox_is_removed)};
    (void)umask(022);
    return cmocka_run_group_tests(tests, NULL, NULL);
}

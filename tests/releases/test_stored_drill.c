/* SPDX-License-Identifier: Apache-2.0
 * An agent that is upgraded during a drill reads meta/drill, so that it does not cut its host off a second time. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "agent/common/sealed.h"
#include "agent/drills/drills.h"

static void the_record_of_0_5_0_is_read(void **unused) {
    static const uint8_t record[] = {2, 1, 0, 0, 4, 3, 0, 0, 1, 0, 0, 0, 1};
    char meta[] = "/tmp/conclave-drill-XXXXXX";
    (void)unused;
    assert_non_null(mkdtemp(meta));
    struct store store = {.meta_fd = open(meta, O_RDONLY | O_DIRECTORY | O_CLOEXEC)};
    struct agent_drills drills = {.store = &store};
    assert_int_equal(file_replace(store.meta_fd, "drill", record, sizeof record, false, NULL), 0);
    agent_drills_open(&drills);
    (void)unlinkat(store.meta_fd, "drill", 0);
    (void)close(store.meta_fd);
    (void)rmdir(meta);

    assert_int_equal(drills.attempt.incarnation, 0x102);
    assert_int_equal(drills.attempt.number, 0x100000304);
    assert_true(drills.attempt.recorded && drills.attempt.injected);
    assert_int_equal(drills.attempt.failure.code, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_record_of_0_5_0_is_read)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

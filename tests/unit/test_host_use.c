/* SPDX-License-Identifier: Apache-2.0
 * The measured use of a host, from texts as the kernel writes them. */
#include "../lib/cmocka_all.h"

#include "base/host_use.h"

#define MEMINFO "MemTotal:  4194304 kB\nMemFree:  1024 kB\nMemAvailable:  1048576 kB\n"

static void use_is_the_busy_share_since_the_last_look(void **state) {
    struct host_meter meter = {0};
    struct host_use use = {0};
    (void)state;
    assert_false(host_use_read(&meter, "cpu  900 0 0 100 0 0 0 0 0 0\n", MEMINFO, 4, &use));
    assert_true(host_use_read(&meter, "cpu  1000 20 30 300 50 0 0 0 77 0\ncpu0 1 2", MEMINFO, 4, &use));
    assert_int_equal(use.cpu_milli, 1500);
    assert_int_equal(use.mem_used_mb, 3072);
    assert_int_equal(use.mem_mb, 4096);
}

static void odd_counters_tell_nothing(void **state) {
    static const char *const texts[] = {"", "cpu ", "cpu x", "intr 5", "cpu  50 0 0 50", "cpu  10 0 0 500"};
    struct host_use use;
    (void)state;
    for (size_t i = 0; i < sizeof texts / sizeof *texts; i++)
        assert_false(host_use_read(&(struct host_meter){50, 100}, texts[i], MEMINFO, 4, &use));
    assert_false(host_use_read(&(struct host_meter){50, 100}, "cpu  60 0 0 60", "", 4, &use));
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(use_is_the_busy_share_since_the_last_look),
        cmocka_unit_test(odd_counters_tell_nothing),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

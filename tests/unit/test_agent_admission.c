/* SPDX-License-Identifier: Apache-2.0
 * What an agent's disk says about its identity, and what the leader decides from that. */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/store/admission.h"
#include "base/files/tree.h"
#include "scheduler/agents/twin_verdict.h"

#define LOCAL_ADDRESS          "127.0.0.1"
#define FOREIGN_ADDRESS        "203.0.113.77"
#define VERDICT(expected, ...) assert_int_equal(twin_verdict_of(&(struct twin_facts){__VA_ARGS__}), expected)

static char work[64];
static struct store store;
static struct host_admission admission;
static struct err err;

static int setup(void **state) {
    (void)state;
    (void)snprintf(work, sizeof work, "/tmp/conclave-clones-XXXXXX");
    if (!mkdtemp(work) || agent_store_open(work, &store, &err) != 0) return -1;
    host_admission_load(&admission, &store, "");
    return 0;
}

static int teardown(void **state) {
    (void)state;
    agent_store_close(&store);
    return tree_remove(AT_FDCWD, work, &err);
}

static void reboot_host(void) {
    store.boot_id[0]++;
    store.rebooted = true;
}

static void restart_expect(const char *bind_host, Conclave__Link__Admission expected, bool network) {
    host_admission_load(&admission, &store, bind_host);
    assert_int_equal(host_admission_state(&admission), expected);
    assert_int_equal(host_admission_allows_network(&admission), network);
}

static void only_a_new_boot_with_a_new_address_must_ask_first(void **state) {
    (void)state;
    assert_int_equal(host_admission_accept(&admission, FOREIGN_ADDRESS, &err), 0);
    restart_expect("", ADMISSION(SAME_HOST), true);
    reboot_host();
    restart_expect("", ADMISSION(NEW_ADDRESS), false);
    assert_int_equal(host_admission_accept(&admission, LOCAL_ADDRESS, &err), 0);
    reboot_host();
    restart_expect("", ADMISSION(SAME_HOST), true);
    restart_expect(LOCAL_ADDRESS, ADMISSION(SAME_HOST), true);
    restart_expect("127.0.0.2", ADMISSION(NEW_ADDRESS), false);
}

static void an_older_directory_asks_only_after_a_reboot(void **state) {
    (void)state;
    restart_expect("", ADMISSION(UNRECORDED), true);
    reboot_host();
    restart_expect("", ADMISSION(UNRECORDED), false);
}

static void a_rejection_lasts_until_adoption_which_counts_once(void **state) {
    (void)state;
    for (int i = 0; i < 2; i++) {
        assert_int_equal(host_admission_reject(&admission, &err), 0);
        reboot_host();
        restart_expect("", ADMISSION(REJECTED), false);
        assert_true(host_admission_is_clone(store.meta_fd, ""));
        assert_int_equal(host_admission_adopt(store.meta_fd, &err), 0);
        restart_expect("", ADMISSION(ADOPTED), false);
    }
    assert_int_equal(host_admission_accept(&admission, FOREIGN_ADDRESS, &err), 0);
    reboot_host();
    restart_expect("", ADMISSION(NEW_ADDRESS), false);
}

static void another_machine_id_marks_a_clone(void **state) {
    (void)state;
    assert_false(host_admission_is_clone(store.meta_fd, "one\n"));
    assert_int_equal(store_machine_take(&store, "one\n", false, &err), 0);
    assert_false(host_admission_is_clone(store.meta_fd, "one\n"));
    assert_false(host_admission_is_clone(store.meta_fd, ""));
    assert_true(host_admission_is_clone(store.meta_fd, "two\n"));
    assert_int_equal(host_admission_adopt(store.meta_fd, &err), 0);
    assert_int_equal(store_machine_take(&store, "two\n", false, &err), 0);
}

static void an_agent_that_answers_is_never_displaced(void **state) {
    (void)state;
    VERDICT(TWIN_DUPLICATE, .incumbent = INCUMBENT_ANSWERS);
    VERDICT(TWIN_CLONE, .incumbent = INCUMBENT_ANSWERS, .other_boot = true, .adopted = true, .vacated = true);
    VERDICT(TWIN_AWAIT_PING, .incumbent = INCUMBENT_PINGED, .other_boot = true, .adopted = true, .vacated = true);
}

static void only_a_moved_machine_waits_for_the_timeout(void **state) {
    (void)state;
    VERDICT(TWIN_AWAIT_TIMEOUT, .other_boot = true, .moved = true);
    VERDICT(TWIN_AWAIT_TIMEOUT, .incumbent = INCUMBENT_SILENT, .other_boot = true, .moved = true);
    VERDICT(TWIN_ACCEPT, .other_boot = true, .moved = true, .vacated = true);
    VERDICT(TWIN_ACCEPT, .incumbent = INCUMBENT_SILENT, .other_boot = true, .new_leader = true);
    VERDICT(TWIN_ACCEPT, .other_boot = true, .new_leader = true, .advertised_address = true);
    VERDICT(TWIN_AWAIT_TERM, .other_boot = true, .new_leader = true);
}

static void a_restored_disk_returns_but_a_replaced_machine_does_not(void **state) {
    (void)state;
    VERDICT(TWIN_ACCEPT, .other_boot = true, .outdated = true);
    VERDICT(TWIN_ACCEPT, .other_boot = true, .outdated = true, .elsewhere = true, .moved = true, .vacated = true);
    VERDICT(TWIN_CLONE, .other_boot = true, .outdated = true, .elsewhere = true, .vacated = true);
    VERDICT(TWIN_ACCEPT, .other_boot = true, .outdated = true, .elsewhere = true, .adopted = true);
    VERDICT(TWIN_AWAIT_TERM, .other_boot = true, .outdated = true, .new_leader = true, .advertised_address = true);
}

#define ON_DISK(name) cmocka_unit_test_setup_teardown(name, setup, teardown)

int main(void) {
    const struct CMUnitTest tests[] = {
        ON_DISK(only_a_new_boot_with_a_new_address_must_ask_first),
        ON_DISK(an_older_directory_asks_only_after_a_reboot),
        ON_DISK(a_rejection_lasts_until_adoption_which_counts_once),
        ON_DISK(another_machine_id_marks_a_clone),
        cmocka_unit_test(an_agent_that_answers_is_never_displaced),
        cmocka_unit_test(only_a_moved_machine_waits_for_the_timeout),
        cmocka_unit_test(a_restored_disk_returns_but_a_replaced_machine_does_not),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

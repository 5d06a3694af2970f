/* SPDX-License-Identifier: Apache-2.0
 * The checks of conclave doctor, on a made-up survey of three masters. */
#include "cli/cluster/doctor.h" /* before cmocka, which defines a macro `fail` */

#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#define MASTERS 3
/* A case puts its own samples before these, because the first sample of a name counts. */
#define SOUND                                                                                                          \
    "conclave_clock_seconds 5000\nprocess_max_fds 65536\n"                                                             \
    "conclave_disk_free_bytes 1e10\nconclave_disk_reserve_bytes 268435456\n"

static struct survey survey;
static Conclave__Admin__Status status;
static Conclave__Admin__Member members[MASTERS], *member_list[MASTERS];

/* The clock of the CLI is 4,000 s behind, which is no fault of the cluster. */
static int sound_cluster(void **state) {
    (void)state;
    conclave__admin__status__init(&status);
    status.members = member_list;
    status.n_members = MASTERS;
    survey = (struct survey){.status = &status, .masters = MASTERS, .count = MASTERS};
    for (unsigned i = 0; i < MASTERS; i++) {
        members[i] = (Conclave__Admin__Member){.id = i + 1, .connected = true, .peer = (char *)"host:5060"};
        member_list[i] = &members[i];
        survey.nodes[i] = (struct surveyed){.member = &members[i],
                                            .status = &status,
                                            .metrics = SOUND,
                                            .asked_wall_ms = 1000000,
                                            .answered_wall_ms = 1000000};
        (void)snprintf(survey.nodes[i].name, sizeof survey.nodes[i].name, "master %u", i + 1);
    }
    return 0;
}

static void assert_finds(unsigned problems, const char *text) {
    struct findings found;
    findings_make(doctor_checks, &survey, OUTPUT_TABLE, &found);
    assert_int_equal(buf_append_byte(&found.text, '\0'), 0);
    if (found.problems != problems || !strstr((const char *)found.text.data, text)) fail_msg("%s", found.text.data);
    buf_done(&found.text);
}

static void a_wrong_clock_is_named_but_a_slow_answer_is_not(void **state) {
    (void)state;
    assert_finds(0, "3 clocks agree");
    survey.nodes[0].metrics = "conclave_clock_seconds 4990\n" SOUND;
    assert_finds(1, "the clock of master 1 is 10.0 s behind");
    survey.nodes[0].metrics = "conclave_clock_seconds 5002\n" SOUND;
    assert_finds(1, "the clock of master 1 is 2.0 s ahead");
    survey.nodes[0].answered_wall_ms += 2500;
    assert_finds(0, "3 clocks agree");
}

static void a_slow_disk_is_a_problem_once_there_are_enough_writes(void **state) {
    (void)state;
    members[1].fsync_p99_us = 250000;
    assert_finds(0, "takes 250 ms on master 2");
    survey.nodes[1].metrics = "conclave_log_fsync_duration_seconds_count 100\n" SOUND;
    assert_finds(1, "takes 250 ms on master 2");
}

static void a_disk_is_named_before_it_reaches_its_reserve(void **state) {
    (void)state;
    survey.nodes[2].metrics = "conclave_disk_free_bytes 419430400\n" SOUND;
    assert_finds(1, "master 3 has 400 MiB free");
}

static void blocked_ports_are_named(void **state) {
    (void)state;
    survey.nodes[2].link_closed = true;
    members[2].link = (char *)"host:5061";
    assert_finds(1, "master 3 takes no connection from here at host:5061");
    members[1].connected = false;
    survey.nodes[1].status = NULL;
    assert_finds(3, "master 1 has no connection to master 2 at host:5060");
}

static void a_missing_controller_is_named_with_its_remedy(void **state) {
    (void)state;
    survey.nodes[survey.count++] =
        (struct surveyed){.name = "agent pi",
                          .metrics = "conclave_agent_controllers{controller=\"memory\",use=\"absent\"} 1\n"
                                     "conclave_agent_controllers{controller=\"cpu\",use=\"withheld\"} 1\n"
                                     "conclave_agent_controllers{controller=\"pids\",use=\"withheld\"} 1\n"};
    assert_finds(0, "tasks on agent pi have no limit of memory, because the host has no such controller");
    assert_finds(0, "cgroup_enable=memory");
    assert_finds(0, "no limit of cpu and pids, because the agent may not");
    assert_finds(0, "Delegate=yes");
}

static void odd_answers_are_harmless(void **state) {
    (void)state;
    survey.nodes[0].metrics = "process_max_fds nan\nconclave_clock_seconds \n7\nconclave_disk_free_bytes 1";
    members[0].version = (char *)"9\n";
    assert_finds(0, "2 clocks agree");
    assert_finds(0, "master 1 runs 9");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_wrong_clock_is_named_but_a_slow_answer_is_not, sound_cluster),
        cmocka_unit_test_setup(a_slow_disk_is_a_problem_once_there_are_enough_writes, sound_cluster),
        cmocka_unit_test_setup(a_disk_is_named_before_it_reaches_its_reserve, sound_cluster),
        cmocka_unit_test_setup(blocked_ports_are_named, sound_cluster),
        cmocka_unit_test_setup(a_missing_controller_is_named_with_its_remedy, sound_cluster),
        cmocka_unit_test_setup(odd_answers_are_harmless, sound_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

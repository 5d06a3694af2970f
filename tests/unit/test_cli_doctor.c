/* SPDX-License-Identifier: Apache-2.0
 * The checks of conclave doctor, on a made-up survey of three masters. */
#include "cli/cluster/doctor.h" /* before cmocka, which defines a macro `fail` */

#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "agent/api/os_release.h"
#include "base/array.h"
#include "wire/failover.h"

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
    assert_finds(0, "clocks on 3 hosts are synchronized");
    survey.nodes[0].metrics = "conclave_clock_seconds 4990\n" SOUND;
    assert_finds(1, "the clock on master 1 is 10.0 s behind");
    survey.nodes[0].metrics = "conclave_clock_seconds 5002\n" SOUND;
    assert_finds(1, "the clock on master 1 is 2.0 s ahead");
    survey.nodes[0].answered_wall_ms += 2500;
    assert_finds(0, "clocks on 3 hosts are synchronized");
}

static void a_slow_disk_is_a_problem_once_there_are_enough_writes(void **state) {
    (void)state;
    members[1].fsync_p99_us = 250000;
    assert_finds(0, "is 250 ms on master 2");
    survey.nodes[1].metrics = "conclave_log_fsync_duration_seconds_count 100\n" SOUND;
    assert_finds(1, "is 250 ms on master 2");
}

static void public_addresses_without_encryption_are_noted(void **state) {
    (void)state;
    Conclave__Admin__Agent rows[] = {{.hostname = (char *)"near", .http = (char *)"172.31.0.9:5051"},
                                     {.hostname = (char *)"named", .http = (char *)"node.example.com:5051"},
                                     {.hostname = (char *)"far", .http = (char *)"172.32.0.9:5051"}};
    Conclave__Admin__Agent *list[] = {&rows[0], &rows[1], &rows[2]};
    Conclave__Admin__Agents agents = {.agents = list, .n_agents = 3};
    for (size_t i = 0; i < 3; i++)
        rows[i].status = (char *)"unreachable";
    survey.agents = &agents;
    assert_finds(0, "far has a public address, and stack traffic between machines is not encrypted");
    survey.nodes[survey.count++] =
        (struct surveyed){.http = rows[1].http, .metrics = "conclave_agent_network_address_public 1\n"};
    assert_finds(0, "named and other machines have public addresses");
    survey.nodes[1].metrics = "conclave_network_encryption 1\n" SOUND;
    assert_finds(0, "is encrypted with WireGuard");
}

/* All masters but those that are `slow` (a bit each) have fast disks, and are near to each other. */
static const char *failover_text(unsigned count, unsigned slow, uint64_t sync_ms, uint64_t round_trip_ms) {
    static char text[1000];
    Conclave__Admin__Status views[5], *view_list[5];
    Conclave__Admin__Member rows[5][5], *row_lists[5][5];
    struct arena arena;
    for (unsigned from = 0; from < count; from++) {
        for (unsigned to = 0; to < count; to++) {
            rows[from][to] = (Conclave__Admin__Member){.id = to + 1, .role = (char *)"voter"};
            rows[from][to].sync_ms = slow >> to & 1 ? sync_ms : 1;
            rows[from][to].round_trip_ms = (slow >> to | slow >> from) & 1 ? round_trip_ms : 1;
            row_lists[from][to] = &rows[from][to];
        }
        views[from] = (Conclave__Admin__Status){.node = from + 1, .n_members = count, .members = row_lists[from]};
        view_list[from] = &views[from];
    }
    arena_init(&arena, 1u << 20);
    failover_judge(views, view_list, count, &arena);
    assert_int_equal(views->n_notes, views->slow_failover != NULL);
    (void)snprintf(text, sizeof text, "%s", views->slow_failover ? views->slow_failover->text : "");
    status.slow_failover = views->slow_failover;
    assert_finds(0, *text ? text : "low enough for fast failover");
    arena_done(&arena);
    return text;
}

static void a_failover_is_slow_if_a_majority_may_need_a_slow_master(void **state) {
    (void)state;
    assert_string_equal(failover_text(3, 7, 10, 20), "");
    assert_string_equal(failover_text(1, 1, 250, 0), "");
    assert_string_equal(failover_text(5, 4, 250, 300), "");
    assert_string_equal(failover_text(3, 2, 250, 1),
                        "a failover will be slow, up to 5.0 s: a sync takes 250 ms on master 2");
    assert_string_equal(failover_text(5, 6, 30, 1),
                        "a failover will be slow, up to 2.4 s: a sync takes 30 ms on master 2, 30 ms on master 3");
    assert_string_equal(failover_text(3, 4, 1, 300), "a failover will be slow, up to 5.0 s: a round trip takes 300 ms "
                                                     "between masters 1 and 3, 300 ms between masters 2 and 3");
}

static void a_disk_is_named_before_it_reaches_its_reserve(void **state) {
    (void)state;
    survey.nodes[2].metrics = "conclave_disk_free_bytes 419430400\n" SOUND;
    assert_finds(1, "master 3 has 400 MiB of free disk space");
}

static void blocked_ports_are_named(void **state) {
    (void)state;
    survey.nodes[2].link_closed = true;
    members[2].link = (char *)"host:5061";
    assert_finds(1, "cannot connect to the agent port of master 3 (host:5061) from this host");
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
    assert_finds(0, "tasks on agent pi run without memory limits because the host lacks");
    assert_finds(0, "cgroup_enable=memory");
    assert_finds(0, "without cpu and pids limits because the agent is not permitted");
    assert_finds(0, "Delegate=yes");
}

static void a_host_on_which_drbd_can_hang_is_a_problem(void **state) {
    (void)state;
    survey.nodes[survey.count++] =
        (struct surveyed){.name = "agent new", .metrics = "conclave_agent_replicas_may_hang 0\n"};
    survey.nodes[survey.count++] =
        (struct surveyed){.name = "agent old", .metrics = "conclave_agent_replicas_may_hang 1\n"};
    assert_finds(1, "a replicated volume on agent old may hang");
}

static void an_unsupported_drbd_version_is_named(void **state) {
    (void)state;
    survey.nodes[survey.count++] =
        (struct surveyed){.name = "agent nine", .metrics = "conclave_agent_unsupported_drbd_version 902\n"};
    assert_finds(0, "unsupported DRBD module version 9.2");
}

static void drbd_9_in_its_compatibility_mode_is_untested(void **state) {
    (void)state;
    survey.nodes[survey.count++] =
        (struct surveyed){.name = "agent nine", .metrics = "conclave_agent_untested_drbd_version 903\n"};
    assert_finds(0, "agent nine has DRBD 9.3 in its 8.4 compatibility mode, which is untested");
}

static void distributions_are_matched_by_their_os_release(void **state) {
    static const struct {
        const char *file, *note;
    } hosts[] = {
        {"VERSION_ID=\"12\"\nVERSION_CODENAME=bookworm\nID=debian\n", NULL},
        {"VERSION_CODENAME=forky\nID=debian", NULL},
        {"VERSION_ID=\"22.04\"\nID=ubuntu\nID_LIKE=debian\n",
         "Ubuntu 22.04, whose default packages may not support: certificates, backups, replication, drills\n"},
        {"ID='rocky'\n\nVERSION_ID=\"10.1\"\nPLATFORM_ID=\"platform:el10\"\n", "agent a and 1 more run RHEL 10,"},
        {"ID=ubuntu\nVERSION_ID=\"24.10\"\n", "a distribution that is untested"},
        {"ID=arch\n", "a distribution that is untested"},
        {"ID=\"deb\\\"ian\"\nVERSION_ID=12\n", NULL},
    };
    char metrics[128];
    (void)state;
    survey.nodes[MASTERS] = survey.nodes[MASTERS + 1] = (struct surveyed){.name = "agent a", .metrics = metrics};
    survey.count += 2;
    for (size_t i = 0; i < ARRAY_SIZE(hosts); i++) {
        struct os_release os;
        struct findings found;
        os_release_parse(hosts[i].file, &os);
        (void)snprintf(metrics, sizeof metrics, "\nconclave_agent_os_info{id=\"%s\",version=\"%s\"} 1\n", os.id,
                       os.version);
        findings_make(doctor_checks, &survey, OUTPUT_TABLE, &found);
        assert_int_equal(buf_append_byte(&found.text, '\0'), 0);
        assert_int_equal(strstr((const char *)found.text.data, "--features") != NULL, hosts[i].note != NULL);
        buf_done(&found.text);
        if (hosts[i].note) assert_finds(0, hosts[i].note);
    }
}

static void odd_answers_are_harmless(void **state) {
    (void)state;
    survey.nodes[0].metrics = "process_max_fds nan\nconclave_clock_seconds \n7\nconclave_disk_free_bytes 1";
    members[0].version = (char *)"9\n";
    assert_finds(0, "clocks on 2 hosts are synchronized");
    assert_finds(0, "master 1 runs 9");
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_setup(a_wrong_clock_is_named_but_a_slow_answer_is_not, sound_cluster),
        cmocka_unit_test_setup(public_addresses_without_encryption_are_noted, sound_cluster),
        cmocka_unit_test_setup(a_slow_disk_is_a_problem_once_there_are_enough_writes, sound_cluster),
        cmocka_unit_test_setup(a_failover_is_slow_if_a_majority_may_need_a_slow_master, sound_cluster),
        cmocka_unit_test_setup(a_disk_is_named_before_it_reaches_its_reserve, sound_cluster),
        cmocka_unit_test_setup(blocked_ports_are_named, sound_cluster),
        cmocka_unit_test_setup(a_missing_controller_is_named_with_its_remedy, sound_cluster),
        cmocka_unit_test_setup(a_host_on_which_drbd_can_hang_is_a_problem, sound_cluster),
        cmocka_unit_test_setup(drbd_9_in_its_compatibility_mode_is_untested, sound_cluster),
        cmocka_unit_test_setup(an_unsupported_drbd_version_is_named, sound_cluster),
        cmocka_unit_test_setup(distributions_are_matched_by_their_os_release, sound_cluster),
        cmocka_unit_test_setup(odd_answers_are_harmless, sound_cluster),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

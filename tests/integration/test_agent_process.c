/* SPDX-License-Identifier: Apache-2.0
 * The agent as a process, against a fake master on a real link (invariants starts_once, newest_leader_only and
 * tasks_outlive_masters). */
#include "../lib/cmocka_all.h"

#include <fcntl.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "agent/store/task_dir.h"
#include "agent_fake_master.h"
#include "base/files/tree.h"
#include "scheduler/state/obligations.h"

static struct fake_master master;
static pid_t agent;

static int setup(void **state) {
    (void)state;
    agent_work_make();
    master_open(&master, 5);
    agent = agent_start(&master, NULL, NULL);
    AWAIT(agent_metric("registered"), 1);
    return 0;
}

static int teardown(void **state) {
    (void)state;
    if (agent > 0) (void)agent_end(agent, SIGTERM);
    agent = 0;
    master_close(&master);
    agent_work_remove();
    return 0;
}

static void agent_restart(void) {
    unsigned before = master.welcomes;
    (void)agent_end(agent, SIGKILL);
    agent = agent_start(&master, NULL, NULL);
    AWAIT(master.welcomes, before + 1);
}

static unsigned lines(const char *text) {
    unsigned n = 0;
    for (; *text; text++)
        n += *text == '\n';
    return n;
}

static void launch_n(unsigned i, const char *command) {
    char id[32];
    (void)snprintf(id, sizeof id, "t%u", i);
    master_launch(&master, id, 100 + i, command);
}

/* A command that writes its task id into the ledger, runs a while and ends well. */
static const char *ledger_command(const char *seconds) {
    static char command[256];
    (void)snprintf(command, sizeof command, "echo $MESOS_TASK_ID >> %s.ledger; sleep %s", agent_work, seconds);
    return command;
}

static void ledger_check(unsigned n) {
    const char *ledger = agent_ledger();
    assert_int_equal(lines(ledger), n);
    for (unsigned i = 0; i < n; i++) {
        char id[32];
        (void)snprintf(id, sizeof id, "t%u\n", i);
        const char *at = strstr(ledger, id);
        assert_non_null(at);
        while (at && at != ledger && at[-1] != '\n')
            at = strstr(at + 1, id);
        assert_non_null(at);
    }
}

static void fifty_tasks_finish_and_each_started_once_though_the_agent_is_killed_twice(void **state) {
    (void)state;
    for (unsigned i = 0; i < 50; i++)
        launch_n(i, ledger_command(i % 2 ? "0.8" : "0"));
    AWAIT(master_count(&master, TASK_RUNNING), 20);
    (void)agent_end(agent, SIGKILL);
    agent = agent_start(&master, NULL, NULL);
    AWAIT(master.welcomes, 2);
    for (unsigned i = 0; i < 50; i++) /* a new leader sends again what it never saw confirmed */
        launch_n(i, ledger_command("0"));
    AWAIT(master_count(&master, TASK_RUNNING), 40);
    agent_restart();
    for (unsigned i = 0; i < 50; i++)
        launch_n(i, ledger_command("0"));
    AWAIT(master_count(&master, TASK_FINISHED), 50);
    loop_for(200);
    assert_int_equal(master_count(&master, TASK_FINISHED), 50);
    assert_int_equal(master_count(&master, TASK_FAILED), 0);
    assert_int_equal(master_count(&master, TASK_LOST), 0);
    ledger_check(50);
}

static void a_task_that_ends_while_its_agent_is_dead_is_reported_by_the_next(void **state) {
    (void)state;
    master_launch(&master, "a", 1, "sleep 0.3; exit 7");
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    (void)agent_end(agent, SIGKILL);
    loop_for(600);
    agent = agent_start(&master, NULL, NULL);
    AWAIT(master_count(&master, TASK_FAILED), 1);
    assert_string_equal(master_report(&master, "a", TASK_FAILED)->message, "Command exited with status 7");
}

static void updates_are_sent_again_to_a_new_leader_until_acknowledged(void **state) {
    (void)state;
    master.acknowledges = false;
    master_launch(&master, "a", 1, "true");
    AWAIT(master.report_n, 1);
    loop_for(100);
    assert_int_equal(master.report_n, 1); /* in order: FINISHED waits behind RUNNING */
    assert_int_equal(master.reports[0].state, TASK_RUNNING);
    assert_int_equal(master.reports[0].latest_state, TASK_FINISHED);
    unsigned times = master.reports[0].times;
    agent_restart();
    AWAIT(master.reports[0].times, times + 1); /* the same update, by its uuid, from the disk */
    assert_int_equal(master.report_n, 1);
    master_ack(&master, &master.reports[0]);
    AWAIT(master.report_n, 2);
    assert_int_equal(master.reports[1].state, TASK_FINISHED);
    times = master.reports[0].times;
    agent_restart();
    AWAIT(master.reports[1].times, 2);
    assert_int_equal(master.reports[0].times, times); /* what was acknowledged is never sent again */
    master_ack(&master, &master.reports[1]);
    loop_for(100);
    agent_restart();
    assert_int_equal(master.busy, 0);
    loop_for(200);
    assert_int_equal(master.report_n, 2);
}

static void a_launch_that_is_known_is_answered_and_not_started_again(void **state) {
    (void)state;
    master_launch(&master, "t0", 1, ledger_command("0.2"));
    master_launch(&master, "t0", 1, ledger_command("0.2"));
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    unsigned times = master.reports[0].times;
    loop_for(50);
    master_launch(&master, "t0", 1, ledger_command("0.2"));
    AWAIT(master.reports[0].times, times + 1);
    AWAIT(master_count(&master, TASK_FINISHED), 1);
    loop_for(100);
    const struct report *end = master_report(&master, "t0", TASK_FINISHED);
    times = end->times;
    master_launch(&master, "t0", 1, ledger_command("0.2")); /* forgotten, but not quite */
    AWAIT(end->times, times + 1);
    agent_restart();
    times = end->times;
    master_launch(&master, "t0", 1, ledger_command("0.2"));
    AWAIT(end->times, times + 1);
    assert_int_equal(lines(agent_ledger()), 1);
    master_launch(&master, "t0", 2, ledger_command("0")); /* another launch of the same task id is another life */
    AWAIT(lines(agent_ledger()), 2);
    master_launch(&master, "t1", 1, ledger_command("0")); /* masters that were rolled back reuse launch IDs */
    AWAIT(lines(agent_ledger()), 3);
}

static void a_kill_ends_the_tree_after_its_grace(void **state) {
    (void)state;
    char polite[256], stubborn[256]; /* each says when its trap is set */
    (void)snprintf(polite, sizeof polite, "trap 'exit 0' TERM; echo >> %s.ledger; while :; do sleep 0.05; done",
                   agent_work);
    (void)snprintf(stubborn, sizeof stubborn, "trap '' TERM; echo >> %s.ledger; while :; do sleep 0.05; done",
                   agent_work);
    master_launch(&master, "polite", 1, polite);
    master_launch(&master, "stubborn", 2, stubborn);
    AWAIT(master_count(&master, TASK_RUNNING), 2);
    AWAIT(lines(agent_ledger()), 2);
    uint64_t before = uv_hrtime();
    master_kill(&master, "polite", 1, -1);
    AWAIT(master_count(&master, TASK_KILLED), 1);
    assert_true(uv_hrtime() - before < UINT64_C(2500000000));
    before = uv_hrtime();
    master_kill(&master, "stubborn", 2, 300);
    AWAIT(master_count(&master, TASK_KILLED), 2);
    assert_true(uv_hrtime() - before >= UINT64_C(300000000));
    assert_non_null(strstr(master_report(&master, "stubborn", TASK_KILLED)->message, "signal Killed"));
    assert_int_equal(kill((pid_t)master_report(&master, "stubborn", TASK_RUNNING)->pid, 0), -1);
}

static void a_kill_that_was_under_way_is_finished_by_the_next_agent(void **state) {
    (void)state;
    master_launch(&master, "a", 1, "trap '' TERM; while :; do sleep 0.05; done");
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    master_kill(&master, "a", 1, 700);
    loop_for(100);
    agent_restart();
    AWAIT(master_count(&master, TASK_KILLED), 1);
    assert_int_equal(master_count(&master, TASK_FAILED), 0);
}

static void a_kill_that_comes_first_keeps_the_launch_from_starting(void **state) {
    (void)state;
    master_kill(&master, "t0", 9, -1);
    AWAIT(master_count(&master, TASK_KILLED), 1);
    master_launch(&master, "t0", 9, ledger_command("0"));
    AWAIT(master_report(&master, "t0", TASK_KILLED)->times, 2);
    agent_restart();
    unsigned times = master_report(&master, "t0", TASK_KILLED)->times;
    master_launch(&master, "t0", 9, ledger_command("0"));
    AWAIT(master_report(&master, "t0", TASK_KILLED)->times, times + 1);
    assert_int_equal(lines(agent_ledger()), 0);
    assert_int_equal(master_count(&master, TASK_RUNNING), 0);
}

static void an_agent_at_tasks_max_says_so_and_refuses_what_comes_nevertheless(void **state) {
    (void)state;
    (void)agent_end(agent, SIGTERM);
    agent = agent_start(&master, NULL, "--tasks-max=2");
    AWAIT(master.welcomes, 2);
    AWAIT(master.conditions, 2); /* it comes with each Hello, before anything can be offered */
    assert_false(master.offers_nothing);
    master_launch(&master, "a", 1, "sleep 60");
    master_launch(&master, "b", 2, "sleep 60");
    AWAIT(master.conditions, 3);
    assert_true(master.offers_nothing);
    assert_string_equal(master.alarm, "AGENT_TASKS_MAX");
    master_launch(&master, "c", 3, "sleep 60");
    AWAIT(master_count(&master, TASK_FAILED), 1);
    assert_non_null(strstr(master_report(&master, "c", TASK_FAILED)->message, "has reached its --tasks-max limit"));
    master_kill(&master, "a", 1, 0);
    AWAIT(master_count(&master, TASK_KILLED), 1);
    AWAIT(master.conditions, 4);
    assert_false(master.offers_nothing);
    assert_string_equal(master.alarm, "");
}

static void a_refused_launch_does_not_start_when_it_comes_again_after_a_crash(void **state) {
    (void)state;
    (void)agent_end(agent, SIGTERM);
    agent = agent_start(&master, NULL, "--tasks-max=1");
    AWAIT(master.welcomes, 2);
    master_launch(&master, "a", 1, "sleep 60");
    master_launch(&master, "t0", 2, ledger_command("0"));
    AWAIT(master_count(&master, TASK_FAILED), 1);
    agent_restart(); /* without the limit */
    unsigned times = master_report(&master, "t0", TASK_FAILED)->times;
    master_launch(&master, "t0", 2, ledger_command("0"));
    AWAIT(master_report(&master, "t0", TASK_FAILED)->times, times + 1);
    assert_int_equal(lines(agent_ledger()), 0);
    master_kill(&master, "a", 1, 0); /* or later tests would find a process of their own launch */
    AWAIT(master_count(&master, TASK_KILLED), 1);
}

static void an_agent_whose_work_directory_is_gone_is_offered_to_nobody(void **state) {
    (void)state;
    char away[300];
    (void)snprintf(away, sizeof away, "%s.away", agent_work);
    assert_int_equal(rename(agent_work, away), 0);
    master_launch(&master, "a", 1, "true"); /* it was under way */
    AWAIT(master_count(&master, TASK_FAILED), 1);
    AWAIT(master.offers_nothing, 1);
    assert_string_equal(master.alarm, "AGENT_WORK_DIR_GONE");
    assert_int_equal(rename(away, agent_work), 0);
    AWAIT(!master.offers_nothing, 1);
    assert_string_equal(master.alarm, "");
    master_launch(&master, "b", 2, "true");
    AWAIT(master_count(&master, TASK_FINISHED), 1);
}

static void a_run_over_its_completion_time_fails(void **state) {
    (void)state;
    master_launch_json(&master, "a", 1,
                       "\"command\":{\"value\":\"sleep 60\"},\"max_completion_time\":{\"nanoseconds\":300000000}",
                       "root");
    AWAIT(master_count(&master, TASK_FAILED), 1);
    assert_int_equal(master_report(&master, "a", TASK_FAILED)->reason, 33);
}

static void a_container_of_several_tasks_is_refused_for_each(void **state) {
    (void)state;
    static const char *const ids[] = {"a", "b"};
    master_launch_group(&master, ids, 2, 1);
    AWAIT(master_count(&master, TASK_ERROR), 2);
    for (size_t i = 0; i < 2; i++)
        assert_string_equal(master_report(&master, ids[i], TASK_ERROR)->message,
                            "This agent does not yet support containers with multiple tasks");
    AWAIT(agent_metric("tasks") == 0, 1); /* both were acknowledged */
}

static void what_cannot_be_run_fails_with_its_reason(void **state) {
    (void)state;
    master_launch_json(&master, "image", 1,
                       "\"command\":{\"value\":\"x\"},\"container\":{\"type\":\"DOCKER\",\"docker\":{\"image\":\"-\"}}",
                       "root");
    master_launch_json(&master, "file", 2, "\"command\":{\"shell\":false,\"value\":\"/no/such/file\"}", "root");
    master_launch_json(&master, "uri", 3, "\"command\":{\"value\":\"x\",\"uris\":[{\"value\":\"/no/such/uri\"}]}",
                       "root");
    AWAIT(master_count(&master, TASK_ERROR), 1);
    AWAIT(master_count(&master, TASK_FAILED), 2);
    assert_non_null(strstr(master_report(&master, "image", TASK_ERROR)->message, "must be [REGISTRY/]NAME"));
    assert_non_null(strstr(master_report(&master, "file", TASK_FAILED)->message, "No such file"));
    assert_non_null(strstr(master_report(&master, "uri", TASK_FAILED)->message, "/no/such/uri: opening the file"));
    assert_null(master_report(&master, "file", TASK_RUNNING));
    if (geteuid() == 0) {
        master_launch_json(&master, "user", 4, "\"command\":{\"value\":\"id -un\"}", "nobody-of-that-name");
        AWAIT(master_count(&master, TASK_FAILED), 3);
        assert_non_null(strstr(master_report(&master, "user", TASK_FAILED)->message, "not found on this agent"));
        master_launch_json(&master, "other", 5, "\"command\":{\"value\":\"test $(id -un) = nobody && touch mine\"}",
                           "nobody");
        AWAIT(master_count(&master, TASK_FINISHED), 1);
    }
}

static void a_task_whose_shim_is_killed_fails_and_is_not_started_again(void **state) {
    (void)state;
    master_launch(&master, "t0", 1, ledger_command("60"));
    AWAIT(lines(agent_ledger()), 1);
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    char stat_name[64], stat_text[512];
    pid_t pid = (pid_t)master_report(&master, "t0", TASK_RUNNING)->pid, shim = 0;
    (void)snprintf(stat_name, sizeof stat_name, "/proc/%d/stat", (int)pid);
    int fd = open(stat_name, O_RDONLY);
    ssize_t n = read(fd, stat_text, sizeof stat_text - 1);
    (void)close(fd);
    stat_text[n > 0 ? n : 0] = '\0';
    assert_int_equal(sscanf(strrchr(stat_text, ')') + 2, "%*c %d", &shim), 1);
    (void)kill(shim, SIGKILL);
    AWAIT(master_count(&master, TASK_FAILED), 1);
    master_launch(&master, "t0", 1, ledger_command("60"));
    loop_for(200);
    assert_int_equal(lines(agent_ledger()), 1);
}

/* Ends the agent, and then the task's shim, which nobody sees. */
static void agent_and_shim_die(const char *task_id) {
    char directory[CONTAINER_PATH_MAX];
    int work = open(agent_work, O_RDONLY | O_DIRECTORY);
    const struct launch_key key = {"fw-1", task_id, {1, 0, 0}};
    container_dir_path(&key, directory);
    (void)agent_end(agent, SIGKILL);
    pid_t shim = container_dir_shim(work, directory);
    assert_true(shim > 0);
    (void)kill(shim, SIGKILL);
    for (int i = 0; i < 500 && container_dir_shim(work, directory) > 0; i++)
        loop_for(10);
    (void)close(work);
}

/* The same as a power cut would, with what is written so far left on disk. */
static void host_dies(const char *task_id) {
    char path[320];
    agent_and_shim_die(task_id);
    (void)snprintf(path, sizeof path, "%s/meta/boot", agent_work);
    int fd = open(path, O_WRONLY | O_TRUNC);
    assert_int_equal(write(fd, "another-boot\n", 13), 13);
    (void)close(fd);
}

static void agent_again(void) {
    agent = agent_start(&master, NULL, NULL);
    AWAIT(agent_metric("registered"), 1);
}

/* How many control groups of t0 are there; none where this host permits no groups. */
static unsigned groups_of_t0(void) {
    static const char key[] = "cgroup=";
    const char *text = agent_file("containers/fw-1/1.0.0/spec"), *end = text + 4096; /* strings, each with a NUL */
    unsigned n = 0;
    for (const char *at = text; (at = memmem(at, (size_t)(end - at), key, sizeof key - 1)) != NULL; at++)
        n += access(strchr(at, ':') + 1, F_OK) == 0;
    return n;
}

static void an_agent_that_dies_over_a_lost_shim_leaves_no_control_group(void **state) {
    (void)state;
    struct err err;
    master_launch(&master, "t0", 1, "exec sleep 60");
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    unsigned before = groups_of_t0();
    agent_and_shim_die("t0");
    assert_int_equal(groups_of_t0(), before);
    int work = open(agent_work, O_RDONLY | O_DIRECTORY); /* the agent had come as far as the exit record */
    const struct exit_record record = {.kind = EXIT_SHIM_LOST, .text = "noted"};
    assert_int_equal(container_dir_exit_write(work, "containers/fw-1/1.0.0", &record, &err), 0);
    (void)close(work);
    agent_again();
    AWAIT(master_count(&master, TASK_FAILED), 1);
    assert_string_equal(master_report(&master, "t0", TASK_FAILED)->message, "noted");
    assert_int_equal(groups_of_t0(), 0);
}

static void a_reboot_loses_what_ran_and_starts_nothing_again(void **state) {
    (void)state;
    master_launch(&master, "t0", 1, ledger_command("60"));
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    AWAIT(lines(agent_ledger()), 1);
    host_dies("t0");
    agent_again();
    AWAIT(master_count(&master, TASK_LOST), 1);
    assert_string_equal(master_report(&master, "t0", TASK_LOST)->message, "The host was restarted");
    master_launch(&master, "t0", 1, ledger_command("0"));
    loop_for(200);
    assert_int_equal(lines(agent_ledger()), 1);
}

static void a_directory_lost_with_the_power_is_known_from_the_journal(void **state) {
    (void)state;
    struct err err;
    master.acknowledges = false;
    master_launch(&master, "t0", 1, ledger_command("60"));
    AWAIT(lines(agent_ledger()), 1);
    host_dies("t0");
    int work = open(agent_work, O_RDONLY | O_DIRECTORY);
    assert_int_equal(tree_remove(work, "containers/fw-1", &err), 0);
    (void)close(work);
    agent_again();
    AWAIT(master_count(&master, TASK_LOST), 1);
    master_launch(&master, "t0", 1, ledger_command("0")); /* never confirmed, so a leader sends it again */
    AWAIT(master_report(&master, "t0", TASK_LOST)->times, 2);
    assert_int_equal(lines(agent_ledger()), 1);
}

/* The first agent of the new boot finds the journal's word, and tells that the task is lost. If it dies before anybody
 * has acknowledged that, the next one must not take the empty directory for a launch that never began. */
static void markers_lost_with_the_power_start_nothing_again_either(void **state) {
    (void)state;
    static const char *const markers[] = {"started", "up", "tasks/t0/updates"};
    char path[128];
    master.acknowledges = false;
    master_launch(&master, "t0", 1, ledger_command("60"));
    AWAIT(lines(agent_ledger()), 1);
    host_dies("t0");
    for (size_t i = 0; i < sizeof markers / sizeof markers[0]; i++) {
        (void)snprintf(path, sizeof path, "%s/containers/fw-1/1.0.0/%s", agent_work, markers[i]);
        (void)unlink(path);
    }
    agent_again();
    AWAIT(master_count(&master, TASK_LOST), 1);
    (void)agent_end(agent, SIGKILL);
    agent_again();
    master_launch(&master, "t0", 1, ledger_command("0")); /* never confirmed, so a leader sends it again */
    AWAIT(master_report(&master, "t0", TASK_LOST)->times, 2);
    loop_for(200);
    assert_int_equal(lines(agent_ledger()), 1);
}

static void what_the_leaders_log_has_done_with_is_forgotten(void **state) {
    (void)state;
    master.acknowledges = false;
    master_launch(&master, "t0", 1, "true");
    AWAIT(master.report_n, 1);
    AWAIT(master.reports[0].latest_state, TASK_FINISHED);
    struct report all = master.reports[0];
    memset(all.uuid, 0, sizeof all.uuid);
    master_ack(&master, &all);
    loop_for(100);
    agent_restart();
    assert_int_equal(master.busy, 0);
    assert_int_equal(agent_metric("tasks"), 0);
    assert_int_equal(agent_metric("sandboxes_kept"), 1);
}

static void the_whole_list_is_told_when_it_is_wanted(void **state) {
    (void)state;
    for (unsigned i = 0; i < 5; i++)
        launch_n(i, "sleep 60");
    AWAIT(master_count(&master, TASK_RUNNING), 5);
    master_want_list(&master);
    AWAIT(master.task_lists, 1);
    assert_int_equal(master.listed, 5);
    for (unsigned i = 0; i < 5; i++) {
        char id[32];
        (void)snprintf(id, sizeof id, "t%u", i);
        master_kill(&master, id, 100 + i, 0);
    }
    AWAIT(master_count(&master, TASK_KILLED), 5);
}

static void expect_get(const char *path, int status, const char *part) {
    static char body[1u << 17];
    char target[1024];
    (void)snprintf(target, sizeof target, "/files/read?offset=0&path=%s", path);
    int got = agent_http(target, body, sizeof body);
    if (got != status || (part && !strstr(body, part))) fail_msg("%s: %d %.200s", target, got, body);
    if (strstr(body, "root:x:0:0")) fail_msg("%s leaks: %.200s", target, body);
}

#define V "/frameworks/fw-1/executors/a/runs/latest"

/* A task whose sandbox holds everything that could lead out of it; returns when all is there. */
static void hostile_sandbox_make(void) {
    char body[4096];
    int status = 0;
    master_launch(&master, "a", 1,
                  "echo hello; ln -s /etc/passwd link; ln -s /etc dir; ln -s ../../../../../../../../etc/passwd up; "
                  "mkfifo pipe; mkdir sub; echo deep > sub/f; ln -s sub/f inside; ln -s loop loop; "
                  "ln -s /proc/self/root/etc/passwd magic; printf 'a\\\\377b' > bin; echo x > ready; sleep 60");
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    for (int i = 0; i < 500 && status != 200; i++) {
        loop_for(20);
        status = agent_http("/files/read?path=" V "/ready", body, sizeof body);
    }
    assert_int_equal(status, 200);
    loop_for(50);
}

static void hostile_sandbox_end(void) {
    master_kill(&master, "a", 1, 0);
    AWAIT(master_count(&master, TASK_KILLED), 1);
}

static void output_is_read_over_http_and_nothing_else_is(void **state) {
    (void)state;
    static const char *const refused[] = {"/link",
                                          "/up",
                                          "/dir/passwd",
                                          "/magic",
                                          "/loop",
                                          "/pipe",
                                          "/../../../../../../../etc/passwd",
                                          "/%2e%2e/launch",
                                          "/../launch",
                                          "/sub/../../launch",
                                          "/../../../../../meta/fence"};
    static const char *const absent[] = {"/etc/passwd",
                                         "etc/passwd",
                                         "/frameworks/../executors/a/runs/latest/x",
                                         "/frameworks/fw-1/executors/../runs/latest",
                                         "/",
                                         "%00",
                                         "/frameworks/fw-1/executors/a/runs/latest/a%00b"};
    char path[512], body[4096];
    hostile_sandbox_make();
    expect_get(V "/stdout", 200, "\"data\":\"hello\\n\",\"offset\":0,\"next\":6");
    expect_get(V "/sub/f", 200, "deep");
    expect_get(V "/inside", 200, "deep");
    expect_get(V "/sub/../stdout", 200, "hello");
    expect_get(V "/bin", 200, "\"next\":3");
    expect_get(V "/nope", 404, NULL);
    expect_get(V "/sub", 400, NULL);
    for (size_t i = 0; i < sizeof refused / sizeof refused[0]; i++) {
        (void)snprintf(path, sizeof path, V "%s", refused[i]);
        expect_get(path, 403, NULL);
    }
    for (size_t i = 0; i < sizeof absent / sizeof absent[0]; i++) {
        (void)snprintf(path, sizeof path, "/files/read?offset=0&path=%s", absent[i]);
        int status = agent_http(path, body, sizeof body);
        assert_true(status == 404 || status == 400);
    }
    (void)snprintf(path, sizeof path, "%s/containers/fw-1/1.0.0/tasks/a/sandbox/stdout", agent_work);
    expect_get(path, 200, "hello");
    (void)snprintf(path, sizeof path, "%s/containers/fw-1/1.0.0/tasks/a/sandbox/../../../launch", agent_work);
    expect_get(path, 403, NULL);
    (void)snprintf(path, sizeof path, "%s/containers/../meta/fence", agent_work);
    expect_get(path, 404, NULL);
    hostile_sandbox_end();
    loop_for(50);
    expect_get(V "/stdout", 200, "hello"); /* kept behind the task's end */
    agent_restart();
    expect_get(V "/stdout", 200, "hello");
}

static void files_answer_offsets_listings_and_downloads_as_documented(void **state) {
    (void)state;
    static const struct {
        const char *target;
        int status;
        const char *part;
    } cases[] = {
        {"/files/read?path=" V "/stdout", 200, "\"data\":\"\",\"offset\":6"},
        {"/files/read?offset=-2&path=" V "/stdout", 400, NULL},
        {"/files/read?offset=99999999999999999999&path=" V "/stdout", 400, NULL},
        {"/files/read?offset=9223372036854775807&path=" V "/stdout", 200, "\"data\":\"\""},
        {"/files/read?offset=2&length=2&path=" V "/stdout", 200, "\"data\":\"ll\""},
        {"/files/read", 400, NULL},
        {"/files/browse?path=" V, 200, "\"path\":\"" V "/stdout\""},
        {"/files/browse?path=" V "/dir", 403, NULL},
        {"/files/download?path=" V "/stdout", 200, "hello\n"},
        {"/files/download?offset=4&path=" V "/stdout", 200, "o\n"},
        {"/files/download?offset=6&path=" V "/stdout", 200, NULL},
        {"/files/download?offset=-1&path=" V "/stdout", 400, NULL},
        {"/files/download?path=" V "/link", 403, NULL},
        {"/files/download?path=" V "/nope", 404, NULL},
        {"/state", 200, "\"id\":\"test-1-S1\""},
        {"/version", 200, "\"conclave_version\""},
        {"/health", 200, NULL},
        {"/nope", 404, NULL},
    };
    char body[65536];
    hostile_sandbox_make();
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        int status = agent_http(cases[i].target, body, sizeof body);
        if (status != cases[i].status || (cases[i].part && !strstr(body, cases[i].part)))
            fail_msg("%s: %d %.200s", cases[i].target, status, body);
    }
    hostile_sandbox_end();
}

static void wrong_flags_and_a_directory_in_use_change_nothing(void **state) {
    (void)state;
    assert_int_equal(agent_wait(agent_start(&master, NULL, "--no-such-flag")), 64);
    assert_int_equal(agent_wait(agent_start(&master, "not an address", NULL)), 64);
    assert_int_equal(agent_wait(agent_start(&master, NULL, "--resources=cpus:x")), 64);
    assert_int_equal(agent_wait(agent_start(&master, NULL, "--attributes=a")), 64);
    assert_int_equal(agent_wait(agent_start(&master, NULL, "--cluster-id=zz")), 64);
    assert_int_equal(agent_wait(agent_start(&master, NULL, NULL)), 1); /* the directory is in use */
    assert_int_equal(agent_metric("registered"), 1);
}

static void a_terminated_agent_leaves_its_tasks_running(void **state) {
    (void)state;
    master_launch(&master, "a", 1, "sleep 60");
    AWAIT(master_count(&master, TASK_RUNNING), 1);
    int status = agent_end(agent, SIGTERM);
    assert_true(WIFEXITED(status) && WEXITSTATUS(status) == 0);
    assert_int_equal(kill((pid_t)master_report(&master, "a", TASK_RUNNING)->pid, 0), 0);
    agent = agent_start(&master, NULL, NULL);
    AWAIT(master.welcomes, 2);
    assert_int_equal(agent_metric("tasks_adopted_total"), 1);
    master_kill(&master, "a", 1, 0);
    AWAIT(master_count(&master, TASK_KILLED), 1);
}

static void starting_a_task_takes_milliseconds(void **state) {
    (void)state;
    uint64_t before = uv_hrtime();
    for (unsigned i = 0; i < 200; i++)
        launch_n(i, "true");
    AWAIT(master_count(&master, TASK_FINISHED), 200);
    uint64_t all_ms = (uv_hrtime() - before) / 1000000u;
    uint64_t worst = 0, sum = 0;
    for (unsigned i = 200; i < 250; i++) {
        uint64_t begin = uv_hrtime();
        size_t running = master_count(&master, TASK_RUNNING);
        launch_n(i, "true");
        AWAIT(master_count(&master, TASK_RUNNING), running + 1);
        uint64_t us = (uv_hrtime() - begin) / 1000u;
        sum += us;
        if (us > worst) worst = us;
        AWAIT(master_count(&master, TASK_FINISHED), i + 1);
    }
    print_message(
        "200 tasks at once: %llu ms; one at a time, order to report: mean %llu us, worst %llu us; syncs %llu\n",
        (unsigned long long)all_ms, (unsigned long long)(sum / 50), (unsigned long long)worst,
        (unsigned long long)agent_metric("journal_syncs_total"));
    assert_true(all_ms < 15000); /* a bound for broken, not an aim: this machine may be busy */
}

#define T(f) cmocka_unit_test_setup_teardown(f, setup, teardown)
int main(int argc, char **argv) {
    (void)uv_loop_init(&test_loop);
    if (argc > 1) cmocka_set_test_filter(argv[1]);
    const struct CMUnitTest tests[] = {
        T(fifty_tasks_finish_and_each_started_once_though_the_agent_is_killed_twice),
        T(a_task_that_ends_while_its_agent_is_dead_is_reported_by_the_next),
        T(updates_are_sent_again_to_a_new_leader_until_acknowledged),
        T(a_launch_that_is_known_is_answered_and_not_started_again),
        T(a_kill_ends_the_tree_after_its_grace),
        T(a_kill_that_was_under_way_is_finished_by_the_next_agent),
        T(a_kill_that_comes_first_keeps_the_launch_from_starting),
        T(an_agent_whose_work_directory_is_gone_is_offered_to_nobody),
        T(an_agent_at_tasks_max_says_so_and_refuses_what_comes_nevertheless),
        T(a_refused_launch_does_not_start_when_it_comes_again_after_a_crash),
        T(a_run_over_its_completion_time_fails),
        T(a_container_of_several_tasks_is_refused_for_each),
        T(what_cannot_be_run_fails_with_its_reason),
        T(a_task_whose_shim_is_killed_fails_and_is_not_started_again),
        T(an_agent_that_dies_over_a_lost_shim_leaves_no_control_group),
        T(a_reboot_loses_what_ran_and_starts_nothing_again),
        T(a_directory_lost_with_the_power_is_known_from_the_journal),
        T(markers_lost_with_the_power_start_nothing_again_either),
        T(what_the_leaders_log_has_done_with_is_forgotten),
        T(the_whole_list_is_told_when_it_is_wanted),
        T(output_is_read_over_http_and_nothing_else_is),
        T(files_answer_offsets_listings_and_downloads_as_documented),
        T(wrong_flags_and_a_directory_in_use_change_nothing),
        T(a_terminated_agent_leaves_its_tasks_running),
        T(starting_a_task_takes_milliseconds),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * What apply decides about batches (scheduler/state/batches/batches.h). */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/rng.h"
#include "batch_random.h"
#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/agents/batch_task.h"
#include "scheduler/state/command.h"
#include "state_world.h"
#include "wire/json.h"

#define DO(...)            world_apply(&w, make_packed(COMMAND(__VA_ARGS__)->message))
#define SPEC               "'spec':{'command':'true','resources':'cpus:0.001;mem:1'}"
#define ARRAY(last)        SPEC ",'array':[{'first':1,'last':" #last "}]"
#define GANG               "'spec':{'command':'true','resources':'cpus:3;mem:1','port_names':['gang']},'gang':3"
#define BEHIND(batch, how) ",'after':[{'batch':" #batch ",'condition':'" #how "'}]"

static struct world w;

static int begin(void **unused) {
    (void)unused;
    make_time(1000, 1000);
    world_start(&w);
    return world_agent(&w, 1) != 1 || world_agent(&w, 2) != 2;
}

static void reload(struct world *world) {
    struct buf bytes;
    const struct hash128 hash = state_hash(world->state);
    buf_init(&bytes, 256u << 20);
    assert_int_equal(state_snapshot(world->state, &bytes), 0);
    if (state_restore(world->state, bytes.data, bytes.len, &world->err) || state_check(world->state, &world->err))
        fail_msg("%s", world->err.text);
    assert_true(hash128_equal(hash, state_hash(world->state)));
    buf_done(&bytes);
}

static int finish(void **unused) {
    (void)unused;
    if (state_check(w.state, &w.err)) fail_msg("%s", w.err.text);
    reload(&w);
    world_close(&w);
    return 0;
}

/* The members of its terms, in JSON with single quotes. NULL: it is refused. */
static const struct batch *put_keyed(const char *members, const char *key) {
    char text[1024];
    struct arena arena;
    ProtobufCMessage *terms = NULL;
    int len = snprintf(text, sizeof text, "{%s}", members);
    for (char *quote = text; (quote = strchr(quote, '\''));)
        *quote = '"';
    arena_init(&arena, 1u << 20);
    if (json_parse_exact(&conclave__batches__terms__descriptor, (uint8_t *)text, (size_t)len, &arena, &terms, &w.err))
        fail_msg("%s", w.err.text);
    (void)DO(batch_put, .terms = (Conclave__Batches__Terms *)terms, .key = (char *)key);
    arena_done(&arena);
    return state_batch(w.state, w.outcome->batch);
}

static const struct batch *put(const char *members) {
    return put_keyed(members, NULL);
}

static void limit_set(const char *limit) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)"*";
    terms.limit = (char *)limit;
    assert_int_equal(DO(role_set, .n_roles = 1, .roles = &list), OUTCOME_OK);
}

static bool launch(const struct batch *b, const struct make_start *starts, size_t count) {
    return world_apply(&w, make_batch_launch(b, starts, count)) == OUTCOME_OK;
}

static bool start(const struct batch *b, uint32_t place) {
    return launch(b, &(struct make_start){place, batch_cell(b, place).attempts + 1, 1, 0}, 1);
}

static bool gang_start(const struct batch *b) {
    uint32_t n = batch_cell(b, 0).attempts + 1;
    return launch(b, (struct make_start[]){{0, n, 1, 31005}, {1, n, 1, 31001}, {2, n, 2, 31002}}, 3);
}

static void end(const struct batch *b, uint32_t place, uint32_t state, int code) {
    assert_int_equal(world_apply(&w, make_batch_end(w.state, batch_task_at(w.state, b, place), state, code, -1)),
                     OUTCOME_OK);
}

static void run(const struct batch *b, uint32_t place, int code) {
    assert_true(start(b, place));
    end(b, place, code ? TASK_FAILED : TASK_FINISHED, code);
}

static void evict(const struct batch *b, uint32_t place) {
    assert_int_equal(DO(task_evict, .n_tasks = 1, .tasks = &(uint64_t){batch_task_at(w.state, b, place)->number}),
                     OUTCOME_OK);
}

static enum outcome_code change(const struct batch *b, const char *what) {
    return DO(batch_change, .batch = b->number, .what = (char *)what);
}

static enum outcome_code input(const struct batch *b, uint32_t first, const char *lines) {
    return DO(batch_input, .batch = b->number, .first = first, .lines = {strlen(lines), (uint8_t *)lines});
}

static unsigned sweeps(uint64_t number) {
    unsigned count = 0;
    while (DO(batch_sweep, .batch = number) == OUTCOME_OK)
        assert_true(++count < 100);
    return count;
}

static uint64_t state_bytes(void) {
    struct state_counts counts;
    state_counts(w.state, &counts);
    return counts.bytes;
}

/* ---- what an agent is sent ---- */

/* The task has this variable once, and the same bytes as from a template that has served no other. */
static void is_sent_with(struct batch_template *used, const struct batch *b, uint32_t place, const char *name,
                         const char *value) {
    const struct task *task = batch_task_at(w.state, b, place);
    struct batch_template *fresh = batch_template_new();
    const struct bytes made = batch_task_info(used, w.state, task), alone = batch_task_info(fresh, w.state, task);
    assert_int_equal(made.len, alone.len);
    assert_memory_equal(made.data, alone.data, made.len);
    Mesos__V1__TaskInfo *info = mesos__v1__task_info__unpack(NULL, made.len, made.data);
    assert_non_null(info);
    assert_int_equal(mesos__v1__task_info__get_packed_size(info), made.len);
    assert_string_equal(info->task_id->value, task->id);
    assert_string_equal(info->agent_id->value, state_agent(w.state, task->agent)->id);
    assert_string_equal(info->command->value, "true");
    assert_non_null(info->kill_policy);
    unsigned found = 0;
    for (size_t i = 0; i < info->command->environment->n_variables; i++) {
        if (strcmp(info->command->environment->variables[i]->name, name) != 0) continue;
        assert_string_equal(info->command->environment->variables[i]->value, value);
        found++;
    }
    assert_int_equal(found, 1);
    mesos__v1__task_info__free_unpacked(info, NULL);
    batch_template_free(fresh);
}

static void a_task_gets_nothing_of_the_one_sent_before(void **unused) {
    (void)unused;
    struct batch_template *cached = batch_template_new();
    const struct batch *array = put("'spec':{'command':'true','resources':'cpus:0.001;mem:1','environment':"
                                    "[{'key':'CONCLAVE_INDEX','value':'x'}]},'array':[{'first':9,'last':10}]");
    const struct batch *lines = put(SPEC ",'lines':2"), *gang = put(GANG);
    const struct batch *ports = put("'spec':{'command':'true','resources':'cpus:0.001;mem:1','port_names':['p']},"
                                    "'array':[{'first':1,'last':2}]");
    assert_int_equal(input(lines, 0, "a b\n\n"), OUTCOME_OK);
    assert_true(start(array, 0) && start(array, 1) && start(lines, 0) && start(lines, 1));
    assert_true(launch(gang, (struct make_start[]){{0, 1, 1, 31001}, {1, 1, 2, 31001}, {2, 1, 2, 31002}}, 3));
    assert_true(launch(ports, (struct make_start[]){{0, 1, 1, 31003}, {1, 1, 1, 31004}}, 2));
    is_sent_with(cached, array, 0, "CONCLAVE_INDEX", "9");
    is_sent_with(cached, array, 1, "CONCLAVE_INDEX", "10");
    is_sent_with(cached, lines, 0, "CONCLAVE_LINE", "a b");
    is_sent_with(cached, lines, 1, "CONCLAVE_LINE", "");
    is_sent_with(cached, gang, 0, "CONCLAVE_RANK", "0");
    is_sent_with(cached, gang, 1, "CONCLAVE_RANK", "1");
    is_sent_with(cached, ports, 0, "CONCLAVE_ATTEMPT", "1");
    is_sent_with(cached, ports, 1, "CONCLAVE_COUNT", "2");
    batch_template_free(cached);
}

/* ---- arrays ---- */

static void a_million_tasks_that_wait_are_one_small_record(void **unused) {
    (void)unused;
    uint64_t before = state_bytes();
    const struct batch *b = put_keyed(ARRAY(1000000), "once");
    assert_int_equal(batch_startable(w.state, b), 1000000);
    assert_true(state_bytes() - before <= 4096);
    assert_ptr_equal(put_keyed(ARRAY(1000000), "once"), b);
    assert_int_equal(state_batch_count(w.state), 1);
}

static void places_and_indices_map_onto_each_other(void **unused) {
    (void)unused;
    static const uint32_t indices[] = {0, 3, 5, 7, 4294967294, 4294967295};
    const struct batch *b = put(
        SPEC ",'array':[{'first':0,'last':0},{'first':3,'last':8,'step':2},{'first':4294967294,'last':4294967295}]");
    assert_int_equal(b->count, 6);
    for (uint32_t place = 0; place < 6; place++) {
        assert_int_equal(batch_index(b, place), indices[place]);
        assert_int_equal(batch_place(b, indices[place]), place);
    }
    assert_true(batch_place(b, 4) == BATCH_NO_PLACE && batch_place(b, 9) == BATCH_NO_PLACE);
    assert_true(start(b, 5));
    assert_string_equal(batch_task_at(w.state, b, 5)->id, "batch-1.4294967295.1");
}

static void bad_terms_are_refused_with_their_reason(void **unused) {
    (void)unused;
    static const char *const cases[][2] = {{ARRAY(0), "ascend"},
                                           {ARRAY(10000001), "at most"},
                                           {SPEC ",'array':[{'first':0,'last':4294967295}]", "at most"},
                                           {SPEC ",'array':[{'first':0,'last':4,'step':0}]", "step"},
                                           {ARRAY(2) ",'lines':2", "specify only one"},
                                           {SPEC ",'lines':0", "at least one"},
                                           {"'spec':{'command':'true','stop_grace_ms':300001}", "grace"},
                                           {SPEC ",'gang':2", "port"},
                                           {SPEC ",'retries':101", "retries"},
                                           {SPEC BEHIND(1, ENDED), "Batch 1 not found"},
                                           {"'spec':{'command':'true','health':{'command':'true'}}", "health"},
                                           {"'spec':{'image':'i','volumes':['data:/data']}", "one machine"}};
    for (size_t i = 0; i < sizeof cases / sizeof *cases; i++)
        if (put(cases[i][0]) || !strstr(w.outcome->reason, cases[i][1]))
            fail_msg("%s: %s", cases[i][0], w.outcome->reason);
    assert_null(state_framework_next(w.state, 0));
}

static void a_repeated_or_late_start_launches_nothing(void **unused) {
    (void)unused;
    const struct batch *b = put(ARRAY(3) ",'retries':1");
    const struct make_start twice[] = {{0, 1, 1, 0}, {0, 1, 2, 0}};
    assert_true(launch(b, twice, 2) && !w.outcome->tasks[1].launched);
    end(b, 0, TASK_FAILED, 1);
    assert_int_equal(world_effects(&w, EFFECT_ACK), 1);
    assert_false(launch(b, twice, 1));
    run(b, 0, 0);
    assert_false(start(b, 0));
    assert_false(launch(b, &(struct make_start){3, 1, 1, 0}, 1));
}

static void holds_bounds_and_limits_bind_a_launch(void **unused) {
    (void)unused;
    const struct batch *b = put(ARRAY(9) ",'max_running':2");
    assert_true(launch(b, (struct make_start[]){{0, 1, 1, 0}, {1, 1, 1, 0}, {2, 1, 1, 0}}, 3));
    assert_int_equal(b->running, 2);
    end(b, 0, TASK_FINISHED, 0);
    assert_true(change(b, "hold") == OUTCOME_OK && !start(b, 2) && change(b, "release") == OUTCOME_OK);
    limit_set("cpus:0.001");
    assert_false(start(b, 2));
    limit_set("cpus:0.002");
    assert_true(start(b, 2));
}

static void a_failure_keeps_its_cause_and_output_until_a_retry(void **unused) {
    (void)unused;
    char text[BATCH_CAUSE_BYTES];
    const struct batch *b = put(ARRAY(4));
    run(b, 0, 0), run(b, 1, 3), run(b, 2, -11);
    assert_true(start(b, 3));
    world_apply(&w, make_batch_end(w.state, batch_task_at(w.state, b, 3), TASK_FAILED, -9, 8));
    assert_int_equal(batch_phase(b), BATCH_FAILED);
    assert_string_equal(batch_cause_text(batch_cell(b, 1).cause, text), "exit status 3");
    assert_string_equal(batch_cause_text(batch_cell(b, 2).cause, text), "signal 11");
    assert_string_equal(batch_cause_text(batch_cell(b, 3).cause, text), "out of memory");
    assert_memory_equal(batch_note_after(w.state, b, NULL)->output.data, "last words", 10);
    assert_true(b->run_ms_sum == 40 && b->peak_kib_most == 2048);
    assert_int_equal(change(b, "retry"), OUTCOME_OK);
    assert_true(batch_ready_next(w.state, b, 0) == 1 && batch_waiting(b) == 3 && !batch_note_after(w.state, b, NULL));
    run(b, 1, 0), run(b, 2, 0), run(b, 3, 0);
    assert_int_equal(batch_phase(b), BATCH_SUCCEEDED);
    assert_string_equal(batch_task_at(w.state, b, 0)->id, "batch-1.1.1");
}

static void an_eviction_a_drain_and_a_lost_machine_are_no_failures(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC);
    assert_true(start(b, 0));
    evict(b, 0);
    assert_int_equal(world_effects(&w, EFFECT_KILL), 1);
    assert_false(start(b, 0));
    end(b, 0, TASK_KILLED, -15);
    assert_true(start(b, 0));
    world_apply(&w, make_drain(1, 0));
    assert_int_equal(world_apply(&w, make_evict(1, state_agent(w.state, 1)->evict_ms)), OUTCOME_OK);
    end(b, 0, TASK_KILLED, -15);
    assert_true(!start(b, 0) && launch(b, &(struct make_start){0, 3, 2, 0}, 1));
    world_apply(&w, make_unreachable(2, state_agent(w.state, 2)->since));
    assert_true(batch_waiting(b) == 1 && b->failures == 0 && b->evictions == 2 && b->losses == 1);
    assert_int_equal(batch_note_after(w.state, b, NULL)->attempt, 3);
}

static void a_task_that_asks_for_it_waits_again_unless_it_was_killed(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC);
    run(b, 0, MAKE_REQUEUE);
    assert_true(batch_waiting(b) == 1 && b->failures == 0 && b->evictions == 1);
    assert_true(start(b, 0));
    const struct task *task = batch_task_at(w.state, b, 0);
    const char *framework = state_framework(w.state, task->framework)->id;
    assert_int_equal(world_apply(&w, make_kill_of(framework, task->id, -1)), OUTCOME_OK);
    end(b, 0, TASK_KILLED, MAKE_REQUEUE);
    assert_true(b->failed == 1 && b->evictions == 1);
}

static void below_level_3_it_fails_as_in_the_releases(void **unused) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    seed.has_level = 1;
    seed.level = 2;
    world_close(&w);
    world_open(&w);
    assert_int_equal(world_apply(&w, make_leader_seeded(1, WORLD_CLUSTER, &seed)), OUTCOME_OK);
    assert_int_equal(world_agent(&w, 1), 1);
    const struct batch *b = put(SPEC);
    run(b, 0, MAKE_REQUEUE);
    assert_true(b->failed == 1 && b->evictions == 0);
}

/* Starts place 0 on agent 1, which then becomes unreachable. */
static const struct task *start_and_cut_off(const struct batch *b) {
    assert_true(start(b, 0));
    const struct task *task = batch_task_at(w.state, b, 0);
    assert_int_equal(world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 1), OUTCOME_OK);
    assert_int_equal(world_apply(&w, make_unreachable(1, state_agent(w.state, 1)->since)), OUTCOME_OK);
    assert_true(task->state == TASK_UNREACHABLE && b->running == 0 && b->losses == 1);
    return task;
}

static void an_attempt_returns_with_its_machine(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC);
    const struct task *task = start_and_cut_off(b);
    assert_int_equal(world_report(&w, task, TASK_RUNNING, TASK_RUNNING, 2), OUTCOME_NO_CHANGE);
    reload(&w);
    b = state_batch(w.state, 1);
    assert_int_equal(world_apply(&w, make_returned(1)), OUTCOME_OK);
    assert_true(b->running == 1 && b->losses == 0 && !batch_note_after(w.state, b, NULL));
    assert_int_equal(world_effects(&w, EFFECT_KILL), 0);
    end(b, 0, TASK_FINISHED, 0);
    assert_true(batch_phase(b) == BATCH_SUCCEEDED && b->launches == 1);
}

static void an_attempt_is_lost_when_another_begins(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC);
    const struct task *task = start_and_cut_off(b);
    assert_true(launch(b, &(struct make_start){0, 2, 2, 0}, 1));
    assert_int_equal(task->state, TASK_LOST);
    assert_int_equal(world_apply(&w, make_returned(1)), OUTCOME_OK);
    assert_true(world_effects(&w, EFFECT_KILL) == 1 && b->running == 1 && b->losses == 1);
}

static void an_attempt_does_not_return_to_a_batch_that_is_full_or_cancelled(void **unused) {
    (void)unused;
    const struct batch *full = put(ARRAY(2) ",'max_running':1"), *cancelled = put(SPEC);
    assert_true(start(cancelled, 0));
    (void)start_and_cut_off(full);
    assert_true(launch(full, &(struct make_start){1, 1, 2, 0}, 1));
    assert_int_equal(change(cancelled, "cancel"), OUTCOME_OK);
    assert_int_equal(world_apply(&w, make_returned(1)), OUTCOME_OK);
    assert_true(world_effects(&w, EFFECT_KILL) == 2 && full->running == 1 && cancelled->running == 0);
}

static void only_what_was_lent_can_be_evicted(void **unused) {
    (void)unused;
    uint64_t number = world_running(&w, world_framework(&w, 0, 0), 1, "batch-1.1.1")->number;
    assert_null(batch_attempt_of(w.state, (put(SPEC), state_task(w.state, number))).batch);
    assert_int_equal(DO(task_evict, .n_tasks = 1, .tasks = &number), OUTCOME_NO_CHANGE);
}

static void a_task_that_its_agents_keep_losing_fails_in_the_end(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC);
    while (start(b, 0))
        end(b, 0, TASK_LOST, 0);
    assert_true(batch_cell(b, 0).cause == CAUSE_LOST && b->launches == 32);
}

static void large_cancellations_and_retries_go_in_sweeps(void **unused) {
    (void)unused;
    const struct batch *b = put(ARRAY(200000));
    w.checked = false;
    for (uint32_t i = 0; i < 1200; i++) {
        run(b, i * 150, 1);
        assert_true(start(b, i * 150 + 1));
    }
    assert_int_equal(b->failure_notes, BATCH_FAILURE_NOTES);
    assert_true(change(b, "cancel") == OUTCOME_OK && world_effects(&w, EFFECT_KILL) == STATE_SWEEP_TASKS);
    assert_true(sweeps(1) == 2 && change(b, "remove") == OUTCOME_REFUSED);
    for (uint32_t i = 0; i < 1200; i++)
        end(b, i * 150 + 1, TASK_KILLED, -15);
    assert_true(batch_phase(b) == BATCH_CANCELLED && b->failed == 1200);
    assert_true(change(b, "retry") == OUTCOME_OK && b->failed > 0);
    reload(&w);
    assert_true(sweeps(1) == 2 && batch_waiting(state_batch(w.state, 1)) == 200000);
}

static void a_role_at_its_bound_loses_only_a_batch_that_has_succeeded(void **unused) {
    (void)unused;
    limit_set("cpus:1");
    w.checked = false;
    while (put(SPEC))
        assert_true(state_batch_count(w.state) <= STATE_BATCHES_MAX / 10);
    run(state_batch(w.state, 1), 0, 1), run(state_batch(w.state, 2), 0, 0);
    assert_non_null(put(SPEC));
    assert_true(sweeps(1) == 0 && sweeps(2) == 1 && !state_batch(w.state, 2));
}

static void a_restore_holds_what_has_not_ended(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC);
    state_begin_incarnation(w.state, 9, w.index);
    assert_int_equal(batch_phase(b), BATCH_HELD);
}

/* ---- lines ---- */

static void nothing_runs_before_the_last_line(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC ",'lines':3");
    assert_int_equal(input(b, 0, "a\n\n"), OUTCOME_OK);
    assert_int_equal(input(b, 0, "a\n\n"), OUTCOME_NO_CHANGE);
    assert_false(start(b, 0));
    assert_true(input(b, 2, "c") == OUTCOME_REFUSED && input(b, 2, "c\nd\n") == OUTCOME_REFUSED &&
                input(b, 2, "\xff\n") == OUTCOME_REFUSED && input(b, 3, "c\n") == OUTCOME_REFUSED);
    assert_int_equal(input(b, 2, "$(c)\n"), OUTCOME_OK);
    assert_true(batch_line(b, 1).len == 0 && batch_line(b, 2).len == 4);
    run(b, 0, 0), run(b, 1, 0), run(b, 2, 0);
    assert_true(sweeps(1) == 1 && !batch_line(b, 0).data);
}

static void a_million_lines_cost_little_more_than_their_bytes(void **unused) {
    (void)unused;
    static char lines[25000 * 8 + 16];
    uint64_t before = state_bytes();
    const struct batch *b = put(SPEC ",'lines':1000000");
    for (uint32_t i = 0; i < 1000000; i++) {
        (void)snprintf(lines + (size_t)(i % 25000) * 8, 16, "%07u\n", i);
        if (i % 25000 == 24999) assert_int_equal(input(b, i - 24999, lines), OUTCOME_OK);
    }
    assert_true(state_bytes() - before < 8000000 + 100000);
    for (uint32_t place = 0; place < 1000000; place += 999)
        assert_int_equal(strtoul((char *)batch_line(b, place).data, NULL, 10), place);
}

static void an_abandoned_upload_leaves_nothing(void **unused) {
    (void)unused;
    assert_int_equal(input(put(SPEC ",'lines':3"), 0, "a\n"), OUTCOME_OK);
    assert_int_equal(sweeps(1), 0);
    make_time(1000 + BATCH_INPUT_WAIT_MS, 1000);
    assert_true(sweeps(1) > 0 && state_batch_count(w.state) == 0);
    assert_int_equal(state_framework_next(w.state, 0)->status, FRAMEWORK_REMOVED);
}

/* ---- dependencies ---- */

static void a_failure_ends_what_waits_for_success_and_frees_what_waits_for_the_end(void **unused) {
    (void)unused;
    const struct batch *a = put(SPEC), *b = put(SPEC BEHIND(1, SUCCEEDED)), *c = put(SPEC BEHIND(2, ENDED));
    assert_true(!start(b, 0) && !start(c, 0) && sweeps(2) == 0);
    run(a, 0, 1);
    assert_true(!start(b, 0) && change(a, "remove") == OUTCOME_REFUSED);
    assert_true(sweeps(2) == 1 && batch_phase(b) == BATCH_FAILED && b->broken_by == 1 && start(c, 0));
    assert_int_equal(change(b, "retry"), OUTCOME_REFUSED);
    assert_true(change(a, "retry") == OUTCOME_OK && change(b, "retry") == OUTCOME_OK && !start(b, 0));
    run(a, 0, 0), run(b, 0, 0);
}

static void a_retry_does_not_pass_over_a_failed_batch_that_was_removed(void **unused) {
    (void)unused;
    const struct batch *a = put(SPEC), *b = put(SPEC BEHIND(1, SUCCEEDED));
    assert_int_equal(change(b, "cancel"), OUTCOME_OK);
    run(a, 0, 1);
    assert_true(change(a, "remove") == OUTCOME_OK && sweeps(1) == 1);
    assert_int_equal(change(b, "retry"), OUTCOME_REFUSED);
}

static void a_task_waits_for_its_own_index(void **unused) {
    (void)unused;
    const struct batch *a = put(ARRAY(3000));
    const struct batch *b = put(SPEC ",'array':[{'first':1,'last':7},{'first':8,'last':3000}]" BEHIND(1, SAME_INDEX));
    assert_null(put(SPEC ",'array':[{'first':0,'last':2999}]" BEHIND(1, SAME_INDEX)));
    assert_int_equal(batch_ready_next(w.state, b, 0), BATCH_NO_PLACE);
    run(a, 5, 1), run(a, 2500, 0);
    assert_true(batch_ready_next(w.state, b, 0) == 2500 && !start(b, 5));
    assert_true(change(a, "cancel") == OUTCOME_OK && sweeps(2) == 0);
    run(b, 2500, 0);
    assert_true(sweeps(2) == 1 && batch_phase(b) == BATCH_FAILED && b->succeeded == 1);
}

/* ---- gangs ---- */

static void a_gang_starts_whole_or_not_at_all(void **unused) {
    (void)unused;
    const struct batch *b = put(GANG);
    assert_false(launch(b, (struct make_start[]){{0, 1, 1, 31000}, {1, 1, 1, 31001}}, 2));
    assert_false(launch(b, (struct make_start[]){{0, 1, 1, 31000}, {1, 1, 1, 31001}, {2, 1, 1, 31002}}, 3));
    assert_false(launch(b, (struct make_start[]){{0, 1, 1, 31000}, {1, 1, 2, 31000}, {2, 1, 1, 31000}}, 3));
    limit_set("cpus:8");
    assert_true(!gang_start(b) && b->launches == 0);
    limit_set("cpus:9");
    assert_true(gang_start(b));
    assert_non_null(strstr(strstr(strstr(b->peers, ":31005,"), ":31001,"), ":31002"));
}

static void a_gang_ends_and_runs_again_as_one(void **unused) {
    (void)unused;
    const struct batch *b = put(GANG ",'retries':1");
    assert_true(gang_start(b));
    evict(b, 1);
    assert_int_equal(world_effects(&w, EFFECT_KILL), 3);
    end(b, 0, TASK_FAILED, 1), end(b, 1, TASK_KILLED, -15), end(b, 2, TASK_KILLED, -15);
    for (uint32_t culprit = 1; culprit <= 2; culprit++) {
        assert_true(gang_start(b));
        end(b, 0, TASK_FINISHED, 0), end(b, culprit, TASK_FAILED, 7);
        assert_int_equal(world_effects(&w, EFFECT_KILL), 1);
        assert_false(gang_start(b));
        end(b, 3 - culprit, TASK_KILLED, -15);
    }
    assert_true(batch_phase(b) == BATCH_FAILED && batch_cell(b, 2).cause == 7 && batch_cell(b, 1).cause == CAUSE_GANG);
    assert_true(change(b, "retry") == OUTCOME_OK && gang_start(b));
}

/* ---- at random ---- */

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void a_replica_that_goes_on_from_snapshots_decides_the_same(void **unused) {
    (void)unused;
    const char *asked = getenv("STATE_RANDOM_STEPS");
    unsigned long steps = asked ? strtoul(asked, NULL, 10) : 20000, phases = 0, broken_gangs = 0;
    struct world follower;
    struct rng rng;
    rng_seed(&rng, 29);
    for (unsigned long history = 0; history < steps / 2000; history++) {
        struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
        world_open(&w), world_open(&follower);
        follower.checked = false;
        for (unsigned step = 0; step < 2000; step++) {
            const struct made command = batch_random(&draw, w.state);
            assert_int_equal(world_apply(&w, command), world_apply(&follower, command));
            assert_true(hash128_equal(state_hash(w.state), state_hash(follower.state)));
            if (step % 37 == 0) reload(&follower);
            for (const struct batch *b = NULL; (b = state_batch_next(w.state, b ? b->number : 0));)
                phases |= 1ul << batch_phase(b), broken_gangs += b->breaking;
        }
        world_close(&follower), world_close(&w);
    }
    assert_true(phases == (2ul << BATCH_CANCELLED) - 2 && broken_gangs > 0);
}

/* ---- single tasks and environments ---- */

#define CANCEL(b, ...)                                                                                                 \
    DO(batch_change, .batch = (b)->number, .what = (char *)"cancel", .indices = (uint32_t[]){__VA_ARGS__},             \
       .n_indices = sizeof(uint32_t[]){__VA_ARGS__} / sizeof(uint32_t))

static void a_cancelled_task_stays_so_until_a_retry(void **unused) {
    (void)unused;
    const struct batch *b = put(ARRAY(5) ",'retries':3");
    assert_true(start(b, 0) && start(b, 1) && start(b, 2));
    assert_int_equal(CANCEL(b, 1, 6), OUTCOME_REFUSED);
    assert_int_equal(CANCEL(b, 1, 2, 3, 4), OUTCOME_OK);
    assert_int_equal(CANCEL(b, 1, 4), OUTCOME_NO_CHANGE);
    assert_true(batch_task_at(w.state, b, 0)->kill_wanted);
    assert_false(start(b, 3));
    reload(&w);
    b = state_batch(w.state, 1);
    end(b, 0, TASK_KILLED, -1);
    end(b, 1, TASK_GONE, -1);
    end(b, 2, TASK_FINISHED, 0);
    run(b, 4, 0);
    for (uint32_t place = 0; place < 5; place++)
        assert_int_equal(batch_cell(b, place).cause, place == 2 || place == 4 ? CAUSE_NONE : CAUSE_CANCELLED);
    assert_int_equal(batch_phase(b), BATCH_FAILED);
    assert_int_equal(b->failures, 0);
    assert_int_equal(change(b, "retry"), OUTCOME_OK);
    assert_int_equal(batch_waiting(b), 3);
    assert_int_equal(CANCEL(put(GANG), 0), OUTCOME_REFUSED);
}

static void an_environment_goes_with_the_success_or_the_removal_of_its_batch(void **unused) {
    (void)unused;
    static uint8_t sealed[300000];
    Conclave__Batches__Terms *terms = put(SPEC)->parsed;
    assert_int_equal(DO(batch_put, .terms = terms, .has_environment = true, .environment = {sizeof sealed, sealed}),
                     OUTCOME_REFUSED);
    for (uint64_t number = 2; number <= 3; number++) {
        assert_int_equal(DO(batch_put, .terms = terms, .has_environment = true, .environment = {100000, sealed}),
                         OUTCOME_OK);
        const struct batch *b = state_batch(w.state, number);
        run(b, 0, 1);
        assert_int_equal(b->environment.len, 100000);
        assert_true(state_bytes() > 100000);
        assert_int_equal(change(b, number == 2 ? "retry" : "remove"), OUTCOME_OK);
        if (number == 2) run(b, 0, 0);
        assert_int_equal(b->environment.len, 0);
        assert_true(state_bytes() < 100000);
    }
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, finish)

#define NO_REQUEUE ",'no_requeue':true"

static void without_requeue_only_a_task_that_never_started_waits_again(void **unused) {
    static const uint32_t causes[] = {CAUSE_NODE_FAILED, CAUSE_NODE_FAILED, CAUSE_PREEMPTED, MAKE_REQUEUE, CAUSE_NONE};
    (void)unused;
    assert_null(put(SPEC NO_REQUEUE ",'retries':1"));
    const struct batch *b = put(ARRAY(5) NO_REQUEUE);
    for (uint32_t place = 0; place < 5; place++)
        assert_true(start(b, place));
    end(b, 0, TASK_LOST, 0);
    end(b, 1, TASK_GONE, 0);
    evict(b, 2);
    end(b, 2, TASK_KILLED, -15);
    end(b, 3, TASK_FAILED, MAKE_REQUEUE);
    end(b, 4, TASK_DROPPED, 0);
    for (uint32_t place = 0; place < 5; place++) {
        assert_int_equal(batch_cell(b, place).cause, causes[place]);
        assert_int_equal(start(b, place), place == 4);
    }
}

static void without_requeue_an_unreachable_task_fails_and_is_killed_on_return(void **unused) {
    (void)unused;
    const struct batch *b = put(SPEC NO_REQUEUE);
    assert_true(start(b, 0));
    assert_int_equal(DO(agent_unreachable, .agent = 1, .since = state_agent(w.state, 1)->since), OUTCOME_OK);
    assert_int_equal(batch_cell(b, 0).cause, CAUSE_NODE_FAILED);
    assert_false(launch(b, &(struct make_start){0, 2, 2, 0}, 1));
    assert_int_equal(world_apply(&w, make_returned(1)), OUTCOME_OK);
    assert_true(world_effects(&w, EFFECT_KILL) == 1 && batch_phase(b) == BATCH_FAILED);
}

static void without_requeue_an_interrupted_gang_fails(void **unused) {
    static const uint32_t ends[] = {TASK_LOST, TASK_DROPPED, TASK_KILLED};
    (void)unused;
    for (size_t i = 0; i < 3; i++) {
        const struct batch *b = put(GANG NO_REQUEUE);
        assert_true(gang_start(b));
        end(b, 0, TASK_FINISHED, 0);
        if (ends[i] == TASK_KILLED) evict(b, 1);
        end(b, 1, ends[i], -15);
        end(b, 2, TASK_KILLED, -15);
        assert_int_equal(batch_cell(b, 1).cause, ends[i] == TASK_KILLED ? CAUSE_PREEMPTED : CAUSE_NODE_FAILED);
        assert_int_equal(batch_phase(b), BATCH_FAILED);
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_million_tasks_that_wait_are_one_small_record),
        TEST(places_and_indices_map_onto_each_other),
        TEST(bad_terms_are_refused_with_their_reason),
        TEST(a_repeated_or_late_start_launches_nothing),
        TEST(holds_bounds_and_limits_bind_a_launch),
        TEST(a_failure_keeps_its_cause_and_output_until_a_retry),
        TEST(an_eviction_a_drain_and_a_lost_machine_are_no_failures),
        TEST(a_task_that_asks_for_it_waits_again_unless_it_was_killed),
        TEST(below_level_3_it_fails_as_in_the_releases),
        TEST(an_attempt_returns_with_its_machine),
        TEST(an_attempt_is_lost_when_another_begins),
        TEST(an_attempt_does_not_return_to_a_batch_that_is_full_or_cancelled),
        TEST(only_what_was_lent_can_be_evicted),
        TEST(a_task_that_its_agents_keep_losing_fails_in_the_end),
        TEST(large_cancellations_and_retries_go_in_sweeps),
        TEST(a_role_at_its_bound_loses_only_a_batch_that_has_succeeded),
        TEST(a_restore_holds_what_has_not_ended),
        TEST(nothing_runs_before_the_last_line),
        TEST(a_million_lines_cost_little_more_than_their_bytes),
        TEST(an_abandoned_upload_leaves_nothing),
        TEST(a_failure_ends_what_waits_for_success_and_frees_what_waits_for_the_end),
        TEST(a_retry_does_not_pass_over_a_failed_batch_that_was_removed),
        TEST(a_task_gets_nothing_of_the_one_sent_before),
        TEST(a_task_waits_for_its_own_index),
        TEST(a_cancelled_task_stays_so_until_a_retry),
        TEST(an_environment_goes_with_the_success_or_the_removal_of_its_batch),
        TEST(a_gang_starts_whole_or_not_at_all),
        TEST(a_gang_ends_and_runs_again_as_one),
        cmocka_unit_test(a_replica_that_goes_on_from_snapshots_decides_the_same),
        TEST(without_requeue_only_a_task_that_never_started_waits_again),
        TEST(without_requeue_an_unreachable_task_fails_and_is_killed_on_return),
        TEST(without_requeue_an_interrupted_gang_fails),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

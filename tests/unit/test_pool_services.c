/* SPDX-License-Identifier: Apache-2.0
 * Services and jobs evict batches without any guarantee. The services of a rig are in the role "*". */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "batch_rig.h"
#include "scheduler/state/quota.h"

#define PROMPT_MS           (BATCH_RIG_GRACE_MS + 600)
#define SPEC(v, cpus, more) "{'command':'" v "','drain_ms':0,'resources':'cpus:" #cpus ";mem:128'" more "}"
#define ORDER(order)        ",'update':{'order':'" order "','monitor_ms':0}"
#define TAKES(resources)    "'spec':{'command':'ever','resources':'" resources "'}"
#define TEST(name)          cmocka_unit_test_teardown(name, end)

static struct batch_rig b;

static int end(void **unused) {
    (void)unused;
    batch_rig_close(&b);
    return 0;
}

static void put(const char *name, uint32_t count, const char *spec, uint64_t ms) {
    if (rig_put(&b.rig, name, count, spec) > OUTCOME_NO_CHANGE) fail_msg("%s", b.rig.w.outcome->reason);
    batch_rig_run(&b, ms);
}

/* Returns how many copies of the newest version run on machines that can be reached and are not drained. */
static unsigned running(const char *name) {
    const struct state *state = b.rig.w.state;
    const struct service *service = state_service_by_name(state, name);
    unsigned count = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *task = state_task(state, slot->task);
        count += task && task->state == TASK_RUNNING && !state_agent(state, task->agent)->drained &&
                 slot->version == service_version_before(service, NULL)->number;
    }
    return count;
}

static uint32_t agent_of(const char *name) {
    const struct state *state = b.rig.w.state;
    return state_task(state, service_slot_after(state_service_by_name(state, name), NULL)->task)->agent;
}

static const struct batch *begun(const char *role, const char *members) {
    const struct batch *batch = batch_rig_put(&b, role, members);
    batch_rig_run(&b, SECOND);
    return batch;
}

static const struct batch *filled_by(const char *role) {
    return begun(role, RUNS(ever, 1) TIMES(1000000));
}

/* Also long after, the batch has lost so many tasks and no more, and has started none in their place. */
static void assert_settled(const struct batch *batch, uint64_t evictions) {
    uint64_t launches = batch->launches;
    batch_rig_run(&b, 20 * SECOND);
    assert_int_equal(batch->evictions, evictions);
    assert_int_equal(batch->launches, launches);
    assert_int_equal(batch->failures, 0);
}

/* Returns a specification for one agent. It is valid until the next call. */
static const char *spec_on(uint32_t agent, unsigned cpus) {
    static char spec[160];
    (void)snprintf(spec, sizeof spec, "{'command':'v1','resources':'cpus:%u;mem:128','constraints':['node.id == %s']}",
                   cpus, state_agent(b.rig.w.state, agent)->id);
    return spec;
}

/* ---- its own role ---- */

static void a_service_that_grows_evicts_as_many_tasks_as_it_needs(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *batch = begun("*", RUNS(ever, 1) TIMES(12));
    put("web", 2, SPEC("v1", 2, ""), PROMPT_MS);
    assert_int_equal(running("web"), 2);
    put("web", 5, SPEC("v1", 2, ""), PROMPT_MS);
    assert_int_equal(running("web"), 5);
    assert_int_equal(batch->launches, 12);
    assert_settled(batch, 10);
    put("web", 0, SPEC("v1", 2, ""), SECOND);
    assert_int_equal(batch->running, 12);
}

static void a_job_evicts_and_the_task_runs_again_after_it(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 2);
    const struct batch *batch = begun("*", RUNS(ever, 1) TIMES(2));
    put("report", 0, SPEC("true", 1, ",'schedule':{}"), PROMPT_MS + 200);
    assert_int_equal(service_slot_last(state_service_by_name(b.rig.w.state, "report"))->result, SLOT_FINISHED);
    assert_int_equal(batch->running, 2);
    assert_settled(batch, 1);
}

static void a_new_leader_counts_on_the_victims_of_the_last(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    const struct batch *batch = filled_by("lab");
    b.rig.forgetful = true;
    put("web", 2, SPEC("v1", 2, ""), 4 * SECOND);
    assert_int_equal(running("web"), 2);
    assert_int_equal(batch->evictions, 4);
}

static void a_global_service_gets_a_copy_on_each_machine(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *batch = filled_by("*");
    put("web", 1, SPEC("v1", 1, ",'global':true,'stack':'s','stack_service':'web'"), PROMPT_MS + SECOND);
    for (uint32_t agent = 1; agent <= 3; agent++)
        assert_int_equal(service_copies_on(state_service_by_name(b.rig.w.state, "web"), agent), 1);
    assert_settled(batch, 3);
}

static void a_constraint_decides_where_tasks_are_evicted(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *batch = filled_by("*");
    put("web", 1, spec_on(2, 3), PROMPT_MS);
    assert_int_equal(batch_rig_tasks_on(&b, batch, 2), 1);
    put("api", 1, spec_on(2, 2), PROMPT_MS); /* it would not fit beside web */
    assert_int_equal(running("web") - running("api"), 1);
    assert_settled(batch, 3);
}

static void what_ends_by_itself_goes_to_the_service_although_that_is_richer(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 8);
    put("web", 6, SPEC("v1", 1, ""), SECOND);
    const struct batch *batch = begun("*", RUNS(20, 1) TIMES(1000000));
    put("web", 7, SPEC("v1", 1, ""), 300);
    assert_int_equal(running("web"), 7);
    assert_in_range(batch->evictions, 0, 1);
}

static void a_limit_is_freed_on_other_machines_than_that_of_the_copy(void **unused) {
    (void)unused;
    batch_rig_open(&b, 5, 4);
    batch_rig_quota(&b, "*", NULL, "cpus:4");
    const struct batch *batch =
        begun("*", "'spec':{'command':'ever','resources':'cpus:1;mem:128','max_per_machine':1}" TIMES(99));
    put("web", 1, SPEC("v1", 3, ""), PROMPT_MS);
    assert_int_equal(running("web"), 1);
    put("api", 1, SPEC("v1", 2, ""), PROMPT_MS); /* the limit would be exceeded even so */
    assert_settled(batch, 3);
}

/* ---- updates and drains ---- */

static void an_update_that_starts_first_keeps_the_old_copy_until_there_is_room(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    put("web", 1, SPEC("v1", 2, ORDER("start-first")), SECOND);
    const struct task *old =
        state_task(b.rig.w.state, service_slot_last(state_service_by_name(b.rig.w.state, "web"))->task);
    const struct batch *batch = filled_by("*");
    put("web", 1, SPEC("v2", 2, ORDER("start-first")), 0);
    for (uint64_t end_ms = b.rig.now_ms + PROMPT_MS; !running("web"); batch_rig_run(&b, RIG_TICK_MS))
        assert_true(!old->kill_wanted && b.rig.now_ms < end_ms);
    assert_int_equal(batch->evictions, 2);
}

static void larger_copies_get_the_place_of_the_old_ones_and_of_tasks(void **unused) {
    (void)unused;
    const char *const specs[][2] = {{SPEC("v1", 2, ORDER("start-first")), SPEC("v2", 3, ORDER("start-first"))},
                                    {SPEC("v1", 2, ORDER("stop-first")), SPEC("v2", 3, ORDER("stop-first"))}};
    for (unsigned i = 0; i < 2; i++) {
        if (i) batch_rig_close(&b);
        batch_rig_open(&b, 2, 4);
        put("web", 2, specs[i][0], SECOND);
        const struct batch *batch = filled_by("*");
        put("web", 2, specs[i][1], 2 * (PROMPT_MS + 2 * SECOND));
        assert_int_equal(running("web"), 2);
        assert_settled(batch, 2);
    }
}

static void a_drain_makes_room_for_a_copy_that_stops_first(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    put("web", 1, SPEC("v1", 4, ORDER("stop-first")), SECOND);
    const struct batch *batch = begun("lab", RUNS(ever, 4) TIMES(9)); /* half of all, and all that is not drained */
    (void)rig_apply(&b.rig, make_drain(agent_of("web"), -1));
    batch_rig_run(&b, PROMPT_MS + SECOND);
    assert_int_equal(running("web"), 1);
    assert_settled(batch, 1);
}

/* ---- ports, devices and gangs ---- */

static void only_the_task_with_the_port_or_the_device_goes(void **unused) {
    (void)unused;
    batch_rig_open(&b, 0, 0);
    (void)rig_apply(&b.rig, make_agent(1, (struct make_amount){8, 16000, 0, 4, 31000, 31000}));
    const struct batch *port = begun("lab", "'spec':{'command':'ever','resources':'cpus:1;mem:9','port_names':['p']}");
    const struct batch *device = begun("lab", TAKES("cpus:1;mem:9;gpus:1"));
    const struct batch *plain = begun("lab", RUNS(ever, 1) TIMES(5));
    put("web", 1, SPEC("v1", 1, ",'port_names':['http']"), PROMPT_MS);
    put("model", 1, "{'command':'v1','resources':'cpus:1;mem:9;gpus:4'}", PROMPT_MS);
    assert_int_equal(running("web") + running("model"), 2);
    assert_int_equal(port->evictions, 1);
    assert_int_equal(device->evictions, 1);
    assert_settled(plain, 0);
}

static void a_gang_that_has_to_go_spares_the_single_tasks(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    const struct batch *gang = begun("*", GANG(3, ever, 1));
    const struct batch *single = begun("*", RUNS(ever, 1));
    put("web", 1, SPEC("v1", 2, ""), PROMPT_MS);
    assert_int_equal(running("web"), 1);
    assert_int_equal(gang->running, 0);
    assert_settled(single, 0);
}

static void a_service_takes_what_a_gang_has_collected(void **unused) {
    (void)unused;
    batch_rig_open(&b, 2, 4);
    const struct player *firm =
        players_add(&b.players, (struct player){.role = "other", .task = {.cpus = 4, .mem = 128}, .tasks_max = 1});
    batch_rig_run(&b, SECOND);
    assert_int_equal(firm->running, 1);
    (void)begun("*", GANG(2, ever, 4));
    assert_int_equal(pool_figures(b.rig.pool).nominations, 2);
    put("web", 1, SPEC("v1", 1, ""), 500);
    assert_int_equal(running("web"), 1);
}

static void a_service_takes_the_room_that_is_being_made_for_a_higher_priority(void **unused) {
    (void)unused;
    batch_rig_open(&b, 1, 4);
    (void)filled_by("*");
    const struct batch *high = batch_rig_put(&b, "*", RUNS(ever, 4) ",'priority':1");
    batch_rig_run(&b, 400);
    put("web", 1, SPEC("v1", 1, ""), BATCH_RIG_GRACE_MS);
    assert_int_equal(running("web"), 1);
    assert_int_equal(high->launches, 0);
}

/* ---- other roles ---- */

static void another_role_gives_way_down_to_its_fair_share(void **unused) {
    (void)unused;
    batch_rig_open(&b, 3, 4);
    const struct batch *batch = begun("lab", RUNS(ever, 1) TIMES(12));
    put("web", 12, SPEC("v1", 1, ""), PROMPT_MS);
    assert_int_equal(running("web"), 6);
    assert_settled(batch, 6);
}

static void weights_decide_the_fair_share(void **unused) {
    (void)unused;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    batch_rig_open(&b, 3, 4);
    terms.role = (char *)"lab";
    terms.has_weight_milli = true;
    terms.weight_milli = 3 * WEIGHT_ONE;
    assert_int_equal(RIG_DO(&b.rig, role_set, .n_roles = 1, .roles = &list), OUTCOME_OK);
    const struct batch *batch = filled_by("lab/night");
    put("web", 12, SPEC("v1", 1, ""), PROMPT_MS);
    assert_int_equal(running("web"), 3);
    assert_settled(batch, 3);
}

static void a_role_within_its_share_or_its_guarantee_keeps_its_tasks(void **unused) {
    (void)unused;
    batch_rig_open(&b, 4, 4);
    batch_rig_quota(&b, "owner", "cpus:7", NULL);
    const struct batch *owner = begun("owner", RUNS(ever, 1) TIMES(7));
    const struct batch *modest = begun("modest", RUNS(ever, 1) TIMES(3));
    const struct batch *greedy = filled_by("greedy");
    put("web", 9, SPEC("v1", 1, ""), PROMPT_MS);
    assert_int_equal(running("web"), 2);
    assert_settled(greedy, 2);
    assert_int_equal(owner->evictions + modest->evictions, 0);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(a_service_that_grows_evicts_as_many_tasks_as_it_needs),
        TEST(a_job_evicts_and_the_task_runs_again_after_it),
        TEST(a_new_leader_counts_on_the_victims_of_the_last),
        TEST(a_global_service_gets_a_copy_on_each_machine),
        TEST(a_constraint_decides_where_tasks_are_evicted),
        TEST(what_ends_by_itself_goes_to_the_service_although_that_is_richer),
        TEST(a_limit_is_freed_on_other_machines_than_that_of_the_copy),
        TEST(an_update_that_starts_first_keeps_the_old_copy_until_there_is_room),
        TEST(larger_copies_get_the_place_of_the_old_ones_and_of_tasks),
        TEST(a_drain_makes_room_for_a_copy_that_stops_first),
        TEST(only_the_task_with_the_port_or_the_device_goes),
        TEST(a_gang_that_has_to_go_spares_the_single_tasks),
        TEST(a_service_takes_what_a_gang_has_collected),
        TEST(a_service_takes_the_room_that_is_being_made_for_a_higher_priority),
        TEST(another_role_gives_way_down_to_its_fair_share),
        TEST(weights_decide_the_fair_share),
        TEST(a_role_within_its_share_or_its_guarantee_keeps_its_tasks),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

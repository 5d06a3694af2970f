/* SPDX-License-Identifier: Apache-2.0
 * depends_on: the planner and apply together. */
#include "../lib/cmocka_all.h"

#include "planner_rig.h"
#include "scheduler/state/services/cold_start.h"
#include "scheduler/state/services/service_steps.h"

#define NEED(name, condition) "{'service':'" name "','condition':'service_" condition "'}"
#define SPEC(command, needs)  "{'command':'" command "','update':{'monitor_ms':0},'depends_on':[" needs "]}"
#define MIGRATION(command)    "{'command':'" command "','schedule':{'awaited':true}}"
#define CHECKED               "{'command':'db','health':{'command':'c'}}"
#define AFTER_MIGRATION       NEED("migrate", "completed_successfully")

static struct rig rig;

static int opened(void **unused) {
    (void)unused;
    rig_open(&rig, 2, (struct make_amount){.cpus = 4, .mem = 4000});
    return 0;
}

static int closed(void **unused) {
    (void)unused;
    rig_close(&rig);
    return 0;
}

static const struct service *service(const char *name) {
    return state_service_by_name(rig.w.state, name);
}

static const struct task *copy_of(const char *name) {
    const struct slot *slot = service_slot_last(service(name));
    return slot ? state_task(rig.w.state, slot->task) : NULL;
}

/* Returns the command of the copy that serves in the last slot, or "". */
static const char *serves(const char *name) {
    const struct slot *slot = service_slot_last(service(name));
    const struct task *task = slot ? slot_endpoint(rig.w.state, slot) : NULL;
    return task ? state_version(rig.w.state, task->number == slot->task ? slot->version : slot->old_version)
                      ->parsed->command
                : "";
}

static enum order_state waits(const char *name) {
    return order_wait(rig.w.state, state_version(rig.w.state, service(name)->version)).state;
}

static void put(const char *name, const char *json) {
    assert_int_equal(rig_put(&rig, name, 1, json), OUTCOME_OK);
}

static void end(const char *name, uint32_t state) {
    rig_report(&rig, copy_of(name), state);
    rig_run(&rig, 3000);
}

static void each_condition_holds_the_first_launch_back_whoever_leads(void **unused) {
    (void)unused;
    rig.forgetful = true;
    put("early", SPEC("v1", NEED("db", "started")));
    put("late", SPEC("v1", NEED("db", "healthy")));
    put("last", SPEC("v1", NEED("db", "healthy") "," AFTER_MIGRATION));
    rig_run(&rig, 2000);
    assert_true(!copy_of("early") && waits("early") == ORDER_ABSENT);
    put("db", CHECKED);
    put("migrate", MIGRATION("slow"));
    rig_run(&rig, 2000);
    assert_string_equal(serves("early"), "v1");
    assert_true(!copy_of("late") && waits("late") == ORDER_PENDING);
    rig_health(&rig, copy_of("db"), true);
    rig_run(&rig, 2000);
    assert_string_equal(serves("late"), "v1");
    assert_null(copy_of("last"));
    end("migrate", TASK_FINISHED);
    assert_string_equal(serves("last"), "v1");
}

static void neither_an_ended_copy_nor_a_restart_waits(void **unused) {
    (void)unused;
    put("db", "{'command':'db'}");
    put("web", SPEC("v1", NEED("db", "healthy")));
    rig_run(&rig, 2000);
    assert_int_equal(RIG_DO(&rig, service_stop, .name = (char *)"db"), OUTCOME_OK);
    end("web", TASK_FAILED);
    assert_string_equal(copy_of("web")->id, "web.1.2");
    assert_int_equal(RIG_DO(&rig, service_restart, .name = (char *)"web"), OUTCOME_OK);
    rig_run(&rig, 3000);
    assert_string_equal(copy_of("web")->id, "web.1.3");
    put("web", SPEC("v2", NEED("db", "healthy")));
    rig_run(&rig, 3000);
    assert_true(waits("web") == ORDER_STOPPED && !strcmp(serves("web"), "v1"));
}

static void the_old_copies_serve_on_while_a_new_migration_has_not_succeeded(void **unused) {
    (void)unused;
    put("migrate", MIGRATION("true"));
    put("web", SPEC("v1", AFTER_MIGRATION));
    rig_run(&rig, 2000);
    put("migrate", MIGRATION("slow"));
    put("web", "{'command':'v2','update':{'order':'stop-first','deadline_ms':1000,'monitor_ms':0},'depends_on':"
               "[" AFTER_MIGRATION "]}");
    rig_run(&rig, 5000);
    assert_true(waits("web") == ORDER_PENDING && !strcmp(serves("web"), "v1"));
    end("migrate", TASK_FAILED);
    assert_int_equal(waits("web"), ORDER_FAILED);
    end("web", TASK_FAILED);
    assert_true(service("web")->phase == SERVICE_UPDATING && !strcmp(serves("web"), "v1"));
    put("migrate", MIGRATION("slow")); /* the same file again */
    rig_run(&rig, 1000);
    end("migrate", TASK_FINISHED);
    assert_true(service("web")->phase == SERVICE_STEADY && !strcmp(serves("web"), "v2"));
    assert_int_equal(rig_put(&rig, "migrate", 1, MIGRATION("slow")), OUTCOME_NO_CHANGE);
    assert_int_equal(service_step(rig.w.state, service("migrate"), UINT64_MAX / 2), STEP_none); /* it never expires */
}

static void a_migration_ends_before_the_next_and_one_that_never_began_is_dropped(void **unused) {
    (void)unused;
    put("migrate", MIGRATION("one"));
    rig_run(&rig, 1000);
    const struct slot *first = service_slot_last(service("migrate"));
    put("migrate", MIGRATION("two"));
    put("migrate", MIGRATION("true"));
    rig_run(&rig, 1000);
    assert_true(first->task && !state_task(rig.w.state, first->task)->kill_wanted && !copy_of("migrate"));
    rig_report(&rig, state_task(rig.w.state, first->task), TASK_FINISHED);
    rig_run(&rig, 1000);
    const struct slot *second = service_slot_after(service("migrate"), first);
    assert_true(second->result == SLOT_CANCELLED && second->attempt == 0);
    assert_int_equal(service_slot_last(service("migrate"))->result, SLOT_FINISHED);
}

static void a_failed_update_of_the_same_file_holds_its_dependants_back(void **unused) {
    (void)unused;
    put("db", "{'command':'db'}");
    put("web", SPEC("v1", NEED("db", "started")));
    rig_run(&rig, 2000);
    put("web", SPEC("v2", NEED("db", "started")));
    put("db", "{'command':'exit'}");
    rig_run(&rig, 10000);
    assert_true(service("db")->phase == SERVICE_STEADY && waits("web") == ORDER_FAILED);
    assert_string_equal(serves("web"), "v1");
    put("web", SPEC("v3", NEED("db", "started")));
    rig_run(&rig, 3000);
    assert_string_equal(serves("web"), "v3");
}

static void what_is_not_required_is_awaited_only_while_it_may_come(void **unused) {
    (void)unused;
    put("db", CHECKED);
    put("web", SPEC("v1", "{'service':'db','condition':'service_healthy','required':false}"));
    rig_run(&rig, 2000);
    assert_null(copy_of("web"));
    assert_int_equal(RIG_DO(&rig, service_remove, .name = (char *)"db"), OUTCOME_OK);
    rig_run(&rig, 2000);
    assert_string_equal(serves("web"), "v1");
}

static void a_drain_moves_the_old_copy_of_a_held_update(void **unused) {
    (void)unused;
    put("web", "{'command':'v1'}");
    rig_run(&rig, 1000);
    put("web", "{'command':'v2','update':{'order':'stop-first'},'depends_on':[" NEED("db", "started") "]}");
    uint32_t from = copy_of("web")->agent;
    assert_int_equal(RIG_DO(&rig, agent_drain, .agent_id = state_agent(rig.w.state, from)->id), OUTCOME_OK);
    rig_run(&rig, 10000);
    assert_true(copy_of("web")->agent != from && !strcmp(serves("web"), "v1"));
}

static void a_circle_is_found_through_the_state_unless_the_puts_break_it(void **unused) {
    (void)unused;
    Conclave__Services__Dependency need = CONCLAVE__SERVICES__DEPENDENCY__INIT, *needs[] = {&need};
    Conclave__Services__Spec closing = CONCLAVE__SERVICES__SPEC__INIT, alone = closing;
    Conclave__Log__ServicePut c = CONCLAVE__LOG__SERVICE_PUT__INIT, b = c, *puts[] = {&c, &b};
    put("a", SPEC("v1", NEED("b", "started")));
    put("b", SPEC("v1", NEED("c", "started")));
    need.service = (char *)"a";
    closing.depends_on = needs, closing.n_depends_on = 1;
    c.name = (char *)"c", c.spec = &closing;
    b.name = (char *)"b", b.spec = &alone;
    assert_string_equal(order_cycle(rig.w.state, puts, 1), "c");
    assert_null(order_cycle(rig.w.state, puts, 2));
    assert_int_equal(rig_put(&rig, "d", 1, SPEC("v1", NEED("a", "dancing"))), OUTCOME_REFUSED);
}

/* ---- stacks ---- */

#define OF_STACK(more) "{'stack':'s','stack_service':'k','stop_grace_ms':5000," more "}"
#define AFTER(needs)   OF_STACK("'command':'v1','depends_on':[" needs "]")
#define STACK_DB       OF_STACK("'command':'db','health':{'command':'c'}")

/* web waits for the start of api, and that for a healthy db. */
static void chain_start(void) {
    put("db", STACK_DB);
    put("api", AFTER(NEED("db", "healthy")));
    put("web", AFTER(NEED("api", "started")));
    rig_run(&rig, 1000);
    rig_health(&rig, copy_of("db"), true);
    rig_run(&rig, 2000);
    assert_string_equal(serves("web"), "v1");
}

static void chain_lose(void) {
    static const char *const names[] = {"web", "api", "db"};
    for (size_t i = 0; i < 3; i++)
        rig_report(&rig, copy_of(names[i]), TASK_LOST);
}

static void stop(const char *name) {
    assert_int_equal(RIG_DO(&rig, service_stop, .name = (char *)name), OUTCOME_OK);
}

static void a_cold_start_keeps_the_order_but_a_crash_does_not_wait(void **unused) {
    (void)unused;
    chain_start();
    chain_lose();
    rig_run(&rig, 20000);
    assert_true(copy_of("db") && !copy_of("api") && !copy_of("web"));
    rig_health(&rig, copy_of("db"), true);
    rig_run(&rig, 6000);
    assert_string_equal(serves("web"), "v1");
    end("db", TASK_FAILED);
    end("api", TASK_FAILED);
    rig_run(&rig, 3000);
    assert_true(!*serves("db") && *serves("api"));
}

static void a_cold_start_waits_for_a_limited_time_and_then_keeps_the_rest_of_the_order(void **unused) {
    (void)unused;
    chain_start();
    chain_lose();
    rig_run(&rig, COLD_WAIT_MS - 2000);
    assert_null(copy_of("api"));
    rig_run(&rig, 15000);
    assert_true(*serves("api") && *serves("web"));
    assert_true(service_slot_last(service("web"))->ready_ms > service_slot_last(service("api"))->ready_ms);
}

static void a_cold_start_believes_no_copy_whose_machine_is_not_heard(void **unused) {
    (void)unused;
    chain_start();
    rig.dead = copy_of("db")->agent;
    rig_report(&rig, copy_of("api"), TASK_LOST);
    rig_run(&rig, 10000);
    assert_null(copy_of("api"));
    rig.dead = 0;
    rig_run(&rig, 4000);
    assert_non_null(copy_of("api"));
}

static void a_cold_start_awaits_a_report_only_for_a_copy_from_before_the_loss(void **unused) {
    (void)unused;
    chain_start();
    rig_report(&rig, copy_of("api"), TASK_LOST);
    rig_run(&rig, 1500);
    assert_null(copy_of("api"));
    rig_run(&rig, 5000);
    chain_lose();
    rig_run(&rig, 5000);
    rig_health(&rig, copy_of("db"), true);
    rig_run(&rig, 500);
    assert_non_null(copy_of("api"));
}

static void a_cold_start_does_not_wait_for_a_stopped_service(void **unused) {
    (void)unused;
    chain_start();
    stop("api");
    stop("db");
    rig_run(&rig, 2000);
    assert_int_equal(RIG_DO(&rig, service_restart, .name = (char *)"api"), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_string_equal(serves("api"), "v1");
}

static void a_stack_ends_in_reverse_whoever_leads_and_no_copy_holds_it_up_for_ever(void **unused) {
    (void)unused;
    chain_start();
    rig.forgetful = true;
    rig.deaf = copy_of("web")->number;
    stop("web");
    stop("api");
    stop("db");
    rig_run(&rig, 10000);
    assert_true(copy_of("web")->kill_wanted && *serves("api") && *serves("db"));
    rig.deaf = 0;
    rig_run(&rig, 8000);
    assert_true(!copy_of("api") && !copy_of("db"));
}

static void services_that_depend_on_each_other_end_all_the_same(void **unused) {
    (void)unused;
    put("a", OF_STACK("'command':'v1'"));
    put("b", AFTER(NEED("a", "started")));
    rig_run(&rig, 2000);
    put("a", OF_STACK("'command':'v2','update':{'monitor_ms':0},'depends_on':[" NEED("b", "started") "]"));
    rig_run(&rig, 10000);
    assert_string_equal(serves("a"), "v2");
    stop("a");
    stop("b");
    rig_run(&rig, 2000);
    assert_true(!copy_of("a") && !copy_of("b"));
}

static void a_job_that_is_off_never_runs_or_expires_and_holds_nobody_back(void **unused) {
    (void)unused;
    put("migrate", OF_STACK("'command':'true','schedule':{'awaited':true,'off':true}"));
    put("once", OF_STACK("'command':'true','schedule':{'off':true}"));
    put("web", AFTER(AFTER_MIGRATION));
    rig_run(&rig, 2000);
    assert_true(*serves("web") && service("migrate")->slot_count == 0 && service("once")->slot_count == 0);
    assert_int_equal(service_step(rig.w.state, service("once"), UINT64_MAX / 2), STEP_none);
}

static void the_same_put_starts_only_the_copies_that_have_ended(void **unused) {
    (void)unused;
    assert_int_equal(rig_put(&rig, "db", 2, OF_STACK("'command':'db'")), OUTCOME_OK);
    rig_run(&rig, 1000);
    uint64_t first = service_slot_after(service("db"), NULL)->task;
    end("db", TASK_FINISHED);
    assert_null(copy_of("db"));
    assert_int_equal(rig_put(&rig, "db", 2, OF_STACK("'command':'db'")), OUTCOME_OK);
    rig_run(&rig, 1000);
    assert_true(*serves("db") && service_slot_after(service("db"), NULL)->task == first);
    assert_int_equal(rig_put(&rig, "db", 2, OF_STACK("'command':'db'")), OUTCOME_NO_CHANGE);
}

#define TEST(name) cmocka_unit_test_setup_teardown(name, opened, closed)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(each_condition_holds_the_first_launch_back_whoever_leads),
        TEST(neither_an_ended_copy_nor_a_restart_waits),
        TEST(the_old_copies_serve_on_while_a_new_migration_has_not_succeeded),
        TEST(a_migration_ends_before_the_next_and_one_that_never_began_is_dropped),
        TEST(a_failed_update_of_the_same_file_holds_its_dependants_back),
        TEST(what_is_not_required_is_awaited_only_while_it_may_come),
        TEST(a_drain_moves_the_old_copy_of_a_held_update),
        TEST(a_circle_is_found_through_the_state_unless_the_puts_break_it),
        TEST(a_cold_start_keeps_the_order_but_a_crash_does_not_wait),
        TEST(a_cold_start_waits_for_a_limited_time_and_then_keeps_the_rest_of_the_order),
        TEST(a_cold_start_believes_no_copy_whose_machine_is_not_heard),
        TEST(a_cold_start_awaits_a_report_only_for_a_copy_from_before_the_loss),
        TEST(a_cold_start_does_not_wait_for_a_stopped_service),
        TEST(a_stack_ends_in_reverse_whoever_leads_and_no_copy_holds_it_up_for_ever),
        TEST(services_that_depend_on_each_other_end_all_the_same),
        TEST(a_job_that_is_off_never_runs_or_expires_and_holds_nobody_back),
        TEST(the_same_put_starts_only_the_copies_that_have_ended),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

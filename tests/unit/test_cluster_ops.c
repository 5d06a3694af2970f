/* SPDX-License-Identifier: Apache-2.0
 * Operations: the guarantees of apply. */
#include "../lib/cmocka_all.h"

#include "base/rng.h"
#include "cluster_op_random.h"
#include "scheduler/state/command.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/standby_request.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/volume_change.h"
#include "state_world.h"

#define MAKE(...)             make_packed(COMMAND(__VA_ARGS__)->message)
#define APPLY(...)            world_apply(&w, MAKE(__VA_ARGS__))
#define CONTROL(number, verb) control(number, CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__##verb, false)
#define IS(code, outcome)     assert_int_equal(outcome, OUTCOME_##code)
#define ADA                   (char *)"ada"

static struct world w;

static int setup(void **unused) {
    (void)unused;
    world_start(&w);
    for (uint8_t who = 1; who <= 3; who++)
        assert_int_equal(world_agent(&w, who), who);
    return 0;
}

static int teardown(void **unused) {
    (void)unused;
    world_close(&w);
    return 0;
}

static const struct agent *agent(uint32_t number) {
    return state_agent(w.state, number);
}

static enum op_status status_of(uint64_t number) {
    return state_op(w.state, number)->status;
}

static enum outcome_code begin(enum op_kind kind) {
    return APPLY(cluster_op_begin, .kind = kind, .target = (char *)"hosts", .user = ADA);
}

/* Holds the agents from 1 to `count`. */
static enum outcome_code step(enum op_status status, enum op_hold hold, size_t count) {
    const struct cluster_op *op = state_op_running(w.state);
    return APPLY(cluster_op_step, .operation = op->number, .step = op->step, .status = status, .message = (char *)"",
                 .has_hold = true, .hold = hold, .agents = ((uint32_t[]){1, 2, 3}), .n_agents = count);
}

static enum outcome_code control(uint64_t number, Conclave__Log__ClusterOpControl__Action action, bool confirm) {
    return APPLY(cluster_op_control, .operation = number, .action = action, .message = (char *)"", .has_confirm = true,
                 .confirm = confirm);
}

static enum outcome_code drill_begin(void) {
    return APPLY(drill_begin, .kind = DRILL_LEADER, .target = (char *)"", .user = ADA);
}

static void drain_first(void) {
    IS(OK, step(OP_RUNNING, HOLD_DRAINED, 1));
    assert_true(agent(1)->held && agent(1)->drained && !agent(2)->held && !agent(2)->drained);
}

static void assert_in_service(void) {
    assert_false(agent(1)->held || agent(1)->drained || agent(1)->move_volumes);
}

static void only_one_operation_runs(void **unused) {
    (void)unused;
    IS(OK, begin(OP_ROLL));
    IS(REFUSED, begin(OP_UPGRADE));
    IS(REFUSED, drill_begin());
    IS(OK, CONTROL(1, PAUSE));
    IS(REFUSED, begin(OP_ROLL));
    IS(OK, begin(OP_UPGRADE));
    IS(REFUSED, CONTROL(1, RESUME));
    IS(OK, step(OP_SUCCEEDED, HOLD_NONE, 0));
    IS(OK, CONTROL(1, RESUME));
    IS(REFUSED, CONTROL(2, RESUME));
}

static void a_waiting_roll_yields_to_a_host_removal(void **unused) {
    (void)unused;
    IS(OK, begin(OP_ROLL));
    drain_first();
    assert_false(agent(1)->move_volumes);
    IS(REFUSED, begin(OP_HOST_REMOVE));
    IS(OK, step(OP_RUNNING, HOLD_NONE, 0));
    IS(OK, begin(OP_HOST_REMOVE));
    IS(NO_CHANGE, APPLY(cluster_op_step, .operation = 1, .step = 2, .status = OP_HALTED, .message = (char *)""));
    drain_first();
    assert_true(agent(1)->move_volumes);
    IS(OK, step(OP_SUCCEEDED, HOLD_NONE, 0));
    assert_in_service();
    assert_int_equal(state_op_running(w.state)->number, 1);
}

static void a_halt_a_question_an_end_and_a_restore_release_the_hosts(void **unused) {
    (void)unused;
    IS(OK, begin(OP_ROLL));
    drain_first();
    IS(REFUSED, world_apply(&w, make_undrain(1)));
    IS(REFUSED, step(OP_HALTED, HOLD_DRAINED, 1));
    IS(OK, step(OP_HALTED, HOLD_NONE, 0));
    assert_in_service();
    IS(OK, CONTROL(1, RESUME));
    drain_first();
    IS(OK, step(OP_NEEDS_CONFIRMATION, HOLD_NONE, 0));
    assert_in_service();
    IS(REFUSED, CONTROL(1, RESUME));
    IS(NO_CHANGE, CONTROL(1, PAUSE)); /* Otherwise a plain resume would answer the question. */
    IS(OK, control(1, CONCLAVE__LOG__CLUSTER_OP_CONTROL__ACTION__RESUME, true));
    drain_first();
    IS(OK, step(OP_FAILED, HOLD_NONE, 0));
    assert_in_service();

    IS(OK, begin(OP_ROLL));
    drain_first();
    state_begin_incarnation(w.state, 7, w.index);
    assert_in_service();
    assert_int_equal(status_of(2), OP_CANCELED);
    assert_int_equal(state_check(w.state, &w.err), 0);
}

static void a_pause_or_a_cancellation_takes_no_further_host(void **unused) {
    (void)unused;
    IS(OK, begin(OP_ROLL));
    drain_first();
    IS(OK, CONTROL(1, PAUSE));
    IS(REFUSED, step(OP_RUNNING, HOLD_DRAINED, 2));
    IS(OK, step(OP_RUNNING, HOLD_STOPPED, 1));
    assert_int_equal(status_of(1), OP_RUNNING);
    IS(OK, step(OP_RUNNING, HOLD_NONE, 0));
    assert_int_equal(status_of(1), OP_PAUSED);
    assert_in_service();

    IS(OK, CONTROL(1, RESUME));
    drain_first();
    IS(OK, CONTROL(1, CANCEL));
    IS(REFUSED, step(OP_RUNNING, HOLD_DRAINED, 2));
    IS(REFUSED, CONTROL(1, RESUME));
    IS(OK, step(OP_CANCELED, HOLD_NONE, 0));
    assert_in_service();
    IS(NO_CHANGE, CONTROL(1, CANCEL));
}

static void an_operators_drain_survives(void **unused) {
    (void)unused;
    IS(OK, world_apply(&w, make_drain(1, -1)));
    IS(OK, begin(OP_ROLL));
    IS(OK, step(OP_RUNNING, HOLD_DRAINED, 3));
    IS(OK, world_apply(&w, make_drain(2, -1)));
    IS(OK, step(OP_SUCCEEDED, HOLD_NONE, 0));
    assert_true(agent(1)->drained && agent(2)->drained && !agent(3)->drained);
    assert_false(agent(1)->held || agent(2)->held);
}

static void a_stale_step_changes_nothing(void **unused) {
    (void)unused;
    IS(OK, begin(OP_ROLL));
    drain_first();
    IS(NO_CHANGE, APPLY(cluster_op_step, .operation = 1, .step = 0, .status = OP_FAILED, .message = (char *)""));
    IS(NO_CHANGE, APPLY(cluster_op_step, .operation = 2, .step = 1, .status = OP_FAILED, .message = (char *)""));
    assert_true(status_of(1) == OP_RUNNING && agent(1)->held);
}

static void no_step_stops_a_volumes_only_current_replica(void **unused) {
    (void)unused;
    w.checked = false; /* The volume is made without its service. */
    struct volume *volume = volume_add(&(struct apply){.state = w.state, .effects = &w.effects}, "*", "rows", agent(1));
    volume->stage = STAGE_READY;
    memcpy(volume->secondary, agent(2)->uuid, sizeof volume->secondary);
    IS(OK, begin(OP_ROLL));
    drain_first();
    IS(REFUSED, step(OP_RUNNING, HOLD_STOPPED, 1));
    volume->secondary_current = true;
    IS(REFUSED, step(OP_RUNNING, HOLD_STOPPED, 2));
    IS(OK, step(OP_RUNNING, HOLD_STOPPED, 1));
    IS(REFUSED, step(OP_RUNNING, HOLD_STOPPED, 2));
    IS(OK, step(OP_RUNNING, HOLD_NONE, 0));
    IS(OK, world_apply(&w, make_unreachable(2, agent(2)->since)));
    IS(REFUSED, step(OP_RUNNING, HOLD_STOPPED, 1));
    volume->stage = STAGE_PLAIN;
}

static void admin_add(char *name, uint8_t secret) {
    uint8_t hash[16] = {secret};
    IS(OK, APPLY(principal_add, .name = name, .kind = (char *)"person", .rights = (char *)"admin",
                 .secret_hash = {sizeof hash, hash}));
}

static enum outcome_code scheduled_begin(uint64_t due_wall_ms) {
    return APPLY(cluster_op_begin, .kind = OP_ROLL, .target = (char *)"", .user = ADA, .has_schedule = true,
                 .schedule = 1, .has_due_wall_ms = true, .due_wall_ms = due_wall_ms);
}

static void a_schedule_ends_when_its_author_loses_admin(void **unused) {
    (void)unused;
    admin_add((char *)"root", 1);
    admin_add(ADA, 2);
    IS(OK, begin(OP_SCHEDULE));
    IS(OK, scheduled_begin(777));
    IS(OK, step(OP_SUCCEEDED, HOLD_NONE, 0));
    IS(NO_CHANGE, scheduled_begin(777));
    IS(OK, APPLY(principal_rights, .name = ADA, .revoke = (char *)"admin", .grant = (char *)"operate"));
    assert_int_equal(status_of(1), OP_CANCELED);
    IS(NO_CHANGE, scheduled_begin(888));

    IS(OK, APPLY(principal_rights, .name = ADA, .grant = (char *)"admin"));
    IS(OK, begin(OP_SCHEDULE));
    IS(OK, APPLY(principal_remove, .name = ADA));
    assert_int_equal(status_of(3), OP_CANCELED);
}

static void a_drill_is_an_operation(void **unused) {
    (void)unused;
    IS(REFUSED, begin(OP_DRILL));
    IS(OK, drill_begin());
    assert_true(state_op_running(w.state)->kind == OP_DRILL && state_op_running(w.state)->origin == 1);
    IS(REFUSED, begin(OP_HOST_REMOVE));
    IS(NO_CHANGE, step(OP_SUCCEEDED, HOLD_NONE, 0));
    IS(REFUSED, CONTROL(1, PAUSE));
    IS(OK, CONTROL(1, CANCEL));
    assert_true(status_of(1) == OP_CANCELED && state_drill(w.state, 1)->result == DRILL_ABORTED);
    IS(OK, begin(OP_ROLL));
}

static void a_full_table_drops_the_oldest_finished_operation(void **unused) {
    (void)unused;
    for (int i = 0; i < OP_SCHEDULES_MAX; i++)
        IS(OK, begin(OP_SCHEDULE));
    IS(REFUSED, begin(OP_SCHEDULE));
    for (int i = OP_SCHEDULES_MAX; i <= OPS_MAX; i++) {
        IS(OK, begin(OP_ROLL));
        IS(OK, step(OP_SUCCEEDED, HOLD_NONE, 0));
    }
    assert_null(state_op(w.state, OP_SCHEDULES_MAX + 1));
    assert_true(state_op(w.state, 1) && state_op(w.state, OP_SCHEDULES_MAX + 2) && state_op(w.state, OPS_MAX + 1));
}

static enum outcome_code standby_request(void) {
    return APPLY(member_replace, .id = 2, .step = MEMBER_REPLACE_STEP(DEMOTED), .peer = (char *)"b:5060",
                 .http = (char *)"b:5050", .link = (char *)"b:5061");
}

static void an_operator_can_make_a_master_a_standby(void **unused) {
    (void)unused;
    IS(OK, standby_request());
    assert_true(state_member(w.state, 2)->awaits_vote);
    IS(NO_CHANGE, standby_request());
}

static void nothing_changes_below_level_6(void **unused) {
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    (void)unused;
    _Static_assert(STANDBY_REQUEST_LEVEL == OP_LEVEL, "one level covers both");
    config.has_level = true;
    config.level = OP_LEVEL - 1;
    world_open(&w);
    IS(OK, world_apply(&w, make_leader_seeded(1, WORLD_CLUSTER, &config)));
    IS(NO_CHANGE, standby_request());
    IS(OK, drill_begin());
    assert_null(state_op_after(w.state, NULL));
    (void)world_try(&w, MAKE(cluster_op_begin, .kind = OP_SCHEDULE, .target = (char *)"", .user = ADA));
    assert_null(state_op_after(w.state, NULL));
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void assert_holds_match_the_record(void) {
    const struct cluster_op *op = state_op_running(w.state);
    for (const struct agent *a = NULL; (a = state_agent_next(w.state, a ? a->number : 0));) {
        bool is_listed = false;
        for (size_t i = 0; op && i < op_agent_count(op); i++)
            is_listed |= op_agent(op, i) == a->number;
        assert_true(is_listed || !(a->held || a->drained_by_op));
    }
}

static void random_commands_keep_the_invariants_and_the_hash(void **unused) {
    struct rng rng;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    (void)unused;
    rng_seed(&rng, 1);
    for (int i = 0; i < 10000; i++) {
        w.checked = i % 5 == 0;
        assert_int_equal(world_try(&w, cluster_op_random(&draw, w.state)), 0);
        assert_holds_match_the_record();
        if (i % 1000 == 999) state_begin_incarnation(w.state, state_incarnation(w.state) + 1, w.index);
    }
    assert_true(state_op_after(w.state, NULL)->number > 1);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, setup, teardown)
    const struct CMUnitTest tests[] = {
        TEST(only_one_operation_runs),
        TEST(a_waiting_roll_yields_to_a_host_removal),
        TEST(a_halt_a_question_an_end_and_a_restore_release_the_hosts),
        TEST(a_pause_or_a_cancellation_takes_no_further_host),
        TEST(an_operators_drain_survives),
        TEST(a_stale_step_changes_nothing),
        TEST(no_step_stops_a_volumes_only_current_replica),
        TEST(a_schedule_ends_when_its_author_loses_admin),
        TEST(a_drill_is_an_operation),
        TEST(a_full_table_drops_the_oldest_finished_operation),
        TEST(an_operator_can_make_a_master_a_standby),
        cmocka_unit_test_teardown(nothing_changes_below_level_6, teardown),
        TEST(random_commands_keep_the_invariants_and_the_hash),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

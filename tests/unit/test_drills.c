/* SPDX-License-Identifier: Apache-2.0
 * Drills: the rules of apply, the measurement of outages, and the verdict. */
#include "../lib/cmocka_all.h"

#include "base/rng.h"
#include "drill_random.h"
#include "scheduler/drills/availability.h"
#include "scheduler/drills/prober.h"
#include "scheduler/drills/report.h"
#include "scheduler/state/command.h"
#include "scheduler/state/incidents/history.h"
#include "state_world.h"

#define APPLY(w, ...) world_apply(w, make_packed(COMMAND(__VA_ARGS__)->message))

static enum outcome_code begin(struct world *w, uint32_t agent, uint64_t duration_ms) {
    return APPLY(w, drill_begin, .kind = DRILL_MACHINE, .target = (char *)"h1", .user = (char *)"", .n_agents = 1,
                 .agents = &agent, .duration_ms = duration_ms);
}

static enum outcome_code step(struct world *w, enum drill_phase phase, enum drill_result result) {
    return APPLY(w, drill_step, .drill = state_drill_latest(w->state)->number, .phase = phase, .has_result = true,
                 .result = result);
}

static void a_drill_blocks_others_until_its_fault_has_ended(void **unused) {
    struct world w;
    (void)unused;
    world_start(&w);
    uint32_t agent = world_agent(&w, 1);
    assert_int_equal(begin(&w, agent, DRILL_DURATION_MAX_MS + 1), OUTCOME_REFUSED);
    assert_int_equal(begin(&w, agent + 1, 60000), OUTCOME_REFUSED);
    assert_int_equal(begin(&w, agent, 60000), OUTCOME_OK);
    assert_int_equal(step(&w, DRILL_FINISHED, DRILL_PASSED), OUTCOME_REFUSED);
    for (enum drill_phase phase = DRILL_STARTING; phase <= DRILL_RECOVERING; phase++) {
        assert_int_equal(step(&w, phase, DRILL_UNDECIDED), OUTCOME_OK);
        assert_int_equal(step(&w, phase - 1, DRILL_UNDECIDED), OUTCOME_REFUSED);
        assert_int_equal(step(&w, DRILL_FINISHED, DRILL_ABORTED), OUTCOME_REFUSED);
        assert_int_equal(begin(&w, agent, 60000), OUTCOME_REFUSED);
    }
    const struct drill *drill = state_drill_active(w.state);
    assert_true(state_incident_entry(w.state, drill->incident_entry)->active);
    make_time(drill->fault_ms + 60000, 70000);
    assert_int_equal(step(&w, DRILL_FINISHED, DRILL_PASSED), OUTCOME_OK);
    assert_false(state_incident_entry(w.state, drill->incident_entry)->active);
    assert_int_equal(step(&w, DRILL_FINISHED, DRILL_FAILED), OUTCOME_NO_CHANGE);
    assert_int_equal(begin(&w, agent, 60000), OUTCOME_OK);
    world_close(&w);
}

static void a_new_leader_or_a_restored_cluster_does_not_start_the_fault(void **unused) {
    struct world w;
    (void)unused;
    world_start(&w);
    assert_int_equal(begin(&w, world_agent(&w, 1), 60000), OUTCOME_OK);
    assert_int_equal(world_apply(&w, make_leader(2, WORLD_CLUSTER)), OUTCOME_OK);
    assert_int_equal(step(&w, DRILL_STARTING, DRILL_UNDECIDED), OUTCOME_REFUSED);
    state_begin_incarnation(w.state, 7, w.index);
    assert_int_equal(state_drill(w.state, 1)->result, DRILL_ABORTED);
    assert_int_equal(state_check(w.state, &w.err), 0);
    world_close(&w);
}

static uint32_t below(void *ctx, uint32_t n) {
    return (uint32_t)rng_below(ctx, n);
}

static void random_commands_keep_the_invariants_and_the_history_bounded(void **unused) {
    struct rng rng;
    struct world w;
    struct arena arena;
    struct draw draw = {.below = below, .ctx = &rng, .cluster_ms = 1000};
    (void)unused;
    rng_seed(&rng, 1);
    world_start(&w);
    arena_init(&arena, DRILL_ARENA_BYTES);
    for (int i = 0; !state_drill(w.state, DRILLS_MAX + 1); i++) {
        w.checked = i % 20 == 0;
        assert_true(i < 20000 && world_try(&w, drill_random(&draw, w.state)) == 0);
    }
    assert_null(state_drill(w.state, 1));
    for (uint64_t number = 2; number <= DRILLS_MAX; number++) /* Their plans and progress are not valid messages. */
        assert_non_null(drill_report(state_drill(w.state, number), &arena)->result);
    arena_done(&arena);
    world_close(&w);
}

/* ---- measuring ---- */

static void respond(Availability *a, int64_t from_ms, int64_t until_ms, uint32_t status) {
    for (int64_t ms = from_ms; ms <= until_ms; ms += 250)
        availability_response(a, ms, status);
}

static void outages_are_the_gaps_between_usual_responses(void **unused) {
    Availability a = CONCLAVE__DRILL__AVAILABILITY__INIT, unreachable = a;
    (void)unused;
    respond(&a, -1000, 500, 401);
    respond(&a, 750, 3000, 502);
    respond(&a, 3250, 6250, 404);
    respond(&a, 6500, 9000, 401);
    respond(&a, 10000, 20000, 200);
    respond(&a, 22000, 23000, 200);
    assert_true(a.total_ms == 8000 && a.longest_ms == 6000 && a.from_ms == 500 && a.until_ms == 22000);
    respond(&unreachable, -1000, -250, 503);
    respond(&unreachable, 5000, 6000, 200);
    assert_true(!unreachable.probed && unreachable.total_ms == 0);
}

static void a_restarted_master_adopts_the_most_complete_observation(void **unused) {
    Availability own = CONCLAVE__DRILL__AVAILABILITY__INIT, early = own, whole = own;
    Observation restarted = {.n_checks = 1, .checks = (Availability *[]){&own}};
    const Observation checkpoint = {.elapsed_ms = 4000, .n_checks = 1, .checks = (Availability *[]){&early}};
    const Observation peer = {.elapsed_ms = 9500, .n_checks = 1, .checks = (Availability *[]){&whole}};
    (void)unused;
    respond(&early, -1000, 0, 200);
    respond(&whole, -1000, 0, 200);
    respond(&whole, 6000, 9500, 200);
    observation_skip(&restarted, 10000);
    assert_true(restarted.unobserved_ms == 10000 && !availability_is_down(&own, 10000));
    observation_adopt(&restarted, &checkpoint);
    assert_true(restarted.unobserved_ms == 6000 && availability_is_down(&own, 10000));
    observation_adopt(&restarted, &peer);
    observation_adopt(&restarted, &checkpoint);
    respond(&own, 11250, 12000, 200);
    assert_true(restarted.unobserved_ms == 0 && own.total_ms == 6000);
}

static void the_worse_measurement_of_a_url_counts_once(void **unused) {
    Availability holder = {.probed = true}, other = holder;
    (void)unused;
    respond(&other, 6000, 6000, 200);
    availability_take_worse(&holder, &other);
    respond(&holder, 6250, 26000, 200);
    assert_int_equal(holder.total_ms, 6000);
    respond(&other, 6250, 20000, 200);
    respond(&other, 25000, 26000, 200);
    availability_take_worse(&other, &holder);
    availability_take_worse(&holder, &other);
    assert_true(holder.total_ms == 11000 && other.total_ms == 11000);
}

static void only_web_and_tcp_urls_without_credentials_are_probed(void **unused) {
    (void)unused;
    assert_true(probe_url_valid("https://shop.example/a@b?c") && probe_url_valid("tcp://[::1]:5432"));
    assert_false(probe_url_valid("file:///x") || probe_url_valid("tcp://db") || probe_url_valid("http://") ||
                 probe_url_valid("http://user:secret@shop.example/"));
}

/* ---- the verdict ---- */

static void verdict_is(const DrillProgress *progress, enum drill_result result, const char *reason) {
    DrillReport plan = CONCLAVE__DRILL_API__DRILL__INIT;
    DrillCheck check = CONCLAVE__DRILL_API__CHECK__INIT;
    struct arena arena;
    uint8_t packed[256];
    char *summary;
    struct world w;
    world_start(&w);
    arena_init(&arena, DRILL_ARENA_BYTES);
    plan.kind = plan.target = check.kind = check.name = check.service = (char *)"web";
    FIELD_SET(&plan, duration_ms, 10000);
    FIELD_SET(&check, allowed_ms, 17000);
    FIELD_APPEND(&arena, &plan, checks, &check);
    const struct drill drill = {.plan = {packed, protobuf_c_message_pack(&plan.base, packed)}};
    assert_int_equal(drill_judge(w.state, &drill, progress, &arena, &summary), result);
    if (reason) assert_non_null(strstr(summary, reason));
    arena_done(&arena);
    world_close(&w);
}

static void an_outage_that_ends_with_the_cut_proves_no_failover(void **unused) {
    Availability a = {.probed = true, .total_ms = 9000, .longest_ms = 9000, .last_up_ms = 60000};
    Observation o = {.elapsed_ms = 60000, .n_checks = 1, .checks = (Availability *[]){&a}};
    const DrillProgress p = {.observation = &o, .has_recovered_ms = true};
    (void)unused;
    verdict_is(&p, DRILL_PASSED, NULL);
    a.total_ms = a.longest_ms = 10400;
    verdict_is(&p, DRILL_FAILED, "too short to prove a failover; use --duration 18s");
    a.from_ms = 10000;
    verdict_is(&p, DRILL_PASSED, NULL);
}

static void each_way_of_doing_worse_fails_the_drill(void **unused) {
    Availability a = {.probed = true, .total_ms = 17000, .last_up_ms = 60000};
    Observation o = {.elapsed_ms = 60000, .n_checks = 1, .checks = (Availability *[]){&a}};
    Conclave__DrillApi__Election election = {.allowed_ms = 3000, .first_write_ms = 3000};
    Conclave__DrillApi__Tasks tasks = {.replaced = 2, .lost = 1, .lost_as_predicted = 1};
    DrillProgress p = {.observation = &o, .election = &election, .tasks = &tasks, .has_recovered_ms = true};
    (void)unused;
    verdict_is(&p, DRILL_PASSED, NULL);
    p.has_recovered_ms = false;
    verdict_is(&p, DRILL_FAILED, "did not recover");
    o.unobserved_ms = 5000;
    verdict_is(&p, DRILL_FAILED, "able to measure");
    tasks.lost++;
    verdict_is(&p, DRILL_FAILED, "tasks were lost (1)");
    election.first_write_ms++;
    verdict_is(&p, DRILL_FAILED, "no writes");
    o.elapsed_ms += 2000; /* An outage counts before it has ended. */
    verdict_is(&p, DRILL_FAILED, "web was down for 19.0 s");
    verdict_is(&p, DRILL_FAILED, "although a copy was ready");
    a.unready_ms = 18000;
    verdict_is(&p, DRILL_FAILED, "no copy was ready for 18.0 s");
    o.elapsed_ms += 20000; /* The copy no longer explains most of the outage. */
    verdict_is(&p, DRILL_FAILED, "although a copy was ready");
    p.error = (char *)"h1 was not cut off";
    verdict_is(&p, DRILL_ABORTED, p.error);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_drill_blocks_others_until_its_fault_has_ended),
        cmocka_unit_test(a_new_leader_or_a_restored_cluster_does_not_start_the_fault),
        cmocka_unit_test(random_commands_keep_the_invariants_and_the_history_bounded),
        cmocka_unit_test(outages_are_the_gaps_between_usual_responses),
        cmocka_unit_test(a_restarted_master_adopts_the_most_complete_observation),
        cmocka_unit_test(the_worse_measurement_of_a_url_counts_once),
        cmocka_unit_test(only_web_and_tcp_urls_without_credentials_are_probed),
        cmocka_unit_test(an_outage_that_ends_with_the_cut_proves_no_failover),
        cmocka_unit_test(each_way_of_doing_worse_fails_the_drill),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

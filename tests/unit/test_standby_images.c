/* SPDX-License-Identifier: Apache-2.0
 * Which machines keep the image of a service with x-failover (scheduler/planner/standby_images.h). */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "planner_rig.h"
#include "scheduler/planner/standby_images.h"

#define DIGEST   "sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef"
#define FAILOVER ",'failover':{}"

static struct rig rig;
static struct prepulls table;
static struct standby_images images;
static uint64_t now_ms;

static void cluster_open(uint32_t agents) {
    rig_open(&rig, agents, (struct make_amount){.cpus = 4, .mem = 4000});
    images = (struct standby_images){0};
}

static int tear_down(void **unused) {
    (void)unused;
    prepulls_clear(&table);
    rig_close(&rig);
    return 0;
}

static const struct version *serve(const char *name, const char *more) {
    char json[400];
    (void)snprintf(json, sizeof json, "{'stack':'shop','stack_service':'%s','command':'run','image':'i@" DIGEST "'%s}",
                   name, more);
    assert_int_equal(rig_put(&rig, name, 1, json), OUTCOME_OK);
    rig_run(&rig, 7000);
    return state_version(rig.w.state, state_service_by_name(rig.w.state, name)->version);
}

static void released(void *ctx, const struct prepull *pull) {
    (void)ctx, (void)pull;
}

/* Every pull ends in that state. */
static void run(unsigned seconds, enum prepull_state result) {
    for (unsigned ms = 0; ms < 1000 * seconds; ms += RIG_TICK_MS) {
        standby_images_run(&images, rig.w.state, &table, now_ms += RIG_TICK_MS);
        prepulls_expire(&table, now_ms, SIZE_MAX, released, NULL);
        for (size_t i = 0; i < table.count; i++)
            if (table.items[i]->state == PREPULL_PULLING) table.items[i]->state = result;
    }
}

static unsigned holders(const struct version *version) {
    unsigned count = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(rig.w.state, a ? a->number : 0));)
        count += agent_stands_by(rig.w.state, &table, a, version);
    return count;
}

static void in_a_small_cluster_every_machine_has_the_image_until_the_service_stops(void **unused) {
    (void)unused;
    cluster_open(3);
    const struct version *web = serve("web", FAILOVER), *plain = serve("plain", "");
    run(60, PREPULL_READY);
    assert_int_equal(holders(web), 3);
    assert_int_equal(holders(plain), 1);
    assert_int_equal(table.count, 2);
    assert_int_equal(RIG_DO(&rig, service_stop, .name = (char *)"web"), OUTCOME_OK);
    run(20, PREPULL_READY);
    assert_int_equal(table.count, 0);
}

static void a_large_cluster_has_a_few_standbys_and_replaces_a_lost_one(void **unused) {
    (void)unused;
    cluster_open(100);
    const struct version *web = serve("web", FAILOVER);
    run(60, PREPULL_READY);
    assert_int_equal(table.count, STANDBYS_WANTED);
    uint32_t lost = standby_with_room(rig.w.state, &table, web);
    assert_int_equal(rig_apply(&rig, make_unreachable(lost, state_agent(rig.w.state, lost)->since)), OUTCOME_OK);
    run(20, PREPULL_READY);
    assert_int_equal(table.count, STANDBYS_WANTED);
    assert_null(prepulls_find(&table, web->number, lost));
}

static void standbys_meet_the_constraints(void **unused) {
    char more[200];
    (void)unused;
    cluster_open(3);
    (void)snprintf(more, sizeof more, FAILOVER ",'constraints':['node.id != %s']", state_agent(rig.w.state, 2)->id);
    const struct version *web = serve("web", more);
    run(5, PREPULL_READY);
    assert_int_equal(holders(web), 2);
    assert_null(prepulls_find(&table, web->number, 2));
}

static void a_failing_pull_does_not_spread_over_the_cluster(void **unused) {
    (void)unused;
    cluster_open(100);
    const struct version *web = serve("web", FAILOVER);
    run(120, PREPULL_FAILED);
    assert_int_equal(holders(web), 1);
    assert_in_range(table.count, STANDBYS_WANTED, 4 * STANDBYS_WANTED);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test_teardown(in_a_small_cluster_every_machine_has_the_image_until_the_service_stops, tear_down),
        cmocka_unit_test_teardown(a_large_cluster_has_a_few_standbys_and_replaces_a_lost_one, tear_down),
        cmocka_unit_test_teardown(standbys_meet_the_constraints, tear_down),
        cmocka_unit_test_teardown(a_failing_pull_does_not_spread_over_the_cluster, tear_down),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

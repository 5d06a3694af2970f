/* SPDX-License-Identifier: Apache-2.0
 * The next feature level, before there is one: this test is linked with the level.c of a program that knows it
 * (scheduler/state/level.h). */
#include "../lib/cmocka_all.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/state/level.h"
#include "state_world.h"

/* As a cluster that the release began. */
static void start(struct world *w) {
    Conclave__Log__Config seed = CONCLAVE__LOG__CONFIG__INIT;
    world_open(w);
    seed.has_level = 1;
    seed.level = STATE_LEVEL_MAX;
    assert_int_equal(world_apply(w, make_leader_seeded(1, WORLD_CLUSTER, &seed)), OUTCOME_OK);
    assert_int_equal(state_config(w->state)->level, STATE_LEVEL_MAX);
    assert_int_equal(level_max(), STATE_LEVEL_MAX + 1);
}

static void a_newer_field_is_refused_until_the_level_is_raised(void **unused) {
    (void)unused;
    struct world w;
    Conclave__Log__Config newer = CONCLAVE__LOG__CONFIG__INIT, level = CONCLAVE__LOG__CONFIG__INIT;
    char refusal[80];
    start(&w);
    newer.has_next_level = newer.has_history_tasks = 1;
    newer.history_tasks = 7;
    assert_int_equal(world_apply(&w, make_config(&newer)), OUTCOME_REFUSED);
    (void)snprintf(refusal, sizeof refusal, "Config.next_level needs feature level %d, the cluster has %d",
                   STATE_LEVEL_MAX + 1, STATE_LEVEL_MAX);
    assert_non_null(strstr(w.outcome->reason, refusal));
    assert_int_equal(state_config(w.state)->history_tasks, 10000);
    level.has_level = 1;
    level.level = STATE_LEVEL_MAX + 1;
    assert_int_equal(world_apply(&w, make_config(&level)), OUTCOME_OK);
    assert_int_equal(world_apply(&w, make_config(&newer)), OUTCOME_OK);
    assert_int_equal(state_config(w.state)->history_tasks, 7);
    world_close(&w);
}

static void the_level_only_grows_and_never_past_this_program(void **unused) {
    (void)unused;
    struct world w;
    Conclave__Log__Config config = CONCLAVE__LOG__CONFIG__INIT;
    start(&w);
    config.has_level = 1;
    config.level = level_max() + 1;
    assert_int_equal(world_try(&w, make_config(&config)), ERR_INCOMPATIBLE);
    config.level = level_max();
    assert_int_equal(world_apply(&w, make_config(&config)), OUTCOME_OK);
    config.level = STATE_LEVEL_MAX;
    assert_int_equal(world_apply(&w, make_config(&config)), OUTCOME_REFUSED);
    assert_int_equal(state_config(w.state)->level, level_max());
    world_close(&w);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(a_newer_field_is_refused_until_the_level_is_raised),
        cmocka_unit_test(the_level_only_grows_and_never_past_this_program),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * Fairness: dominant shares down a tree of roles, declining frameworks, trimmed offers, machine reservations. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "../lib/resources_of.h"
#include "pool_players.h"

#define SECOND UINT64_C(1000)

static const struct make_amount machine = {.cpus = 16, .mem = 64000}, small = {.cpus = 1, .mem = 128};
static struct rig rig;
static struct players all;

static void begin(uint32_t agents, struct make_amount each) {
    rig_open(&rig, agents, each);
    players_open(&all, &rig, 1);
}

static int end(void **unused) {
    (void)unused;
    players_close(&all);
    rig_close(&rig);
    return 0;
}

#define ADD(...) players_add(&all, (struct player){__VA_ARGS__})

/* Subscribes a framework that has one task on the first agent, and answers nothing. */
static uint32_t holding(const char *role, const char *resources) {
    uint32_t number = ADD(.role = role, .mute = true)->number;
    Conclave__Log__TaskLaunch launch = CONCLAVE__LOG__TASK_LAUNCH__INIT, *list = &launch;
    launch.task_id = launch.name = (char *)"t";
    launch.info = (ProtobufCBinaryData){4, (uint8_t *)"info"};
    launch.resources = resources_message_of(resources);
    make_role(role);
    assert_int_equal(world_apply(&rig.w, make_launches(number, 1, true, &list, 1)), OUTCOME_OK);
    assert_true(rig.w.outcome->tasks[0].launched);
    make_role("*");
    conclave__log__resources__free_unpacked(launch.resources, NULL);
    return number;
}

static uint32_t first_offered(void) {
    rig_tick(&rig);
    const struct offer *offer = pool_offer_from(rig.pool, 0);
    return offer ? offer->framework : 0;
}

/* ---- the order ---- */

static void an_agent_goes_whole_to_the_framework_with_the_smallest_share(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 8, .mem = 2000, .port_begin = 1, .port_end = 9});
    (void)holding("*", "cpus:1");
    uint32_t poor = ADD(.mute = true)->number;
    assert_int_equal(first_offered(), poor);
    assert_true(resources_are(&offer_held(&rig, poor)->resources, "cpus:7;mem:2000;ports:[1-9]"));
}

static void the_dominant_resource_decides_not_the_sum(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 100, .mem = 1000});
    (void)holding("*", "cpus:1;mem:300");
    uint32_t poor = holding("*", "cpus:20;mem:200");
    assert_int_equal(first_offered(), poor);
}

/* The pool has no axis for disk. */
static void any_scalar_can_be_the_dominant_one(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 100, .mem = 1000, .disk = 4});
    (void)holding("*", "disk:2");
    uint32_t poor = holding("*", "cpus:40;mem:400");
    assert_int_equal(first_offered(), poor);
}

static void roles_come_before_frameworks_at_each_level(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 100, .mem = 1000});
    (void)holding("x", "cpus:1");
    (void)holding("x/y", "cpus:30");
    (void)holding("a", "cpus:6"); /* these two count as one beside a/b */
    (void)holding("a", "cpus:6");
    uint32_t poor = holding("a/b", "cpus:10");
    assert_int_equal(first_offered(), poor);
}

static void each_offer_moves_its_framework_back_and_equal_shares_take_turns(void **unused) {
    static const uint32_t expected[] = {1, 2, 3, 1, 2, 3};
    (void)unused;
    begin(6, small);
    for (int i = 0; i < 3; i++)
        (void)ADD(.mute = true);
    rig_tick(&rig);
    for (uint64_t i = 0; i < 6; i++)
        assert_int_equal(pool_offer(rig.pool, i)->framework, expected[i]);
}

static void scraps_are_passed_over(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 0.009, .mem = 100});
    (void)world_apply(&rig.w, make_agent(2, (struct make_amount){.cpus = 1, .mem = 31.999}));
    (void)world_apply(&rig.w, make_agent(3, (struct make_amount){.cpus = 0.01, .mem = 32}));
    uint32_t framework = ADD(.mute = true)->number;
    rig_tick(&rig);
    assert_int_equal(pool_figures(rig.pool).offers, 1);
    assert_int_equal(offer_held(&rig, framework)->agent, 3);
}

static void an_agent_with_gpus_is_kept_for_frameworks_that_want_them(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 1, .mem = 100, .gpus = 1});
    (void)ADD(.mute = true);
    assert_int_equal(first_offered(), 0);
    uint32_t wants = world_framework(&rig.w, 0, CAP_GPU_RESOURCES);
    pool_subscribed(rig.pool, wants);
    assert_int_equal(first_offered(), wants);
}

/* UPDATE_FRAMEWORK */
static void roles_update(const struct framework *f, char **roles, size_t count) {
    const struct made made = make_subscribe_roles(f->id, roles, count);
    Conclave__Log__Command *command = conclave__log__command__unpack(NULL, made.len, made.data);
    command->framework_subscribe->has_updates = true;
    command->framework_subscribe->updates = f->subscribed;
    assert_int_equal(world_apply(&rig.w, make_packed(command)), OUTCOME_OK);
    conclave__log__command__free_unpacked(command, NULL);
}

static void a_filter_or_a_suppress_hides_one_role_and_offers_follow_a_role_that_moves(void **unused) {
    char *roles[] = {"a", "b", "c"};
    (void)unused;
    begin(1, machine);
    (void)world_apply(&rig.w, make_subscribe_roles(NULL, roles, 3));
    const struct framework *f = state_framework(rig.w.state, rig.w.outcome->framework);
    pool_subscribed(rig.pool, f->number);
    (void)world_apply(&rig.w, make_suppress(f->number, NULL, true));
    assert_int_equal(first_offered(), 0);
    (void)world_apply(&rig.w, make_suppress(f->number, "b", false));
    rig_tick(&rig);
    assert_int_equal(offer_held(&rig, f->number)->role, 1);
    pool_declined(rig.pool, offer_held(&rig, f->number), 60 * SECOND);
    (void)world_apply(&rig.w, make_suppress(f->number, "c", false));
    rig_tick(&rig);
    assert_int_equal(offer_held(&rig, f->number)->role, 2);
    roles_update(f, roles + 1, 2);
    assert_int_equal(offer_held(&rig, f->number)->role, 1);
    roles_update(f, roles + 1, 1);
    assert_true(first_offered() == 0 && rig.rescinded == 1);
}

/* ---- what comes of it ---- */

/* The example of the paper: <9 cpus, 18 GB>, A's tasks take <1, 4>, B's <3, 1>: A ends with 3 tasks, B with 2. */
static void the_example_of_the_paper_ends_as_in_the_paper(void **unused) {
    (void)unused;
    begin(1, (struct make_amount){.cpus = 9, .mem = 18000});
    struct player *a = ADD(.task = {.cpus = 1, .mem = 4000}, .per_offer = 1);
    struct player *b = ADD(.task = {.cpus = 3, .mem = 1000}, .per_offer = 1);
    players_run(&all, 5 * SECOND);
    assert_true(a->running == 3 && b->running == 2);
}

/* 0.8 is the optimum. */
static void different_dominant_resources_converge_to_equal_shares(void **unused) {
    (void)unused;
    begin(40, (struct make_amount){.cpus = 16, .mem = 32000});
    struct player *a = ADD(.task = {.cpus = 2, .mem = 500}, .per_offer = 1);
    struct player *b = ADD(.task = {.cpus = 0.5, .mem = 4000}, .per_offer = 1);
    players_run(&all, 20 * SECOND);
    double cpus = a->running * 2 / 640.0, mem = b->running * 4000 / 1280e3;
    assert_true(cpus > 0.7 && mem > 0.7); /* both beyond half: each has what the other does not want */
    assert_true(cpus - mem < 0.1 && mem - cpus < 0.1);
}

static double mean_part(uint32_t framework, unsigned seconds) {
    double sum = 0;
    for (unsigned i = 0; i < seconds * 4; i++) {
        players_run(&all, SECOND / 4);
        sum += cpus_part(&rig, framework);
    }
    return sum / seconds / 4;
}

static void one_busy_framework_is_not_held_up_by_200_that_decline(void **unused) {
    (void)unused;
    begin(20, machine);
    for (int i = 0; i < 200; i++)
        (void)ADD(.refuse_ms = 5 * SECOND);
    struct player *busy = ADD(.task = small, .run_ms = 3 * SECOND, .run_more_ms = 4 * SECOND, .refuse_ms = 5 * SECOND);
    players_run(&all, 10 * SECOND);
    assert_true(mean_part(busy->number, 20) > 0.9);
}

static void a_declining_framework_that_gets_work_is_offered_what_is_freed(void **unused) {
    (void)unused;
    begin(10, machine);
    struct player *late = ADD(.run_ms = 5 * SECOND, .refuse_ms = 5 * SECOND);
    (void)ADD(.task = small, .run_ms = 3 * SECOND, .run_more_ms = 4 * SECOND, .refuse_ms = 5 * SECOND);
    players_run(&all, 20 * SECOND);
    assert_int_equal(pool_figures(rig.pool).declining, 1);
    late->task = small; /* and no REVIVE */
    players_run(&all, 15 * SECOND);
    assert_true(mean_part(late->number, 10) > 0.45);
}

static void one_framework_in_a_role_gets_as_much_as_nine_in_another(void **unused) {
    (void)unused;
    begin(10, machine);
    for (int i = 0; i < 9; i++)
        (void)ADD(.role = "many", .task = small, .run_ms = 3 * SECOND, .run_more_ms = 4 * SECOND);
    struct player *one = ADD(.role = "one", .task = small, .run_ms = 3 * SECOND, .run_more_ms = 4 * SECOND);
    players_run(&all, 15 * SECOND);
    double part = mean_part(one->number, 20);
    assert_true(part > 0.45 && part < 0.55);
}

static void two_hundred_active_frameworks_get_their_share_from_the_start(void **unused) {
    struct player *players[200];
    double sums[200] = {0};
    (void)unused;
    begin(50, machine);
    for (int i = 0; i < 200; i++)
        players[i] = ADD(.task = small, .run_ms = 10 * SECOND, .run_more_ms = 20 * SECOND, .refuse_ms = 5 * SECOND);
    players_run(&all, SECOND);
    for (int i = 0; i < 200; i++)
        assert_in_range(players[i]->running, 3, 5);
    for (int second = 0; second < 60; second++) {
        players_run(&all, SECOND);
        for (int i = 0; i < 200; i++)
            sums[i] += players[i]->running / 4.0 / 60;
    }
    for (int i = 0; i < 200; i++)
        assert_true(sums[i] > 0.9 && sums[i] < 1.1);
}

static void a_declined_cut_offer_comes_again_whole(void **unused) {
    (void)unused;
    begin(1, machine);
    struct player *large = ADD(.task = {.cpus = 12, .mem = 128});
    for (int i = 0; i < 3; i++)
        (void)ADD(.refuse_ms = 5 * SECOND);
    rig_tick(&rig);
    assert_int_equal(resources_amount(&offer_held(&rig, large->number)->resources, "cpus"), 4000);
    players_run(&all, SECOND);
    assert_int_equal(large->running, 1);
}

/* ---- machine reservations ---- */

static uint64_t large_starts_after(void) {
    struct resources least = resources_of("cpus:16");
    begin(10, machine);
    (void)ADD(.task = small, .run_ms = 15 * SECOND, .run_more_ms = 5 * SECOND);
    players_run(&all, 40 * SECOND);
    struct player *large = ADD(.task = {.cpus = 16, .mem = 128}, .tasks_max = 1, .refuse_ms = 5 * SECOND);
    uint64_t begun_ms = rig.now_ms;
    pool_min_offer(rig.pool, large->number, 0, &least, true);
    while (!large->running && rig.now_ms < begun_ms + 120 * SECOND) {
        players_run(&all, SECOND);
        assert_in_range(pool_figures(rig.pool).reserved_machines, 0, 1);
    }
    resources_done(&least);
    return rig.now_ms - begun_ms;
}

static void a_framework_that_requests_a_whole_machine_gets_it_among_small_tasks(void **unused) {
    (void)unused;
    assert_in_range(large_starts_after(), POOL_STARVING_MS, 32 * SECOND);
    assert_int_equal(pool_figures(rig.pool).reserved_machines, 0);
}

static bool a_task_fits(uint32_t framework, const struct resources *free_now) {
    const struct player *p = slab_get(&all.by_number, framework);
    return (double)resources_amount(free_now, "cpus") >= p->task.cpus * 1000;
}

static void a_young_hold_gives_way_to_a_framework_that_has_nothing(void **unused) {
    struct resources half = resources_of("cpus:8"), whole = resources_of("cpus:16");
    (void)unused;
    begin(10, machine);
    rig.wants = a_task_fits;
    (void)ADD(.task = small, .run_ms = 15 * SECOND, .run_more_ms = 5 * SECOND);
    players_run(&all, 40 * SECOND);
    struct player *first = ADD(.task = {.cpus = 8, .mem = 128}, .tasks_max = 1, .refuse_ms = 5 * SECOND);
    pool_min_offer(rig.pool, first->number, 0, &half, false);
    for (unsigned i = 0; i < 60 && !first->running; i++)
        players_run(&all, SECOND);
    assert_int_equal(first->running, 1);
    players_run(&all, 2 * SECOND);
    /* The first wants no more, but the pool learns that only when it has reserved another machine for it. */
    struct player *second = ADD(.task = {.cpus = 16, .mem = 128}, .tasks_max = 1, .refuse_ms = 5 * SECOND);
    pool_min_offer(rig.pool, second->number, 0, &whole, false);
    players_run(&all, 31 * SECOND);
    assert_int_equal(second->running, 1);
    assert_in_range(pool_figures(rig.pool).reserved_machines, 0, 1);
    resources_done(&half);
    resources_done(&whole);
}

static void a_hold_beside_tasks_that_never_end_lapses(void **unused) {
    struct resources least = resources_of("cpus:16");
    (void)unused;
    begin(1, machine);
    (void)ADD(.task = small, .tasks_max = 1, .refuse_ms = 5 * SECOND);
    players_run(&all, SECOND);
    struct player *busy = ADD(.task = small, .run_ms = 5 * SECOND, .refuse_ms = 5 * SECOND);
    struct player *large = ADD(.task = {.cpus = 16, .mem = 128}, .refuse_ms = 5 * SECOND);
    pool_min_offer(rig.pool, large->number, 0, &least, true);
    players_run(&all, 60 * SECOND);
    /* It cannot know that the task never ends, but it gives up, and the others go on. */
    uint64_t before = busy->launched;
    players_run(&all, 120 * SECOND);
    assert_true(busy->launched > before && large->launched == 0);
    resources_done(&least);
}

#define TEST(name) cmocka_unit_test_teardown(name, end)

int main(void) {
    const struct CMUnitTest tests[] = {
        TEST(an_agent_goes_whole_to_the_framework_with_the_smallest_share),
        TEST(the_dominant_resource_decides_not_the_sum),
        TEST(any_scalar_can_be_the_dominant_one),
        TEST(roles_come_before_frameworks_at_each_level),
        TEST(each_offer_moves_its_framework_back_and_equal_shares_take_turns),
        TEST(scraps_are_passed_over),
        TEST(an_agent_with_gpus_is_kept_for_frameworks_that_want_them),
        TEST(a_filter_or_a_suppress_hides_one_role_and_offers_follow_a_role_that_moves),
        TEST(the_example_of_the_paper_ends_as_in_the_paper),
        TEST(different_dominant_resources_converge_to_equal_shares),
        TEST(one_busy_framework_is_not_held_up_by_200_that_decline),
        TEST(a_declining_framework_that_gets_work_is_offered_what_is_freed),
        TEST(one_framework_in_a_role_gets_as_much_as_nine_in_another),
        TEST(two_hundred_active_frameworks_get_their_share_from_the_start),
        TEST(a_declined_cut_offer_comes_again_whole),
        TEST(a_framework_that_requests_a_whole_machine_gets_it_among_small_tasks),
        TEST(a_young_hold_gives_way_to_a_framework_that_has_nothing),
        TEST(a_hold_beside_tasks_that_never_end_lapses),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

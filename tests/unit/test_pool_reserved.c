/* SPDX-License-Identifier: Apache-2.0
 * Who is offered what is reserved, and how that goes with limits, guarantees and maintenance. The oracle judges each
 * offer besides. */
#include "../lib/cmocka_all.h"

#include <stdio.h>

#include "pool_players.h"
#include "wire/resources_reserved.h"
#include "wire/resources_use.h"

#define SECOND   UINT64_C(1000)
#define HOUR     (3600 * SECOND)
#define ADD(...) players_add(&all, (struct player){__VA_ARGS__})
#define TEAMS    12

static const struct make_amount small = {.cpus = 1, .mem = 128};
static struct rig rig;
static struct players all;

static int begin(void **unused) {
    (void)unused;
    rig_open(&rig, 1, (struct make_amount){.cpus = 16, .mem = 16000, .disk = 100});
    players_open(&all, &rig, 1);
    return 0;
}

static int end(void **unused) {
    (void)unused;
    players_close(&all);
    rig_close(&rig);
    return 0;
}

static int begin_with_a_machine_for_each_team(void **unused) {
    (void)unused;
    rig_open(&rig, TEAMS, (struct make_amount){.cpus = 16, .mem = 16000, .disk = 100});
    players_open(&all, &rig, 1);
    return 0;
}

static enum outcome_code reserve_on(uint32_t agent, const char *role, const char *amounts) {
    Conclave__Log__Reservation reservation = CONCLAVE__LOG__RESERVATION__INIT;
    struct resources plain, made = {0};
    reservation.role = (char *)role;
    assert_int_equal(resources_parse_reserved(amounts, &plain, NULL), 0);
    assert_int_equal(resources_push_reservation(&plain, &reservation, &made, NULL), 0);
    Conclave__Log__Resources *from = resources_to_log(&plain, NULL), *to = resources_to_log(&made, NULL);
    enum outcome_code code = RIG_DO(&rig, agent_operate, .agent_id = state_agent(rig.w.state, agent)->id,
                                    .type = CONVERSION_RESERVE, .from = from, .to = to);
    conclave__log__resources__free_unpacked(from, NULL);
    conclave__log__resources__free_unpacked(to, NULL);
    resources_done(&plain);
    resources_done(&made);
    return code;
}

static enum outcome_code reserve(const char *role, const char *amounts) {
    return reserve_on(1, role, amounts);
}

static void quota(const char *role, const char *guarantee, const char *limit) {
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)role;
    terms.guarantee = (char *)guarantee;
    terms.limit = (char *)limit;
    assert_int_equal(RIG_DO(&rig, role_set, .n_roles = 1, .roles = &list), OUTCOME_OK);
}

static void assert_offered(const struct player *p, const char *amounts) {
    const struct offer *offer = offer_held(&rig, p->number);
    struct resources wanted;
    assert_non_null(offer);
    assert_int_equal(resources_parse_reserved(amounts, &wanted, NULL), 0);
    assert_true(resources_equal(&offer->resources, &wanted));
    resources_done(&wanted);
}

static void refusals_hold_for_any_number_of_roles_with_reservations_on_one_machine(void **unused) {
    (void)unused;
    char roles[TEAMS][8];
    const struct player *players[TEAMS];
    for (unsigned i = 0; i < TEAMS; i++) {
        (void)snprintf(roles[i], sizeof roles[i], "d%u/t%u", i % 3, i);
        assert_int_equal(reserve(roles[i], "cpus:1"), OUTCOME_OK);
    }
    ADD(.role = "filler", .task = small);
    players_run(&all, SECOND);
    for (unsigned i = 0; i < TEAMS; i++)
        players[i] = ADD(.role = roles[i], .refuse_ms = HOUR);
    players_run(&all, 3 * SECOND);
    for (unsigned i = 0; i < TEAMS; i++)
        assert_in_range(players[i]->offers, 1, 2); /* with and without the memory that the one before it held */
}

static void frameworks_that_come_together_each_get_the_machine_of_their_reservation(void **unused) {
    (void)unused;
    char roles[TEAMS][8];
    const struct player *players[TEAMS];
    for (unsigned i = 0; i < TEAMS; i++) {
        (void)snprintf(roles[i], sizeof roles[i], "t%u", i);
        assert_int_equal(reserve_on(1 + i * 5 % TEAMS, roles[i], "cpus:1;mem:128"), OUTCOME_OK);
    }
    players_run(&all, SECOND);
    for (unsigned i = 0; i < TEAMS; i++)
        players[i] = ADD(.role = roles[i], .mute = true);
    players_run(&all, SECOND);
    for (unsigned i = 0; i < TEAMS; i++) {
        const struct offer *offer = offer_held(&rig, players[i]->number);
        assert_int_equal(offer->agent, 1 + i * 5 % TEAMS);
        assert_int_equal(resources_amount(&offer->resources, "cpus"), 16000);
    }
}

static void bare_disk_comes_only_with_an_offer_that_has_room_for_a_task(void **unused) {
    (void)unused;
    assert_int_equal(reserve("a", "disk:100"), OUTCOME_OK);
    struct player *filler = ADD(.role = "filler", .task = small, .run_ms = 2 * SECOND, .refuse_ms = HOUR);
    players_run(&all, SECOND);
    const struct player *p = ADD(.role = "a", .mute = true);
    players_run(&all, 500);
    assert_int_equal(p->offers, 0);
    filler->task.cpus = 0;
    players_run(&all, 2 * SECOND);
    assert_true(resources_have_reserved(&offer_held(&rig, p->number)->resources));
}

static void a_role_at_its_limit_reserves_no_more_and_is_offered_what_it_has(void **unused) {
    (void)unused;
    quota("a", NULL, "cpus:4;mem:1000;disk:0");
    assert_int_equal(reserve("a/b", "cpus:4;mem:1000"), OUTCOME_OK);
    assert_int_equal(reserve("a/c", "cpus:1"), OUTCOME_REFUSED);
    const struct player *sibling = ADD(.role = "a/c", .mute = true), *owner = ADD(.role = "a/b/c", .mute = true);
    players_run(&all, SECOND);
    assert_int_equal(sibling->offers, 0);
    const struct resources *offered = &offer_held(&rig, owner->number)->resources;
    assert_true(resources_amount(offered, "cpus") == 4000 && resources_unreserved(offered, "cpus") == 0);
}

static void a_reservation_is_a_part_of_the_guarantee(void **unused) {
    (void)unused;
    quota("a", "cpus:6", NULL);
    assert_int_equal(reserve("a", "cpus:4"), OUTCOME_OK);
    const struct player *other = ADD(.role = "b", .mute = true);
    players_run(&all, SECOND);
    assert_offered(other, "cpus:10;disk:100;mem:16000");
}

static void a_machine_that_is_down_keeps_its_reservations_for_when_it_is_up(void **unused) {
    (void)unused;
    Conclave__Log__MachineName name = CONCLAVE__LOG__MACHINE_NAME__INIT, *names = &name;
    Conclave__Log__MaintenanceWindow window = CONCLAVE__LOG__MAINTENANCE_WINDOW__INIT, *windows = &window;
    name.hostname = state_agent(rig.w.state, 1)->hostname;
    window.machines = &names;
    window.n_machines = 1;
    quota("a", NULL, "cpus:4");
    assert_int_equal(reserve("a", "cpus:4"), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, maintenance_schedule, .n_windows = 1, .windows = &windows), OUTCOME_OK);
    assert_int_equal(RIG_DO(&rig, maintenance_down, .n_machines = 1, .machines = &names), OUTCOME_OK);
    const struct player *p = ADD(.role = "a", .mute = true);
    players_run(&all, SECOND);
    assert_int_equal(p->offers, 0);
    assert_int_equal(RIG_DO(&rig, maintenance_up, .n_machines = 1, .machines = &names), OUTCOME_OK);
    players_run(&all, SECOND);
    const struct resources *offered = &offer_held(&rig, p->number)->resources;
    assert_true(resources_amount(offered, "cpus") == 4000 && resources_unreserved(offered, "cpus") == 0);
}

int main(void) {
#define TEST(name) cmocka_unit_test_setup_teardown(name, begin, end)
    const struct CMUnitTest tests[] = {
        TEST(refusals_hold_for_any_number_of_roles_with_reservations_on_one_machine),
        cmocka_unit_test_setup_teardown(frameworks_that_come_together_each_get_the_machine_of_their_reservation,
                                        begin_with_a_machine_for_each_team, end),
        TEST(bare_disk_comes_only_with_an_offer_that_has_room_for_a_task),
        TEST(a_role_at_its_limit_reserves_no_more_and_is_offered_what_it_has),
        TEST(a_reservation_is_a_part_of_the_guarantee),
        TEST(a_machine_that_is_down_keeps_its_reservations_for_when_it_is_up),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * The pure rules of a repair: which entries belong together, and when a master may be elected. */
#include "../lib/cmocka_all.h"

#include "consensus/replica/repair_verdict.h"

/* ---- chains ---- */

static const struct entry_runs first_five = {.items = {{1, 5, 1, 0}}, .n = 1};

static bool plan(const struct entry_runs *ours, uint64_t floor, const struct entry_runs *a, const struct entry_runs *b,
                 struct chain_step *ret) {
    const struct entry_runs *sources[] = {a, b};
    return chain_plan(&(struct chain_log){ours, floor}, sources, b ? 2 : 1, ret);
}

static void test_a_gap_is_filled_from_another_log(void **state) {
    static const struct entry_runs tail = {.items = {{8, 9, 1, 0}}, .n = 1}, middle = {.items = {{3, 7, 1, 0}}, .n = 1};
    struct chain_step step;
    (void)state;
    assert_false(plan(&first_five, 0, &tail, NULL, &step));
    assert_true(plan(&first_five, 0, &tail, &middle, &step));
    assert_int_equal(step.goal.index, 9);
    assert_int_equal(step.prev.index, 5);
    assert_int_equal(step.last, 7);
    assert_int_equal(step.source, 1);
}

static void test_adjacent_indexes_of_different_terms_need_a_witness(void **state) {
    static const struct entry_runs later = {.items = {{6, 7, 3, 0}}, .n = 1};
    static const struct entry_runs witness = {.items = {{6, 6, 3, 1}}, .n = 1};
    struct chain_step step;
    (void)state;
    assert_false(plan(&first_five, 0, &later, NULL, &step)); /* Entry 5 may have been replaced in term 2. */
    assert_true(plan(&first_five, 0, &later, &witness, &step));
    assert_int_equal(step.goal.index, 7);
}

static void test_a_hidden_truncation_is_repeated_but_never_below_the_floor(void **state) {
    static const struct entry_runs replacing = {.items = {{4, 4, 2, 1}}, .n = 1};
    struct chain_step step;
    (void)state;
    assert_true(plan(&first_five, 3, &replacing, NULL, &step));
    assert_int_equal(step.prev.index, 3);
    assert_int_equal(step.term, 2);
    assert_false(plan(&first_five, 4, &replacing, NULL, &step));
}

/* ---- verdicts ---- */

static struct repair_report reports[3];
static struct repair_member members[3];
static const struct log_place end = {10, 2};

/* Masters 1 and 2 have lost their logs in term 2. Master 3 is intact. */
static int majority_damage(void **state) {
    (void)state;
    for (size_t i = 0; i < 3; i++) {
        reports[i] = (struct repair_report){.term = 3, .non_voting = i < 2 ? 2 : 0, .lost = {end, 0}, .end = end};
        members[i] = (struct repair_member){i + 1, true, true, &reports[i]};
    }
    return 0;
}

static struct repair_verdict verdict(void) {
    return repair_judge(members, 3, end);
}

static void test_a_log_that_reaches_all_losses_is_complete(void **state) {
    (void)state;
    assert_int_equal(verdict().kind, REPAIR_COMPLETE);
    assert_int_equal(verdict().claim, 3);
    reports[1].non_voting = 0;
    assert_int_equal(verdict().kind, REPAIR_ELECTABLE);
}

static void test_every_voter_must_report_from_a_term_after_the_losses(void **state) {
    (void)state;
    reports[2].term = 2; /* It may still lead, and count what the others have lost. */
    assert_int_equal(verdict().kind, REPAIR_PENDING);
    members[2].report = NULL;
    assert_int_equal(verdict().kind, REPAIR_SILENT);
    assert_int_equal(verdict().member, 3);
}

static void test_a_better_log_wins_even_after_a_loss_is_accepted(void **state) {
    (void)state;
    reports[0].accepts_loss = true;
    reports[2].end.index++;
    assert_int_equal(verdict().kind, REPAIR_PENDING);
}

static void test_a_loss_beyond_every_log_needs_an_operator(void **state) {
    (void)state;
    reports[1].lost.end.index = 12;
    assert_int_equal(verdict().kind, REPAIR_MISSING);
    assert_int_equal(verdict().extent.end.index, 12);
    reports[1].lost = (struct log_extent){0};
    assert_int_equal(verdict().kind, REPAIR_COMPLETE);
    reports[0].lost = (struct log_extent){0};
    assert_int_equal(verdict().kind, REPAIR_MISSING);
    reports[0].accepts_loss = true;
    assert_int_equal(verdict().kind, REPAIR_COMPLETE);
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(test_a_gap_is_filled_from_another_log),
        cmocka_unit_test(test_adjacent_indexes_of_different_terms_need_a_witness),
        cmocka_unit_test(test_a_hidden_truncation_is_repeated_but_never_below_the_floor),
        cmocka_unit_test_setup(test_a_log_that_reaches_all_losses_is_complete, majority_damage),
        cmocka_unit_test_setup(test_every_voter_must_report_from_a_term_after_the_losses, majority_damage),
        cmocka_unit_test_setup(test_a_better_log_wins_even_after_a_loss_is_accepted, majority_damage),
        cmocka_unit_test_setup(test_a_loss_beyond_every_log_needs_an_operator, majority_damage),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

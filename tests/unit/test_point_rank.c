/* SPDX-License-Identifier: Apache-2.0
 * Which restore points yield their disk space, for every combination of facts. */
#include "../lib/cmocka_all.h"

#include "agent/volumes/point_rank.h"

#define COMBINATIONS (4u << 6)

static struct point_facts facts_of(unsigned bits) {
    const unsigned cause = bits >> 6;
    const bool is_scheduled = cause == 1;
    return (struct point_facts){.is_scheduled = is_scheduled,
                                .is_manual = cause == 2,
                                .is_deployment = cause == 3,
                                .is_spare = is_scheduled && (bits & 1),
                                .awaits_upload = is_scheduled && (bits & 2),
                                .has_successor = cause != 0 && (bits & 4),
                                .is_young = bits & 8,
                                .is_of_role = bits & 16,
                                .is_being_captured = bits & 32};
}

static void only_a_task_displaces_a_manual_snapshot_or_the_data_of_another_role(void **state) {
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        const struct point_facts point = facts_of(bits);
        for (enum disk_purpose purpose = DISK_FOR_OTHER; purpose < DISK_FOR_TASK; purpose++)
            if (point.is_manual || !point.is_of_role) assert_true(point_yields_to(&point, purpose) == point.is_spare);
    }
}

static void a_restore_or_a_snapshot_never_displaces_a_young_only_copy(void **state) {
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        const struct point_facts point = facts_of(bits);
        if (point_rank(&point) < RANK_ONLY_COPY) continue;
        assert_false(point_yields_to(&point, DISK_FOR_SNAPSHOT));
        assert_false(point.is_young && point_yields_to(&point, DISK_FOR_RESTORE));
    }
}

static void a_role_makes_space_with_its_own_points(void **state) {
    const struct point_facts old_trash = {.is_of_role = true}, new_trash = {.is_of_role = true, .is_young = true};
    struct point_facts superseded = {.is_of_role = true, .is_young = true, .is_scheduled = true, .has_successor = true};
    (void)state;
    assert_true(point_yields_to(&old_trash, DISK_FOR_RESTORE));
    assert_true(point_yields_to(&new_trash, DISK_FOR_NEW_DATA));
    assert_true(point_yields_to(&new_trash, DISK_FOR_TASK));
    assert_false(point_yields_to(&(struct point_facts){.is_young = true}, DISK_FOR_TASK));
    assert_false(point_yields_to(&superseded, DISK_FOR_SNAPSHOT));
    superseded.is_being_captured = true;
    assert_true(point_yields_to(&superseded, DISK_FOR_SNAPSHOT));
}

static void a_duplicate_yields_to_everything_but_another_mirror(void **state) {
    const struct point_facts duplicate = {.is_duplicate = true, .is_manual = true, .is_young = true};
    (void)state;
    for (enum disk_purpose purpose = DISK_FOR_OTHER; purpose <= DISK_FOR_TASK; purpose++)
        assert_true(point_yields_to(&duplicate, purpose) == (purpose != DISK_FOR_OTHER));
}

static void the_role_that_causes_a_shortage_loses_its_only_copies_first(void **state) {
    const struct point_facts own_trash = {.is_of_role = true, .is_young = true}, other_manual = {.is_manual = true};
    const struct point_facts other_superseded = {.is_scheduled = true, .has_successor = true};
    (void)state;
    assert_true(point_eviction_order(&other_superseded) < point_eviction_order(&own_trash));
    assert_true(point_eviction_order(&own_trash) < point_eviction_order(&other_manual));
}

static void a_mirrored_point_goes_before_the_only_copies_of_its_role_but_yields_to_nothing_more(void **state) {
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        const struct point_facts only = facts_of(bits);
        struct point_facts mirrored = only;
        mirrored.is_mirrored = true;
        const struct point_facts new_trash = {.is_mirrored = true, .is_young = true, .is_of_role = only.is_of_role};
        assert_true((point_eviction_order(&new_trash) < point_eviction_order(&only)) ==
                    (point_rank(&only) >= RANK_ONLY_COPY));
        for (enum disk_purpose purpose = DISK_FOR_OTHER; purpose <= DISK_FOR_TASK; purpose++)
            assert_true(point_yields_to(&mirrored, purpose) == point_yields_to(&only, purpose));
    }
}

static void only_a_scheduled_snapshot_yields_to_the_next_scheduled_one(void **state) {
    (void)state;
    for (unsigned bits = 0; bits < COMBINATIONS; bits++) {
        const struct point_facts before = facts_of(bits);
        struct point_facts point = before;
        point.is_being_replaced = true;
        for (enum disk_purpose purpose = DISK_FOR_OTHER; purpose <= DISK_FOR_TASK; purpose++) {
            const bool is_replaced = purpose == DISK_FOR_SNAPSHOT && point.is_scheduled && point.is_of_role;
            assert_true(point_yields_to(&point, purpose) == (is_replaced || point_yields_to(&before, purpose)));
        }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(only_a_task_displaces_a_manual_snapshot_or_the_data_of_another_role),
        cmocka_unit_test(a_restore_or_a_snapshot_never_displaces_a_young_only_copy),
        cmocka_unit_test(only_a_scheduled_snapshot_yields_to_the_next_scheduled_one),
        cmocka_unit_test(a_role_makes_space_with_its_own_points),
        cmocka_unit_test(a_duplicate_yields_to_everything_but_another_mirror),
        cmocka_unit_test(a_mirrored_point_goes_before_the_only_copies_of_its_role_but_yields_to_nothing_more),
        cmocka_unit_test(the_role_that_causes_a_shortage_loses_its_only_copies_first),
    };
    return cmocka_run_group_tests(tests, NULL, NULL);
}

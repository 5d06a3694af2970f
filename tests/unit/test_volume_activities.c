/* SPDX-License-Identifier: Apache-2.0
 * The table of operations against activities equals the predicates of the released feature levels, for every volume
 * record that the invariants allow. Those predicates are written out here, and must not change. */
#include "../lib/cmocka_all.h"

#include "scheduler/state/volumes/activities.h"
#include "scheduler/state/volumes/replicas.h"

static bool is_unsettled(const struct volume *v) {
    return volume_replicated(v) && (v->stage != STAGE_READY || v->unconfirmed || v->waits);
}

static bool blocks_restore(const struct volume *v) {
    return v->restore_job || v->phase == VOLUME_MOVING || is_unsettled(v) || v->found == FOUND(ARRIVED);
}

static bool delays_schedule(const struct volume *v) {
    return v->phase == VOLUME_MOVING || v->found == FOUND(ARRIVED) || v->restore_job ||
           (volume_replicated(v) && (v->stage != STAGE_READY || v->unconfirmed));
}

static bool released_blocks(const struct volume *v, enum volume_operation operation) {
    const bool is_moving = v->phase == VOLUME_MOVING;
    const bool ends_job = v->stage == STAGE_FILLING || v->stage == STAGE_EMPTYING || v->unconfirmed;
    switch (operation) {
    case VOLUME_TO_START:
        return v->held || is_moving || v->unconfirmed;
    case VOLUME_TO_CONVERT:
        return is_moving || v->unconfirmed;
    case VOLUME_TO_FAIL_OVER:
        return volume_replicated(v) && (v->stage != STAGE_READY || v->unconfirmed);
    case VOLUME_TO_MOVE:
        return is_moving || v->restore_job || v->held || is_unsettled(v);
    case VOLUME_TO_SNAPSHOT:
    case VOLUME_TO_SCHEDULE:
        return blocks_restore(v) || v->incomplete;
    case VOLUME_TO_RUNNING_SNAPSHOT:
        return ends_job || v->held;
    case VOLUME_TO_RESTORE:
        return blocks_restore(v);
    case VOLUME_TO_RUNNING_RESTORE:
        return ends_job;
    case VOLUME_TO_RECOVER:
    case VOLUME_TO_REMOVE:
        return is_moving || v->restore_job;
    case VOLUME_TO_ADOPT:
        return is_moving || v->restore_job || v->held;
    case VOLUME_OPERATION_COUNT:
        break;
    }
    fail();
    return false;
}

static void volume_compare(const struct volume *v) {
    for (enum volume_operation operation = 0; operation < VOLUME_OPERATION_COUNT; operation++)
        if ((volume_blockers(v, operation) != 0) != released_blocks(v, operation))
            fail_msg("operation %d differs for the activities %#x", operation, volume_activities(v));
    assert_true((volume_awaited(v, VOLUME_TO_SCHEDULE) != 0) == delays_schedule(v));
}

static void the_table_equals_the_released_predicates(void **unused) {
    const ProtobufCEnumDescriptor *conditions = &conclave__log__volume_found__condition__descriptor;
    (void)unused;
    for (unsigned bits = 0; bits < 1u << 7; bits++) {
        struct volume v = {.restore_job = bits & 1,
                           .held = bits & 2,
                           .incomplete = bits & 4,
                           .unconfirmed = bits & 8,
                           .waits = bits & 16,
                           .stage = bits >> 5};
        if (!volume_replicated(&v) && (v.unconfirmed || v.waits)) continue; /* volume_invariants.c */
        for (v.phase = VOLUME_KEPT; v.phase <= VOLUME_REMOVING; v.phase++)
            for (unsigned i = 0; i <= conditions->n_values; i++) {
                v.found = i < conditions->n_values ? (uint32_t)conditions->values[i].value : 0;
                volume_compare(&v);
            }
    }
}

int main(void) {
    const struct CMUnitTest tests[] = {cmocka_unit_test(the_table_equals_the_released_predicates)};
    return cmocka_run_group_tests(tests, NULL, NULL);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/activities.h"

#include "scheduler/state/volumes/replicas.h"

enum verdict { ALLOW, WAIT, REJECT, ABORT };

#define ROW(name, heading, ...) [VOLUME_TO_##name] = {__VA_ARGS__},
static const enum verdict verdicts[VOLUME_OPERATION_COUNT][ACTIVITY_COUNT] = {VOLUME_OPERATIONS(ROW)};

unsigned volume_activities(const struct volume *v) {
    unsigned all = 0;
    if (v->phase == VOLUME_MOVING) all |= ACTIVITY(MOVING);
    if (v->found == FOUND(ARRIVED)) all |= ACTIVITY(ARRIVED);
    if (v->restore_job) all |= ACTIVITY(RESTORING);
    if (v->held) all |= ACTIVITY(HELD);
    if (v->incomplete) all |= ACTIVITY(INCOMPLETE);
    if (v->stage == STAGE_FILLING || v->stage == STAGE_EMPTYING) all |= ACTIVITY(CONVERTING);
    if (v->unconfirmed) all |= ACTIVITY(UNCONFIRMED);
    if (v->waits) all |= ACTIVITY(WAITING);
    return all;
}

static unsigned activities_with(const struct volume *volume, enum volume_operation operation, enum verdict verdict) {
    unsigned found = 0;
    for (unsigned rest = volume_activities(volume); rest; rest &= rest - 1) {
        const int index = __builtin_ctz(rest);
        if (verdicts[operation][index] == verdict) found |= 1u << index;
    }
    return found;
}

unsigned volume_blockers(const struct volume *volume, enum volume_operation operation) {
    return volume_activities(volume) & ~activities_with(volume, operation, ALLOW);
}

unsigned volume_awaited(const struct volume *volume, enum volume_operation operation) {
    return activities_with(volume, operation, WAIT);
}

/* SPDX-License-Identifier: Apache-2.0
 * Starts the restore job that replaces the volumes of a lost machine. recovery_end.h describes how it ends. */
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/points/lost_volumes.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/volumes/volume_change.h"

/* The machine can then take the new volume or its secondary. Its replica goes to the trash if it is consistent. */
static void secondary_drop(struct apply *a, const struct volume *lost) {
    volume_tell(a, lost);
    struct volume *v = volume_change(a->state, lost);
    memset(v->secondary, 0, sizeof v->secondary);
    v->secondary_current = v->syncing = false;
}

/* The claims move in the command that creates the held volume, so no service can start on an empty one. The old record
 * is kept, so that a returning machine's data is listed as set aside, and is neither mounted nor deleted. */
enum outcome_code apply_volume_recover(struct apply *a, const Conclave__Log__VolumeRecover *c) {
    struct data_plan plan;
    if (!c->job) return apply_refuse(a, "The job ID must not be 0");
    if (state_volume_job_by_id(a->state, c->job)) return OUTCOME_NO_CHANGE;
    if (!data_plan_of_recovery(a->state, c, &plan)) return data_obstacle_refuse(a, &plan.obstacle);
    const struct volume *first = state_volume(a->state, c->volumes[0]);
    struct volume_job *job = volume_job_add(a, c->job, first->role, POINT_CAUSE(RESTORE), VOLUME_JOB_PREPARING);
    job->evicts = c->evict;
    restore_items_add(a, job, &plan);
    for (uint32_t i = 0; i < job->item_count; i++) {
        struct volume_job_item *item = volume_job_item_change(a->state, job, i);
        const struct volume *lost = state_volume(a->state, c->volumes[i]);
        if (!*job->stack) text_set(&job->stack, volume_stack_name(lost));
        item->recovers = lost->number;
        claims_transfer(a->state, lost, state_volume(a->state, item->volume));
        volume_retire(a, lost, VOLUME_ASIDE);
        if (volume_side_is_unusable(lost, CHOICE_SECONDARY)) secondary_drop(a, lost);
        volume_recovered_set(a->state, volume_change(a->state, lost), true);
    }
    return OUTCOME_OK;
}

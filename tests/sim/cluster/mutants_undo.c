/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of restore points (undo.h). The linker puts these functions in front of the real ones. */
#include "../../mutants/mutant.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/planner/volume_job_plan.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/volumes/volume_change.h"

__typeof__(volume_job_plan) __real_volume_job_plan, __wrap_volume_job_plan;
__typeof__(volume_job_tell) __real_volume_job_tell, __wrap_volume_job_tell;
__typeof__(removal_origin_keep) __real_removal_origin_keep, __wrap_removal_origin_keep;
__typeof__(point_expiry_ms) __real_point_expiry_ms, __wrap_point_expiry_ms;
__typeof__(rollback_trash_add) __real_rollback_trash_add, __wrap_rollback_trash_add;
__typeof__(rollback_continue) __real_rollback_continue, __wrap_rollback_continue;

bool __wrap_volume_job_plan(const struct volume_job_scene *scene, const struct volume_job *job,
                            struct volume_job_timer *timer, struct volume_job_plan *ret) {
    bool planned = __real_volume_job_plan(scene, job, timer, ret);
    if (!MUTANT(RESTORE_EARLY) || !job->committed) return planned;
    ret->step.what = VOLUME_JOB_STEP(ADVANCE);
    ret->step.epochs = ret->epochs;
    ret->step.n_epochs = job->item_count;
    return true;
}

void __wrap_volume_job_tell(struct apply *a, const struct volume_job *job) {
    for (uint32_t i = 0; MUTANT(RESTORE_UNHELD) && job->committed && i < job->item_count; i++)
        volume_change(a->state, state_volume(a->state, volume_job_item(a->state, job, i)->volume))->held = false;
    __real_volume_job_tell(a, job);
}

void __wrap_removal_origin_keep(struct apply *a, const struct volume *volume, bool purge) {
    __real_removal_origin_keep(a, volume, purge || MUTANT(TRASH_BYPASSED));
}

uint64_t __wrap_point_expiry_ms(const struct state *state, const struct point *point) {
    return MUTANT(EXPIRY_EARLY) ? 0 : __real_point_expiry_ms(state, point);
}

void __wrap_rollback_trash_add(const struct state *state, const struct version *version, uint32_t count, bool force,
                               struct data_plan *plan) {
    __real_rollback_trash_add(state, version, count, force, plan);
    if (MUTANT(TRASH_UNAWAITED)) plan->waits = false;
}

enum outcome_code __wrap_rollback_continue(struct apply *a, struct volume_job *job, bool commit) {
    return __real_rollback_continue(a, job, commit && !MUTANT(RELEASE_KEPT));
}

/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of backups (offsite.h). The linker puts these functions in front of the real ones. */
#include "../../../mutants/mutant.h"
#include "agent/backups/job.h"
#include "scheduler/agents/backup_frames.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/points/recovery_end.h"
#include "scheduler/planner/backup_manifest.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/points/lost_volumes.h"
#include "scheduler/state/volumes/volume_change.h"

__typeof__(backup_job_lease) __real_backup_job_lease, __wrap_backup_job_lease;
__typeof__(agents_send_backup_orders) __real_agents_send_backup_orders, __wrap_agents_send_backup_orders;
__typeof__(volume_manifest_backup) __real_volume_manifest_backup, __wrap_volume_manifest_backup;
__typeof__(volume_backup_progress) __real_volume_backup_progress, __wrap_volume_backup_progress;
__typeof__(lost_volume_backup) __real_lost_volume_backup, __wrap_lost_volume_backup;
__typeof__(data_plan_of_recovery) __real_data_plan_of_recovery, __wrap_data_plan_of_recovery;
__typeof__(recovery_end) __real_recovery_end, __wrap_recovery_end;

void __wrap_backup_job_lease(struct backup_job *job, uint64_t until_ms) {
    __real_backup_job_lease(job, MUTANT(RESTIC_UNLEASED) ? UINT64_MAX : until_ms);
}

void __wrap_agents_send_backup_orders(struct agents *a, uint32_t agent, Conclave__BackupLink__Orders orders) {
    for (size_t i = 0; i < orders.n_orders; i++) {
        if (MUTANT(UNLOCK_SKIPPED)) orders.orders[i]->unlock = false;
        if (MUTANT(PRUNE_TOO_MUCH) && orders.orders[i]->n_keep > 0) orders.orders[i]->n_keep--;
    }
    __real_agents_send_backup_orders(a, agent, orders);
}

const struct point *__wrap_volume_manifest_backup(const struct state *state, const struct volume *volume) {
    const struct agent *agent = volume_agent(state, volume);
    if (MUTANT(ABSENT_OMITTED) && (agent == NULL || agent->status != AGENT_ACTIVE)) return NULL;
    return __real_volume_manifest_backup(state, volume);
}

enum backup_progress __wrap_volume_backup_progress(const struct state *state, const struct volume *volume,
                                                   char ret_error[BACKUP_ERROR_MAX + 1]) {
    const enum backup_progress progress = __real_volume_backup_progress(state, volume, ret_error);
    return MUTANT(FAILURE_UNREPORTED) && progress == BACKUP_RUN_FAILED ? BACKUP_RUN_DONE : progress;
}

const struct point *__wrap_lost_volume_backup(const struct state *state, const struct loss_preview *preview,
                                              const struct volume *volume, struct data_obstacle *ret) {
    if (MUTANT(LIVE_RECOVERED) && volume_backup(state, volume) != NULL) return volume_backup(state, volume);
    return __real_lost_volume_backup(state, preview, volume, ret);
}

bool __wrap_data_plan_of_recovery(const struct state *state, const Conclave__Log__VolumeRecover *c,
                                  struct data_plan *ret) {
    if (!MUTANT(LIVE_RECOVERED)) return __real_data_plan_of_recovery(state, c, ret);
    *ret = (struct data_plan){0};
    for (size_t i = 0; i < c->n_volumes; i++) {
        const struct data_item item = {.point = state_point(state, c->points[i]),
                                       .name = state_volume(state, c->volumes[i])->name,
                                       .home = state_agent(state, c->agent)};
        if (!data_plan_add(state, ret, item, &ret->obstacle)) return false;
    }
    return true;
}

void __wrap_recovery_end(struct apply *a, const struct volume_job *job, bool failed) {
    __real_recovery_end(a, job, failed);
    for (uint32_t i = 0; MUTANT(RETURN_DISCARDS) && !failed && i < job->item_count; i++) {
        const struct volume *lost = state_volume(a->state, volume_job_item(a->state, job, i)->recovers);
        if (lost != NULL) volume_phase_set(a->state, lost, VOLUME_REMOVING);
    }
}

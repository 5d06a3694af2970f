/* SPDX-License-Identifier: Apache-2.0
 * A recovery is the confirmed work of conclave backup restore --missing. The backup target stores the latest one, and
 * the leader runs it (scheduler/backups/recovery_work.h). Pure.
 *
 *   FORGETTING   the confirmed machines are forgotten, except those that have returned
 *   RESTORING    each lost volume gets one attempt
 *   FINISHING    the images are restored, and then backups resume if the target has nothing more to restore
 *   DONE */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_RECOVERY_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_RECOVERY_H

#include "scheduler/state/backups/backups.h"
#include "scheduler/state/points/volume_jobs.h"

#define RECOVERY_LEVEL         6
#define RECOVERY_MACHINES_MAX  2000
#define RECOVERY_MACHINE_BYTES 12
#define RECOVERY_NOTE_MAX      700
#define RECOVERY_NOTES_MAX     16384 /* bytes; later notes are dropped, but the plan still lists their volumes */

#define RECOVERY_PHASE(name) CONCLAVE__LOG__RECOVERY_STEP__PHASE__##name

struct recovery_machine {
    uint32_t agent; /* 0: it has returned */
    uint64_t generation;
};

/* Returns a number that grows whenever the log records that the agent is back. */
static inline uint64_t agent_generation(const struct agent *agent) {
    return agent->registered + agent->back_cluster_ms;
}

/* `target` may be NULL. */
static inline bool recovery_is_active(const struct backup_target *target) {
    return target && target->recovery && target->recovery_phase != RECOVERY_PHASE(DONE);
}

size_t recovery_machine_count(const struct backup_target *target);
struct recovery_machine recovery_machine(const struct backup_target *target, size_t index);
/* Whether the volume's machine was confirmed as lost, or had been given up before the recovery began. */
bool recovery_covers(const struct state *state, const struct backup_target *target, const struct volume *volume);
/* Walks the restores of lost volumes, from the job number `first` on. Begin with NULL. */
const struct volume_job *recovery_job_after(const struct state *state, uint64_t first, const struct volume_job *job);

#endif

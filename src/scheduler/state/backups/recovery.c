/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/recovery.h"

#include "base/buf.h"

size_t recovery_machine_count(const struct backup_target *target) {
    return target->recovery_machines.len / RECOVERY_MACHINE_BYTES;
}

struct recovery_machine recovery_machine(const struct backup_target *target, size_t index) {
    const uint8_t *at = target->recovery_machines.data + index * RECOVERY_MACHINE_BYTES;
    return (struct recovery_machine){load_u32(at), load_u64(at + sizeof(uint32_t))};
}

bool recovery_covers(const struct state *state, const struct backup_target *target, const struct volume *volume) {
    const struct agent *agent = volume_agent(state, volume);
    if (!agent) return true;
    if (!agent_given_up(agent)) return false;
    if (agent->since < target->recovery) return true;
    for (size_t i = 0; i < recovery_machine_count(target); i++) {
        const struct recovery_machine machine = recovery_machine(target, i);
        if (machine.agent == agent->number) return machine.generation == agent_generation(agent);
    }
    return false;
}

const struct volume_job *recovery_job_after(const struct state *state, uint64_t first, const struct volume_job *job) {
    while ((job = state_volume_job_next(state, job ? job->number : 0)))
        if (job->number >= first && job->item_count && volume_job_item(state, job, 0)->recovers) return job;
    return NULL;
}

/* SPDX-License-Identifier: Apache-2.0
 * Records a recovery and its progress (state/backups/recovery.h). Other commands do the work, with their own checks. */
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/backups/recovery.h"

/* A recovery adopts the restores that are already running. */
static uint64_t first_job_number(const struct state *state) {
    for (const struct volume_job *job = NULL; (job = recovery_job_after(state, 0, job));)
        if (volume_job_is_active(job)) return job->number;
    return state->volume_job_last + 1;
}

enum outcome_code apply_recovery_begin(struct apply *a, const Conclave__Log__RecoveryBegin *c) {
    uint8_t machines[RECOVERY_MACHINES_MAX * RECOVERY_MACHINE_BYTES];
    if (!state_backup_target(a->state)) return apply_refuse(a, "%s", backups_suspension(a->state));
    if (c->n_agents > RECOVERY_MACHINES_MAX || c->n_agents != c->n_generations)
        return apply_refuse(a, "The recovery's list of machines is malformed");
    for (size_t i = 0; i < c->n_agents; i++) {
        const struct agent *agent = state_agent(a->state, c->agents[i]);
        if (agent && agent_generation(agent) != c->generations[i])
            return apply_refuse(a, "%.64s has returned since the plan was read, so nothing was changed: try again",
                                agent->hostname);
        store_u32(machines + i * RECOVERY_MACHINE_BYTES, agent ? agent->number : 0);
        store_u64(machines + i * RECOVERY_MACHINE_BYTES + sizeof(uint32_t), c->generations[i]);
    }
    struct backup_target *target = backup_target_change(a->state);
    target->recovery = a->index;
    target->recovery_phase = RECOVERY_PHASE(FORGETTING);
    target->recovery_first_job = first_job_number(a->state);
    target->recovery_volume = 0;
    target->recovery_evicts = c->evict;
    bytes_set(&target->recovery_machines, c->n_agents ? machines : NULL, c->n_agents * RECOVERY_MACHINE_BYTES);
    text_set(&target->recovery_notes, "");
    return OUTCOME_OK;
}

static void machine_drop(struct backup_target *target, uint32_t agent) {
    for (size_t i = 0; i < recovery_machine_count(target); i++)
        if (recovery_machine(target, i).agent == agent)
            store_u32(target->recovery_machines.data + i * RECOVERY_MACHINE_BYTES, 0);
}

static void note_add(struct backup_target *target, const char *note) {
    char notes[RECOVERY_NOTES_MAX + 1];
    if (snprintf(notes, sizeof notes, "%s%s\n", target->recovery_notes, note) < (int)sizeof notes)
        text_set(&target->recovery_notes, notes);
}

enum outcome_code apply_recovery_step(struct apply *a, const Conclave__Log__RecoveryStep *c) {
    const struct backup_target *found = state_backup_target(a->state);
    const uint32_t phase = (uint32_t)c->phase;
    if (phase > RECOVERY_PHASE(DONE) || (c->note && strlen(c->note) > RECOVERY_NOTE_MAX))
        return apply_refuse(a, "The recovery step is malformed");
    if (!recovery_is_active(found) || found->recovery != c->recovery || phase < found->recovery_phase)
        return OUTCOME_NO_CHANGE;
    struct backup_target *target = backup_target_change(a->state);
    target->recovery_phase = phase;
    if (c->volume > target->recovery_volume) target->recovery_volume = c->volume;
    if (c->agent) machine_drop(target, c->agent);
    if (c->note) note_add(target, c->note);
    if (phase == RECOVERY_PHASE(DONE)) bytes_set(&target->recovery_machines, NULL, 0);
    return OUTCOME_OK;
}

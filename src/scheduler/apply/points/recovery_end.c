/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/points/recovery_end.h"

#include <string.h>

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/points/migrations.h"
#include "scheduler/state/points/point_origin.h"
#include "scheduler/state/services/stacks.h"

static void item_revert(struct apply *a, const struct volume_job_item *item) {
    const struct volume *lost = state_volume(a->state, item->recovers), *created = state_volume(a->state, item->volume);
    if (!lost || lost->phase != VOLUME_ASIDE) return;
    volume_phase_set(a->state, lost, VOLUME_KEPT);
    if (!volume_persistent(lost)) claims_transfer(a->state, created, lost);
    volume_tell(a, lost);
    /* The job drops a volume that its agent has not installed yet. */
    if (created->found && created->phase == VOLUME_KEPT && !created->claim_count)
        volume_phase_set(a->state, created, VOLUME_ASIDE);
}

/* A framework gets the restored directory by creating its volume on the new machine, so the old machine must not offer
 * that volume again. If that machine has already returned, its live data stays in use. */
static void persistent_release(struct apply *a, const struct volume_job_item *item) {
    const struct volume *lost = state_volume(a->state, item->recovers);
    if (!lost || !volume_persistent(lost) || lost->phase != VOLUME_ASIDE) return;
    const struct agent *agent = volume_agent(a->state, lost);
    if (agent && !agent_given_up(agent)) {
        item_revert(a, item);
        return;
    }
    resources_done(&volume_change(a->state, lost)->persistent);
    if (agent) agent_restock(a->state, agent_get(a->state, agent->number));
}

/* The new run waits for its dependencies again, because the database has only just been released. */
static void migration_repeat(struct apply *a, const struct service *service, uint64_t data_wall_ms) {
    if (!migration_is_undone(a->state, service, data_wall_ms)) return;
    struct version *version = version_change(a->state, service->version);
    version->succeeded = false;
    version->repeats = true;
    if (!service->open) version->cleared = false; /* A run that has started cannot wait. */
    if (!service->stopped && !service->open && !slot_growth_refusal(a->state)) job_run_now(a, service);
}

/* A job may restore the volumes of several stacks. Each stack is handled at its first item. */
static void migrations_repeat(struct apply *a, const struct volume_job *job, uint32_t index) {
    const char *name = volume_stack_name(state_volume(a->state, volume_job_item(a->state, job, index)->volume));
    const struct stack_record *stack = state_stack(a->state, job->role, name);
    uint64_t oldest_wall_ms = UINT64_MAX;
    if (!stack) return;
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, i);
        if (strcmp(volume_stack_name(state_volume(a->state, item->volume)), name) != 0) continue;
        if (i < index) return;
        if (item->wall_ms < oldest_wall_ms) oldest_wall_ms = item->wall_ms;
    }
    for (const struct service *s = NULL; (s = stack_service_after(a->state, stack, s));)
        migration_repeat(a, s, oldest_wall_ms);
}

void recovery_end(struct apply *a, const struct volume_job *job, bool failed) {
    if (job->item_count == 0 || !volume_job_item(a->state, job, 0)->recovers) return;
    for (uint32_t i = 0; i < job->item_count; i++) {
        if (failed) {
            item_revert(a, volume_job_item(a->state, job, i));
        } else {
            persistent_release(a, volume_job_item(a->state, job, i));
            migrations_repeat(a, job, i);
        }
    }
}

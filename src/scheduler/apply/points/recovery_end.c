/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/apply/points/recovery_end.h"

#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/volumes/apply_volumes.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/stacks.h"

static void item_revert(struct apply *a, const struct volume_job_item *item) {
    const struct volume *lost = state_volume(a->state, item->recovers), *created = state_volume(a->state, item->volume);
    if (!lost || lost->phase != VOLUME_ASIDE) return;
    volume_phase_set(a->state, lost, VOLUME_KEPT);
    claims_transfer(a->state, created, lost);
    volume_tell(a, lost);
    /* The job drops a volume that its agent has not installed yet. */
    if (created->found && created->phase == VOLUME_KEPT) volume_phase_set(a->state, created, VOLUME_ASIDE);
}

/* The new run waits for its dependencies again, because the database has only just been released. */
static void migration_repeat(struct apply *a, const struct service *service, uint64_t data_wall_ms) {
    const struct version *wanted = state_version(a->state, service->version);
    if (!service->job || !spec_is_awaited(wanted->parsed) || spec_is_off(wanted->parsed)) return;
    if (!wanted->succeeded || service->success_wall_ms < data_wall_ms) return;
    struct version *version = version_change(a->state, wanted->number);
    version->succeeded = false;
    version->cleared = false;
    if (!service->stopped && !service->open && !slot_growth_refusal(a->state)) job_run_now(a, service);
}

void recovery_end(struct apply *a, const struct volume_job *job, bool failed) {
    uint64_t oldest_wall_ms = UINT64_MAX;
    if (job->item_count == 0 || !volume_job_item(a->state, job, 0)->recovers) return;
    for (uint32_t i = 0; i < job->item_count; i++) {
        const struct volume_job_item *item = volume_job_item(a->state, job, i);
        if (failed) item_revert(a, item);
        if (item->wall_ms < oldest_wall_ms) oldest_wall_ms = item->wall_ms;
    }
    const struct stack_record *stack = state_stack(a->state, job->role, job->stack);
    if (failed || !stack) return;
    for (const struct service *s = NULL; (s = stack_service_after(a->state, stack, s));)
        migration_repeat(a, s, oldest_wall_ms);
}

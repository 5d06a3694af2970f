/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/waits/push_wait.h"

#include "scheduler/state/images.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/stacks.h"

/* Only `up` takes a ticket. */
static bool is_from_non_atomic_up(const struct state *state, const struct service *service,
                                  const struct version *version) {
    const char *name = version->parsed->stack;
    const struct stack_record *stack = name ? state_stack(state, service_role(state, service), name) : NULL;
    for (size_t i = 0; stack && i < stack->revision_count; i++) {
        const struct revision *revision = stack->revisions[i];
        if (!revision->ticket || revision->atomic) continue;
        const struct revision_member member = revision_find(state, revision, service->name);
        if (member.changed && member.version->number == version->number) return true;
    }
    return false;
}

enum push_wait push_wait_of(const struct state *state, const struct service *service, uint64_t wall_ms) {
    const struct version *wanted = state_version(state, service->version);
    struct pushed_reference reference;
    bool updating = service->phase == SERVICE_UPDATING;
    if (!version_lacks_digest(wanted) || (!updating && service->phase != SERVICE_STEADY)) return PUSH_NOT_AWAITED;
    if (!spec_names_image(wanted->parsed, "", &reference) || *reference.digest) return PUSH_NOT_AWAITED;
    uint64_t limit_ms = updating ? PUSH_GRACE_MS : 0;
    if (is_from_non_atomic_up(state, service, wanted)) limit_ms = wanted->policy.update.deadline_ms;
    /* The distance also limits the wait if the wall clock was set back. */
    uint64_t created_ms = wanted->created_wall_ms;
    uint64_t age_ms = wall_ms > created_ms ? wall_ms - created_ms : created_ms - wall_ms;
    if (age_ms >= limit_ms || state_image_meant(state, service_role(state, service), &reference))
        return PUSH_NOT_AWAITED;
    return age_ms < PUSH_GRACE_MS ? PUSH_EXPECTED : PUSH_LATE;
}

/* The replacement of a lost copy is never delayed. It fails the update, and the rollback restores the copy. */
bool push_wait_delays(const struct state *state, const struct slot *slot, enum step step) {
    const struct service *service = state_service(state, slot->service);
    if (slot->version == service->version) return step == STEP_launch && !slot->replace_ms;
    return step == STEP_begin && slot->task && !copy_unreachable(state, slot->task) &&
           !service_keeps_versions(state, service);
}

/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of stack revisions (revisions.h). The linker puts these functions in front of the real ones. */
#include "../../mutants/mutant.h"
#include "scheduler/apply/services/apply_stacks.h"

__typeof__(service_restore) __real_service_restore, __wrap_service_restore;
__typeof__(restore_plan_new) __real_restore_plan_new, __wrap_restore_plan_new;
__typeof__(restore_plan_of_command) __real_restore_plan_of_command, __wrap_restore_plan_of_command;
__typeof__(revision_end) __real_revision_end, __wrap_revision_end;
__typeof__(deployment_put_check) __real_deployment_put_check, __wrap_deployment_put_check;

void __wrap_service_restore(struct apply *a, const struct restore_item *item) {
    if (MUTANT(ROLLBACK_PARTIAL) && item->action == RESTORE_VERSION && strcmp(item->name, "worker") == 0) return;
    __real_service_restore(a, item);
    if (MUTANT(ROLLBACK_MIGRATES) && item->put.spec->schedule)
        job_run_now(a, state_service_by_name(a->state, item->name));
}

static struct restore_plan *plan_mutate(struct restore_plan *plan, const struct revision *target) {
    if (MUTANT(ROLLBACK_SILENT)) *plan->notes.data = 0;
    if (MUTANT(ROLLBACK_LEAVES_NEW)) plan->count = revision_size(target);
    return plan;
}

struct restore_plan *__wrap_restore_plan_new(const struct state *state, const struct revision *target,
                                             enum restore_mode mode, bool keep_secrets) {
    return plan_mutate(__real_restore_plan_new(state, target, mode, keep_secrets), target);
}

struct restore_plan *__wrap_restore_plan_of_command(const struct state *state, const struct revision *target,
                                                    const Conclave__Log__StackRollback *c,
                                                    const struct volume_job *job) {
    return plan_mutate(__real_restore_plan_of_command(state, target, c, job), target);
}

void __wrap_revision_end(struct apply *a, const struct revision *revision, enum revision_status status) {
    __real_revision_end(a, revision, status);
    if (MUTANT(ATOMIC_FORGOTTEN)) revision_change(a->state, revision)->atomic = false;
}

enum outcome_code __wrap_deployment_put_check(struct apply *a, const Conclave__Log__ServicePut *c, struct bytes spec) {
    return MUTANT(TICKET_IGNORED) ? OUTCOME_OK : __real_deployment_put_check(a, c, spec);
}

/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of reservations. The linker puts these functions in front of the real ones (mutants.c). */
#include "../../mutants/mutant.h"
#include "scheduler/apply/apply_conversion.h"
#include "scheduler/frameworks/sessions.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/stock.h"

__typeof__(leaf_view) __real_leaf_view, __wrap_leaf_view;
__typeof__(conversion_decide) __real_conversion_decide, __wrap_conversion_decide;
__typeof__(agent_fits) __real_agent_fits, __wrap_agent_fits;
__typeof__(agent_free_resources) __real_agent_free_resources, __wrap_agent_free_resources;
__typeof__(sessions_operations_redeliver) __real_sessions_operations_redeliver, __wrap_sessions_operations_redeliver;

const struct resources *__wrap_leaf_view(const struct pool *pool, const struct node *leaf, const struct machine *m,
                                         const struct resources *free_now, enum resource_scope scope,
                                         struct resources *scratch) {
    if (!MUTANT(RESERVED_TO_ALL) || free_now != &m->free)
        return __real_leaf_view(pool, leaf, m, free_now, scope, scratch);
    resources_copy(scratch, free_now);
    (void)resources_add(scratch, &m->reserved);
    return scratch;
}

const char *__wrap_conversion_decide(struct apply *a, const Conclave__Log__Accept *accept, uint32_t role,
                                     const Conclave__Log__Operation *operation) {
    const char *refusal = __real_conversion_decide(a, accept, role, operation);
    Conclave__Log__Operation again = *operation;
    again.id = NULL;
    if (MUTANT(RESERVE_DOUBLED) && refusal == NULL && operation->type == CONVERSION_RESERVE)
        (void)__real_conversion_decide(a, accept, role, &again);
    return refusal;
}

void __wrap_agent_free_resources(const struct agent *agent, struct resources *ret) {
    __real_agent_free_resources(agent, ret);
    for (uint32_t i = 0; MUTANT(VOLUME_UNCHECKED) && i < resources_count(&agent->used); i++) {
        const struct resources_part part = resources_part(&agent->used, i);
        if (part.volume != NULL && !part.shared) (void)resources_add(ret, &part.alone);
    }
}

bool __wrap_agent_fits(const struct agent *agent, const struct resources *wanted) {
    return (MUTANT(VOLUME_UNCHECKED) && resources_have_volumes(wanted)) || __real_agent_fits(agent, wanted);
}

void __wrap_sessions_operations_redeliver(struct sessions *s, const struct framework *f) {
    if (!MUTANT(STATUS_UNREPEATED)) __real_sessions_operations_redeliver(s, f);
}

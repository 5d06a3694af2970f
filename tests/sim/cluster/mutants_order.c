/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of the order of services (order.c). The linker puts these functions in front of the real ones. */
#include "../../mutants/mutant.h"
#include "scheduler/state/services/order.h"

__typeof__(order_clears) __real_order_clears, __wrap_order_clears;

static bool is_taken_for_met(const struct state *state, const Conclave__Services__Dependency *need,
                             enum order_state found) {
    const struct service *other = state_service_by_name(state, need->service);
    if (dependency_condition(need) == CONDITION_HEALTHY) return MUTANT(HEALTH_UNAWAITED);
    return (MUTANT(OLD_RUN_COUNTS) && other != NULL && other->success_wall_ms != 0) ||
           (MUTANT(FAILED_RUN_COUNTS) && found == ORDER_FAILED);
}

bool __wrap_order_clears(const struct state *state, const struct version *version) {
    for (size_t i = 0; i < version->parsed->n_depends_on; i++) {
        const Conclave__Services__Dependency *need = version->parsed->depends_on[i];
        enum order_state found = order_judge(state, version, need);
        if (found != ORDER_MET && !is_taken_for_met(state, need, found)) return __real_order_clears(state, version);
    }
    return true;
}

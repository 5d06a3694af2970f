/* SPDX-License-Identifier: Apache-2.0
 * Whether the next copies of a service have room. The diagnosis and the demand report share these (diagnosis.h). */
#include "scheduler/planner/placement.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/state/bounds.h"
#include "scheduler/state/services/service_steps.h"

#define LAUNCH_BYTES 1024

uint32_t copies_without_slot(const struct service *service, uint64_t version) {
    bool grows = !service->stopped && service->count > service->slot_count;
    return grows && version == (service->proven ? service->version : service->previous)
               ? service->count - service->slot_count
               : 0;
}

bool slot_fits_in_old_place(const struct state *state, const struct slot *slot) {
    const struct task *old = state_task(state, slot->old_task);
    return old && slot_may_stop_first(state, slot) &&
           placement_judge(state, state_version(state, slot->version), state_agent(state, old->agent), true, old)
                   .misfit == MISFIT_NONE;
}

/* A launch holds its specification up to twice. */
const char *launch_growth_refusal(const struct state *state, const struct version *version) {
    const struct framework *inner = state_framework(state, state_service(state, version->service)->framework);
    return growth_refusal(state, inner, 2 * version->spec.len + LAUNCH_BYTES);
}

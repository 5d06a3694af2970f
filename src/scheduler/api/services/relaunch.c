/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/relaunch.h"

#include "scheduler/api/changes/proposal.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/services/service_steps.h"

const struct version *relaunch_version(const struct state *state, const struct service *service) {
    return state_version(state, service->previous ? service->previous : service->version);
}

/* Retiring a slot stops its copy and clears its result, whatever the restart policy. */
static int slots_retire(struct leader *lead, const struct service *service, uint64_t revision, enum relaunch which) {
    Conclave__Log__Step steps[SERVICE_STEP_SLOTS], *list[SERVICE_STEP_SLOTS];
    const struct slot *slot = service_slot_after(service, NULL);
    int rc = 0;
    while (slot && rc == 0) {
        size_t count = 0;
        for (; slot && count < SERVICE_STEP_SLOTS; slot = service_slot_after(service, slot)) {
            if (which == RELAUNCH_UNSUCCESSFUL && (slot->result == SLOT_OPEN || slot->result == SLOT_FINISHED))
                continue;
            Conclave__Log__Step *step = &steps[count];
            conclave__log__step__init(step);
            step->what = (char *)step_name(STEP_retire);
            step->has_slot = true;
            step->slot = slot->number;
            list[count++] = step;
        }
        const struct command *retire =
            COMMAND(service_step, .name = service->name, .revision = revision, .n_steps = count, .steps = list);
        if (count) rc = leader_propose(lead, NULL, retire, NULL, NULL);
    }
    return rc;
}

void relaunch_propose(const struct call *call, const struct service *service, enum relaunch which,
                      const ProtobufCMessage *draft) {
    struct leader *lead = call->lead;
    const struct caller caller = *call->caller; /* An error response frees the original. */
    uint64_t stopped_revision = service->revision + !service->stopped;
    bool pins = state_pins_images(lead->state);
    const struct command *stop =
        COMMAND(service_stop, .name = service->name, .has_if_revision = true, .if_revision = service->revision);
    const struct command *start = COMMAND(service_restart, .name = service->name, .has_if_revision = true,
                                          .if_revision = stopped_revision, .has_keep_build = pins, .keep_build = pins);
    int rc = leader_would_propose(lead, start); /* a nearly full disk admits the stop, but may reject the start */
    if (rc == 0 && !service->stopped) rc = leader_propose(lead, caller.name, stop, NULL, NULL);
    bool is_stopped = rc == 0;
    if (rc == 0) rc = slots_retire(lead, service, stopped_revision, which);
    if (rc == 0 && call_propose(call, start, draft)) return;
    if (rc) call_reply_not_proposed(call, rc);
    if (is_stopped) (void)leader_propose(lead, caller.name, start, NULL, NULL); /* do not leave the service stopped */
}

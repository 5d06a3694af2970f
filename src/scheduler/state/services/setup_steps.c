/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/setup_steps.h"

#include "scheduler/state/services/desired.h"
#include "scheduler/state/services/status_labels.h"
#include "wire/task_labels.h"

#define STEP_COPIES_MAX 16 /* A larger service is never a setup step, which bounds the work for one service. */

static bool may_be_step(const struct service *service, const Conclave__Services__Spec *spec) {
    if (!spec->stack || !spec->health || spec->schedule || spec->global) return false;
    return service->slot_count <= STEP_COPIES_MAX && !spec->n_port_names && !spec->n_public_ports;
}

static bool follows_evidence(const Conclave__Services__Spec *spec) {
    return spec->restart && spec->restart->implied && !spec->restart->condition;
}

static bool ran_as_step(const struct state *state, const struct task *copy) {
    return copy && copy->state == TASK_FINISHED && flag_reported(state, copy, LABEL_SETUP_STEP);
}

/* In an update the old copy may end after the new one, so the order of the launches counts. */
static const struct task *newest_success(const struct state *state, const struct slot *slot) {
    const struct task *newest = NULL;
    for (unsigned i = 0; i < SLOT_ENDS; i++) {
        const struct task *end = slot_end(state, slot, i);
        if (end && end->state == TASK_FINISHED && (!newest || end->number > newest->number)) newest = end;
    }
    return newest;
}

const char *setup_step_label(const struct state *state, const struct slot *slot) {
    const struct version *version = state_version(state, slot->version);
    const Conclave__Services__Spec *spec = version->parsed;
    if (!may_be_step(state_service(state, slot->service), spec) || version->ingress.route_count) return NULL;
    if (version->policy.restart.condition == RESTART_ANY && !(spec->restart && spec->restart->implied)) return NULL;
    return ran_as_step(state, newest_success(state, slot)) ? LABEL_STEP_KNOWN : LABEL_STEP_POSSIBLE;
}

bool setup_step_finishes(const struct state *state, const struct slot *slot, const struct task *copy) {
    return state_config(state)->level >= SETUP_STEPS_LEVEL &&
           follows_evidence(state_version(state, slot->version)->parsed) && ran_as_step(state, copy);
}

/* The exit sets `not_before_ms`, and a change of the slot's version clears it. */
bool slot_is_withheld(const struct state *state, const struct slot *slot) {
    if (slot->task || slot->replace_ms || !slot->not_before_ms || slot->result != SLOT_OPEN) return false;
    if (!follows_evidence(state_version(state, slot->version)->parsed)) return false;
    const struct service *service = state_service(state, slot->service);
    const struct task *last = slot_end(state, slot, 0);
    return slot_wanted(service, slot) && ran_as_step(state, last) && !service_stopped_after(state, service, last);
}

enum slot_result slot_outcome(const struct state *state, const struct slot *slot) {
    return slot_is_withheld(state, slot) ? SLOT_FINISHED : (enum slot_result)slot->result;
}

uint32_t setup_steps_completed(const struct state *state, const struct service *service) {
    uint32_t count = 0;
    if (!may_be_step(service, state_version(state, service->version)->parsed)) return 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        count += slot_wanted(service, slot) && slot_outcome(state, slot) == SLOT_FINISHED &&
                 ran_as_step(state, newest_success(state, slot));
    return count;
}

bool setup_step_needs_condition(const struct state *state, const struct service *service,
                                const Conclave__Services__Spec *spec) {
    const struct slot *slot = service_slot_last(service);
    if (state_config(state)->level >= SETUP_STEPS_LEVEL || !slot) return false;
    return follows_evidence(spec) && may_be_step(service, spec) && ran_as_step(state, newest_success(state, slot));
}

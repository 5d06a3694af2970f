/* SPDX-License-Identifier: Apache-2.0
 * ServicePutAll: puts and edits of several services. All are judged before the first one changes anything. */
#include "scheduler/apply/apply_role.h"
#include "scheduler/apply/apply_services.h"
#include "scheduler/state/wishes.h"

#define EDIT(name) CONCLAVE__LOG__SERVICE_EDIT__WHAT__##name

/* Returns the version of the wish before the last, or NULL. */
static const struct version *wish_before(const struct state *state, const struct service *service,
                                         uint32_t *ret_count) {
    struct past_wish all[WISHES_OF_APP];
    if (service_wishes(state, service, all) < 2) return NULL;
    const struct version *version = state_version(state, all[1].version);
    *ret_count = all[1].count;
    return version && version->service == service->number ? version : NULL;
}

static enum outcome_code edit_judge(struct apply *a, const Conclave__Log__ServiceEdit *edit) {
    const struct service *service = state_service_by_name(a->state, edit->name);
    uint32_t count = 0;
    if (!service || (service->removed && edit->what != EDIT(SETTLE))) {
        (void)apply_refuse(a, "There is no service '%.63s': conclave ps lists them", edit->name);
        return OUTCOME_NOT_FOUND;
    }
    if (edit->has_if_revision && edit->if_revision != service->revision) {
        (void)apply_refuse(a, "%s has changed meanwhile: look at it again, then repeat this", service->name);
        return OUTCOME_CONFLICT;
    }
    if (service->job) return apply_refuse(a, "%s is a job, and not a service", service->name);
    if (edit->what != EDIT(REVERT)) return OUTCOME_OK;
    const struct version *target = wish_before(a->state, service, &count);
    const char *role = service_role(a->state, service);
    if (!target) return apply_refuse(a, "%s has no earlier version to return to", service->name);
    if (public_ports_check(a, service->name, role, target->parsed) != OUTCOME_OK ||
        (count > service->count && network_size_check(a, service->name, role, target->parsed, count) != OUTCOME_OK))
        return OUTCOME_REFUSED;
    return role_scale_check(a, service, count);
}

static bool slots_hurry(struct state *state, const struct service *service) {
    unsigned changed = 0;
    for (const struct slot *at = NULL; changed < SERVICE_STEP_SLOTS && (at = service_slot_after(service, at));) {
        if (at->task || !at->not_before_ms) continue;
        struct slot *slot = slot_change(state, at->number);
        slot->not_before_ms = slot->failures = 0;
        slot_changed(state, slot);
        changed++;
    }
    return changed > 0;
}

static bool revert(struct apply *a, const struct service *service) {
    Conclave__Log__ServiceRollback back = CONCLAVE__LOG__SERVICE_ROLLBACK__INIT;
    Conclave__Log__ServiceScale scale = CONCLAVE__LOG__SERVICE_SCALE__INIT;
    const struct version *target = wish_before(a->state, service, &scale.count);
    if (!target) return false;
    back.name = scale.name = service->name;
    back.has_version = true;
    back.version = target->ordinal;
    bool changed = apply_service_rollback(a, &back) == OUTCOME_OK;
    return apply_service_scale(a, &scale) == OUTCOME_OK || changed;
}

static bool edit_apply(struct apply *a, const Conclave__Log__ServiceEdit *edit) {
    const struct service *service = state_service_by_name(a->state, edit->name);
    Conclave__Log__ServiceRemove removal = CONCLAVE__LOG__SERVICE_REMOVE__INIT;
    removal.name = edit->name;
    if (edit->what == EDIT(REMOVE)) return apply_service_remove(a, &removal) == OUTCOME_OK;
    if (edit->what == EDIT(REVERT)) return revert(a, service);
    if (edit->what == EDIT(HURRY)) return slots_hurry(a->state, service);
    if (edit->what != EDIT(SETTLE) || !service->pending) return false;
    service_change(a->state, service->number)->pending = false;
    return true;
}

enum outcome_code apply_service_put_all(struct apply *a, const Conclave__Log__ServicePutAll *c) {
    enum outcome_code code = service_puts_judge(a->state, c->puts, c->n_puts, a->outcome);
    bool changed = false;
    if (c->n_edits > SERVICE_PUTS_MAX) return apply_refuse(a, "A command has at most %d edits", SERVICE_PUTS_MAX);
    for (size_t i = 0; code == OUTCOME_OK && i < c->n_edits; i++)
        code = edit_judge(a, c->edits[i]);
    if (code != OUTCOME_OK) return code;
    for (size_t i = 0; i < c->n_puts; i++)
        changed |= put_apply(a, c->puts[i]) == OUTCOME_OK;
    for (size_t i = 0; i < c->n_edits; i++)
        changed |= edit_apply(a, c->edits[i]);
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

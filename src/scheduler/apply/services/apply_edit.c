/* SPDX-License-Identifier: Apache-2.0
 * ServicePutAll: puts and edits of several services. All are judged before the first one changes anything. */
#include "base/check.h"
#include "scheduler/apply/apply_role.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/services/desired.h"
#include "scheduler/state/services/positions.h"

#define EDIT(name) CONCLAVE__LOG__SERVICE_EDIT__WHAT__##name

/* Returns the version of the desired state before the last, or NULL. */
static const struct version *desired_before(const struct state *state, const struct service *service,
                                            uint32_t *ret_count) {
    struct desired_state all[DESIRED_STATES_MAX];
    if (service_desired_states(state, service, all) < 2) return NULL;
    const struct version *version = state_version(state, all[1].version);
    *ret_count = all[1].count;
    return version && version->service == service->number ? version : NULL;
}

static enum outcome_code edit_judge(struct apply *a, const Conclave__Log__ServiceEdit *edit) {
    const struct service *service = state_service_by_name(a->state, edit->name);
    uint32_t count = 0;
    if (!service || (service->removed && edit->what != EDIT(SETTLE))) {
        (void)apply_refuse(a, "Service '%.63s' not found: see conclave ps", edit->name);
        return OUTCOME_NOT_FOUND;
    }
    if (edit->has_if_revision && edit->if_revision != service->revision) {
        (void)apply_refuse(a, "%s was modified by another request: review the change and try again", service->name);
        return OUTCOME_CONFLICT;
    }
    if (service->job) return apply_refuse(a, "%s is a job, not a service", service->name);
    if (edit->n_slots > SURPLUS_CHOSEN_MAX)
        return apply_refuse(a, "An edit can specify at most %d slots", SURPLUS_CHOSEN_MAX);
    if (edit->what != EDIT(REVERT)) return OUTCOME_OK;
    const struct version *target = desired_before(a->state, service, &count);
    const char *role = service_role(a->state, service);
    if (!target) return apply_refuse(a, "%s has no earlier version to roll back to", service->name);
    if (public_ports_check(a, service->name, role, target->parsed, &target->ingress) != OUTCOME_OK ||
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
    const struct version *target = desired_before(a->state, service, &scale.count);
    if (!target) return false;
    back.name = scale.name = service->name;
    back.has_version = true;
    back.version = target->ordinal;
    bool changed = apply_service_rollback(a, &back) == OUTCOME_OK;
    return apply_service_scale(a, &scale) == OUTCOME_OK || changed;
}

/* The new revision makes the planner look at all slots again, in their new order. */
static bool surplus_choose(struct apply *a, const struct service *service, const Conclave__Log__ServiceEdit *edit) {
    if (!slots_make_surplus(a->state, service, edit->slots, edit->n_slots)) return false;
    (void)service_revise(a, service->number);
    return true;
}

static bool edit_apply(struct apply *a, const Conclave__Log__ServiceEdit *edit) {
    const struct service *service = state_service_by_name(a->state, edit->name);
    Conclave__Log__ServiceRemove removal = CONCLAVE__LOG__SERVICE_REMOVE__INIT;
    removal.name = edit->name;
    if (edit->what == EDIT(REMOVE)) return apply_service_remove(a, &removal) == OUTCOME_OK;
    if (edit->what == EDIT(REVERT)) return revert(a, service);
    if (edit->what == EDIT(HURRY)) return slots_hurry(a->state, service);
    if (edit->what == EDIT(CHOOSE_SURPLUS)) return surplus_choose(a, service, edit);
    if (edit->what != EDIT(SETTLE) || !service->pending) return false;
    service_change(a->state, service->number)->pending = false;
    return true;
}

/* `ret` gets a request for each put, and then one for each edit. */
static void requests_survey(const struct state *state, const Conclave__Log__ServicePutAll *c,
                            const struct prepared_puts *prepared, struct ingress_request *ret) {
    struct ingress_keys *keys = prepared->keys;
    uint32_t count;
    for (size_t i = 0; i < c->n_puts; i++)
        ret[i] = (struct ingress_request){put_role(state, c->puts[i]), c->puts[i]->spec, &prepared->items[i].ingress};
    for (size_t i = 0; i < c->n_edits; i++) {
        const struct service *s = state_service_by_name(state, c->edits[i]->name);
        const struct version *target = s && c->edits[i]->what == EDIT(REVERT) ? desired_before(state, s, &count) : NULL;
        ret[c->n_puts + i] = target ? (struct ingress_request){service_role(state, s), target->parsed, &target->ingress}
                                    : (struct ingress_request){0};
        if (target) keys = NULL;
    }
    ingress_survey(state, ret, c->n_puts + c->n_edits, keys);
}

static enum outcome_code all_judge(struct apply *a, const Conclave__Log__ServicePutAll *c,
                                   struct prepared_puts *prepared, struct ingress_request ret[2 * SERVICE_PUTS_MAX]) {
    if (c->n_edits > SERVICE_PUTS_MAX)
        return apply_refuse(a, "A command can contain at most %d edits", SERVICE_PUTS_MAX);
    if (c->n_puts > SERVICE_PUTS_MAX)
        return apply_refuse(a, "A command can contain at most %d services", SERVICE_PUTS_MAX);
    CHECK(prepared->puts == c->puts && prepared->count == c->n_puts);
    while (prepared_puts_step(prepared))
        continue;
    requests_survey(a->state, c, prepared, ret);
    enum outcome_code code = puts_judge(a, prepared, ret);
    for (size_t i = 0; code == OUTCOME_OK && i < c->n_edits; i++) {
        a->uncontested = ret[c->n_puts + i].spec;
        code = edit_judge(a, c->edits[i]);
    }
    return code;
}

static enum outcome_code dry_run(const struct state *state, size_t count, struct prepared_puts *prepared, bool restores,
                                 struct outcome *ret) {
    /* The checks only read the state. */
    struct apply a = {.state = (struct state *)(uintptr_t)state, .outcome = ret, .restores = restores};
    const Conclave__Log__ServicePutAll all = {.n_puts = count,
                                              .puts = (Conclave__Log__ServicePut **)(uintptr_t)prepared->puts};
    struct ingress_request requests[2 * SERVICE_PUTS_MAX];
    ret->code = all_judge(&a, &all, prepared, requests);
    sums_done(&a);
    return ret->code;
}

enum outcome_code prepared_puts_judge(const struct state *state, struct prepared_puts *prepared, struct outcome *ret) {
    return dry_run(state, prepared->count, prepared, false, ret);
}

enum outcome_code restoring_puts_judge(const struct state *state, struct prepared_puts *prepared, struct outcome *ret) {
    return dry_run(state, prepared->count, prepared, true, ret);
}

enum outcome_code service_puts_judge(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count,
                                     struct outcome *ret) {
    struct prepared_puts *prepared = prepared_puts_new(puts, count);
    enum outcome_code code = dry_run(state, count, prepared, false, ret);
    prepared_puts_free(prepared);
    return code;
}

enum outcome_code prepared_puts_apply(struct apply *a, const Conclave__Log__ServicePutAll *c,
                                      struct prepared_puts *prepared) {
    struct ingress_request requests[2 * SERVICE_PUTS_MAX];
    enum outcome_code code = all_judge(a, c, prepared, requests);
    bool changed = false;
    for (size_t i = 0; code == OUTCOME_OK && i < c->n_puts + c->n_edits; i++) {
        const Conclave__Log__ServiceEdit *edit = i < c->n_puts ? NULL : c->edits[i - c->n_puts];
        sums_subject_set(a, edit ? edit->name : c->puts[i]->name);
        a->uncontested = requests[i].spec;
        changed |= edit ? edit_apply(a, edit) : put_apply(a, c->puts[i], &prepared->items[i]) == OUTCOME_OK;
    }
    const Conclave__Log__Deployment *deployment = code == OUTCOME_OK && c->n_puts ? c->puts[0]->deployment : NULL;
    deployment_removals_apply(a, deployment);
    changed |= deployment && deployment->n_removes;
    return code != OUTCOME_OK ? code : changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

enum outcome_code apply_service_put_all(struct apply *a, const Conclave__Log__ServicePutAll *c) {
    struct prepared_puts *prepared = prepared_puts_new(c->puts, c->n_puts);
    enum outcome_code code = prepared_puts_apply(a, c, prepared);
    prepared_puts_free(prepared);
    return code;
}

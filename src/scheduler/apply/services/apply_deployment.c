/* SPDX-License-Identifier: Apache-2.0
 * Orders overlapping deployments by their tickets (invariant deployments_keep_their_order). */
#include <inttypes.h>

#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/services/commits.h"

#define NOT_ISSUED "This cluster has not issued the deployment ticket: run the deployment again"

enum outcome_code apply_deployment_begin(struct apply *a, const Conclave__Log__DeploymentBegin *c) {
    (void)c;
    a->state->ticket_last++;
    return OUTCOME_OK;
}

static bool is_too_long(const char *text) {
    return text && strlen(text) > REVISION_TEXT_MAX;
}

enum outcome_code ticket_issued_check(struct apply *a, uint64_t ticket) {
    return ticket > a->state->ticket_last ? apply_refuse(a, NOT_ISSUED) : OUTCOME_OK;
}

/* `stack` may be NULL. */
static enum outcome_code ticket_check(struct apply *a, const Conclave__Log__Deployment *d,
                                      const struct stack_record *stack) {
    if (d->ticket == 0 || d->ticket > a->state->ticket_last) return apply_refuse(a, NOT_ISSUED);
    if (is_too_long(d->message) || is_too_long(d->commit) || is_too_long(d->repository))
        return apply_refuse(a, "A revision's message, commit and repository must be at most %d bytes each",
                            REVISION_TEXT_MAX);
    if (is_too_long(d->directory))
        return apply_refuse(a, "A revision's directory must be at most %d bytes", REVISION_TEXT_MAX);
    if (d->n_replaces > SERVICE_PUTS_MAX || d->n_removes > d->n_replaces)
        return apply_refuse(a, "A deployment can replace at most %d services", SERVICE_PUTS_MAX);
    for (uint32_t i = 0; stack && i < stack->revision_count; i++) {
        const struct revision *r = stack->revisions[i];
        if (r->ticket == d->ticket && r->atomic && r->status == REVISION_FAILED)
            return apply_refuse(a, "This deployment has already failed as revision %" PRIu64 ": run it again",
                                r->ordinal);
    }
    return OUTCOME_OK;
}

static enum outcome_code overtaken(struct apply *a, const char *verb) {
    const char *what = state_config(a->state)->level >= STAGING_LEVEL ? "command" : "deployment";
    return apply_refuse(a, "A %s that began later has already %s this service: to override it, run conclave up again",
                        what, verb);
}

/* A removed service has no record to hold the ticket, so the stack's history is consulted. */
static bool was_removed_later(const struct state *state, const struct stack_record *stack, const char *name,
                              uint64_t ticket) {
    for (uint32_t i = 1; stack && i < stack->revision_count; i++)
        if (stack->revisions[i]->action == REVISION_UP && stack->revisions[i]->ticket > ticket &&
            revision_find(state, stack->revisions[i - 1], name).version &&
            !revision_find(state, stack->revisions[i], name).version)
            return true;
    return false;
}

/* Returns the ticket that protects the service from this deployment. */
static uint64_t ticket_against(const struct service *service, const Conclave__Log__Deployment *d) {
    bool applies =
        service->commit_ticket > service->ticket && !(d->commit && commits_equal(d->commit, service->commit));
    return applies ? service->commit_ticket : service->ticket;
}

/* Whether a put of the same specification would replace the image. Resolving the tag again is harmless unless it
 * would undo a rollback. */
static bool changes_build(const struct state *state, const Conclave__Log__ServicePut *c, const struct service *known,
                          bool after_rollback) {
    const struct version *wanted = state_version(state, known->version), *newest = service_version_before(known, NULL);
    if (state_config(state)->level < STAGING_LEVEL || !c->pull || !wanted->pins) return false;
    if (c->digest) return strcmp(c->digest, wanted->digest) != 0;
    return after_rollback || (newest != wanted && !newest->same_build);
}

enum outcome_code deployment_put_check(struct apply *a, const Conclave__Log__ServicePut *c, struct bytes spec) {
    const Conclave__Log__Deployment *d = c->deployment;
    if (!d) return OUTCOME_OK;
    const struct service *known = state_service_by_name(a->state, c->name);
    const struct stack_record *stack =
        c->spec->stack ? state_stack(a->state, put_role(a->state, c), c->spec->stack) : NULL;
    if (ticket_check(a, d, stack) != OUTCOME_OK) return OUTCOME_REFUSED;
    for (size_t i = 0; i < d->n_replaces; i++) {
        const struct service *replaced = state_service_by_name(a->state, d->replaces[i]);
        if (replaced && ticket_against(replaced, d) > d->ticket) return overtaken(a, "replaced");
    }
    if ((!known || known->replaced) && was_removed_later(a->state, stack, c->name, d->ticket))
        return overtaken(a, "removed");
    bool after_rollback = stack && stack->ticket > d->ticket && !c->spec->one_off;
    if (!known && retired_ticket(a->state, c->name) > d->ticket) return overtaken(a, "removed");
    if (!known && after_rollback) return overtaken(a, "rolled back the stack of");
    if (!known || ticket_against(known, d) <= d->ticket) return OUTCOME_OK;
    if (changes_build(a->state, c, known, after_rollback)) return overtaken(a, "changed");
    bool scales = c->has_count && !known->job && !c->spec->global && c->count != known->count;
    return scales || !spec_equal(spec, state_version(a->state, known->version)->spec) ? overtaken(a, "changed")
                                                                                      : OUTCOME_OK;
}

enum outcome_code order_check(struct apply *a, const char *service, uint64_t ticket) {
    if (!ticket) return OUTCOME_OK;
    const struct service *known = state_service_by_name(a->state, service);
    if ((known ? known->ticket : retired_ticket(a->state, service)) <= ticket) return ticket_issued_check(a, ticket);
    return apply_refuse(
        a, "A command that began later has already changed %.63s: to override it, run this command again", service);
}

enum outcome_code deployment_remove_check(struct apply *a, const Conclave__Log__ServiceRemove *c) {
    if (order_check(a, c->name, c->ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    const struct service *known = c->deployment ? state_service_by_name(a->state, c->name) : NULL;
    if (!known) return OUTCOME_OK;
    const char *name = version_stack_name(state_version(a->state, known->version));
    if (ticket_check(a, c->deployment, name ? state_stack(a->state, service_role(a->state, known), name) : NULL) !=
        OUTCOME_OK)
        return OUTCOME_REFUSED;
    return ticket_against(known, c->deployment) > c->deployment->ticket ? overtaken(a, "changed") : OUTCOME_OK;
}

uint64_t rollback_ticket(struct state *state, uint64_t given) {
    if (state_config(state)->level < STAGING_LEVEL) return 0;
    return given ? given : ++state->ticket_last;
}

bool service_claim(struct state *state, const struct service *service, uint64_t ticket) {
    if (!service || service->ticket >= ticket) return false;
    service_change(state, service->number)->ticket = ticket;
    return true;
}

/* Only the first deployment of a commit counts, so a periodic `up` from one checkout overtakes at most once. */
static bool commit_claim(struct state *state, const struct service *known, const Conclave__Log__Deployment *d) {
    if (!known || !d->commit || d->ticket <= known->commit_ticket || commits_equal(d->commit, known->commit))
        return false;
    struct service *service = service_change(state, known->number);
    text_set(&service->commit, d->commit);
    service->commit_ticket = d->ticket;
    return true;
}

static bool puts_follow(struct apply *a, Conclave__Log__ServicePut *const *puts, size_t count) {
    const Conclave__Log__Deployment *d = count ? puts[0]->deployment : NULL;
    if (!d) return false;
    bool changed = staging_commit(a, puts, count, d->ticket);
    for (size_t i = 0; i < count; i++) {
        const Conclave__Log__Deployment *own = puts[i]->deployment;
        const struct service *service = state_service_by_name(a->state, puts[i]->name);
        bool has_protection = own && own->has_protection;
        if (d->claim || (has_protection && own->protection == DEPLOYMENT_PROTECTION(ALL)))
            changed |= service_claim(a->state, service, d->ticket);
        else if (has_protection)
            changed |= commit_claim(a->state, service, own);
    }
    return changed;
}

void tickets_follow(struct apply *a, const Conclave__Log__Command *c) {
    struct state *state = a->state;
    const Conclave__Log__ServiceRollback *rollback = c->service_rollback;
    const Conclave__Log__ServiceRemove *removal = c->service_remove;
    bool changed = a->outcome->code == OUTCOME_OK;
    if (state_config(state)->level < STAGING_LEVEL || (!changed && a->outcome->code != OUTCOME_NO_CHANGE)) return;
    if (c->service_put) changed |= puts_follow(a, &c->service_put, 1);
    if (c->service_put_all) changed |= puts_follow(a, c->service_put_all->puts, c->service_put_all->n_puts);
    if (removal) changed |= service_claim(state, state_service_by_name(state, removal->name), removal->ticket);
    if (rollback && (changed || rollback->ticket))
        changed |= service_claim(state, state_service_by_name(state, rollback->name),
                                 rollback_ticket(state, rollback->ticket));
    if (changed) a->outcome->code = OUTCOME_OK;
}

void version_facts_follow(struct apply *a, const struct slot *slot, const struct task *task) {
    const struct version *version = state_version(a->state, slot->version);
    const Conclave__Services__Spec *spec = version->parsed;
    if (!spec->stack || !state_keeps_revisions(a->state)) return;
    bool completed = task->state == TASK_FINISHED && !task->kill_wanted && !slot->stop_ms;
    if (completed && !spec->schedule && !spec_is_server(spec) && version->policy.restart.condition != RESTART_ANY)
        version_change(a->state, version->number)->succeeded = true;
    if (task->state != TASK_RUNNING || (!version->policy.writes && !spec->n_storage)) return;
    if (version->wrote_index < task->launch.index) version_change(a->state, version->number)->wrote_index = a->index;
}

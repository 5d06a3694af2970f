/* SPDX-License-Identifier: Apache-2.0
 * Restores a stack revision in one command, so that a new leader finds either all of a rollback or none of it
 * (invariant rollbacks_are_whole). The verdict on a failed atomic deployment includes its rollback. */
#include <inttypes.h>
#include <stdio.h>

#include "base/name_set.h"
#include "scheduler/apply/points/apply_points.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/services/order.h"

/* Parsing a large stack again would block the state thread, so the checks borrow what its versions have derived. */
enum outcome_code restore_plan_judge(const struct state *state, const struct restore_plan *plan, struct outcome *ret) {
    if (plan->put_count > SERVICE_PUTS_MAX) {
        (void)snprintf(ret->reason, sizeof ret->reason, "A rollback can change at most %d services", SERVICE_PUTS_MAX);
        return OUTCOME_REFUSED;
    }
    struct prepared_puts *p = prepared_puts_new(plan->puts, plan->put_count);
    for (const struct restore_item *item = plan->items; item < plan->items + plan->count; item++) {
        if (!restore_item_puts(item)) continue;
        const struct version *v = item->target;
        struct prepared_put *put = &p->items[p->made++];
        *put = (struct prepared_put){.policy = v->policy, .spec = v->spec, .parsed = v->parsed, .ingress = v->ingress};
        if (item->owned) prepared_put_make(&item->put, put);
        p->key_count += put->ingress.count;
    }
    enum outcome_code code = restoring_puts_judge(state, p, ret);
    for (size_t i = 0; i < p->made; i++)
        if (p->items[i].parsed == plan->puts[i]->spec) p->items[i] = (struct prepared_put){0};
    prepared_puts_free(p);
    return code;
}

static void service_remove(struct apply *a, const struct service *service) {
    Conclave__Log__ServiceRemove removal = CONCLAVE__LOG__SERVICE_REMOVE__INIT;
    removal.name = service->name;
    (void)apply_service_remove(a, &removal);
}

/* A run that has not started would otherwise start with the restored version. One that has started may finish. */
static void runs_withdraw(struct state *state, const struct service *job) {
    for (const struct slot *run = NULL; (run = service_slot_after(job, run));) {
        if (run->result != SLOT_OPEN || run->version == job->version) continue;
        struct slot *changed = slot_change(state, run->number);
        if (run->task)
            changed->last_attempt = true;
        else
            changed->cancelled = true;
        slot_changed(state, changed);
    }
}

/* Released clients wait for the last run of a migration, so a recreated one gets an entry for its earlier success. */
static void success_record(struct apply *a, const struct service *job) {
    const struct version *version = state_version(a->state, job->version);
    if (job->slot_count || !spec_is_awaited(version->parsed) || !version->succeeded || slot_growth_refusal(a->state))
        return;
    job_run_now(a, job);
    struct slot *run = slot_change(a->state, service_slot_last(job)->number);
    text_set(&run->label, "before-rollback");
    run->result = SLOT_FINISHED;
    slot_changed(a->state, run);
}

/* A recreated service must not wait for one that has already done its work and is not restored for that reason. */
static void dependencies_waive(struct state *state, const struct revision *target, const struct version *version) {
    for (size_t i = 0; version_held(version) && i < version->parsed->n_depends_on; i++) {
        const struct version *other = revision_find(state, target, version->parsed->depends_on[i]->service).version;
        if (other && other->succeeded && !other->parsed->schedule)
            version_change(state, version->number)->cleared = true;
    }
}

static void items_restore(struct apply *a, const struct revision *target, const struct restore_plan *plan) {
    for (const struct restore_item *item = plan->items; item < plan->items + plan->count; item++) {
        if (item->action == RESTORE_REMOVE) {
            service_change(a->state, item->service->number)->replaced = true;
            if (!item->lingers) service_remove(a, item->service);
        } else if (restore_item_puts(item)) {
            service_restore(a, item);
            const struct service *service = state_service_by_name(a->state, item->name);
            if (service->job && !item->put.spec->schedule->cron) runs_withdraw(a->state, service);
            success_record(a, service);
            dependencies_waive(a->state, target, state_version(a->state, service->version));
        }
    }
}

static void plan_apply(struct apply *a, const struct revision *target, const struct restore_plan *plan,
                       uint64_t ticket) {
    struct revision *revision = revision_begin(a, revision_stack(a->state, target), REVISION_ROLLBACK);
    const struct revision *undone = stack_revision(revision_stack(a->state, target), revision->ordinal - 1);
    struct map awaited = {0};
    revision->restored = target->ordinal;
    revision->base = target->base;
    revision->ticket = ticket;
    text_set(&revision->message, target->message);
    text_set(&revision->commit, target->commit);
    text_set(&revision->repository, target->repository);
    text_set(&revision->directory, target->directory);
    text_set(&revision->notes, (const char *)plan->notes.data);
    items_restore(a, target, plan);
    /* A service whose update has failed may still be returning to the target by itself. */
    for (const struct restore_item *item = plan->items; item < plan->items + plan->count; item++)
        if (restore_item_puts(item) ||
            (item->action == RESTORE_UNCHANGED && (item->service->phase != SERVICE_STEADY || item->service->held_by ||
                                                   revision_find(a->state, undone, item->name).changed)))
            (void)name_set_add(&awaited, item->name);
    revision_capture(a, revision, &awaited);
    map_done(&awaited);
}

static enum outcome_code plan_order_check(struct apply *a, const struct restore_plan *plan, uint64_t ticket) {
    for (size_t i = 0; i < plan->count; i++)
        if (order_check(a, plan->items[i].name, ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    return OUTCOME_OK;
}

/* The revision does not get the ticket, because clients recognize an automatic rollback by that. */
static bool stack_claim(struct state *state, const struct stack_record *stack, const struct restore_plan *plan,
                        uint64_t ticket) {
    if (ticket <= stack->ticket) return false;
    stack_change(state, stack)->ticket = ticket;
    for (size_t i = 0; i < plan->count; i++)
        (void)service_claim(state, state_service_by_name(state, plan->items[i].name), ticket);
    return true;
}

/* An automatic rollback has no ticket, and so overtakes nothing. */
static enum outcome_code plan_check(struct apply *a, const struct revision *target, const struct restore_plan *plan,
                                    uint64_t ticket) {
    const struct revision *latest = stack_latest(revision_stack(a->state, target));
    if (plan_order_check(a, plan, ticket) != OUTCOME_OK) return OUTCOME_REFUSED;
    if (plan->obstacle_count) return apply_refuse(a, "%s", plan->obstacles[0].text);
    if (!plan->changes && latest->status == REVISION_DEPLOYED &&
        (latest == target || latest->restored == target->ordinal))
        return OUTCOME_NO_CHANGE;
    return restore_plan_judge(a->state, plan, a->outcome);
}

static enum outcome_code automatic_rollback(struct apply *a, const struct revision *target) {
    struct restore_plan *plan = restore_plan_new(a->state, target, RESTORE_AUTOMATIC, false);
    enum outcome_code code = plan_check(a, target, plan, 0);
    if (code == OUTCOME_OK) plan_apply(a, target, plan, stack_latest(revision_stack(a->state, target))->ticket);
    restore_plan_free(plan);
    return code;
}

/* Creates the revision of a rollback that has a volume job. */
static void job_plan_apply(struct apply *a, struct volume_job *job, const struct revision *target,
                           const struct restore_plan *plan) {
    const struct stack_record *stack = revision_stack(a->state, target);
    plan_apply(a, target, plan, 0);
    struct revision *revision = revision_change(a->state, stack_latest(stack));
    text_set(&revision->user, job->user);
    if (job->with_data) revision->data_ticket = job->ticket;
    job->revision = revision->ordinal;
    rollback_services_hold(a, job, plan);
    (void)stack_claim(a->state, stack, plan, job->ticket);
}

/* A rollback that only takes volumes from the trash creates its revision at once, as released clients expect, unless
 * it has prepare_data. A job that waits for the trash needs the restored services to find its volumes. */
static enum outcome_code job_start(struct apply *a, const struct revision *target, const struct restore_plan *plan,
                                   const Conclave__Log__StackRollback *c) {
    if (!c->job || state_volume_job_by_id(a->state, c->job))
        return apply_refuse(a, "The rollback restores data, so it needs a new job ID");
    struct volume_job *job =
        rollback_job_begin(a, revision_stack(a->state, target), c, &plan->data, rollback_ticket(a->state, c->ticket));
    if (c->with_data) return OUTCOME_OK;
    if (!c->prepare_data || plan->data.waits) {
        if (state_config(a->state)->level >= SKIPPED_DATA_LEVEL)
            job->undo_to = present_revision_ensure(a, revision_stack(a->state, target));
        job_plan_apply(a, job, target, plan);
    }
    for (size_t i = 0; !job->revision && i < plan->count; i++)
        (void)service_claim(a->state, state_service_by_name(a->state, plan->items[i].name), job->ticket);
    return OUTCOME_OK;
}

static enum outcome_code not_found(struct apply *a, const char *name) {
    (void)apply_refuse(a, "Stack %.63s has no such revision: see conclave stack history", name);
    return OUTCOME_NOT_FOUND;
}

/* Returns NULL and sets *ret_code if the rollback no longer fits the stack. */
static const struct revision *target_find(struct apply *a, const Conclave__Log__StackRollback *c,
                                          enum outcome_code *ret_code) {
    const struct stack_record *stack = state_stack(a->state, c->role, c->stack);
    const struct revision *target = stack ? stack_revision(stack, c->to) : NULL;
    if (!target || !revision_size(target)) {
        *ret_code = not_found(a, c->stack);
        return NULL;
    }
    if (stack_latest(stack)->number == c->latest) return target;
    (void)apply_refuse(a, "The stack was modified by another request: see conclave stack history, and try again");
    *ret_code = OUTCOME_CONFLICT;
    return NULL;
}

enum outcome_code apply_stack_rollback(struct apply *a, const Conclave__Log__StackRollback *c) {
    enum outcome_code code = OUTCOME_OK;
    const struct revision *target = target_find(a, c, &code);
    if (!target) return code;
    if (c->skipped_machines.len % 16 || c->skipped_machines.len / 16 > VOLUME_JOB_ITEMS_MAX)
        return apply_refuse(a, "The list of skipped machines is malformed");
    const struct stack_record *stack = revision_stack(a->state, target);
    struct restore_plan *plan = restore_plan_of_command(a->state, target, c, NULL);
    code = plan_check(a, target, plan, c->ticket);
    if (code == OUTCOME_OK && (plan->data.count || plan->data.waits)) {
        code = job_start(a, target, plan, c);
    } else if (code == OUTCOME_OK || (code == OUTCOME_NO_CHANGE && c->ticket)) {
        if (code == OUTCOME_OK) plan_apply(a, target, plan, 0);
        if (stack_claim(a->state, stack, plan, rollback_ticket(a->state, c->ticket))) code = OUTCOME_OK;
    }
    restore_plan_free(plan);
    if (code == OUTCOME_OK) stack_settle(a, stack);
    return code;
}

enum outcome_code rollback_continue(struct apply *a, struct volume_job *job, bool commit) {
    const Conclave__Log__StackRollback c = {.stack = job->stack,
                                            .role = job->role,
                                            .to = job->to,
                                            .latest = job->latest,
                                            .force = job->force,
                                            .keep_secrets = job->keep_secrets,
                                            .with_data = job->with_data};
    enum outcome_code code = OUTCOME_OK;
    const struct revision *target = target_find(a, &c, &code);
    if (!target) return code;
    const struct stack_record *stack = revision_stack(a->state, target);
    struct restore_plan *plan = restore_plan_of_command(a->state, target, &c, job);
    code = plan_check(a, target, plan, job->ticket);
    if (code == OUTCOME_OK && commit) job_plan_apply(a, job, target, plan);
    if (code == OUTCOME_OK && !commit) rollback_services_hold(a, job, plan);
    restore_plan_free(plan);
    if (code == OUTCOME_OK && commit) stack_settle(a, stack);
    return code;
}

/* Whether the item's copies would find all of their volumes. A service may have been stopped without them. */
static bool has_volumes(const struct state *state, const struct restore_item *item) {
    const struct policy *policy = &item->target->policy;
    struct data_plan trashed = {0};
    for (size_t i = 0; i < policy->mount_count; i++) {
        const struct volume_list *family = state_family(state, item->put.role, policy->mounts[i].name);
        bool exists = is_host_path(policy->mounts[i].name);
        for (const struct volume *v = NULL; !exists && (v = family_after(family, v));)
            exists = volume_current(v);
        if (!exists) return false;
    }
    rollback_trash_add(state, item->target, item->put.count, false, &trashed);
    return !trashed.count && !trashed.waits && !trashed.obstacle.code;
}

/* Whether every service that the undo starts or releases can run without the data that the job has not restored. */
static bool undo_is_safe(const struct state *state, const struct volume_job *job, const struct restore_plan *plan) {
    for (const struct restore_item *item = plan->items; item < plan->items + plan->count; item++) {
        bool is_held = item->service && item->service->held_by == job->number;
        if (item->action == RESTORE_REMOVE || !(is_held || restore_item_puts(item))) continue;
        if (item->action == RESTORE_KEEP || !has_volumes(state, item)) return false;
    }
    return true;
}

bool rollback_undo(struct apply *a, const struct volume_job *job) {
    const struct stack_record *stack = state_stack(a->state, job->role, job->stack);
    const struct revision *previous = job->undo_to && !job->committed ? stack_revision(stack, job->undo_to) : NULL;
    if (!previous || job->stale) return false;
    struct restore_plan *plan = restore_plan_new(a->state, previous, RESTORE_AUTOMATIC, false);
    bool undoes = undo_is_safe(a->state, job, plan) && plan_check(a, previous, plan, 0) == OUTCOME_OK;
    if (undoes) plan_apply(a, previous, plan, 0);
    restore_plan_free(plan);
    *a->outcome->reason = '\0';
    return undoes;
}

/* A service that the stack has taken over existed before, so only those that the revision created are removed. */
static void creation_undo(struct apply *a, const struct revision *failed) {
    for (size_t i = 0; i < revision_size(failed); i++) {
        const struct version *version = revision_member(a->state, failed, i).version;
        if (!version_is_saved(version) && !version->from) service_remove(a, state_service(a->state, version->service));
    }
}

static void atomic_undo(struct apply *a, struct revision *failed) {
    const struct revision *base = revision_undo_target(revision_stack(a->state, failed), failed);
    char note[sizeof a->outcome->reason + 64];
    if (failed->creates) {
        creation_undo(a, failed);
        text_set(&failed->notes,
                 "the stack was not running before, so its new services were removed; volumes are kept\n");
    } else if (base && automatic_rollback(a, base) != OUTCOME_OK) {
        (void)snprintf(note, sizeof note, "the automatic rollback was rejected: %s\n", a->outcome->reason);
        text_set(&failed->notes, note);
    }
    *a->outcome->reason = '\0';
}

enum outcome_code apply_stack_verdict(struct apply *a, const Conclave__Log__StackVerdict *c) {
    const struct stack_record *stack = state_stack(a->state, c->role, c->stack);
    const struct revision *latest = stack ? stack_latest(stack) : NULL;
    if (c->failure && strlen(c->failure) > REVISION_FAILURE_MAX)
        return apply_refuse(a, "The failure must be at most %d bytes", REVISION_FAILURE_MAX);
    if (!latest || latest->number != c->latest || !revision_in_progress(latest)) return OUTCOME_NO_CHANGE;
    for (const struct service *s = NULL; !c->failure && (s = stack_service_after(a->state, stack, s));)
        if (s->replaced) service_remove(a, s);
    revision_end(a, latest, c->failure ? REVISION_FAILED : REVISION_DEPLOYED);
    struct revision *revision = revision_change(a->state, latest);
    text_set(&revision->failure, c->failure);
    if (c->failure && revision->atomic) atomic_undo(a, revision);
    stack_settle(a, stack);
    return OUTCOME_OK;
}

enum outcome_code apply_stack_purge(struct apply *a, const Conclave__Log__StackPurge *c) {
    const struct stack_record *stack = state_stack(a->state, c->role, c->stack);
    if (!stack || (c->if_expired && !stack_has_expired(stack, a->wall_ms))) return OUTCOME_NO_CHANGE;
    if (stack_service_after(a->state, stack, NULL))
        return apply_refuse(a, "Stack %.63s still has services: remove them with conclave down --purge", c->stack);
    pulled_tags_forget(a->state, c->role, c->stack);
    stack_drop(a->state, stack);
    return OUTCOME_OK;
}

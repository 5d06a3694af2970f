/* SPDX-License-Identifier: Apache-2.0
 * Records stack revisions. It runs after the command and reads the earlier state from `service.before`, so a refused
 * command records nothing, and the changes of clients that know nothing about revisions are recorded too. */
#include <stdlib.h>

#include "base/check.h"
#include "base/name_set.h"
#include "scheduler/apply/services/apply_stacks.h"
#include "scheduler/state/points/rollback_data.h"
#include "scheduler/state/services/deployments.h"
#include "services/spec/service_history.h"

#define COMMAND_STACKS_MAX 32 /* that get a revision from one command; each one costs a pass over all services */

/* ---- members ---- */

struct members {
    struct revision_member *items; /* sorted by service name */
    size_t count;
};

static bool was_redefined(const struct service *s) {
    const struct service_before *b = &s->before;
    return s->tally.touched && (b->version != s->version || b->count != s->count || b->removed != s->removed);
}

/* Returns the version that the service ran before this command. An unfinished update does not count. */
static const struct version *version_before(const struct state *state, const struct service *s) {
    const struct service_before b =
        s->tally.touched ? s->before : (struct service_before){s->version, s->count, s->phase, .removed = s->removed};
    uint64_t number = b.version;
    if (b.phase == SERVICE_UPDATING || b.phase == SERVICE_PAUSED) number = s->previous ? s->previous : s->version;
    const struct version *version = b.removed ? NULL : state_version(state, number);
    return version ? version_in_effect(state, version) : NULL;
}

static const struct version *version_now(const struct state *state, const struct service *s) {
    return s->removed || s->replaced ? NULL : state_version(state, s->version);
}

static int name_compare(const void *a, const void *b) {
    return strcmp((*(const struct service *const *)a)->name, (*(const struct service *const *)b)->name);
}

static struct members members_collect(const struct state *state, const struct stack_record *stack, bool before) {
    const struct service **found = malloc((state_service_count(state) + 1) * sizeof(void *));
    uint32_t framework = state_services_framework(state, stack->role);
    struct members ret = {0};
    CHECK(found);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (s->framework != framework) continue;
        const struct version *version = before ? version_before(state, s) : version_now(state, s);
        const char *name = version ? version_stack_name(version) : NULL;
        if (name && !strcmp(name, stack->name)) found[ret.count++] = s;
    }
    qsort(found, ret.count, sizeof(void *), name_compare);
    ret.items = calloc(ret.count + 1, sizeof *ret.items);
    CHECK(ret.items);
    for (size_t i = 0; i < ret.count; i++) {
        const struct service *s = found[i];
        ret.items[i].version = before ? version_before(state, s) : version_now(state, s);
        ret.items[i].count = before && s->tally.touched ? s->before.count : s->count;
    }
    free(found);
    return ret;
}

static bool revision_describes(const struct state *state, const struct revision *r, struct members members) {
    if (!r || revision_size(r) != members.count) return false;
    for (size_t i = 0; i < members.count; i++) {
        const struct revision_member own = revision_member(state, r, i), other = members.items[i];
        if (!versions_alike(own.version, other.version) || (own.count != other.count && !own.version->parsed->global))
            return false;
    }
    return true;
}

/* ---- revisions ---- */

void revision_end(struct apply *a, const struct revision *revision, enum revision_status status) {
    revision_change(a->state, revision)->status = status;
    for (const struct service *s = NULL; (s = stack_service_after(a->state, revision_stack(a->state, revision), s));)
        if (s->replaced) service_change(a->state, s->number)->replaced = false;
}

static void latest_supersede(struct apply *a, const struct stack_record *stack) {
    const struct revision *latest = stack_latest(stack);
    if (latest && revision_in_progress(latest)) revision_end(a, latest, REVISION_SUPERSEDED);
}

struct revision *revision_begin(struct apply *a, const struct stack_record *stack, enum revision_action action) {
    latest_supersede(a, stack);
    struct revision *revision = revision_add(a->state, stack);
    revision->action = action;
    revision->status = action == REVISION_SNAPSHOT ? REVISION_DEPLOYED : REVISION_DEPLOYING;
    revision->created_wall_ms = a->wall_ms;
    return revision;
}

void revision_capture(struct apply *a, struct revision *revision, const struct map *changed) {
    struct members now = members_collect(a->state, revision_stack(a->state, revision), false);
    for (size_t i = 0; i < now.count; i++) {
        const struct service *s = state_service(a->state, now.items[i].version->service);
        const struct revision_member known = revision_find(a->state, revision, s->name);
        /* An earlier change of this deployment may have failed already, and that must still decide the verdict. */
        if (known.changed && !was_redefined(s))
            now.items[i] = known;
        else
            now.items[i].changed = was_redefined(s) || name_set_find(changed, s->name);
        if (known.version && !was_redefined(s)) now.items[i].count = known.count; /* `scale` is not part of it */
    }
    revision_members_set(a->state, revision, now.items, now.count);
    free(now.items);
}

/* Returns the ordinal of the last revision that is known to be good, or 0. */
static uint64_t last_good(const struct stack_record *stack) {
    const struct revision *latest = stack_latest(stack);
    if (!latest) return 0;
    if (revision_restores_failure(stack, latest)) return latest->base;
    return latest->status == REVISION_DEPLOYED || latest->restored ? latest->ordinal : latest->base;
}

static bool are_up(const struct state *state, struct members members) {
    for (size_t i = 0; i < members.count; i++) {
        const struct service *s = state_service(state, members.items[i].version->service);
        if (members.items[i].count && !s->counts.ready && !members.items[i].version->succeeded) return false;
    }
    return true;
}

/* Whether the members are what an unsuccessful deployment has left, and have neither recovered nor been repaired. */
static bool are_broken(const struct state *state, const struct stack_record *stack, struct members members) {
    const struct revision *latest = stack_latest(stack), *good = stack_revision(stack, last_good(stack));
    if (!good || good == latest) return false;
    bool all_good = revision_size(good) == members.count, lags = false;
    for (size_t i = 0; i < members.count; i++) {
        const struct version *own = members.items[i].version;
        const struct version *wanted = revision_find(state, latest, version_service_name(state, own)).version;
        all_good = all_good && versions_alike(own, revision_member(state, good, i).version);
        lags |= wanted && own->number < wanted->number && !versions_alike(own, wanted);
    }
    return !all_good && (lags || latest->action != REVISION_UP || !are_up(state, members));
}

static struct revision *snapshot_take(struct apply *a, const struct stack_record *stack, struct members members) {
    const struct revision *latest = stack_latest(stack);
    uint64_t base = last_good(stack);
    bool broken = are_broken(a->state, stack, members);
    struct revision *snapshot = revision_begin(a, stack, REVISION_SNAPSHOT);
    snapshot->base = base;
    if (broken) {
        snapshot->status = REVISION_FAILED;
        text_set(&snapshot->failure, "it contains changes from a deployment that did not succeed");
    }
    if (latest) text_set(&snapshot->repository, latest->repository);
    if (latest) text_set(&snapshot->directory, latest->directory);
    revision_members_set(a->state, snapshot, members.items, members.count);
    return snapshot;
}

/* Chooses what a manual rollback of the next revision returns to, which is never a broken state. An atomic deployment
 * returns to exactly what ran before it, because nobody checks permissions for that rollback (revision_undo_target). */
static uint64_t base_choose(struct apply *a, const struct stack_record *stack, struct members before,
                            const Conclave__Log__Deployment *d) {
    const struct revision *latest = stack_latest(stack), *good = stack_revision(stack, last_good(stack));
    if (before.count == 0) return good ? good->ordinal : 0;
    if (revision_describes(a->state, good, before)) return good->ordinal;
    if (revision_describes(a->state, latest, before) && !are_broken(a->state, stack, before)) return latest->ordinal;
    if (good && good != latest && !d->atomic && !stack->edited) return good->ordinal;
    struct revision *snapshot = snapshot_take(a, stack, before);
    if (snapshot->status == REVISION_DEPLOYED) return snapshot->ordinal;
    snapshot->ticket = d->ticket;
    return snapshot->base;
}

uint64_t present_revision_ensure(struct apply *a, const struct stack_record *stack) {
    const struct members before = members_collect(a->state, stack, true);
    if (before.count && !revision_describes(a->state, stack_latest(stack), before))
        (void)snapshot_take(a, stack, before);
    free(before.items);
    return before.count ? stack_latest(stack)->ordinal : 0;
}

/* ---- removed stacks ---- */

/* The clock may have been set back between two removals, so it orders only those that have no log index. */
static bool was_removed_before(const struct stack_record *a, const struct stack_record *b) {
    if (a->removed_index != b->removed_index) return a->removed_index < b->removed_index;
    return a->removed_wall_ms < b->removed_wall_ms;
}

/* Counts all roles if `role` is NULL. */
static void removed_limit(struct state *state, const struct stack_record *spared, const char *role, uint32_t limit) {
    const struct stack_record *oldest = NULL;
    uint32_t count = 0;
    for (const struct stack_record *s = NULL; (s = state_stack_next(state, s ? s->number : 0));) {
        if (s == spared || !s->removed_wall_ms || (role && strcmp(s->role, role) != 0)) continue;
        if (!oldest || was_removed_before(s, oldest)) oldest = s;
        count++;
    }
    if (oldest && count >= limit) stack_drop(state, oldest);
}

void stack_settle(struct apply *a, const struct stack_record *stack) {
    struct state *state = a->state;
    bool exists = stack_latest(stack)->status == REVISION_SUBMITTING || stack_service_after(state, stack, NULL);
    stack_trim(state, stack);
    if (exists == !stack->removed_wall_ms) return;
    struct stack_record *changed = stack_change(state, stack);
    changed->removed_wall_ms = exists ? 0 : slot_time(a->wall_ms);
    changed->removed_index = exists || state_config(state)->level < REMOVAL_ORDER_LEVEL ? 0 : a->index;
    if (exists) return;
    latest_supersede(a, stack);
    for (uint32_t r = 0; r < stack->revision_count; r++)
        for (size_t i = 0; i < revision_size(stack->revisions[r]); i++)
            version_secrets_release(state, revision_member(state, stack->revisions[r], i).version);
    removed_limit(state, stack, stack->role, STACKS_REMOVED_OF_ROLE);
    removed_limit(state, stack, NULL, STACKS_REMOVED_MAX);
}

/* ---- deployments ---- */

struct submission { /* what a command has of one `conclave up` */
    const Conclave__Log__Command *command;
    Conclave__Log__ServicePut *const *puts;
    size_t count;
    const Conclave__Log__Deployment *deployment; /* never NULL; without a ticket if the client sent none */
};

static struct revision *deployment_record(struct apply *a, const struct stack_record *stack,
                                          const struct submission *s) {
    const Conclave__Log__Deployment *d = s->deployment;
    struct members before = members_collect(a->state, stack, true);
    uint64_t base = base_choose(a, stack, before, d);
    struct revision *revision = revision_begin(a, stack, REVISION_UP);
    revision->base = base;
    revision->creates = before.count == 0;
    revision->ticket = d->ticket;
    revision->point_count = ticket_point_count(a->state, stack, d->ticket);
    revision->atomic = d->atomic;
    text_set(&revision->user, command_user(s->command));
    text_set(&revision->message, d->message);
    text_set(&revision->commit, d->commit);
    text_set(&revision->repository, d->repository);
    text_set(&revision->directory, d->directory);
    free(before.items);
    return revision;
}

static const struct stack_record *stack_of(const struct state *state, const struct version *version) {
    const char *name = version ? version_stack_name(version) : NULL;
    return name ? state_stack(state, version_role(state, version), name) : NULL;
}

static void replaced_mark(struct apply *a, const struct stack_record *stack, const char *name) {
    const struct service *s = state_service_by_name(a->state, name);
    if (s && stack_of(a->state, state_version(a->state, s->version)) == stack)
        service_change(a->state, s->number)->replaced = true;
}

/* Tickets are not secret. Another user must not be able to make a deployment fail, and so roll it back. */
static bool is_continued(const struct revision *latest, const struct submission *s) {
    const Conclave__Log__Deployment *d = s->deployment;
    const char *user = command_user(s->command);
    return latest && d->ticket && latest->ticket == d->ticket && revision_in_progress(latest) &&
           latest->action == REVISION_UP && !strcmp(latest->user, user ? user : "");
}

static void deployment_follow(struct apply *a, const struct stack_record *stack, const struct submission *s) {
    const Conclave__Log__Deployment *d = s->deployment;
    const struct revision *latest = stack_latest(stack);
    struct map retried = {0};
    for (size_t i = 0; latest && latest->status != REVISION_DEPLOYED && i < s->count; i++)
        if (revision_find(a->state, latest, s->puts[i]->name).changed) (void)name_set_add(&retried, s->puts[i]->name);
    struct revision *revision =
        is_continued(latest, s) ? revision_change(a->state, latest) : deployment_record(a, stack, s);
    revision->status = d->more ? REVISION_SUBMITTING : REVISION_DEPLOYING;
    for (size_t i = 0; i < d->n_replaces; i++)
        replaced_mark(a, stack, d->replaces[i]);
    if (s->command->service_remove) replaced_mark(a, stack, s->command->service_remove->name);
    revision_capture(a, revision, &retried);
    map_done(&retried);
    stack_settle(a, stack);
    a->outcome->code = OUTCOME_OK; /* even if the last put has only completed the revision */
}

static bool is_news(const struct state *state, const struct service *service, const struct submission *s) {
    const Conclave__Log__Deployment *d = s->deployment;
    const struct stack_record *stack = stack_of(state, state_version(state, service->version));
    const struct revision *latest = stack ? stack_latest(stack) : NULL;
    if (was_redefined(service) || d->n_replaces) return true;
    if (is_continued(latest, s)) return latest->status == REVISION_SUBMITTING && !d->more;
    /* It repeats a deployment whose client was lost, which must not be rolled back afterward. */
    if (latest && latest->status == REVISION_SUBMITTING && latest->ticket < d->ticket) return true;
    /* The same definition is tried again after a failure, or is wanted after all. */
    return service->replaced || (latest && latest->status == REVISION_FAILED && (service->tally.touched || d->atomic));
}

static const struct stack_record *stack_ensure(struct state *state, const struct version *version) {
    const struct stack_record *stack = stack_of(state, version);
    return stack ? stack : stack_add(state, version_role(state, version), version->parsed->stack);
}

/* A file can place its services in several roles, and each role has a stack of its own. */
static void submission_follow(struct apply *a, const struct submission *s) {
    const Conclave__Log__ServiceRemove *removal = s->command->service_remove;
    const uint64_t ticket = s->deployment->ticket;
    struct map roles = {0};
    for (size_t i = 0; i < (removal && ticket ? 1 : s->count); i++) {
        const struct service *service = state_service_by_name(a->state, removal ? removal->name : s->puts[i]->name);
        if (!service) continue;
        const struct version *wanted = state_version(a->state, service->version);
        const char *name = version_stack_name(wanted), *source = removal ? name : s->puts[i]->source;
        if (was_redefined(service)) (void)service_claim(a->state, service, ticket);
        if (!name || !source || strcmp(name, source) != 0 || !is_news(a->state, service, s)) continue;
        if (map_count(&roles) < COMMAND_STACKS_MAX && name_set_add(&roles, service_role(a->state, service)))
            deployment_follow(a, stack_ensure(a->state, wanted), s);
    }
    map_done(&roles);
}

/* ---- other changes ---- */

/* `down` removes one service at a time, so only the first removal may take a snapshot. */
static void removal_follow(struct apply *a, const struct version *version) {
    const struct stack_record *stack = stack_ensure(a->state, version);
    if (stack->edited || !stack->revision_count) {
        struct members before = members_collect(a->state, stack, true);
        if (!revision_describes(a->state, stack_latest(stack), before)) (void)snapshot_take(a, stack, before);
        free(before.items);
        stack_change(a->state, stack)->edited = false;
    }
    latest_supersede(a, stack);
    stack_settle(a, stack);
}

static bool was_recorded(const struct stack_record *stack) {
    return stack && stack_latest(stack)->tally.touched && revision_in_progress(stack_latest(stack));
}

/* An action of a deployment, such as the restart of an unchanged service, is part of that deployment's revision. */
static bool action_follow(struct apply *a, const struct stack_record *stack, const struct service *s) {
    const Conclave__Log__DeploymentStep *step = a->outcome->command->message->step;
    const struct deployment_record *d = step ? state_deployment(a->state, step->deployment) : NULL;
    const struct revision *latest = stack_latest(stack);
    if (!d || step->phase != DEPLOY_DEPLOYING || latest->ticket != d->ticket || !revision_in_progress(latest))
        return false;
    if (latest->action == REVISION_UP && strcmp(latest->user, d->user) != 0) return false;
    if (!was_redefined(s)) return true;
    revision_capture(a, revision_change(a->state, latest), &(struct map){0});
    stack_settle(a, stack);
    return true;
}

/* `left_stacks` has the numbers of the stacks that have been settled because a service moved out of them. */
static void edit_follow(struct apply *a, const struct service *s, bool by_user, struct bits *left_stacks) {
    const struct version *wanted = state_version(a->state, s->version);
    const struct stack_record *stack = stack_of(a->state, wanted);
    bool removed = s->removed && !s->before.removed;
    if (version_stack_name(wanted) && !was_recorded(stack)) {
        if (removed && by_user && !s->replaced) {
            removal_follow(a, wanted);
        } else if (stack && !action_follow(a, stack, s)) {
            if (by_user && !removed && was_redefined(s)) stack_change(a->state, stack)->edited = true;
            /* An automatic rollback must not undo what an operator has done in the meantime. */
            bool intervenes = s->version != s->before.version || (s->stopped && !s->before.stopped);
            if (by_user && !removed && intervenes) latest_supersede(a, stack);
            if (removed || stack->removed_wall_ms) stack_settle(a, stack);
        }
    }
    const struct stack_record *left = stack_of(a->state, state_version(a->state, s->before.version));
    if (!left || left == stack_of(a->state, wanted) || bits_has(left_stacks, left->number)) return;
    (void)bits_add(left_stacks, left->number);
    stack_settle(a, left);
}

/* Following one service can reorder the touched records, so the services are listed first. */
static void edits_follow(struct apply *a, bool by_user) {
    struct bits services = {0}, left_stacks = {0};
    for (size_t i = 0; i < a->state->touched_count; i++) {
        if (a->state->touched[i].kind != RECORD_SERVICE) continue;
        const struct service *s = a->state->touched[i].record;
        if (was_redefined(s) || s->stopped != s->before.stopped) (void)bits_add(&services, s->number);
    }
    if (!services.count) return;
    for (uint64_t after = 0; services.count;)
        edit_follow(a, state_service(a->state, bits_take(&services, &after)), by_user, &left_stacks);
    bits_clear(&left_stacks);
    bits_clear(&services);
}

/* Otherwise the next verdict of the service's new stack would remove it. */
static void moved_services_unmark(struct state *state) {
    for (size_t i = 0; i < state->touched_count; i++) {
        if (state->touched[i].kind != RECORD_SERVICE) continue;
        struct service *s = state->touched[i].record;
        if (s->replaced && !s->removed)
            s->replaced = stack_of(state, state_version(state, s->version)) ==
                          stack_of(state, state_version(state, s->before.version));
    }
}

void stacks_follow(struct apply *a, const Conclave__Log__Command *c) {
    if (!state_keeps_revisions(a->state) || c->stack_verdict || c->volume_job_step || c->volume_job_cancel) return;
    if (a->outcome->code != OUTCOME_OK && a->outcome->code != OUTCOME_NO_CHANGE) return;
    if (c->stack_rollback) {
        const struct revision *latest =
            stack_latest(state_stack(a->state, c->stack_rollback->role, c->stack_rollback->stack));
        if (latest->number != c->stack_rollback->latest)
            text_set(&revision_change(a->state, latest)->user, command_user(c));
        return;
    }
    moved_services_unmark(a->state);
    if (c->service_put || c->service_put_all || c->service_remove) {
        const Conclave__Log__Deployment none = CONCLAVE__LOG__DEPLOYMENT__INIT;
        struct submission s = {c, &c->service_put, c->service_put != NULL, &none};
        if (c->service_put_all) s = (struct submission){c, c->service_put_all->puts, c->service_put_all->n_puts, &none};
        if (s.count && s.puts[0]->deployment) s.deployment = s.puts[0]->deployment;
        if (c->service_remove && c->service_remove->deployment) s.deployment = c->service_remove->deployment;
        submission_follow(a, &s);
    }
    edits_follow(a, c->principal != NULL);
}

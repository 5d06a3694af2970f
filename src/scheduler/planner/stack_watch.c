/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/stack_watch.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/planner/placement.h"
#include "scheduler/planner/waits/drain_wait.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/port_report.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/services/sticky.h"
#include "scheduler/state/services/unchecked.h"
#include "services/spec/backup_test.h"
#include "services/spec/exposed_ports.h"
#include "wire/health/services.h"

#define RUN_WORK      20000 /* in records examined */
#define PROPOSAL_WORK 2000
#define RETRY_MS      1000
#define PLACEMENT_MS  3000 /* for a restored copy to find a machine, before the rollback makes room for it */
#define REPORT_MS     1000 /* for a client to read the output of a failed task before a rollback removes it */

struct timer {
    uint64_t progress; /* a fingerprint; the deadline starts again when it changes */
    uint64_t since_ms, retry_ms;
    uint64_t port_wait_end_ms; /* by then, the last port wait that was seen has ended */
    uint64_t failed;           /* the revision whose failure was seen last */
};

struct review {
    const struct state *state;
    const struct revision *revision;
    uint64_t now_ms, progress, work;
    const struct service *pending; /* the unfinished service with the longest deadline */
    uint64_t limit_ms;
    const struct slot *unplaced; /* of a service that writes a volume, and whose predecessor has therefore ended */
    bool is_held;                /* a changed service waits for its dependencies */
    bool searched, replaces;     /* the cached result of replaces_services */
    char failure[REVISION_FAILURE_MAX + 1];
};

static void progress_add(struct review *r, uint64_t value) {
    r->progress = (r->progress ^ value) * UINT64_C(0x9e3779b97f4a7c15) + 1;
}

static void fail(struct review *r, const struct service *s, const char *why) {
    if (!*r->failure) (void)snprintf(r->failure, sizeof r->failure, "%.63s: %.400s", s->name, why);
}

/* A version's own failure says "exited" even if the copy never ran, for example because its image is missing. */
static void fail_with_version(struct review *r, const struct service *s, const struct version *version) {
    const struct task *copy = state_task(r->state, version->failed_task);
    bool unstarted = copy && copy->state == TASK_FAILED && !copy->started_wall_ms;
    fail(r, s, unstarted ? "a new copy could not be started; check its image, mounts and command" : version->failure);
}

static void await(struct review *r, const struct service *s, uint64_t limit_ms) {
    if (r->pending && limit_ms <= r->limit_ms) return;
    r->pending = s;
    r->limit_ms = limit_ms;
}

/* A migration may run for any length of time; its own timeout applies. */
static void job_review(struct review *r, const struct service *job, const struct version *wanted) {
    const struct slot *run = service_slot_last(job);
    if (!spec_is_awaited(wanted->parsed) || spec_is_off(wanted->parsed) || wanted->succeeded || r->revision->restored)
        return;
    const struct deployment_rules rules = deployment_rules_revision(r->revision->atomic, false, 0);
    struct copy_facts facts = {.conditions = job->open ? 0 : COPY_HAS_FAILED, .failures = run ? run->failures : 0};
    if (facts.failures) facts.conditions |= COPY_HAS_ENDED;
    if (copy_verdict_of(&rules, &facts) == DEPLOYMENT_FAILED) fail(r, job, "the job has failed");
    const struct task *task = run ? state_task(r->state, run->task) : NULL;
    bool runs = task && task->state == TASK_RUNNING;
    progress_add(r, runs);
    await(r, job, runs ? UINT64_MAX : wanted->policy.update.deadline_ms);
}

static bool replaces_services(struct review *r) {
    if (r->searched) return r->replaces;
    const struct stack_record *stack = revision_stack(r->state, r->revision);
    r->searched = true;
    r->work += state_service_count(r->state);
    for (const struct service *s = NULL; !r->replaces && (s = stack_service_after(r->state, stack, s));)
        r->replaces = s->replaced;
    return r->replaces;
}

/* Replaced services are removed with the verdict, so a new copy first gets time to open its port. */
static bool awaits_port(struct review *r, const struct task *copy) {
    return copy_port_report(r->state, copy).numbers[PORT_AWAITED] && replaces_services(r);
}

static struct copy_facts slot_facts(const struct review *r, const struct service *s, const struct slot *slot) {
    struct copy_facts copy = {.failures = slot->failures};
    if (state_version(r->state, s->version)->parsed->global && !slot->task && !slot->failures && s->counts.ready)
        copy.conditions |= COPY_IS_SPARE;
    if (slot->version != s->version) return copy;
    if (!slot->task && slot->failures) copy.conditions |= COPY_HAS_ENDED;
    if (slot->result == SLOT_FAILED) copy.conditions |= COPY_HAS_FAILED;
    if (slot_outcome(r->state, slot) == SLOT_FINISHED) copy.conditions |= COPY_HAS_FINISHED;
    if (slot->rested) copy.conditions |= COPY_IS_RESTING;
    if (slot->ready_ms && !slot->old_task && r->now_ms >= slot->ready_ms) {
        copy.conditions |= COPY_IS_READY;
        copy.ready_ms = r->now_ms - slot->ready_ms;
    }
    return copy;
}

/* Returns whether every copy has stayed up for long enough, or has done its work. */
static bool copies_review(struct review *r, const struct service *s, const struct version *wanted) {
    const bool is_test = is_backup_test_stack(s->source);
    const struct deployment_rules rules =
        is_test ? deployment_rules_restored(wanted->policy.restart.condition == RESTART_ANY)
                : deployment_rules_revision(r->revision->atomic, ingress_is_public(&wanted->ingress),
                                            wanted->policy.update.monitor_ms);
    struct deployment_facts facts = {0};
    if (!wanted->parsed->global && s->count > s->slot_count) facts.wanted = s->count - s->slot_count;
    r->work += s->slot_count;
    for (const struct slot *slot = NULL; (slot = service_slot_after(s, slot));) {
        if (!slot_wanted(s, slot)) continue;
        const struct copy_facts copy = slot_facts(r, s, slot);
        enum deployment_verdict verdict = deployment_count(&rules, &copy, &facts);
        facts.wanted++;
        if (wanted->policy.writes && !slot->task && !slot->old_task && !slot->end0) r->unplaced = slot;
        if (copy.conditions & rules.fatal & (COPY_HAS_FINISHED | COPY_IS_RESTING))
            fail(r, s,
                 is_test ? "a copy exited with status 0"
                         : "a copy exited with status 0 instead of serving its port; keep its command in the "
                           "foreground");
        if (verdict == DEPLOYMENT_FAILED) fail(r, s, "a copy keeps failing");
        bool serves = verdict == DEPLOYMENT_SUCCEEDED && copy.conditions == COPY_IS_READY;
        if (serves && (wanted->ingress.count || wanted->ingress.route_count) && slot->index == 1)
            facts.port_pending = awaits_port(r, state_task(r->state, slot->task));
    }
    return deployment_verdict_of(&rules, &facts) == DEPLOYMENT_SUCCEEDED;
}

static bool awaits_dependency_port(const struct state *state, const struct version *version) {
    const struct service *s = state_service(state, version->service);
    if (!s || s->stopped) return false;
    const struct version *wanted = state_version(state, s->version);
    return order_wait(state, wanted).state == ORDER_MET && order_wait_with_ports(state, wanted).dependency;
}

/* Waiting for a port never fails a deployment. The service that waits may be an unchanged one that a changed one
 * depends on, and its wait continues while the dependency restarts. */
static void port_waits_review(struct review *r, struct timer *timer) {
    if (!r->is_held) return;
    for (size_t i = 0; i < revision_size(r->revision); i++) {
        if (!awaits_dependency_port(r->state, revision_member(r->state, r->revision, i).version)) continue;
        timer->since_ms = r->now_ms;
        timer->port_wait_end_ms = r->now_ms + PORT_WAIT_MS + RETRY_MS;
        return;
    }
}

/* A volume conversion that advances is progress, for its users and for the services that wait for them. */
static void conversions_review(struct review *r, const struct service *s, const struct policy *policy) {
    for (uint32_t i = 0; state_replicated_count(r->state) && i < policy->mount_count; i++) {
        const struct volume_list *family = state_family(r->state, service_role(r->state, s), policy->mounts[i].name);
        r->work++;
        for (const struct volume *v = NULL; family && family->replicated && (v = family_after(family, v)); r->work++)
            if (v->converted_bytes) progress_add(r, v->converted_bytes);
    }
}

static void member_review(struct review *r, const struct version *version) {
    const struct service *s = state_service(r->state, version->service);
    if (!s || s->stopped) return;
    const struct version *wanted = state_version(r->state, s->version);
    const struct rollout *rollout = service_rollout(r->state, s);
    enum update_verdict update = update_verdict_of(s->phase == SERVICE_PAUSED, wanted->number < version->number,
                                                   *version->failure && !version->same_build);
    if (update == UPDATE_IS_PAUSED) fail_with_version(r, s, wanted);
    if (update == UPDATE_WAS_ROLLED_BACK) fail_with_version(r, s, version);
    progress_add(r, s->revision + s->phase + wanted->cleared + wanted->succeeded);
    progress_add(r, s->job ? 0 : s->progress_ms);
    conversions_review(r, s, &wanted->policy);
    if (version_held(wanted) && !(s->job && (r->revision->restored || !spec_is_awaited(wanted->parsed)))) {
        r->is_held = true;
        await(r, s, rollout->deadline_ms);
    } else if (s->job) {
        job_review(r, s, wanted);
    } else if (!copies_review(r, s, wanted) || s->phase != SERVICE_STEADY) {
        /* The pull and the start of a rolling update have deadlines of their own, which give a better reason. */
        const uint64_t drain_wait_ms = wanted->parsed->n_networks && s->phase != SERVICE_STEADY ? DRAIN_WAIT_MS : 0;
        uint64_t pauses_ms = deployment_settle_ms_max(rollout->monitor_ms) + rollout->delay_ms +
                             version_drain_ms(r->state, wanted) + drain_wait_ms + wanted->policy.stop_grace_ms;
        await(r, s, (s->phase == SERVICE_STEADY ? 1 : 3) * rollout->deadline_ms + pauses_ms);
    }
}

/* Between two changes, a client waits for the services that it has removed. */
static uint64_t submit_limit_ms(struct review *r, const struct revision *base) {
    uint64_t limit_ms = SUBMIT_TIMEOUT_MS;
    for (size_t i = 0; base && i < revision_size(base); i++) {
        const struct version *version = revision_member(r->state, base, i).version;
        const struct service *s = state_service(r->state, version->service);
        if (s && s->removed) limit_ms += version->policy.stop_grace_ms;
    }
    progress_add(r, limit_ms);
    return limit_ms;
}

/* Returns whether the revision has a verdict. */
static bool revision_review(struct review *r, const struct stack_record *stack, struct timer *timer) {
    const struct revision *revision = r->revision;
    bool submitting = revision->status == REVISION_SUBMITTING;
    progress_add(r, hash64_of(&revision->number, sizeof revision->number) + revision->status + revision_size(revision));
    r->work += revision_size(revision);
    for (size_t i = 0; i < revision_size(revision); i++) {
        const struct revision_member member = revision_member(r->state, revision, i);
        progress_add(r, member.version->number);
        if (member.changed && !submitting) member_review(r, member.version);
    }
    if (submitting) r->limit_ms = submit_limit_ms(r, stack_revision(stack, revision->base));
    if (timer->progress != r->progress) timer->since_ms = r->now_ms;
    timer->progress = r->progress;
    port_waits_review(r, timer);
    if (*r->failure && revision->creates && revision->atomic && timer->failed != revision->number) {
        timer->failed = revision->number;
        timer->retry_ms = r->now_ms + REPORT_MS;
    }
    if (*r->failure || (!submitting && !r->pending)) return true;
    if (r->now_ms < time_add(timer->since_ms, r->limit_ms)) return false;
    if (r->is_held && r->now_ms < timer->port_wait_end_ms) return false;
    if (submitting)
        (void)snprintf(r->failure, sizeof r->failure, "the client stopped before it had submitted all changes");
    else
        (void)snprintf(r->failure, sizeof r->failure, "%.63s: not ready after %" PRIu64 " s without progress",
                       r->pending->name, r->limit_ms / 1000);
    return true;
}

/* Returns a service that the rollback would remove last, but whose resources a restored service needs first. */
static const struct service *obstacle_find(struct review *r, const struct stack_record *stack) {
    const struct agent *home = placement_home(r->state, r->unplaced).agent;
    if (!home || placement_of_slot(r->state, r->unplaced, home, true, NULL).misfit != MISFIT_FULL) return NULL;
    r->work += state_service_count(r->state);
    for (const struct service *s = NULL; (s = stack_service_after(r->state, stack, s));)
        if (s->replaced && service_copies_on(s, home->number)) return s;
    return NULL;
}

static void room_make(struct stack_watch *w, struct review *r, const struct stack_record *stack, struct timer *timer) {
    if (!r->revision->restored || !r->unplaced || r->now_ms < timer->since_ms + PLACEMENT_MS) return;
    const struct service *obstacle = r->now_ms < timer->retry_ms ? NULL : obstacle_find(r, stack);
    if (!obstacle) return;
    timer->retry_ms = r->now_ms + RETRY_MS;
    r->work += PROPOSAL_WORK;
    w->propose(w->ctx, COMMAND(service_remove, .name = obstacle->name, .has_if_revision = true,
                               .if_revision = obstacle->revision));
}

/* Returns the work done. */
static uint64_t stack_examine(struct stack_watch *w, const struct stack_record *stack, struct review *r) {
    struct timer *timer = slab_get(&w->timers, stack->number);
    if (!timer) timer = slab_put(&w->timers, stack->number);
    if (stack_restore_job(r->state, stack->role, stack->name)) { /* its services are down through no fault of theirs */
        timer->since_ms = r->now_ms;
        return 0;
    }
    bool in_progress = revision_in_progress(r->revision);
    if (in_progress && !revision_review(r, stack, timer)) {
        room_make(w, r, stack, timer);
        return r->work;
    }
    if (r->now_ms < timer->retry_ms) return r->work;
    timer->retry_ms = r->now_ms + RETRY_MS;
    if (in_progress)
        w->propose(w->ctx, COMMAND(stack_verdict, .stack = stack->name, .role = stack->role,
                                   .latest = r->revision->number, .failure = *r->failure ? r->failure : NULL));
    else
        w->propose(w->ctx, COMMAND(stack_purge, .stack = stack->name, .role = stack->role, .has_if_expired = true,
                                   .if_expired = true));
    return r->work + PROPOSAL_WORK;
}

void stack_watch_run(struct stack_watch *w, const struct state *state, uint64_t cluster_ms, uint64_t wall_ms) {
    for (uint64_t work = 0, number; work < RUN_WORK; work += 10) {
        const struct stack_record *stack = state_stack_next(state, w->cursor);
        while (slab_next(&w->timers, w->cursor + 1, &number) && (!stack || number < stack->number))
            slab_drop(&w->timers, number); /* of a stack that is gone */
        w->cursor = stack ? stack->number : 0;
        if (!stack) return;
        if (revision_in_progress(stack_latest(stack)) || stack_has_expired(stack, wall_ms))
            work += stack_examine(w, stack, &(struct review){state, stack_latest(stack), .now_ms = cluster_ms});
    }
}

void stack_watch_init(struct stack_watch *w, void (*propose)(void *ctx, const struct command *command), void *ctx) {
    *w = (struct stack_watch){.propose = propose, .ctx = ctx};
    slab_init(&w->timers, sizeof(struct timer));
}

void stack_watch_reset(struct stack_watch *w) {
    slab_done(&w->timers);
    w->cursor = 0;
}

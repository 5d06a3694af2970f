/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/needs.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/hash.h"
#include "scheduler/planner/global.h"
#include "scheduler/state/services/order.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/services/slot_phase.h"

struct need {
    const struct service *service;
    const struct version *wanted;
    /* The search for dependants. */
    const struct service *reached_from, *dependant;
    struct need *next;
    bool needed_healthy;
    /* The search for outages. It keeps its stack in `parent`, because a chain can be as long as the service list. */
    bool visited, judged, down;
    size_t edge;
    struct need *parent;
    const struct service *outage;
};

static bool is_need_of(const void *needs, const void *service, uint64_t position) {
    return ((const struct needs *)needs)->items[position - 1].service == service;
}

static struct need *need_of(const struct view *view, const struct service *service) {
    struct needs *needs = view->needs;
    if (!needs->items) needs->items = malloc(state_service_count(view->state) * sizeof *needs->items);
    CHECK(needs->items);
    uint64_t hash = hash64_of(&service->number, sizeof service->number);
    uint64_t position = map_get(&needs->positions, hash, is_need_of, needs, service);
    if (position) return &needs->items[position - 1];
    struct need *need = &needs->items[needs->count++];
    *need = (struct need){.service = service, .wanted = state_version(view->state, service->version)};
    map_put(&needs->positions, hash, needs->count);
    return need;
}

/* Returns NULL if that dependency is optional or does not exist. */
static struct need *target_of(const struct view *view, const struct need *from, size_t edge) {
    const Conclave__Services__Dependency *dependency = from->wanted->parsed->depends_on[edge];
    if (dependency->has_required && !dependency->required) return NULL;
    const struct service *target = order_target(view->state, from->wanted, dependency);
    return target ? need_of(view, target) : NULL;
}

void needs_done(struct needs *needs) {
    free(needs->items);
    map_done(&needs->positions);
}

/* ---- dependants ---- */

/* A file that states a restart policy expects the service to end, unless a dependant needs it to be healthy. */
static void dependants_mark(const struct view *view, struct need *stack) {
    while (stack) {
        const struct need *from = stack;
        stack = stack->next;
        for (size_t i = 0; i < from->wanted->parsed->n_depends_on; i++) {
            struct need *to = target_of(view, from, i);
            if (!to) continue;
            bool healthy = dependency_condition(from->wanted->parsed->depends_on[i]) == CONDITION_HEALTHY;
            bool must_run = !to->wanted->parsed->restart || healthy;
            to->needed_healthy |= healthy;
            if (must_run && !to->dependant) to->dependant = from->reached_from;
            if (to->reached_from) continue;
            to->reached_from = from->reached_from;
            to->next = stack;
            stack = to;
        }
    }
}

static void dependants_find(const struct view *view) {
    struct need *active = NULL, **tail = &active;
    for (const struct service *s = NULL; (s = state_service_next(view->state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(view->state, s->version)->parsed;
        if (!spec->n_depends_on || s->stopped || !(s->open > 0 || (s->job && spec->schedule->cron))) continue;
        if (s->count && setup_steps_completed(view->state, s) == s->count) continue;
        *tail = need_of(view, s);
        (*tail)->reached_from = s;
        tail = &(*tail)->next;
    }
    dependants_mark(view, active);
    view->needs->has_dependants = true;
}

const struct service *needs_dependant(const struct view *view, const struct service *service) {
    if (!view->needs || !state_version(view->state, service->version)->parsed->stack) return NULL;
    if (!view->needs->has_dependants) dependants_find(view);
    const struct need *need = need_of(view, service);
    return need->needed_healthy && setup_steps_completed(view->state, service) ? NULL : need->dependant;
}

/* ---- facts ---- */

/* Returns when the slot lost its last copy, or 0 if that is not known. */
static uint64_t vacated_wall_ms(const struct state *state, const struct slot *slot) {
    const struct task *copies[] = {slot_end(state, slot, 0), state_task(state, slot->lost_task),
                                   state_task(state, slot->old_task), state_task(state, slot->task)};
    uint64_t newest = 0;
    for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
        const struct task *copy = copies[i];
        if (!copy || (copy->number == slot->task && copy->state != TASK_KILLING)) continue;
        if (copy->changed_wall_ms > newest) newest = copy->changed_wall_ms;
    }
    return newest;
}

static void start_facts_add(const struct view *view, const struct service *service, struct service_facts *facts) {
    const struct version *wanted = state_version(view->state, service->version);
    uint64_t since = 0, launched = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = state_task(view->state, slot->task);
        uint64_t vacated = vacated_wall_ms(view->state, slot);
        if (vacated > since) since = vacated;
        if (copy && copy->created_wall_ms > launched) launched = copy->created_wall_ms;
        facts->has_run |= vacated || slot->end0 || slot->unhealthy || slot->stop_ms;
    }
    facts->held = version_held(wanted);
    facts->deadline_ms = wanted->policy.update.deadline_ms;
    facts->deploying =
        service->phase == SERVICE_STEADY ? service->changed_wall_ms > since : wanted->policy.update.retries;
    if (!since) since = launched;
    if (service->changed_wall_ms > since) since = service->changed_wall_ms;
    facts->starting_ms = view->soft->wall_ms > since ? view->soft->wall_ms - since : 0;
}

/* During an update, the finished copies may belong to a version with another policy. */
static bool may_finish(const struct state *state, const struct service *service) {
    const Conclave__Services__Spec *spec = state_version(state, service->version)->parsed;
    const Conclave__Services__Restart *restart = spec->restart;
    if (service->phase != SERVICE_STEADY || spec_is_awaited(spec) || setup_steps_completed(state, service)) return true;
    return restart && (restart->implied || (restart->condition && !strcmp(restart->condition, "none")));
}

struct service_facts service_facts_of(const struct view *view, const struct service *service) {
    struct service_facts facts = {0};
    if (service->job || service->stopped) return facts;
    facts.wanted = service->count;
    facts.is_public = ingress_is_public(&state_version(view->state, service->version)->ingress);
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_listed(view->state, slot);
        bool confirmed = copy && !listed_in_doubt(copy) && !view_agent_silent(view, copy->agent);
        facts.confirmed += confirmed;
        facts.unconfirmed += copy && !confirmed;
        if (!slot_wanted(service, slot)) continue;
        facts.wanted -= slot_is_spare(view->state, slot);
        if (slot_is_withheld(view->state, slot)) {
            facts.finished++;
            continue;
        }
        facts.finished += slot->result == SLOT_FINISHED;
        facts.resting += slot->result == SLOT_OPEN && slot->rested && !slot->task;
        facts.failing |= slot->failures > 1 || (slot->result != SLOT_OPEN && slot->result != SLOT_FINISHED);
    }
    if (facts.unconfirmed && !facts.wanted && service->count)
        facts.wanted = 1; /* a global service has lost all machines */
    facts.may_finish = facts.finished && may_finish(view->state, service);
    facts.needed = facts.finished && service->phase == SERVICE_STEADY && needs_dependant(view, service);
    if (!facts.confirmed) start_facts_add(view, service, &facts);
    return facts;
}

/* ---- outages ---- */

/* Files also list setup steps, which are meant to exit, in the short form of depends_on. Those are not servers. */
static bool is_down(const struct view *view, struct need *need) {
    if (need->judged) return need->down;
    const struct service_facts facts = service_facts_of(view, need->service);
    bool has_ended = facts.finished || need->service->stopped;
    need->judged = true;
    if (need->service->job || (has_ended && !spec_is_server(need->wanted->parsed))) return false;
    need->down = need->service->stopped || service_health_of(&facts).outage;
    return need->down;
}

const struct service *needs_outage(const struct view *view, const struct service *service) {
    if (!view->needs || !state_version(view->state, service->version)->parsed->n_depends_on) return NULL;
    struct need *const first = need_of(view, service);
    for (struct need *at = first->visited ? NULL : first; at;) {
        at->visited = true;
        if (at->outage || at->edge == at->wanted->parsed->n_depends_on) {
            at = at->parent;
            continue;
        }
        struct need *to = target_of(view, at, at->edge);
        if (to && !to->visited) {
            to->parent = at;
            at = to;
            continue;
        }
        at->edge++;
        if (!to || !(to->outage || is_down(view, to))) continue;
        at->outage = to->outage && to->service->framework == at->service->framework ? to->outage : to->service;
    }
    return first->outage;
}

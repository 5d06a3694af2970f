/* SPDX-License-Identifier: Apache-2.0
 * Follows the tasks of each service for the rule of suspicion.h. Every master does, so a new leader knows the suspects.
 *
 * The clock of a job counts its runs. A run passes a suspect over if any other machine takes it, and else goes there.
 * The copies of a service need no more than their slot's last ends for that (wants.c), so here their suspects are only
 * named. */
#include "scheduler/planner/private.h"
#include "scheduler/planner/suspicion.h"
#include "scheduler/state/authors.h"

#define SUSPECTS   4       /* machines for each service */
#define SETTLED_MS 10000   /* a copy that is ready for so long has succeeded */
#define NAMED_MS   3600000 /* after the last failure */
#define STREAK_MS  600000  /* failures so close together may have one cause; twice the longest restart delay */

static const suspicion_pauses pause_runs = {3, 5, 9}; /* from one run there to the next */

struct suspected {
    struct suspicion suspicion;
    uint32_t agent;
    uint64_t slot, cluster_ms; /* of the last failure */
    bool elsewhere;            /* a run has finished elsewhere since the first */
};

struct suspicions { /* of one version */
    uint64_t version;
    struct work_record work;
    struct suspected items[SUSPECTS];
};

void suspects_init(struct planner *p) {
    slab_init(&p->suspicions, sizeof(struct suspicions));
}

static bool stands(const struct planner *p, const struct suspicions *all, const struct suspected *s, uint64_t version) {
    return all->version == version && suspicion_stands(&s->suspicion, &all->work, state_agent(p->view.state, s->agent));
}

static void failure_note(struct planner *p, const struct slot *slot, const struct agent *agent) {
    struct suspicions *all = slab_get(&p->suspicions, slot->service);
    if (!all) all = slab_put(&p->suspicions, slot->service);
    if (all->version != slot->version) *all = (struct suspicions){.version = slot->version};
    struct suspected *s = all->items;
    for (struct suspected *at = all->items; at < all->items + SUSPECTS && s->agent != agent->number; at++)
        if (at->agent == agent->number || at->cluster_ms < s->cluster_ms) s = at;
    if (s->agent != agent->number || s->suspicion.registered != agent->registered)
        *s = (struct suspected){.agent = agent->number};
    bool trial = s->elsewhere && s->slot != slot->number && stands(p, all, s, slot->version);
    suspicion_raise(&s->suspicion, agent, trial, slot->index);
    s->slot = slot->number;
    s->cluster_ms = state_cluster_ms(p->view.state) + 1; /* never 0, which marks a free place */
}

static void success_note(struct planner *p, const struct slot *slot, uint32_t agent) {
    struct suspicions *all = slab_get(&p->suspicions, slot->service);
    struct suspected *own = NULL;
    if (!all) return;
    for (struct suspected *s = all->items; s < all->items + SUSPECTS; s++) {
        s->elsewhere = true;
        if (s->agent == agent) own = s;
    }
    suspicion_clear(own ? &own->suspicion : NULL, &all->work);
    if (own) *own = (struct suspected){0};
}

void suspects_follow(struct planner *p, const struct touched_record *touched) {
    const struct state *state = p->view.state;
    if (touched->kind == RECORD_SERVICE) {
        const struct service *service = touched->record;
        if (service->removed && slab_get(&p->suspicions, service->number)) slab_drop(&p->suspicions, service->number);
        return;
    }
    const struct task *task = touched->record;
    if (!task->in_slot || task->state == touched->before.task.state) return;
    if (task->state != TASK_FAILED && task->state != TASK_FINISHED) return;
    const struct slot *slot = state_slot_of_task(state, task->number);
    const struct agent *agent = state_agent(state, task->agent);
    if (!slot || !agent || state_service(state, slot->service)->removed) return;
    if (task->state == TASK_FINISHED)
        success_note(p, slot, task->agent);
    else if (task_failed_at_once(task))
        failure_note(p, slot, agent);
}

static bool keeps_away(const struct planner *p, const struct suspicions *all, const struct suspected *s,
                       uint64_t version, uint64_t run) {
    return stands(p, all, s, version) && run < suspicion_trial_due(&s->suspicion, pause_runs);
}

bool suspects_avoid(const struct planner *p, const struct slot *run, uint32_t agent) {
    const struct suspicions *all = slab_get(&p->suspicions, run->service);
    for (unsigned i = 0; all && i < SUSPECTS; i++)
        if (all->items[i].agent == agent) return keeps_away(p, all, &all->items[i], run->version, run->index);
    return false;
}

/* A job that fails everywhere avoids no machine in particular, so a run must have finished elsewhere. */
size_t planner_avoided(const struct planner *p, struct avoided *ret, size_t max) {
    const struct suspicions *all;
    size_t count = 0;
    for (uint64_t number = 0; count < max && (all = slab_next(&p->suspicions, number, &number)); number++) {
        const struct service *job = state_service(p->view.state, number);
        const struct slot *last = job && job->job ? service_slot_last(job) : NULL;
        for (const struct suspected *s = all->items; last && s < all->items + SUSPECTS && count < max; s++)
            if (s->elsewhere && keeps_away(p, all, s, job->version, last->index + 1))
                ret[count++] = (struct avoided){number, s->agent};
    }
    return count;
}

/* The very slot must run elsewhere, because its siblings may do other work. */
static bool copy_runs_elsewhere(const struct planner *p, const struct service *service, const struct suspected *s) {
    const struct slot *slot = state_slot(p->view.state, s->slot);
    return slot && slot->ready_ms && p->now.cluster_ms >= slot->ready_ms + SETTLED_MS &&
           slot->version == service->version && service_copies_on(service, s->agent) == 0;
}

/* A service that fails on several machines and then recovers had a problem of its own, such as a database that was
 * down. Its later success says nothing against those machines. */
static bool failed_elsewhere_too(const struct suspicions *all, const struct suspected *s) {
    for (const struct suspected *other = all->items; other < all->items + SUSPECTS; other++) {
        if (other == s || !other->cluster_ms) continue;
        bool together = other->cluster_ms < s->cluster_ms + STREAK_MS && s->cluster_ms < other->cluster_ms + STREAK_MS;
        if (together && (other->slot == s->slot || other->suspicion.failures > 1)) return true;
    }
    return false;
}

static bool is_named(const struct planner *p, const struct service *service, const struct suspicions *all,
                     const struct suspected *s) {
    const struct agent *agent = state_agent(p->view.state, s->agent);
    if (all->version != service->version || !suspicion_is_strong(&s->suspicion, &all->work, agent) ||
        p->now.cluster_ms >= s->cluster_ms + NAMED_MS)
        return false;
    return agent->status == AGENT_ACTIVE && !agent->drained &&
           (service->job ? s->elsewhere : copy_runs_elsewhere(p, service, s) && !failed_elsewhere_too(all, s));
}

/* Each machine is listed once. A trusted service takes the place of one that is not. */
static void suspect_add(struct suspect *list, size_t *count, size_t max, struct suspect suspect) {
    size_t at = 0;
    while (at < *count && list[at].agent != suspect.agent)
        at++;
    if (at == max) {
        for (at = 0; at < max && list[at].is_trusted;)
            at++;
    }
    if (at == max) return;
    if (at == *count)
        list[(*count)++] = suspect;
    else if (suspect.is_trusted && !list[at].is_trusted)
        list[at] = suspect;
}

size_t planner_suspects(const struct planner *p, struct suspect *ret, size_t max) {
    const struct suspicions *all;
    size_t count = 0;
    for (uint64_t number = 0; (all = slab_next(&p->suspicions, number, &number)); number++) {
        const struct service *service = state_service(p->view.state, number);
        for (const struct suspected *s = all->items; service && s < all->items + SUSPECTS; s++) {
            if (!is_named(p, service, all, s)) continue;
            suspect_add(ret, &count, max,
                        (struct suspect){state_agent(p->view.state, s->agent), service, s->suspicion.failures,
                                         service_is_trusted(p->view.state, service)});
        }
    }
    return count;
}

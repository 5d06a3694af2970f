/* SPDX-License-Identifier: Apache-2.0
 * A machine on which work fails at once is always the emptiest, and would get all of it. So each master notes where the
 * tasks of each service have failed like that. The runs of a job then pass the machine over, twice as many after each
 * failure. The copies of a service need no more than their slot's last ends for that (wants.c).
 *
 * It is the machine's fault only if the same work succeeds elsewhere, and only then is it named. */
#include "scheduler/planner/private.h"

#define SUSPICIONS     4       /* machines for each service */
#define AT_ONCE_MS     60000   /* a task that has run for longer did not fail at once */
#define SETTLED_MS     10000   /* a copy that is ready for so long has succeeded */
#define NAMED_FAILURES 2       /* in a row */
#define NAMED_MS       3600000 /* after the last one */
#define DOUBLINGS_MAX  6

struct suspicion {
    uint32_t agent, failures;
    uint64_t registered;                       /* of the agent: one that was restarted may have been fixed */
    uint64_t version, slot, index, cluster_ms; /* of the last failure */
    bool elsewhere;                            /* a run has finished elsewhere since the first */
};

struct suspicions {
    struct suspicion items[SUSPICIONS];
};

void suspects_init(struct planner *p) {
    slab_init(&p->suspicions, sizeof(struct suspicions));
}

static bool is_current(const struct state *state, const struct suspicion *s, uint64_t version) {
    const struct agent *agent = state_agent(state, s->agent);
    return agent && agent->registered == s->registered && s->version == version;
}

static void failure_note(struct planner *p, const struct slot *slot, const struct agent *agent) {
    struct suspicions *all = slab_get(&p->suspicions, slot->service);
    if (!all) all = slab_put(&p->suspicions, slot->service);
    struct suspicion *s = all->items;
    for (struct suspicion *at = all->items; at < all->items + SUSPICIONS && s->agent != agent->number; at++)
        if (at->agent == agent->number || at->cluster_ms < s->cluster_ms) s = at;
    if (s->agent != agent->number || !is_current(p->view.state, s, slot->version))
        *s = (struct suspicion){.agent = agent->number, .registered = agent->registered, .version = slot->version};
    s->failures++;
    s->slot = slot->number;
    s->index = slot->index;
    s->cluster_ms = state_cluster_ms(p->view.state) + 1; /* never 0, which marks a free place */
}

static void success_note(struct planner *p, const struct slot *slot, uint32_t agent) {
    struct suspicions *all = slab_get(&p->suspicions, slot->service);
    for (unsigned i = 0; all && i < SUSPICIONS; i++) {
        all->items[i].elsewhere = true;
        if (all->items[i].agent == agent) all->items[i] = (struct suspicion){0};
    }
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
    else if (task->changed_wall_ms < task->created_wall_ms + AT_ONCE_MS)
        failure_note(p, slot, agent);
}

static bool keeps_away(const struct suspicion *s, uint64_t index) {
    return index <= s->index + (1u << (s->failures < DOUBLINGS_MAX ? s->failures : DOUBLINGS_MAX));
}

bool suspects_avoid(const struct planner *p, const struct slot *run, uint32_t agent) {
    const struct suspicions *all = slab_get(&p->suspicions, run->service);
    for (unsigned i = 0; all && i < SUSPICIONS; i++) {
        const struct suspicion *s = &all->items[i];
        if (s->agent == agent && is_current(p->view.state, s, run->version)) return keeps_away(s, run->index);
    }
    return false;
}

/* A job that fails everywhere avoids no machine in particular, so a run must have finished elsewhere. */
size_t planner_avoided(const struct planner *p, struct avoided *ret, size_t max) {
    const struct suspicions *all;
    size_t count = 0;
    for (uint64_t number = 0; count < max && (all = slab_next(&p->suspicions, number, &number)); number++) {
        const struct service *job = state_service(p->view.state, number);
        const struct slot *last = job && job->job ? service_slot_last(job) : NULL;
        for (const struct suspicion *s = all->items; last && s < all->items + SUSPICIONS && count < max; s++)
            if (s->elsewhere && is_current(p->view.state, s, job->version) && keeps_away(s, last->index + 1))
                ret[count++] = (struct avoided){number, s->agent};
    }
    return count;
}

/* The very slot must run elsewhere, because its siblings may do other work. */
static bool copy_runs_elsewhere(const struct planner *p, const struct service *service, const struct suspicion *s) {
    const struct slot *slot = state_slot(p->view.state, s->slot);
    return slot && slot->ready_ms && p->now.cluster_ms >= slot->ready_ms + SETTLED_MS && slot->version == s->version &&
           service_copies_on(service, s->agent) == 0;
}

static bool is_named(const struct planner *p, const struct service *service, const struct suspicion *s) {
    if (s->failures < NAMED_FAILURES || p->now.cluster_ms >= s->cluster_ms + NAMED_MS ||
        !is_current(p->view.state, s, service->version))
        return false;
    const struct agent *agent = state_agent(p->view.state, s->agent);
    return agent->status == AGENT_ACTIVE && !agent->drained &&
           (service->job ? s->elsewhere : copy_runs_elsewhere(p, service, s));
}

size_t planner_suspects(const struct planner *p, struct suspect *ret, size_t max) {
    const struct suspicions *all;
    size_t count = 0;
    for (uint64_t number = 0; count < max && (all = slab_next(&p->suspicions, number, &number)); number++) {
        const struct service *service = state_service(p->view.state, number);
        for (const struct suspicion *s = all->items; service && s < all->items + SUSPICIONS && count < max; s++) {
            size_t known = 0;
            while (known < count && ret[known].agent->number != s->agent)
                known++;
            if (known == count && is_named(p, service, s))
                ret[count++] = (struct suspect){state_agent(p->view.state, s->agent), service, s->failures};
        }
    }
    return count;
}

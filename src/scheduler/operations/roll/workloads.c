/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/roll/workloads.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "scheduler/agents/agents.h"
#include "scheduler/operations/roll/plan.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/health/services.h"

#define PLACEMENT_MS  10000 /* a successor that has no machine after this time has nowhere to go */
#define HAND_OVER_MS  15000 /* a volume that is not moving after this time cannot switch to its secondary */
#define IGNORED_MS    60000 /* for the copies of a broken service to move */
#define KILLS_AT_ONCE 100

static struct agent_set held_agents(const struct roll *r) {
    return (struct agent_set){r->run->hosts.agents, r->run->hosts.agent_count};
}

static int number_order(const void *left, const void *right) {
    const uint64_t a = *(const uint64_t *)left, b = *(const uint64_t *)right;
    return (a > b) - (a < b);
}

static bool is_ignored(const struct roll *r, uint64_t service) {
    const RollProgress *p = r->progress;
    return p->n_ignored && bsearch(&service, p->ignored, p->n_ignored, sizeof service, number_order);
}

/* Returns the agent of the slot's ready copy, or NULL. */
static const struct agent *ready_agent(const struct state *state, const struct slot *slot) {
    const struct task *copy = slot_endpoint(state, slot);
    const struct agent *agent = copy ? state_agent(state, copy->agent) : NULL;
    return agent && agent->status == AGENT_ACTIVE && !agent->silent ? agent : NULL;
}

static bool has_ready_copy(const struct state *state, const struct service *service) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        if (ready_agent(state, slot)) return true;
    return false;
}

/* Counts the ready copies outside these agents, but stops at `enough`. The log records a dead agent late, and each
 * election restarts that wait, so a copy counts only if its agent is connected to this leader. */
static uint32_t ready_count(const struct roll *r, const struct service *service, struct agent_set except,
                            uint32_t enough) {
    uint32_t count = 0;
    for (const struct slot *slot = NULL; count < enough && (slot = service_slot_after(service, slot));) {
        const struct agent *agent = ready_agent(r->state, slot);
        count += agent && agents_here(r->run->parts->agents, agent->number) && !agent_set_has(except, agent->number);
    }
    return count;
}

static bool is_global(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed->global;
}

static bool is_pinned(const struct state *state, const struct slot *slot, const struct task *copy) {
    const struct home home = slot_home(state, slot);
    return home.kind > HOME_AT || (home.agent && home.agent->number == copy->agent);
}

static const struct task *live_task_after(const struct agent *agent, const struct task *task) {
    do
        task = task ? agent_task_after(agent, task) : agent_task_first(agent);
    while (task && task_state_terminal(task->latest_state));
    return task;
}

static const struct slot *slot_of(const struct state *state, const struct task *task) {
    return task->in_slot ? state_slot_of_task(state, task->number) : NULL;
}

/* ---- downtimes ---- */

static RollDowntime *downtime_find(const RollProgress *p, const char *service) {
    for (size_t i = 0; i < p->n_downtimes; i++)
        if (!strcmp(p->downtimes[i]->service, service)) return p->downtimes[i];
    return NULL;
}

/* Returns NULL if the list is full. */
static RollDowntime *downtime_use(struct roll *r, const char *service) {
    RollDowntime *d = downtime_find(r->progress, service);
    if (d || r->progress->n_downtimes == ROLL_DOWNTIMES_MAX) return d;
    d = builder_message(&r->run->arena, &conclave__roll__downtime__descriptor);
    d->service = builder_text(&r->run->arena, "%s", service);
    FIELD_APPEND(&r->run->arena, r->progress, downtimes, d);
    return d;
}

static bool may_go_down(const struct roll *r, const struct service *service) {
    const RollDowntime *d = downtime_find(r->progress, service->name);
    return is_ignored(r, service->number) || (d && d->is_down);
}

void workloads_predict(struct roll *r, const RollForecast *f) {
    struct bits agents = roll_agents(r->plan);
    for (size_t i = 0; i < f->n_downtimes; i++) {
        RollDowntime *d = bits_has(&agents, f->downtimes[i]->agent) ? downtime_use(r, f->downtimes[i]->service) : NULL;
        if (!d || d->is_down) continue;
        d->prediction = builder_text(&r->run->arena, "%s", f->downtimes[i]->prediction);
        FIELD_SET(d, is_down, f->downtimes[i]->is_down);
    }
    bits_clear(&agents);
    r->progress->n_ignored = f->n_broken < ROLL_IGNORED_MAX ? f->n_broken : ROLL_IGNORED_MAX;
    r->progress->ignored = builder_alloc(&r->run->arena, r->progress->n_ignored * sizeof *f->broken);
    for (size_t i = 0; i < r->progress->n_ignored; i++)
        r->progress->ignored[i] = f->broken[i];
}

void workloads_accept_downtime(struct roll *r, const struct service *service) {
    if (r->progress->n_downtimes == ROLL_DOWNTIMES_MAX && !downtime_find(r->progress, service->name))
        r->progress->n_downtimes--;
    RollDowntime *d = downtime_use(r, service->name);
    d->prediction = (char *)"down while its host is out of service, because its copy could not move";
    FIELD_SET(d, is_down, true);
}

void workloads_measure(struct roll *r, uint64_t elapsed_ms) {
    for (size_t i = 0; i < r->progress->n_watched; i++) {
        const struct service *service = state_service(r->state, r->progress->watched[i]->service);
        if (!service || service->stopped || !r->progress->watched[i]->ready) continue;
        if (has_ready_copy(r->state, service)) continue;
        RollDowntime *d = downtime_use(r, service->name);
        if (d) FIELD_SET(d, measured_ms, d->measured_ms + elapsed_ms);
    }
}

/* ---- before a wave ---- */

/* A copy that keeps crashing is ready now and then, so it must have settled too. */
static bool has_recovered(const struct roll *r, const struct service *service) {
    const uint64_t now_ms = leader_cluster_ms(r->run->lead);
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));)
        if (!ready_agent(r->state, slot) || (slot->failures > 0 && now_ms < slot->ready_ms + SERVICE_SETTLED_MS))
            return false;
    return true;
}

void workloads_review(struct roll *r) {
    RollProgress *p = r->progress;
    size_t kept = 0;
    for (size_t i = 0; i < p->n_ignored; i++) {
        const struct service *service = state_service(r->state, p->ignored[i]);
        if (service && !has_recovered(r, service)) p->ignored[kept++] = p->ignored[i];
    }
    p->n_ignored = kept;
}

void wave_services_done(struct wave_services *services) {
    bits_clear(&services->pinned);
}

/* Copies with their own volumes, such as those of a replicated database, stop one at a time. */
static const char *copy_admit(const struct roll *r, const struct slot *slot, const struct task *copy,
                              const struct wave_services *services) {
    const struct service *service = state_service(r->state, slot->service);
    if (service->job || service->stopped || may_go_down(r, service) || slot_endpoint(r->state, slot) != copy)
        return NULL;
    if (r->run->hosts.agent_count > 1 && service->slot_count > 1 && !ready_count(r, service, held_agents(r), 1))
        return builder_text(r->scratch, "it has the last ready copy of %s", service->name);
    if (is_global(r->state, service) || service_single(service) || !is_pinned(r->state, slot, copy)) return NULL;
    const uint32_t ready = ready_count(r, service, (struct agent_set){0}, service->count);
    if (ready == service->count && !bits_has(&services->pinned, service->number)) return NULL;
    return builder_text(r->scratch, "%s has only %" PRIu32 " of %" PRIu32 " copies ready", service->name, ready,
                        service->count);
}

const char *workloads_admit(const struct roll *r, const struct agent *agent, struct wave_services *services) {
    for (const struct task *t = NULL; (t = live_task_after(agent, t));) {
        const struct slot *slot = slot_of(r->state, t);
        const char *obstacle = slot ? copy_admit(r, slot, t, services) : NULL;
        if (obstacle) return obstacle;
    }
    for (const struct task *t = NULL; (t = live_task_after(agent, t));) {
        const struct slot *slot = slot_of(r->state, t);
        if (slot && is_pinned(r->state, slot, t)) (void)bits_add(&services->pinned, slot->service);
    }
    return NULL;
}

void workloads_watch(struct roll *r) {
    RollProgress *p = r->progress;
    struct bits numbers = {0};
    for (size_t i = 0; i < r->run->hosts.agent_count; i++) {
        const struct agent *agent = state_agent(r->state, r->run->hosts.agents[i]);
        for (const struct task *t = NULL; (t = live_task_after(agent, t));)
            if (slot_of(r->state, t)) (void)bits_add(&numbers, slot_of(r->state, t)->service);
    }
    p->n_watched = 0;
    /* roll_affects_service reads the list between ticks, so it must not be in the scratch arena. */
    p->watched = builder_alloc(&r->run->arena, ROLL_WATCHED_MAX * sizeof *p->watched);
    for (uint64_t number = 0; p->n_watched < ROLL_WATCHED_MAX && (number = bits_next(&numbers, number));) {
        const struct service *service = state_service(r->state, number);
        if (service->job) continue;
        Conclave__Roll__Watched *w = p->watched[p->n_watched++] =
            builder_message(&r->run->arena, &conclave__roll__watched__descriptor);
        w->service = number;
        w->version = service->version;
        w->ready = service->cycles ? 0 : ready_count(r, service, (struct agent_set){0}, UINT32_MAX);
    }
    bits_clear(&numbers);
}

bool roll_affects_service(const struct op_run *run, uint64_t service) {
    const RollProgress *p = run->progress;
    for (size_t i = 0; p && i < p->n_watched; i++)
        if (p->watched[i]->service == service) return true;
    return false;
}

/* ---- the evacuation ---- */

/* The copies of a service move a few at a time, so one without a successor's place blocks the others too. */
static bool has_nowhere_to_go(const struct roll *r, const struct service *service) {
    const uint64_t now_ms = leader_cluster_ms(r->run->lead);
    bool has_waited = false;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        if (!slot->replace_ms) continue;
        if (slot->task || slot->old_stop_ms || now_ms < slot->replace_ms + PLACEMENT_MS) return false;
        has_waited = true;
    }
    return has_waited;
}

static bool may_hand_over(const struct roll *r, const struct volume *volume) {
    if (!volume || !volume_replicated(volume) || !volume_secondary_is_current(volume)) return false;
    return volume->phase == VOLUME_MOVING || op_step_age_ms(r->run) < HAND_OVER_MS;
}

static struct evacuation copy_evacuation(const struct roll *r, const struct slot *slot, const struct task *copy,
                                         struct bits *stuck) {
    const struct service *service = state_service(r->state, slot->service);
    const bool is_at_home = is_pinned(r->state, slot, copy);
    const struct volume *volume = is_at_home ? slot_home(r->state, slot).volume : NULL;
    if (service->job)
        return (struct evacuation){builder_text(r->scratch, "job %s is still running", service->name),
                                   .is_patient = true};
    if (is_ignored(r, service->number) && op_step_age_ms(r->run) >= IGNORED_MS) return (struct evacuation){0};
    if (may_hand_over(r, volume))
        return (struct evacuation){builder_text(r->scratch, "volume %s is switching to its secondary", volume->name),
                                   false, NULL};
    if (is_at_home && service_single(service)) return (struct evacuation){0};
    if (!is_at_home && !bits_has(stuck, service->number)) {
        if (!has_nowhere_to_go(r, service))
            return (struct evacuation){
                builder_text(r->scratch, "%s is %s; see conclave why %s", copy->id,
                             is_global(r->state, service) ? "stopping" : "moving to another host", service->name),
                false, NULL};
        (void)bits_add(stuck, service->number);
    }
    if (may_go_down(r, service) || slot_endpoint(r->state, slot) != copy || ready_count(r, service, held_agents(r), 1))
        return (struct evacuation){0};
    return (struct evacuation){
        builder_text(r->scratch, "the last ready copy of %s cannot move to another host; see conclave why %s",
                     service->name, service->name),
        .stranded = service};
}

static struct evacuation task_evacuation(const struct roll *r, const struct task *task) {
    const struct batch *batch = task->in_batch ? batch_of_task(r->state, task) : NULL;
    if (batch && batch->parsed->no_requeue)
        return (struct evacuation){builder_text(r->scratch,
                                                "a task of batch %" PRIu64 ", which has --no-requeue, is still running",
                                                batch->number),
                                   .is_patient = true};
    if (op_step_age_ms(r->run) >= r->plan->request->within_ms) return (struct evacuation){0};
    return (struct evacuation){builder_text(r->scratch, "task %s has time to finish (--within)", task->id),
                               .is_patient = true};
}

/* Returns a service that has not come back from the switch of its volume. The old primary is then the only host on
 * which it is known to work, and the loss of that replica would also suspend the writes of its start. */
static const struct service *switching_service_find(const struct roll *r) {
    for (size_t i = 0; i < r->progress->n_watched; i++) {
        const Conclave__Roll__Watched *w = r->progress->watched[i];
        const struct service *service = state_service(r->state, w->service);
        if (!service || service->stopped || service->version != w->version || may_go_down(r, service)) continue;
        uint32_t ready = 0;
        bool is_switching = false;
        for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
            const struct volume *volume = slot_home(r->state, slot).volume;
            const struct agent *old = volume && volume_replicated(volume) ? volume_secondary(r->state, volume) : NULL;
            if (slot_endpoint(r->state, slot))
                ready++;
            else if (old && agent_set_has(held_agents(r), old->number))
                is_switching = true;
        }
        if (is_switching && ready < w->ready) return service;
    }
    return NULL;
}

struct evacuation workloads_evacuation(const struct roll *r) {
    struct evacuation found = {0};
    struct bits stuck = {0};
    for (size_t i = 0; i < r->run->hosts.agent_count && !found.obstacle; i++) {
        const struct agent *agent = state_agent(r->state, r->run->hosts.agents[i]);
        for (const struct task *t = NULL; agent && !found.obstacle && (t = live_task_after(agent, t));) {
            const struct slot *slot = slot_of(r->state, t);
            if (!task_kill_wanted(r->state, t))
                found = slot ? copy_evacuation(r, slot, t, &stuck) : task_evacuation(r, t);
        }
    }
    bits_clear(&stuck);
    for (const struct volume *v = NULL; !found.obstacle && (v = state_volume_next(r->state, v ? v->number : 0));) {
        const struct agent *home = v->phase == VOLUME_MOVING ? volume_agent(r->state, v) : NULL;
        if (home && agent_set_has(held_agents(r), home->number))
            found = (struct evacuation){builder_text(r->scratch, "volume %s is being moved", v->name),
                                        .is_patient = !volume_replicated(v)};
    }
    const struct service *switching = found.obstacle ? NULL : switching_service_find(r);
    if (switching)
        found.obstacle =
            builder_text(r->scratch, "%s is starting on the new primary of its volume; see conclave why %s",
                         switching->name, switching->name);
    return found;
}

const struct task *workloads_first_running(const struct roll *r) {
    const struct task *task = NULL;
    for (size_t i = 0; i < r->run->hosts.agent_count && !task; i++) {
        const struct agent *agent = state_agent(r->state, r->run->hosts.agents[i]);
        if (agent && agent_running_tasks(agent)) task = live_task_after(agent, NULL);
    }
    return task;
}

void workloads_kill(const struct roll *r) {
    unsigned count = 0;
    for (size_t i = 0; i < r->run->hosts.agent_count; i++) {
        const struct agent *agent = state_agent(r->state, r->run->hosts.agents[i]);
        for (const struct task *t = NULL; agent && (t = live_task_after(agent, t));) {
            const struct command *kill = COMMAND(task_kill, .framework_id = state_framework(r->state, t->framework)->id,
                                                 .task_id = t->id, .has_grace_ms = true, .grace_ms = 0);
            if (!task_kill_changes(t, kill->message->task_kill)) continue;
            if (leader_propose(r->run->lead, r->run->op->user, kill, NULL, NULL) || ++count == KILLS_AT_ONCE) return;
        }
    }
}

/* ---- the recovery ---- */

/* A service that its owner has changed meanwhile says nothing about the host. */
const char *workloads_recovery(const struct roll *r) {
    for (size_t i = 0; i < r->progress->n_watched; i++) {
        const Conclave__Roll__Watched *w = r->progress->watched[i];
        const struct service *service = state_service(r->state, w->service);
        if (!service || service->stopped || service->version != w->version || is_ignored(r, w->service)) continue;
        const uint32_t wanted = is_global(r->state, service) || w->ready < service->count ? w->ready : service->count;
        const uint32_t ready = ready_count(r, service, (struct agent_set){0}, wanted);
        if (ready < wanted)
            return builder_text(r->scratch, "%s has %" PRIu32 " of %" PRIu32 " copies ready; see conclave why %s",
                                service->name, ready, wanted, service->name);
    }
    return NULL;
}

const char *workloads_resync(const struct roll *r) {
    for (const struct volume *v = NULL; (v = state_volume_next(r->state, v ? v->number : 0));) {
        const struct agent *secondary =
            volume_replicated(v) && v->phase == VOLUME_KEPT ? volume_secondary(r->state, v) : NULL;
        if (secondary && agent_set_has(held_agents(r), secondary->number) && !volume_secondary_is_current(v))
            return builder_text(r->scratch, "the secondary of volume %s is catching up", v->name);
    }
    return NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "pool_oracle.h"

#include <inttypes.h>

#include "scheduler/pool/private.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/homes.h"

#define ROUNDING 1e-9 /* the pool's shares have 40 bits */

/* ---- what is free ---- */

static bool takes_tasks(const struct pool *pool, const struct agent *agent) {
    return agent->status == AGENT_ACTIVE && !agent->drained && !agent->down &&
           pool->view.places(pool->view.ctx, agent->number);
}

static struct resources plain_free(const struct pool *pool, const struct agent *agent) {
    struct resources free_now = {0}, kept;
    const struct room *room;
    agent_free_resources(agent, &free_now);
    for (const struct offer *offer = NULL; (offer = pool_offer_from(pool, offer ? offer->number + 1 : 0));)
        if (offer->agent == agent->number) resources_remain(&free_now, &offer->resources);
    homes_keep_room(pool->view.state, agent, &free_now);
    const struct machine *m = machine_get(pool, agent->number);
    for (const struct queue *q = m->rooms.next; q != &m->rooms; q = q->next) {
        room = QUEUE_ENTRY(q, struct room, on_machine);
        resources_remain(&free_now, resources_need_take(&room->need, &free_now, &kept) ? &kept : &room->need.amounts);
        resources_done(&kept);
    }
    return free_now;
}

/* ---- who could use it ---- */

static bool bidder_could(const struct pool *pool, const struct bidder *b, const struct agent *agent,
                         const struct resources *free_now) {
    const struct framework *f = state_framework(pool->view.state, b->node.framework);
    uint32_t ended = agent_ended_tasks(agent, f->number), places = pool->view.places(pool->view.ctx, agent->number);
    if (f->suppressed >> b->index & 1 || !b->subscriber->ready || !resources_worth_offering(free_now)) return false;
    if (resources_need_gpu_framework(free_now) && !framework_can(f, CAP_GPU_RESOURCES)) return false;
    if (agent_is_remote(pool->view.state, agent) && !framework_can(f, CAP_REGION_AWARE)) return false;
    if (ended && (ended >= OFFER_ENDED_MAX || ended >= places / 10)) return false;
    return !filter_holds(pool, b, machine_get(pool, agent->number), free_now) &&
           (!pool->view.wanted ||
            pool->view.wanted(pool->view.ctx, f->number, b->index, agent, free_now) == ANSWER_YES);
}

/* With `patient`, a demand that awaits the offer of a better machine passes this one over. */
static bool services_could(const struct pool *pool, const struct services_leaf *leaf, const struct agent *agent,
                           const struct resources *free_now, bool patient) {
    uint32_t tasks = agent->task_count + machine_get(pool, agent->number)->reservations;
    if (tasks >= pool->view.places(pool->view.ctx, agent->number)) return false;
    for (const struct queue *s = leaf->shapes.next; s != &leaf->shapes; s = s->next) {
        const struct shape *shape = QUEUE_ENTRY(s, struct shape, in_turn);
        for (const struct queue *q = shape->demands.next; q != &shape->demands; q = q->next) {
            const struct demand *d = QUEUE_ENTRY(q, struct demand, in_turn);
            if (!(d->awaited_ms && patient) && !resources_need_short(&shape->need, free_now) &&
                d->owner->meets(d->ctx, agent) && d->owner->rank(d->ctx, agent) != RANK_NEVER)
                return true;
        }
    }
    return false;
}

static bool leaf_could(const struct pool *pool, const struct node *node, const struct agent *agent,
                       const struct resources *free_now, bool patient) {
    if (bidder_of(node)) return bidder_could(pool, bidder_of(node), agent, free_now);
    return services_of(node) && services_could(pool, services_of(node), agent, free_now, patient);
}

/* ---- shares ---- */

static bool is_below(const struct state *state, uint32_t role, uint32_t above) {
    while (role && role != above)
        role = state_role(state, role)->above;
    return role != 0;
}

static double plain_share(const struct pool *pool, const struct node *node) {
    const struct state *state = pool->view.state;
    struct resources used = {0};
    double lent[AXES] = {0};
    for (const struct task *task = NULL; (task = state_task_next(state, task ? task->number : 0));) {
        if (!task->holds || (node->framework && task->framework != node->framework)) continue;
        if (node->kind == NODE_ROLE ? !is_below(state, task_role(task), node->role) : task_role(task) != node->role)
            continue;
        struct resources taken = task_resources(task);
        resources_sum_add(&used, &taken);
        resources_done(&taken);
    }
    for (const struct offer *offer = NULL; (offer = pool_offer_from(pool, offer ? offer->number + 1 : 0));)
        for (const struct node *above = loan_of(offer)->leaf; above; above = above->parent)
            for (unsigned axis = 0; above == node && axis < AXES; axis++)
                lent[axis] += (double)loan_of(offer)->counted.milli[axis];
    const struct resources_share dominant = resources_share(&used, &pool->divisor);
    const struct resources_size size = resources_size(&used), total = resources_size(&pool->divisor);
    double most = (double)dominant.part / (double)dominant.whole;
    for (unsigned axis = 0; axis < AXES; axis++) {
        double share = total.milli[axis] ? ((double)size.milli[axis] + lent[axis]) / (double)total.milli[axis] : 0;
        if (share > most) most = share;
    }
    resources_done(&used);
    return most;
}

static bool is_poorer(const struct pool *pool, const struct node *a, const struct node *b) {
    for (; a->parent; a = a->parent)
        for (const struct node *other = b; other->parent; other = other->parent)
            if (other->parent == a->parent) return plain_share(pool, a) + ROUNDING < plain_share(pool, other);
    return false;
}

static enum mood plain_mood(const struct node *leaf) {
    const struct bidder *b = bidder_of(leaf);
    return !b ? MOOD_HUNGRY : b->subscriber->silent ? MOOD_SILENT : b->sated ? MOOD_SATED : MOOD_HUNGRY;
}

static bool comes_before(const struct pool *pool, const struct node *other, const struct node *chosen) {
    if (plain_mood(chosen) == MOOD_SILENT) return plain_mood(other) != MOOD_SILENT;
    return plain_mood(other) == MOOD_HUNGRY && is_poorer(pool, other, chosen);
}

/* ---- the verdicts ---- */

static const char *offer_fault(const struct pool *pool, const struct bidder *bidder, const struct machine *m,
                               const struct resources *offered, const struct resources *free_now) {
    const struct agent *agent = machine_agent(pool, m);
    if (!takes_tasks(pool, agent) || !resources_contains(free_now, offered)) return "that is not free";
    if (!bidder_could(pool, bidder, agent, free_now)) return "it does not want that";
    if (m->holder) return m->holder == &bidder->wish ? NULL : "the agent is held for another";
    for (const struct queue *q = pool->nodes.next; !m->owed && q != &pool->nodes; q = q->next) {
        const struct node *other = QUEUE_ENTRY(q, struct node, in_all);
        if (other != &bidder->node && leaf_could(pool, other, agent, free_now, bidder->mood != MOOD_HUNGRY) &&
            comes_before(pool, other, &bidder->node))
            return "another leaf comes first";
    }
    return NULL;
}

int pool_oracle_offer(const struct pool *pool, const struct bidder *bidder, const struct machine *m,
                      const struct resources *offered, struct err *err) {
    if (!queue_empty(&pool->void_loans)) return 0;
    struct resources free_now = plain_free(pool, machine_agent(pool, m));
    const char *fault = offer_fault(pool, bidder, m, offered, &free_now);
    resources_done(&free_now);
    if (!fault) return 0;
    return err_set(err, ERR_CORRUPT, "framework %" PRIu32 " is offered agent %" PRIu32 ", but %s",
                   bidder->node.framework, m->number, fault);
}

static const struct node *leaf_that_could(const struct pool *pool, const struct agent *agent) {
    struct resources free_now = plain_free(pool, agent);
    const struct node *found = NULL;
    for (const struct queue *q = pool->nodes.next; !found && q != &pool->nodes; q = q->next)
        if (leaf_could(pool, QUEUE_ENTRY(q, struct node, in_all), agent, &free_now, true))
            found = QUEUE_ENTRY(q, struct node, in_all);
    resources_done(&free_now);
    return found;
}

int pool_oracle_rests(const struct pool *pool, struct err *err) {
    if (pool_busy(pool) || pool->idle.count > 0) return 0;
    for (const struct agent *a = NULL; (a = state_agent_next(pool->view.state, a ? a->number : 0));) {
        const struct machine *m = machine_get(pool, a->number);
        if (m && m->holder && m->holder->count == 0)
            return err_set(err, ERR_CORRUPT, "agent %" PRIu32 " is held for nobody", a->number);
        const struct node *leaf = m && !m->holder && takes_tasks(pool, a) ? leaf_that_could(pool, a) : NULL;
        if (leaf)
            return err_set(err, ERR_CORRUPT, "the pool rests, but framework %" PRIu32 " could use agent %" PRIu32,
                           leaf->framework, a->number);
    }
    return 0;
}

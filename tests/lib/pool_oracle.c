/* SPDX-License-Identifier: Apache-2.0 */
#include "pool_oracle.h"

#include <inttypes.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/stock.h"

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
    berths_subtract(pool, m, &(struct outlook){0}, &free_now);
    return free_now;
}

/* ---- limits and guarantees ---- */

static struct model_amount amount_of(const struct resources *r) {
    struct model_amount amount;
    for (int kind = 0; kind < MODEL_KINDS; kind++)
        amount.of[kind] = resources_unreserved(r, model_kinds[kind]);
    return amount;
}

static void amount_add(struct model_amount *sum, const struct resources *r) {
    for (int kind = 0; kind < MODEL_KINDS; kind++)
        sum->of[kind] += amount_of(r).of[kind];
}

/* Returns the place of the role in the model, and makes it if it is not there. It recurses as deep as the role is. */
static int place_of(const struct state *state, struct quota_view *v, uint32_t number) {
    const struct role *role = state_role(state, number);
    if (!role) return MODEL_NONE;
    for (int r = 0; r < v->model.count; r++)
        if (v->numbers[r] == number) return r;
    struct model_role made = {.parent = place_of(state, v, role->above)};
    for (int kind = 0; kind < MODEL_KINDS; kind++) {
        int64_t guarantee = role->quota ? resources_amounts_get(&role->quota->guarantee, model_kinds[kind]) : 0;
        made.guarantee.of[kind] = guarantee > 0 ? guarantee : 0;
        made.limit.of[kind] = role->quota ? resources_amounts_get(&role->quota->limit, model_kinds[kind]) : MODEL_NONE;
    }
    CHECK(v->model.count < MODEL_ROLES);
    v->numbers[v->model.count] = number;
    v->model.roles[v->model.count] = made;
    return v->model.count++;
}

static void held_add(const struct state *state, struct quota_view *v, uint32_t role, const struct resources *r) {
    int place = place_of(state, v, role);
    if (place != MODEL_NONE) amount_add(&v->model.roles[place].own, r);
}

static void evictable_add(const struct state *state, struct quota_view *v, uint32_t role, const struct resources *r) {
    int place = place_of(state, v, role);
    if (place != MODEL_NONE) amount_add(&v->model.roles[place].evictable, r);
}

/* Returns whether the agent has any. */
static bool borrowers_add(const struct state *state, struct quota_view *v, const struct agent *agent) {
    bool any = false;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        if (!task->holds || !(task->revocable || state_framework(state, task->framework)->of_batches)) continue;
        struct resources taken = task_resources(task);
        evictable_add(state, v, task_role(task), &taken);
        amount_add(&v->model.free, &taken);
        resources_done(&taken);
        any = true;
    }
    return any;
}

static void berths_add(const struct pool *pool, struct quota_view *v) {
    for (const struct queue *q = pool->berths.next; q != &pool->berths; q = q->next) {
        const struct berth *berth = QUEUE_ENTRY(q, struct berth, in_all);
        const struct node *leaf = berth->wish->leaf;
        held_add(pool->view.state, v, leaf->role, &berth->need.amounts);
        if (leaf_is_batches(leaf)) evictable_add(pool->view.state, v, leaf->role, &berth->need.amounts);
        for (int kind = 0; !leaf_is_batches(leaf) && kind < MODEL_KINDS; kind++)
            v->model.free.of[kind] -= amount_of(&berth->need.amounts).of[kind];
    }
}

static void reservations_add(const struct state *state, struct quota_view *v, const struct resources *stock) {
    for (uint32_t i = 0; i < resources_count(stock); i++) {
        const struct resources_part part = resources_part(stock, i);
        struct resources plain = {0};
        resources_map(&part.alone, RESOURCES_PLAIN, &plain);
        const struct role *role = part.role ? state_role_by_name(state, part.role) : NULL;
        if (role) held_add(state, v, role->number, &plain);
        resources_done(&plain);
    }
}

static void view_of_state(const struct state *state, struct quota_view *ret) {
    ret->model.count = 0;
    ret->model.borrows = false;
    ret->model.free = (struct model_amount){{0}};
    for (const struct role *role = NULL; (role = state_role_next(state, role ? role->number : 0));)
        (void)place_of(state, ret, role->number);
    for (const struct task *task = NULL; (task = state_task_next(state, task ? task->number : 0));) {
        if (!task->holds || state_agent(state, task->agent)->status != AGENT_ACTIVE) continue;
        struct resources taken = task_resources(task);
        held_add(state, ret, task_role(task), &taken);
        resources_done(&taken);
    }
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (!agent_given_up(a)) reservations_add(state, ret, &a->stock);
}

bool pool_oracle_quotas(const struct pool *pool, struct quota_view *ret) {
    const struct state *state = pool->view.state;
    const struct room *room;
    if (state_quota_roles(state) == 0) return false;
    view_of_state(state, ret);
    for (const struct ranked *at = ranking_from(&pool->loans, 0); at; at = ranked_next(at)) {
        const struct loan *loan = RANKED_ENTRY(at, struct loan, by_number);
        held_add(state, ret, loan->role, &loan->offer.resources);
        if (!loan->offer.revocable) continue;
        evictable_add(state, ret, loan->role, &loan->offer.resources);
        amount_add(&ret->model.free, &loan->offer.resources);
    }
    berths_add(pool, ret);
    for (uint64_t number = 0; (room = slab_next(&pool->rooms, number, &number)); number++)
        held_add(state, ret, room->role, &room->need.amounts);
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (!machine_get(pool, a->number) || !takes_tasks(pool, a)) continue;
        struct resources free_now = plain_free(pool, a);
        if (borrowers_add(state, ret, a) || resources_worth_offering(&free_now))
            amount_add(&ret->model.free, &free_now);
        resources_done(&free_now);
    }
    return true;
}

enum model_verdict pool_oracle_takes(const struct pool *pool, struct quota_view *before, uint32_t role,
                                     const struct resources *taken) {
    return model_judge(&before->model, place_of(pool->view.state, before, role), amount_of(taken));
}

int pool_oracle_launch(const struct pool *pool, uint64_t number, struct err *err) {
    const struct state *state = pool->view.state;
    const struct task *task = state_task(state, number);
    struct quota_view v;
    if (state_quota_roles(state) == 0 || !task || task->launch.index != state_applied_index(state)) return 0;
    view_of_state(state, &v);
    struct resources taken = task_resources(task);
    const struct model_amount amount = amount_of(&taken);
    resources_done(&taken);
    int role = place_of(state, &v, task_role(task));
    for (int kind = 0; kind < MODEL_KINDS; kind++)
        v.model.roles[role].own.of[kind] -= amount.of[kind];
    if (model_judge(&v.model, role, amount) != MODEL_OVER_LIMIT) return 0;
    return err_set(err, ERR_CORRUPT, "task %s was launched beyond a limit of its role", task->id);
}

/* Returns the part that the role may be offered. */
static struct resources allowed_part(const struct pool *pool, uint32_t role, bool borrows,
                                     const struct resources *free_now) {
    struct resources part = {0};
    struct quota_view v;
    resources_copy(&part, free_now);
    if (!pool_oracle_quotas(pool, &v)) return part;
    v.model.borrows = borrows;
    const struct model_amount most = model_most(&v.model, place_of(pool->view.state, &v, role), amount_of(free_now));
    for (int kind = 0; kind < MODEL_KINDS; kind++)
        resources_cap(&part, model_kinds[kind], most.of[kind]);
    return part;
}

/* The model does not know the rules for a copy that returns to its room. */
static bool demand_allowed(const struct pool *pool, const struct demand *d) {
    struct quota_view v;
    if (!pool_oracle_quotas(pool, &v)) return true;
    v.model.borrows = leaf_is_batches(d->wish.leaf);
    return !d->claim && pool_oracle_takes(pool, &v, d->wish.leaf->role, &d->shape->need.amounts) == MODEL_ALLOWED;
}

/* ---- who could use it ---- */

/* Returns what is free for all, and what is reserved for the leaf. Its framework must have all capabilities. */
static struct resources own_part(const struct pool *pool, const struct node *leaf, const struct resources *free_now) {
    const struct role *role = state_role(pool->view.state, leaf->role);
    struct resources own = {0};
    resources_copy(&own, free_now);
    resources_keep_for(&own, role ? role->name : "*");
    return own;
}

static bool bidder_could(const struct pool *pool, const struct bidder *b, const struct agent *agent,
                         const struct resources *free_now) {
    const struct framework *f = state_framework(pool->view.state, b->node.framework);
    uint32_t ended = agent_ended_tasks(agent, f->number), places = pool->view.places(pool->view.ctx, agent->number);
    if (f->suppressed >> b->index & 1 || !b->subscriber->ready || !resources_worth_offering(free_now)) return false;
    if (resources_need_gpu_framework(free_now) && !framework_can(f, CAP_GPU_RESOURCES)) return false;
    if (agent_is_remote(pool->view.state, agent) && !framework_can(f, CAP_REGION_AWARE)) return false;
    if (ended && (ended >= OFFER_ENDED_MAX || ended >= places / 10)) return false;
    if (filter_holds(pool, b, machine_get(pool, agent->number), free_now)) return false;
    struct resources part = allowed_part(pool, b->node.role, bidder_asking(pool, b) == ASKING_BORROW, free_now);
    bool could =
        resources_worth_offering(&part) &&
        (!pool->view.wanted || pool->view.wanted(pool->view.ctx, f->number, b->index, agent, &part) == ANSWER_YES);
    resources_done(&part);
    return could;
}

/* With `patient`, a demand that awaits the offer of a better machine passes this one over. */
static bool services_could(const struct pool *pool, const struct services_leaf *leaf, const struct agent *agent,
                           const struct resources *free_now, bool patient) {
    const struct machine *m = machine_get(pool, agent->number);
    uint32_t tasks = agent->task_count + m->reservations + m->berthed;
    if (tasks >= pool->view.places(pool->view.ctx, agent->number)) return false;
    for (const struct queue *s = leaf->shapes.next; s != &leaf->shapes; s = s->next) {
        const struct shape *shape = QUEUE_ENTRY(s, struct shape, in_turn);
        for (const struct queue *q = shape->demands.next; q != &shape->demands; q = q->next) {
            const struct demand *d = QUEUE_ENTRY(q, struct demand, in_turn);
            if (!(d->awaited_ms && patient) && !resources_need_short(&shape->need, free_now) &&
                d->owner->meets(d->ctx, agent) && d->owner->rank(d->ctx, agent) != RANK_NEVER &&
                demand_allowed(pool, d))
                return true;
        }
    }
    return false;
}

static bool leaf_could(const struct pool *pool, const struct node *node, const struct agent *agent,
                       const struct resources *free_now, bool patient) {
    struct resources own = own_part(pool, node, free_now);
    bool could = bidder_of(node) ? bidder_could(pool, bidder_of(node), agent, &own)
                                 : services_of(node) && services_could(pool, services_of(node), agent, &own, patient);
    resources_done(&own);
    return could;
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
    return node->kind == NODE_ROLE ? most * WEIGHT_ONE / role_weight(state_role(state, node->role)) : most;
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

static bool lacks_guarantee(const struct pool *pool, uint32_t role) {
    struct quota_view v;
    struct model_sums sums;
    if (!pool_oracle_quotas(pool, &v)) return false;
    int place = place_of(pool->view.state, &v, role);
    for (int kind = 0; kind < MODEL_KINDS; kind++) {
        for (int r = 0; r < v.model.count; r++)
            v.model.roles[r].own.of[kind] -= v.model.roles[r].evictable.of[kind];
        model_sum(&v.model, kind, &sums);
        for (int r = place; r != MODEL_NONE; r = v.model.roles[r].parent)
            if (sums.unmet[r] > 0) return true;
    }
    return false;
}

static const char *offer_fault(const struct pool *pool, const struct bidder *bidder, const struct machine *m,
                               const struct resources *offered, const struct resources *free_now) {
    const struct agent *agent = machine_agent(pool, m);
    if (!takes_tasks(pool, agent) || !resources_contains(free_now, offered)) return "that is not free";
    if (!leaf_could(pool, &bidder->node, agent, free_now, false)) return "it does not want that";
    if (m->recalled)
        return lacks_guarantee(pool, bidder->node.role) ? NULL : "it is not its turn, and it is owed nothing";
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
    if (pool_busy(pool) || pool->idle.count > 0 || !queue_empty(&pool->sated_sweepers)) return 0;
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

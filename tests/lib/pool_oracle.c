/* SPDX-License-Identifier: Apache-2.0 */
#include "pool_oracle.h"

#include <inttypes.h>

#include "base/check.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/domains.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/volumes/homes.h"
#include "scheduler/state/stock.h"

#define ROUNDING 1e-9 /* the pool's shares have 40 bits */

/* ---- what is free ---- */

static bool takes_tasks(const struct pool *pool, const struct agent *agent) {
    return agent->status == AGENT_ACTIVE && !agent->drained && !agent->down &&
           pool->view.max_tasks(pool->view.ctx, agent->number);
}

static struct resources plain_free(const struct pool *pool, const struct agent *agent) {
    struct resources free_now = {0}, kept;
    agent_free_resources(agent, &free_now);
    for (const struct offer *offer = NULL; (offer = pool_offer_from(pool, offer ? offer->number + 1 : 0));)
        if (offer->agent == agent->number) resources_remain(&free_now, &offer->resources);
    pinned_slots_subtract(pool->view.state, agent, &free_now);
    const struct machine *m = machine_get(pool, agent->number);
    for (const struct slot_reservation *reservation = NULL;
         (reservation = slot_reservation_on_machine(&m->slot_reservations, reservation));) {
        resources_remain(
            &free_now, resources_need_take(&reservation->need, &free_now, &kept) ? &kept : &reservation->need.amounts);
        resources_done(&kept);
    }
    nominations_subtract(pool, m, &(struct deductions){0}, &free_now);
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

static void preemptible_add(const struct state *state, struct quota_view *v, uint32_t role, const struct resources *r) {
    int place = place_of(state, v, role);
    if (place != MODEL_NONE) amount_add(&v->model.roles[place].evictable, r);
}

/* Returns whether the agent has any. */
static bool preemptibles_add(const struct state *state, struct quota_view *v, const struct agent *agent) {
    bool any = false;
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        if (!task->holds || !(task->revocable || state_framework(state, task->framework)->of_batches)) continue;
        struct resources taken = task_resources(task);
        preemptible_add(state, v, task_role(task), &taken);
        amount_add(&v->model.free, &taken);
        resources_done(&taken);
        any = true;
    }
    return any;
}

static void nominations_add(const struct pool *pool, struct quota_view *v) {
    for (const struct queue *q = pool->nominations.all_nominations.next; q != &pool->nominations.all_nominations;
         q = q->next) {
        const struct nomination *nomination = QUEUE_ENTRY(q, struct nomination, in_pool);
        const struct node *leaf = nomination->request->leaf;
        held_add(pool->view.state, v, leaf->role, &nomination->need.amounts);
        if (leaf_is_batches(leaf)) preemptible_add(pool->view.state, v, leaf->role, &nomination->need.amounts);
        for (int kind = 0; !leaf_is_batches(leaf) && kind < MODEL_KINDS; kind++)
            v->model.free.of[kind] -= amount_of(&nomination->need.amounts).of[kind];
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
    const struct slot_reservation *reservation;
    if (state_quota_roles(state) == 0) return false;
    view_of_state(state, ret);
    for (const struct ranked *at = ranking_from(&pool->allocations.in_number_order, 0); at; at = ranked_next(at)) {
        const struct allocation *allocation = RANKED_ENTRY(at, struct allocation, by_number);
        held_add(state, ret, allocation->role, &allocation->offer.resources);
        if (!allocation->offer.revocable) continue;
        preemptible_add(state, ret, allocation->role, &allocation->offer.resources);
        amount_add(&ret->model.free, &allocation->offer.resources);
    }
    nominations_add(pool, ret);
    for (uint64_t number = 0; (reservation = slab_next(&pool->slot_reservations.by_slot, number, &number)); number++)
        held_add(state, ret, reservation->role, &reservation->need.amounts);
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (!machine_get(pool, a->number) || !takes_tasks(pool, a)) continue;
        struct resources free_now = plain_free(pool, a);
        if (preemptibles_add(state, ret, a) || resources_worth_offering(&free_now))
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
static struct resources allowed_part(const struct pool *pool, uint32_t role, bool revocable,
                                     const struct resources *free_now) {
    struct resources part = {0};
    struct quota_view v;
    resources_copy(&part, free_now);
    if (!pool_oracle_quotas(pool, &v)) return part;
    v.model.borrows = revocable;
    const struct model_amount most = model_most(&v.model, place_of(pool->view.state, &v, role), amount_of(free_now));
    for (int kind = 0; kind < MODEL_KINDS; kind++)
        resources_cap(&part, model_kinds[kind], most.of[kind]);
    return part;
}

/* The model does not know the rules for a copy that restarts in its slot reservation. */
static bool demand_allowed(const struct pool *pool, const struct demand *d) {
    struct quota_view v;
    if (!pool_oracle_quotas(pool, &v)) return true;
    v.model.borrows = leaf_is_batches(d->request.leaf);
    return !d->preferred &&
           pool_oracle_takes(pool, &v, d->request.leaf->role, &d->shape->need.amounts) == MODEL_ALLOWED;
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

static bool client_could(const struct pool *pool, const struct client *b, const struct agent *agent,
                         const struct resources *free_now) {
    const struct framework *f = state_framework(pool->view.state, b->node.framework);
    uint32_t ended = agent_ended_tasks(agent, f->number),
             max_tasks = pool->view.max_tasks(pool->view.ctx, agent->number);
    if (f->suppressed >> b->index & 1 || !b->subscriber->ready || !resources_worth_offering(free_now)) return false;
    if (resources_need_gpu_framework(free_now) && !framework_can(f, CAP_GPU_RESOURCES)) return false;
    if (agent_is_remote(pool->view.state, agent) && !framework_can(f, CAP_REGION_AWARE)) return false;
    if (ended && (ended >= OFFER_ENDED_MAX || ended >= max_tasks / 10)) return false;
    if (filter_applies(pool, b, machine_get(pool, agent->number), free_now)) return false;
    struct resources part =
        allowed_part(pool, b->node.role, client_headroom_mode(pool, b) == HEADROOM_PREEMPTIBLE, free_now);
    bool could =
        resources_worth_offering(&part) &&
        (!pool->view.wanted || pool->view.wanted(pool->view.ctx, f->number, b->index, agent, &part) == ANSWER_YES);
    resources_done(&part);
    return could;
}

/* Under a quota, a batch may pause for another user of its priority who is starving. */
static bool pauses_for_colleague(const struct pool *pool, const struct demand *d) {
    const struct services_leaf *leaf = d->shape->leaf;
    if (!leaf->of_batches || !leaf->node.account || !timer_is_set(&d->retry)) return false;
    for (const struct shape *shape = NULL; (shape = shape_of_leaf(leaf, shape));)
        for (const struct demand *other = NULL; (other = demand_of_shape(&shape->demands, other));)
            if (other->batch.lane != d->batch.lane && other->batch.priority == d->batch.priority &&
                pool->now_ms >= other->request.since_ms + POOL_STARVING_MS)
                return true;
    return false;
}

/* With `patient`, a demand that awaits the offer of a better machine passes this one over. */
static bool services_could(const struct pool *pool, const struct services_leaf *leaf, const struct agent *agent,
                           const struct resources *free_now, bool patient) {
    const struct machine *m = machine_get(pool, agent->number);
    uint32_t tasks = agent->task_count + launching_tasks(&m->allocations) + machine_nominated_tasks(&m->nominations);
    if (tasks >= pool->view.max_tasks(pool->view.ctx, agent->number)) return false;
    for (const struct queue *s = leaf->demands.pending_shapes.next; s != &leaf->demands.pending_shapes; s = s->next) {
        const struct shape *shape = QUEUE_ENTRY(s, struct shape, demands.in_leaf);
        for (const struct queue *q = shape->demands.pending_demands.next; q != &shape->demands.pending_demands;
             q = q->next) {
            const struct demand *d = QUEUE_ENTRY(q, struct demand, in_shape);
            if (!(d->waiting_since_ms && patient) && !resources_need_short(&shape->need, free_now) &&
                d->callbacks->meets(d->ctx, agent) && d->callbacks->rank(d->ctx, agent) != RANK_NEVER &&
                demand_allowed(pool, d) && !pauses_for_colleague(pool, d))
                return true;
        }
    }
    return false;
}

static bool leaf_could(const struct pool *pool, const struct node *node, const struct agent *agent,
                       const struct resources *free_now, bool patient) {
    struct resources own = own_part(pool, node, free_now);
    bool could = client_of(node) ? client_could(pool, client_of(node), agent, &own)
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
    double allocated[AXES] = {0};
    for (const struct task *task = NULL; (task = state_task_next(state, task ? task->number : 0));) {
        if (!task->holds || (node->framework && task->framework != node->framework)) continue;
        if (node->kind == NODE_ROLE ? !is_below(state, task_role(task), node->role) : task_role(task) != node->role)
            continue;
        struct resources taken = task_resources(task);
        resources_sum_add(&used, &taken);
        resources_done(&taken);
    }
    for (const struct offer *offer = NULL; (offer = pool_offer_from(pool, offer ? offer->number + 1 : 0));)
        for (const struct node *above = allocation_of(offer)->leaf; above; above = above->parent)
            for (unsigned axis = 0; above == node && axis < AXES; axis++)
                allocated[axis] += (double)allocation_of(offer)->counted.milli[axis];
    const struct resources_share dominant = resources_share(&used, tree_divisor(&pool->tree));
    const struct resources_size size = resources_size(&used), total = resources_size(tree_divisor(&pool->tree));
    double most = (double)dominant.part / (double)dominant.whole;
    for (unsigned axis = 0; axis < AXES; axis++) {
        double share = total.milli[axis] ? ((double)size.milli[axis] + allocated[axis]) / (double)total.milli[axis] : 0;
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

static enum client_state plain_state(const struct node *leaf) {
    const struct client *b = client_of(leaf);
    return !b                                              ? CLIENT_ACTIVE
           : b->subscriber->responsiveness == UNRESPONSIVE ? CLIENT_UNRESPONSIVE
           : b->has_declined                               ? CLIENT_DECLINING
                                                           : CLIENT_ACTIVE;
}

static bool comes_before(const struct pool *pool, const struct node *other, const struct node *chosen) {
    if (plain_state(chosen) == CLIENT_UNRESPONSIVE) return plain_state(other) != CLIENT_UNRESPONSIVE;
    return plain_state(other) == CLIENT_ACTIVE && is_poorer(pool, other, chosen);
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

/* What an elastic task has freed for a framework goes to it out of turn. */
static bool may_have_yielded(const struct state *state, uint32_t role) {
    for (const struct batch *b = NULL; (b = state_batch_next(state, b ? b->number : 0));)
        if (b->elastic && b->launches > b->running && strcmp(batch_role(state, b), state_role(state, role)->name) != 0)
            return true;
    return false;
}

static const char *offer_fault(const struct pool *pool, const struct client *client, const struct machine *m,
                               const struct resources *offered, bool in_order, const struct resources *free_now) {
    const struct agent *agent = machine_agent(pool, m);
    if (!takes_tasks(pool, agent) || !resources_contains(free_now, offered)) return "that is not free";
    if (!leaf_could(pool, &client->node, agent, free_now, false)) return "it does not want that";
    if (!in_order)
        return lacks_guarantee(pool, client->node.role) || may_have_yielded(pool->view.state, client->node.role)
                   ? NULL
                   : "it is not its turn, and its guarantee is met";
    if (machine_reserver(&m->reservation))
        return machine_reserver(&m->reservation) == &client->request ? NULL : "the agent is reserved for another";
    for (const struct queue *q = pool->tree.all_nodes.next;
         !machine_flag(&m->serving, SERVE_OFFER_IGNORED) && q != &pool->tree.all_nodes; q = q->next) {
        const struct node *other = QUEUE_ENTRY(q, struct node, in_all);
        if (other != &client->node && leaf_could(pool, other, agent, free_now, client->state != CLIENT_ACTIVE) &&
            comes_before(pool, other, &client->node))
            return "another leaf comes first";
    }
    return NULL;
}

int pool_oracle_offer(const struct pool *pool, const struct client *client, const struct machine *m,
                      const struct resources *offered, bool in_order, struct err *err) {
    if (!queue_empty(&pool->allocations.orphaned)) return 0;
    struct resources free_now = plain_free(pool, machine_agent(pool, m));
    const char *fault = offer_fault(pool, client, m, offered, in_order, &free_now);
    resources_done(&free_now);
    if (!fault) return 0;
    return err_set(err, ERR_CORRUPT, "framework %" PRIu32 " is offered agent %" PRIu32 ", but %s",
                   client->node.framework, m->number, fault);
}

static const struct node *leaf_that_could(const struct pool *pool, const struct agent *agent) {
    struct resources free_now = plain_free(pool, agent);
    const struct node *found = NULL;
    for (const struct queue *q = pool->tree.all_nodes.next; !found && q != &pool->tree.all_nodes; q = q->next)
        if (leaf_could(pool, QUEUE_ENTRY(q, struct node, in_all), agent, &free_now, true))
            found = QUEUE_ENTRY(q, struct node, in_all);
    resources_done(&free_now);
    return found;
}

int pool_oracle_rests(const struct pool *pool, struct err *err) {
    if (pool_busy(pool) || wakeups_count(&pool->wakeups, WAKE_DEFERRED) > 0 ||
        !queue_empty(&pool->quota_waiters.declining_scanners))
        return 0;
    for (const struct agent *a = NULL; (a = state_agent_next(pool->view.state, a ? a->number : 0));) {
        const struct machine *m = machine_get(pool, a->number);
        if (m && machine_reserver(&m->reservation) && machine_reserver(&m->reservation)->count == 0)
            return err_set(err, ERR_CORRUPT, "agent %" PRIu32 " is reserved for nobody", a->number);
        const struct node *leaf =
            m && !machine_reserver(&m->reservation) && takes_tasks(pool, a) ? leaf_that_could(pool, a) : NULL;
        if (leaf)
            return err_set(err, ERR_CORRUPT, "the pool rests, but framework %" PRIu32 " could use agent %" PRIu32,
                           leaf->framework, a->number);
    }
    return 0;
}

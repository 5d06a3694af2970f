/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/serve.h"

#include "base/check.h"
#include "scheduler/pool/offer_trim.h"
#include "scheduler/pool/prefilter.h"
#include "scheduler/pool/private.h"
#include "scheduler/pool/victims.h"

#define DECLINING_VISITS 64 /* for rule 3 of serve.h */
#define RIVAL_VISITS     64
#define PREEMPTOR_VISITS 256

/* The result of one step, which asks one group of takers of serve.h about a machine. */
enum step {
    STEP_NO_TAKER,  /* None of those who were asked takes anything. */
    STEP_ALLOCATED, /* Somebody has got something, and the order may have changed. */
    STEP_STOP,      /* The machine is reserved, or is deferred. */
    STEP_LATER      /* It has to go on in the next cycle. */
};

static enum step step_of(enum answer answer) {
    return answer == ANSWER_YES ? STEP_ALLOCATED : answer == ANSWER_LATER ? STEP_LATER : STEP_NO_TAKER;
}

/* ---- who could use it ---- */

static bool demand_is_allowed(struct pool *pool, struct demand *demand, const struct machine *m) {
    return quota_allows_request(pool, &demand->request, demand->headroom_mode) ||
           demand_fits_role_reservation(pool, demand, m, false);
}

/* Whether the machine would take some demand of the shape, if it had the resources. */
static enum answer shape_feasible(struct pool *pool, const struct shape *shape, struct machine *m) {
    enum answer answer = ANSWER_NO;
    uint64_t rank;
    for (struct demand *demand = NULL; answer == ANSWER_NO && (demand = demand_of_shape(&shape->demands, demand));)
        if (demand_is_allowed(pool, demand, m)) answer = demand_feasible(pool, demand, m, &rank);
    return answer;
}

static enum answer leaf_takes(struct pool *pool, const struct node *leaf, struct machine *m,
                              const struct resources *free_now, enum resource_scope scope) {
    struct services_leaf *services = services_of(leaf);
    if (!services) return client_takes(pool, client_of(leaf), m, free_now, scope);
    const struct resources_size size = resources_size(free_now);
    enum answer answer = ANSWER_NO;
    if (services->of_batches) {
        const struct resources_size *most = m->reserved_roles ? &m->total : &size;
        for (struct demand *d = NULL; answer == ANSWER_NO && (d = batch_order_next(pool, services, d, most));)
            if (shape_fits(pool, d->shape, m, free_now, &size, scope) && demand_is_allowed(pool, d, m))
                answer = demand_feasible(pool, d, m, &(uint64_t){0});
        return answer;
    }
    for (const struct shape *shape = NULL; answer == ANSWER_NO && (shape = shape_of_leaf(services, shape));) {
        pool->work -= WORK_VISIT;
        if (shape_fits(pool, shape, m, free_now, &size, scope)) answer = shape_feasible(pool, shape, m);
    }
    return answer;
}

static bool has_rival(struct pool *pool, const struct node *leaf, struct machine *m, enum resource_scope scope) {
    for (unsigned visits = 0; visits < RIVAL_VISITS && (leaf = tree_next(pool, leaf)); visits++)
        if (leaf_takes(pool, leaf, m, &m->free, scope) == ANSWER_YES) return true;
    return false;
}

enum answer offer_wanted_elsewhere(struct pool *pool, const struct allocation *allocation, bool responsive_only) {
    struct machine *m = allocation->machine;
    struct resources free_now = {0};
    enum answer answer = ANSWER_NO;
    machine_refresh(pool, m);
    const struct pending_request *reserver = machine_reserver(&m->reservation);
    if (reserver) return reserver->leaf->framework != allocation->offer.framework ? ANSWER_YES : ANSWER_NO;
    pool->work -= WORK_REFRESH;
    resources_copy(&free_now, &m->free);
    allocation_suppose(pool, allocation, true);
    if (machine_is_schedulable(m) && resources_add(&free_now, &allocation->offer.resources) == 0) {
        for (const struct node *leaf = NULL; answer == ANSWER_NO && (leaf = tree_next(pool, leaf));)
            if (leaf->framework != allocation->offer.framework)
                answer = leaf_takes(pool, leaf, m, &free_now, ALL_RESOURCES);
        if (answer == ANSWER_NO) answer = client_queue_wants(pool, CLIENT_DECLINING, allocation, &free_now);
        if (answer == ANSWER_NO && !responsive_only)
            answer = client_queue_wants(pool, CLIENT_UNRESPONSIVE, allocation, &free_now);
    }
    allocation_suppose(pool, allocation, false);
    resources_done(&free_now);
    return answer;
}

/* ---- declining and unresponsive clients ---- */

static enum step queue_step(struct pool *pool, struct machine *m, struct serve_mode mode, enum client_state state) {
    struct client *client = NULL;
    enum answer answer = client_queue_find(pool, state, m, mode.scope, clients_count(&pool->clients, state), &client);
    if (answer != ANSWER_YES) return step_of(answer);
    if (state == CLIENT_DECLINING) offer_token_take(&pool->wakeups);
    offer_make(pool, client, m, &m->free, mode);
    return STEP_ALLOCATED;
}

/* Offers freed resources to one declining client ahead of `next`. That may take tokens that are not there yet. */
static bool declining_goes_first(struct pool *pool, struct machine *m, struct serve_mode mode,
                                 const struct node *next) {
    struct client *client = NULL;
    uint64_t declining = clients_count(&pool->clients, CLIENT_DECLINING);
    uint64_t visits = declining < DECLINING_VISITS ? declining : DECLINING_VISITS;
    if (!machine_flag(&m->serving, SERVE_TASK_ENDED) || machine_flag(&m->serving, SERVE_DECLINING_ASKED) ||
        mode.cause != OFFER_IN_ORDER || offer_tokens(&pool->wakeups) <= -POOL_CYCLE_OFFERS)
        return false;
    machine_flag_set(&m->serving, SERVE_DECLINING_ASKED);
    if (client_queue_find(pool, CLIENT_DECLINING, m, mode.scope, visits, &client) != ANSWER_YES ||
        !leaf_has_lower_share(&client->node, next))
        return false;
    offer_token_take(&pool->wakeups);
    offer_make(pool, client, m, &m->free, mode);
    return true;
}

/* ---- the tree ---- */

static bool client_reserves(struct pool *pool, struct client *client, struct machine *m, enum resource_scope scope) {
    if (!machine_reservation_is_due(pool, &client->request, m) || !resources_need_short(client->request.need, &m->free))
        return false;
    return quota_allows_request(pool, &client->request, HEADROOM_NEW) &&
           client_takes(pool, client, m, &machine_agent(pool, m)->total, scope) == ANSWER_YES &&
           machine_reservation_take(pool, &client->request, m);
}

static enum step client_step(struct pool *pool, struct client *client, struct machine *m, struct serve_mode mode) {
    struct resources part = {0};
    if (client_reserves(pool, client, m, mode.scope)) return STEP_STOP;
    enum answer answer = client_takes(pool, client, m, &m->free, mode.scope);
    if (answer != ANSWER_YES) return step_of(answer);
    if (declining_goes_first(pool, m, mode, &client->node)) return STEP_ALLOCATED;
    bool trimmed = !client_take_whole_offer(client) && offer_trim(pool, client, m, &part) &&
                   has_rival(pool, &client->node, m, mode.scope);
    offer_make(pool, client, m, trimmed ? &part : &m->free, mode)->trimmed = trimmed;
    resources_done(&part);
    return STEP_ALLOCATED;
}

static enum step demand_step(struct pool *pool, struct demand *demand, struct machine *m, struct serve_mode mode,
                             bool fits) {
    uint64_t rank;
    if (!fits && !machine_reservation_is_due(pool, &demand->request, m)) return STEP_NO_TAKER;
    if (!demand_is_allowed(pool, demand, m)) return STEP_NO_TAKER;
    enum answer answer = demand_feasible(pool, demand, m, &rank);
    if (answer != ANSWER_YES) return step_of(answer);
    if (!fits) return machine_reservation_take(pool, &demand->request, m) ? STEP_STOP : STEP_NO_TAKER;
    if (demand->preferred != m && declining_goes_first(pool, m, mode, demand->request.leaf)) return STEP_ALLOCATED;
    /* If the copy waited for a better machine, a rival would take this one, and the copy would lose its place in the
     * order. */
    bool at_once = demand->shape->leaf->of_batches || mode.cause != OFFER_IN_ORDER ||
                   (!demand->pinned && has_rival(pool, demand->request.leaf, m, mode.scope));
    return step_of(demand_place(pool, demand, m, at_once));
}

static enum step services_step(struct pool *pool, struct services_leaf *leaf, struct machine *m,
                               struct serve_mode mode) {
    for (const struct shape *shape = NULL; (shape = shape_of_leaf(leaf, shape));) {
        bool fits = shape_fits(pool, shape, m, &m->free, &m->size, mode.scope);
        pool->work -= WORK_VISIT;
        if (shape_excludes(shape, m->number)) continue;
        for (struct demand *d = NULL; (d = demand_of_shape(&shape->demands, d));) {
            enum step step = demand_step(pool, d, m, mode, fits);
            if (step != STEP_NO_TAKER) return step;
            if (!fits) break; /* Only the first may reserve the machine, because it has waited longest. */
        }
    }
    return STEP_NO_TAKER;
}

/* Only the first demand in the order may reserve the machine. */
static enum step batches_step(struct pool *pool, struct services_leaf *leaf, struct machine *m,
                              struct serve_mode mode) {
    struct demand *d = machine_flag(&m->serving, SERVE_TASK_ENDED) ? batch_order_first(pool, leaf, m) : NULL;
    bool starves = d && machine_reservation_is_due(pool, &d->request, m) && !demand_fits(pool, d, m, mode.scope);
    enum step step = starves ? demand_step(pool, d, m, mode, false) : STEP_NO_TAKER;
    for (d = NULL;
         step == STEP_NO_TAKER && (d = batch_order_next(pool, leaf, d, m->reserved_roles ? &m->obtainable : &m->size));)
        if (demand_fits(pool, d, m, mode.scope)) step = demand_step(pool, d, m, mode, true);
    return step;
}

static enum step leaf_step(struct pool *pool, struct node *leaf, struct machine *m, struct serve_mode mode) {
    if (client_of(leaf)) return client_step(pool, client_of(leaf), m, mode);
    return leaf_is_batches(leaf) ? batches_step(pool, services_of(leaf), m, mode)
                                 : services_step(pool, services_of(leaf), m, mode);
}

static bool leaf_is_below_guarantee(struct pool *pool, const struct node *leaf, const struct machine *m) {
    struct headroom slack;
    if (!leaf->account) return false;
    if (!leaf_is_batches(leaf)) return ledger_unmet_guarantee(&pool->ledger, leaf->account, &slack);
    const struct demand *first = batch_order_next(pool, services_of(leaf), NULL, &m->size);
    return first && ledger_covering_guarantee(&pool->ledger, leaf->account, false, &first->shape->need.amounts);
}

/* `leaf` would start preemptible work. This first asks the leaves behind it that could evict that work. */
static enum step preemptors_step(struct pool *pool, struct node *leaf, struct machine *m, struct serve_mode mode) {
    enum step step = STEP_NO_TAKER;
    uint32_t role = leaf->role;
    bool below_guarantee = leaf_is_below_guarantee(pool, leaf, m);
    if ((below_guarantee && pending_copies(&pool->demands) == 0) ||
        leaf_takes(pool, leaf, m, &m->free, mode.scope) != ANSWER_YES)
        return step;
    if (pending_copies(&pool->demands) > 0) fair_shares_renew(pool);
    mode.cause = OFFER_BEFORE_PREEMPTIBLE;
    for (unsigned visits = 0; step == STEP_NO_TAKER && visits < PREEMPTOR_VISITS && (leaf = tree_next(pool, leaf));
         visits++) {
        pool->work -= WORK_VISIT;
        bool as_service =
            leaf_is_services(leaf) && (below_guarantee ? leaf->role == role : role_yields_to_service(pool, role, leaf));
        if (as_service || (!below_guarantee && leaf_is_below_guarantee(pool, leaf, m)))
            step = leaf_step(pool, leaf, m, mode);
    }
    return step;
}

static enum step tree_step(struct pool *pool, struct machine *m, struct serve_mode mode, bool responsive_only) {
    /* Most launches leave only disk and ports. No framework is offered those, or reserves a machine where no task has
     * ended. */
    if (!machine_is_offerable(m) && !machine_flag(&m->serving, SERVE_TASK_ENDED) && !demands_pending(&pool->demands))
        return STEP_NO_TAKER;
    const struct prefilter prefilter = prefilter_of(pool, m, mode.scope);
    if (!machine_is_schedulable(m) || (prefilter.passes == PASS_RESERVED_ROLES && prefilter.role_count == 0))
        return STEP_NO_TAKER;
    bool still_at_quota = !machine_flag(&m->serving, SERVE_TASK_ENDED) && !quota_may_have_grown(pool);
    for (struct node *leaf = NULL;
         (leaf = prefilter.passes == PASS_ALL ? tree_next(pool, leaf) : tree_next_filtered(pool, leaf, &prefilter));) {
        struct client *client = client_of(leaf);
        /* A framework at its quota can take only its own reservations. */
        if ((client && responsive_only && client->subscriber->responsiveness != RESPONSIVE) ||
            (leaf->at_quota && still_at_quota && !(m->reserved_roles & leaf->lineage))) {
            pool->work -= WORK_SKIP;
            continue;
        }
        bool preemptible =
            (pool->ledger.guarantees || pending_copies(&pool->demands) > 0) &&
            (client ? client_headroom_mode(pool, client) == HEADROOM_PREEMPTIBLE : leaf_is_batches(leaf));
        enum step step = preemptible ? preemptors_step(pool, leaf, m, mode) : STEP_NO_TAKER;
        if (step == STEP_NO_TAKER) step = leaf_step(pool, leaf, m, mode);
        if (step != STEP_NO_TAKER) return step;
    }
    return STEP_NO_TAKER;
}

/* ---- preferred and reserved machines ---- */

static enum step preferring_step(struct pool *pool, struct machine *m) {
    for (struct demand *demand = NULL; (demand = demand_preferring(&m->demands, demand));) {
        bool fits = demand_fits(pool, demand, m, ALL_RESOURCES);
        pool->work -= WORK_REFRESH;
        enum step step =
            fits || demand->pinned ? demand_step(pool, demand, m, (struct serve_mode){0}, fits) : STEP_NO_TAKER;
        if (step != STEP_NO_TAKER) return step;
    }
    return STEP_NO_TAKER;
}

/* The reservation ends when the request fits, whatever comes of that. */
static enum step reserver_step(struct pool *pool, struct machine *m) {
    struct pending_request *reserver = machine_reserver(&m->reservation);
    struct client *client = client_of(reserver->leaf);
    struct demand *demand = client ? NULL : QUEUE_ENTRY(reserver, struct demand, request);
    enum answer answer;
    if (machine_flag(&m->serving, SERVE_PROGRESSED)) machine_reservation_extend(pool, m);
    if (client ? resources_need_short(client->request.need, &m->free) != NULL
               : !demand_fits(pool, demand, m, ALL_RESOURCES))
        return STEP_STOP;
    if (client) {
        answer = client_takes(pool, client, m, &m->free, ALL_RESOURCES);
        if (answer == ANSWER_YES) offer_make(pool, client, m, &m->free, (struct serve_mode){0});
    } else {
        answer = demand_place(pool, demand, m, true);
    }
    if (answer == ANSWER_LATER) return STEP_LATER;
    machine_reservation_release(pool, m);
    machine_flag_clear(&m->serving, SERVE_TASK_ENDED); /* Otherwise the same request could reserve it again at once. */
    return STEP_ALLOCATED;
}

/* ---- the whole order ---- */

static enum step declining_step(struct pool *pool, struct machine *m, struct serve_mode mode, enum wake_reason reason) {
    if (!machine_is_offerable(m) || clients_count(&pool->clients, CLIENT_DECLINING) == 0) return STEP_NO_TAKER;
    /* Deferred machines keep their order, or a few that come back at once would take all tokens. */
    if (offer_tokens(&pool->wakeups) > 0 &&
        (reason == WAKE_DEFERRED || wakeups_count(&pool->wakeups, WAKE_DEFERRED) == 0))
        return queue_step(pool, m, mode, CLIENT_DECLINING);
    wakeup_add(&pool->wakeups, WAKE_DEFERRED, m->number);
    return STEP_STOP;
}

static enum step others_step(struct pool *pool, struct machine *m, struct serve_mode mode, enum wake_reason reason) {
    enum step step = machine_flag(&m->serving, SERVE_OFFER_IGNORED) ? tree_step(pool, m, mode, true) : STEP_NO_TAKER;
    if (step == STEP_NO_TAKER && machine_flag(&m->serving, SERVE_OFFER_IGNORED))
        step = queue_step(pool, m, mode, CLIENT_DECLINING);
    if (step == STEP_NO_TAKER) step = tree_step(pool, m, mode, false);
    if (step == STEP_NO_TAKER) step = declining_step(pool, m, mode, reason);
    return step == STEP_NO_TAKER ? queue_step(pool, m, mode, CLIENT_UNRESPONSIVE) : step;
}

static enum step one_step(struct pool *pool, struct machine *m, enum wake_reason reason) {
    enum step step = preferring_step(pool, m);
    if (step == STEP_NO_TAKER && machine_nominated_tasks(&m->nominations)) step = step_of(preemption_serve(pool, m));
    if (step != STEP_NO_TAKER) return step;
    if (!machine_reserver(&m->reservation))
        return machine_bucket(&m->index) ? others_step(pool, m, (struct serve_mode){0}, reason) : STEP_NO_TAKER;
    step = reserver_step(pool, m);
    if (step != STEP_STOP || resources_empty(&m->reserved)) return step;
    return others_step(pool, m, (struct serve_mode){.scope = ROLE_RESERVED_ONLY}, reason);
}

bool machine_serve(struct pool *pool, struct machine *m, enum wake_reason reason) {
    enum step step = STEP_ALLOCATED;
    for (bool first = true; step == STEP_ALLOCATED; first = false) {
        if (!first && pool->work <= 0) return false;
        machine_refresh(pool, m);
        /* The surplus depends on all of them. */
        if (pool->ledger.guarantees && machine_is_connected(m)) machines_refresh(pool);
        tree_refresh(pool);
        pool->work -= WORK_VISIT;
        bool all_allocated = resources_empty(&m->free) && resources_empty(&m->reserved) &&
                             !demand_preferring(&m->demands, NULL) && !machine_reserver(&m->reservation) &&
                             !machine_nominated_tasks(&m->nominations);
        step = machine_is_connected(m) && !all_allocated ? one_step(pool, m, reason) : STEP_NO_TAKER;
        if (backfill_deadline_ms(&m->backfill) && (step == STEP_NO_TAKER || step == STEP_STOP))
            step = step_of(backfill_serve(pool, m));
    }
    if (step == STEP_LATER) return false;
    wakeup_drop(&pool->wakeups, WAKE_FREED, m->number); /* Whatever has woken it meanwhile has been seen. */
    machine_flag_clear(&m->serving, SERVE_TASK_ENDED | SERVE_PROGRESSED | SERVE_DECLINING_ASKED);
    return true;
}

void serve_note_task_end(struct pool *pool, struct machine *m, const struct task *task) {
    machine_flag_set(&m->serving, SERVE_TASK_ENDED);
    /* On a machine with backfill, preemptibles_follow decides whether the end of a preemptible task is progress. */
    if (!backfill_has_started(&m->backfill) || !task_is_preemptible(pool->view.state, task))
        machine_flag_set(&m->serving, SERVE_PROGRESSED);
    if (machine_flag(&m->serving, SERVE_PROGRESSED)) m->serving.progress_ms = pool->now_ms;
    m->serving.last_ended_framework = task->framework;
    machine_wake(pool, m);
}

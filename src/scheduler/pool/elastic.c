/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/elastic.h"

#include "scheduler/pool/limit_victims.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/batches/batches.h"
#include "wire/resources_reserved.h"

#define PAUSE_MS      1000 /* after a claim that has failed */
#define DOUBLINGS_MAX 3    /* of that pause */

void elastic_init(struct pool *pool) {
    slab_init(&pool->elastic.chosen_members, sizeof(uint32_t));
}

static bool may_evict(const struct pool *pool, const struct pending_request *request) {
    return pool->now_ms >= request->elastic.evicts_from_ms;
}

static struct account *account_of(struct pool *pool, uint32_t role) {
    return ledger_account(&pool->ledger, pool->view.state, role);
}

/* ---- claims ---- */

void elastic_search_ended(const struct pool *pool, struct pending_request *request, bool found) {
    struct request_elastic *elastic = &request->elastic;
    if (found) {
        elastic->failed_claims = 0;
    } else if (may_evict(pool, request)) {
        const uint32_t doublings = elastic->failed_claims < DOUBLINGS_MAX ? elastic->failed_claims : DOUBLINGS_MAX;
        elastic->next_claim_ms = pool->now_ms + ((uint64_t)PAUSE_MS << doublings);
        elastic->failed_claims = doublings + 1;
    } else {
        elastic->next_claim_ms = pool->now_ms + PAUSE_MS;
    }
}

/* Until the launch is applied, the claim lacks its custom resources. */
void elastic_launched(const struct pool *pool, struct pending_request *request) {
    request->elastic.next_claim_ms = pool->now_ms + 2 * (uint64_t)PREEMPTION_PASS_MS;
}

/* What a role regains goes to its batches in their order, unless the first of them has tried and cannot use it. */
static bool is_behind_in_role(struct pool *pool, const struct pending_request *request) {
    static const struct resources_size any = {{INT64_MAX, INT64_MAX, INT64_MAX}};
    if (!leaf_is_batches(request->leaf)) return false;
    const struct demand *first = batch_order_next(pool, services_of(request->leaf), NULL, &any);
    return first && batch_order_outranks(first, demand_of(request)) && demand_found_no_machine(first) &&
           first->request.elastic.failed_claims == 0 && !request_backs_off(&first->request.preemption, pool->now_ms);
}

/* Returns the highest account of the request if a limit is in its way, and otherwise NULL. Only the tasks within that
 * account can free some of the limit. */
static const struct account *limiting_account(struct pool *pool, const struct pending_request *request,
                                              const struct resources *amounts) {
    const struct account *account = request->leaf->account;
    if (!account || limits_lack(pool, request, amounts) == 0) return NULL;
    while (account->above)
        account = account->above;
    return account;
}

/* Once the shares have converged, this spares each waiting request a visit to every machine. */
static bool any_role_could_yield(struct pool *pool, const struct pending_request *request,
                                 const struct resources *amounts) {
    const struct bits *roles = preemptibles_elastic_roles(&pool->preemptibles);
    const struct account *limiting = limiting_account(pool, request, amounts);
    const uint32_t own = request->leaf->role;
    for (uint32_t role = 0; (role = (uint32_t)bits_next(roles, role)); pool->work -= WORK_VISIT) {
        if (limiting && !account_within(account_of(pool, role), limiting)) continue;
        if (!claim_is_within_share(pool, own, role, BASIS_TASKS)) continue;
        if (preemptibles_terminating(pool, role)) return true;
        if (may_evict(pool, request) && role_exceeds_share_throughout(pool, role, own) &&
            claim_justifies_loss(pool, own, role, BASIS_TASKS, preemptibles_least_elastic(pool, role)))
            return true;
    }
    for (uint32_t role = 0; (role = fair_shares_nominated_after(pool, role)); pool->work -= WORK_VISIT) {
        if (limiting && !account_within(account_of(pool, role), limiting)) continue;
        if (claim_is_within_share(pool, own, role, BASIS_WITH_NOMINATIONS)) return true;
    }
    return false;
}

bool elastic_claim(struct pool *pool, struct pending_request *request, const struct resources *amounts) {
    if (preemptibles_elastic_roles(&pool->preemptibles)->count == 0) return false;
    if (pool->now_ms < request->elastic.next_claim_ms || is_behind_in_role(pool, request)) return false;
    fair_shares_renew(pool);
    fair_shares_claim(pool, request->leaf, amounts);
    if (any_role_could_yield(pool, request, amounts)) return true;
    elastic_search_ended(pool, request, false);
    return false;
}

/* ---- what yields ---- */

/* Returns the unreserved resources that the role loses with the task, and with the rest of its gang. */
static struct resources loss_of(struct pool *pool, const struct preemptible *b) {
    struct resources each = task_resources(state_task(pool->view.state, b->task)), all = {0};
    if (resources_have_reserved(&each)) resources_keep_for(&each, "*");
    pool->work -= WORK_SUM;
    if (!b->in_gang) return each;
    for (uint32_t left = state_batch(pool->view.state, b->batch)->running; left > 0; left--, pool->work -= WORK_SUM)
        resources_sum_add(&all, &each);
    resources_done(&each);
    return all;
}

/* The role would take the resources back by its guarantee. */
static bool undercuts_guarantee(struct pool *pool, uint32_t role, const struct resources *loss,
                                const struct account *rival) {
    struct account *account = account_of(pool, role);
    if (!pool->ledger.guarantees) return false;
    if (ledger_protects(&pool->ledger, account, rival)) return true;
    ledger_add_terminating(&pool->ledger, account, loss, 1);
    const bool undercuts = ledger_undercuts(&pool->ledger, account, rival);
    ledger_add_terminating(&pool->ledger, account, loss, -1);
    return undercuts;
}

bool elastic_task_yields(struct pool *pool, const struct pending_request *request, const struct preemptible *b) {
    const uint32_t own = request->leaf->role;
    if (!b->elastic || b->role == own || !may_evict(pool, request)) return false;
    if (b->in_gang && slab_get(&pool->elastic.chosen_members, b->batch)) return true;
    if (!role_exceeds_share_throughout(pool, b->role, own)) return false;
    struct resources loss = loss_of(pool, b);
    const bool yields = claim_justifies_loss(pool, own, b->role, BASIS_TASKS, &loss) &&
                        !undercuts_guarantee(pool, b->role, &loss, request->leaf->account);
    resources_done(&loss);
    return yields;
}

bool elastic_nomination_yields(struct pool *pool, const struct pending_request *request,
                               const struct nomination *nomination) {
    return claim_justifies_loss(pool, request->leaf->role, nomination->request->leaf->role, BASIS_WITH_NOMINATIONS,
                                &nomination->need.amounts);
}

void elastic_gang_choose(struct pool *pool, const struct preemptible *member, bool chosen) {
    struct slab_table *gangs = &pool->elastic.chosen_members;
    uint32_t *count = slab_get(gangs, member->batch);
    if (!count) count = slab_put(gangs, member->batch);
    *count = chosen ? *count + 1 : *count - 1;
    if (*count != (chosen ? 1 : 0)) return;
    struct resources loss = loss_of(pool, member);
    fair_shares_follow(pool, member->role, &loss, chosen ? -1 : 1);
    resources_done(&loss);
    if (!chosen) slab_drop(gangs, member->batch);
    if (slab_count(gangs) == 0) slab_done(gangs);
}

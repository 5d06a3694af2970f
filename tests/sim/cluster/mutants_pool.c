/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of the pool and the planner: mostly an event that somebody forgot. The linker puts these functions in
 * front of the real ones (mutants.c). */
#include "../../mutants/mutant.h"
#include "judge_quotas.h"
#include "scheduler/planner/private.h"
#include "scheduler/pool/private.h"
#include "scheduler/state/services/service_steps.h"

__typeof__(pool_follow) __real_pool_follow, __wrap_pool_follow;
__typeof__(tree_invalidate) __real_tree_invalidate, __wrap_tree_invalidate;
__typeof__(tree_next) __real_tree_next, __wrap_tree_next;
__typeof__(client_wake) __real_client_wake, __wrap_client_wake;
__typeof__(machine_rescind_offers) __real_machine_rescind_offers, __wrap_machine_rescind_offers;
__typeof__(slot_next_ms) __real_slot_next_ms, __wrap_slot_next_ms;
__typeof__(slot_awaits_turn) __real_slot_awaits_turn, __wrap_slot_awaits_turn;
__typeof__(quota_refusal) __real_quota_refusal, __wrap_quota_refusal;
__typeof__(headroom_cap) __real_headroom_cap, __wrap_headroom_cap;
__typeof__(ledger_headroom) __real_ledger_headroom, __wrap_ledger_headroom;
__typeof__(accounts_follow) __real_accounts_follow, __wrap_accounts_follow;

void __wrap_pool_follow(struct pool *pool, const struct effects *effects) {
    judge_launches(pool, effects);
    bool frees = effects->count > 0 && effects->items[0].type == EFFECT_RESOURCES_FREED;
    __real_pool_follow(pool, MUTANT(FREED_UNSEEN) && frees ? &(struct effects){0} : effects);
}

void __wrap_tree_invalidate(struct pool *pool, uint32_t role, struct node *leaf) {
    if (!MUTANT(SHARE_STALE)) __real_tree_invalidate(pool, role, leaf);
}

/* It exchanges the first two leaves. */
struct node *__wrap_tree_next(const struct pool *pool, const struct node *leaf) {
    struct node *first = MUTANT(RICHER_FIRST) ? __real_tree_next(pool, NULL) : NULL;
    struct node *second = first ? __real_tree_next(pool, first) : NULL;
    if (!second) return __real_tree_next(pool, leaf);
    return !leaf ? second : leaf == second ? first : __real_tree_next(pool, leaf == first ? second : leaf);
}

void __wrap_client_wake(struct pool *pool, const struct client *client, const struct bits *agents) {
    if (!MUTANT(EXPIRY_UNSEEN)) __real_client_wake(pool, client, agents);
}

void __wrap_machine_rescind_offers(struct pool *pool, struct machine *m) {
    if (!MUTANT(OFFER_OUTLIVES)) __real_machine_rescind_offers(pool, m);
}

uint64_t __wrap_slot_next_ms(const struct state *state, const struct slot *slot, uint64_t cluster_ms) {
    return MUTANT(REMINDER_LOST) ? UINT64_MAX : __real_slot_next_ms(state, slot, cluster_ms);
}

bool __wrap_slot_awaits_turn(const struct state *state, const struct slot *slot) {
    return !MUTANT(TURN_MISSED) && __real_slot_awaits_turn(state, slot);
}

const char *__wrap_quota_refusal(const struct state *state, uint32_t role, const struct resources *more) {
    return MUTANT(LIMIT_UNCHECKED) ? NULL : __real_quota_refusal(state, role, more);
}

uint32_t __wrap_headroom_cap(const struct pool *pool, const struct headroom *headroom, struct resources *resources) {
    struct headroom loose = *headroom;
    for (uint32_t i = 0; MUTANT(OFFER_UNCUT) && i < pool->ledger.count; i++)
        if (!(loose.by_others >> i & 1)) loose.milli[i] = UNLIMITED;
    return __real_headroom_cap(pool, &loose, resources);
}

void __wrap_ledger_headroom(const struct ledger *ledger, const struct account *account,
                            enum headroom_mode headroom_mode, struct headroom *ret) {
    __real_ledger_headroom(ledger, account, headroom_mode, ret);
    for (uint32_t i = 0; MUTANT(GUARANTEE_LENT) && i < ledger->count; i++)
        if (ret->by_others >> i & 1 && ret->milli[i] >= ledger->least[i] && !account) ret->milli[i] = UNLIMITED;
}

void __wrap_accounts_follow(struct pool *pool, uint32_t role) {
    if (!MUTANT(ACCOUNT_STALE)) __real_accounts_follow(pool, role);
}

/* SPDX-License-Identifier: Apache-2.0
 * With many roles, most of them cannot take what is left on a machine, and to ask each would cost more than the event.
 * There are two such cases, and in both the roles with a reservation there are still asked:
 *
 *   - Only reservations are worth an offer.
 *   - All that is free in the cluster is held back for guarantees. A branch that lacks nothing of its own can take
 *     nothing then. Its bidders are still asked once, because that is how they begin to wait for their quota. */
#include <string.h>

#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

/* Returns a line in which less is spare than any offer has, or the number of lines. */
static uint32_t dry_line(const struct ledger *l) {
    uint32_t i = 0;
    while (i < l->count && !(l->unmet[i] > 0 && ledger_spare(l, i) < l->least[i]))
        i++;
    return i;
}

/* False: they are too many. */
static bool owners_find(const struct machine *m, struct sieve *sieve) {
    for (uint32_t i = 0; i < resources_count(&m->reserved); i++) {
        const struct resources alone = resources_alone(&m->reserved, i);
        if (!m->reserved_only && !resources_reserved_worth_offering(&alone)) continue;
        const struct resources_part part = resources_part(&m->reserved, i);
        uint32_t at = 0;
        while (at < sieve->owner_count && strcmp(sieve->owners[at], part.role) != 0)
            at++;
        if (at == SIEVE_OWNERS) return false;
        if (at < sieve->owner_count) continue;
        sieve->lineages[at] = role_lineage_mask(part.role);
        sieve->owners[sieve->owner_count++] = part.role;
    }
    return true;
}

struct sieve sieve_of(const struct pool *pool, const struct machine *m) {
    struct sieve sieve = {.passes = SIEVE_ALL, .line = dry_line(&pool->ledger)};
    bool may_be_held = m->freed && pool->wishes > 0;
    if (m->reserved_only || (!m->open_to_all && !demands_wait(pool) && !may_be_held))
        sieve.passes = SIEVE_OWNERS_ONLY;
    else if (sieve.line < pool->ledger.count && !may_be_held)
        sieve.passes = SIEVE_OWNERS_AND_WET;
    if (sieve.passes != SIEVE_ALL && !owners_find(m, &sieve)) sieve.passes = SIEVE_ALL;
    return sieve;
}

/* A role without an account may have some below it. */
static bool may_lack(const struct node *node, uint32_t line) {
    const struct account *account = node->account;
    while (account && account->above)
        account = account->above;
    return account ? account->lines[line].firm_unmet > 0 : node->kind == NODE_ROLE;
}

/* A reservation serves the roles below its own, and the way to it leads through those above. */
static bool is_served(const struct pool *pool, const struct sieve *sieve, const struct node *node) {
    for (uint32_t i = 0; i < sieve->owner_count; i++) {
        uint64_t common = node->lineage & sieve->lineages[i];
        if (common != node->lineage && common != sieve->lineages[i]) continue;
        const struct role *role = state_role(pool->view.state, node->role);
        if (!role) return false;
        if (role_is_within(role->name, sieve->owners[i]) ||
            (node->kind == NODE_ROLE && role_is_within(sieve->owners[i], role->name)))
            return true;
    }
    return false;
}

bool sieve_passes(const struct pool *pool, const struct sieve *sieve, const struct node *node) {
    if (sieve->passes == SIEVE_OWNERS_AND_WET && (node->lively > 0 || may_lack(node, sieve->line))) return true;
    return sieve->passes == SIEVE_ALL || is_served(pool, sieve, node);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/pool/prefilter.h"

#include <string.h>

#include "scheduler/pool/private.h"
#include "wire/resources_reserved.h"

/* Returns a line whose surplus is too small for any offer, or the number of lines. */
static uint32_t exhausted_line(const struct ledger *l) {
    uint32_t i = 0;
    while (i < l->count && !(l->unmet[i] > 0 && ledger_surplus(l, i) < l->least[i]))
        i++;
    return i;
}

/* Returns false if there are too many. */
static bool owners_find(const struct machine *m, enum resource_scope scope, struct prefilter *prefilter) {
    for (uint32_t i = 0; i < resources_count(&m->reserved); i++) {
        const struct resources alone = resources_alone(&m->reserved, i);
        if (scope == ALL_RESOURCES && !resources_reserved_worth_offering(&alone)) continue;
        const struct resources_part part = resources_part(&m->reserved, i);
        uint32_t at = 0;
        while (at < prefilter->role_count && strcmp(prefilter->roles[at], part.role) != 0)
            at++;
        if (at == PREFILTER_ROLES) return false;
        if (at < prefilter->role_count) continue;
        prefilter->lineages[at] = role_lineage_mask(part.role);
        prefilter->roles[prefilter->role_count++] = part.role;
    }
    return true;
}

struct prefilter prefilter_of(const struct pool *pool, const struct machine *m, enum resource_scope scope) {
    struct prefilter prefilter = {.passes = PASS_ALL, .line = exhausted_line(&pool->ledger)};
    bool may_be_reserved = machine_flag(&m->serving, SERVE_TASK_ENDED) && requests_pending(&pool->requests) > 0;
    if (scope == ROLE_RESERVED_ONLY ||
        (!machine_is_offerable_to_all(m) && !demands_pending(&pool->demands) && !may_be_reserved))
        prefilter.passes = PASS_RESERVED_ROLES;
    else if (prefilter.line < pool->ledger.count && !may_be_reserved)
        prefilter.passes = PASS_RESERVED_ROLES_AND_ELIGIBLE;
    if (prefilter.passes != PASS_ALL && !owners_find(m, scope, &prefilter)) prefilter.passes = PASS_ALL;
    return prefilter;
}

/* Whether a guarantee at, above or below the node may be unmet. A role without an account may have some below it. */
static bool may_lack(const struct node *node, uint32_t line) {
    const struct account *account = node->account;
    while (account && account->above)
        account = account->above;
    return account ? account->lines[line].regular_unmet > 0 : node->kind == NODE_ROLE;
}

/* A reservation serves the roles below its own, and the path to it leads through those above. */
static bool is_served(const struct pool *pool, const struct prefilter *prefilter, const struct node *node) {
    for (uint32_t i = 0; i < prefilter->role_count; i++) {
        uint64_t common = node->lineage & prefilter->lineages[i];
        if (common != node->lineage && common != prefilter->lineages[i]) continue;
        const struct role *role = state_role(pool->view.state, node->role);
        if (!role) return false;
        if (role_is_within(role->name, prefilter->roles[i]) ||
            (node->kind == NODE_ROLE && role_is_within(prefilter->roles[i], role->name)))
            return true;
    }
    return false;
}

bool prefilter_passes(const struct pool *pool, const struct prefilter *prefilter, const struct node *node) {
    if (prefilter->passes == PASS_RESERVED_ROLES_AND_ELIGIBLE &&
        (node_has_eligible(node) || may_lack(node, prefilter->line)))
        return true;
    return prefilter->passes == PASS_ALL || is_served(pool, prefilter, node);
}

/* SPDX-License-Identifier: Apache-2.0
 * In every third seed of modes d and e, and two of three in mode g, the frameworks have roles. An operator keeps
 * changing their weights, guarantees and limits, also while an ACCEPT is on its way. These invariants are judged:
 *
 *   limit_is_never_passed   here, after each command that a master applies
 *   offers_respect_limits   by the oracle (tests/lib/pool_judged.c), at each offer
 *   guarantees_stay_free    likewise */
#include "judge_quotas.h"

#include "pool_oracle.h"
#include "scheduler/state/command.h"
#include "scheduler/state/quota.h"
#include "world.h"

#define RESET_MS 60000

static const char *const roles[] = {"t/a", "t/b", "u", "t", "*"}; /* those of the frameworks come first */
#define ROLES (sizeof roles / sizeof *roles)
_Static_assert(FRAMEWORKS_MAX <= ROLES, "each framework has a role");

static bool has_quotas(const struct cluster *c) {
    if (c->cfg.mode == MODE_BATCHES) return c->cfg.seed % 3 != 0;
    if (c->cfg.mode == MODE_REVISIONS || cluster_keeps_points(c)) return false;
    return c->cfg.seed % 3 == 1 && c->cfg.mode != MODE_VOLUMES && c->cfg.mode != MODE_LEASES;
}

char *quotas_role(const struct cluster *c, unsigned framework) {
    return has_quotas(c) ? (char *)roles[framework] : NULL;
}

static void terms_propose(struct cluster *c, Conclave__Log__RoleTerms **terms, size_t count) {
    host_command(nemesis_leader(c),
                 COMMAND(role_set, .n_roles = count, .roles = terms, .has_force = true, .force = true)->message);
}

void quotas_round(struct cluster *c) {
    static const char *const guarantees[] = {"", "", "cpus:0.5", "cpus:1;mem:400", "mem:900"};
    static const char *const limits[] = {"", "", "cpus:1", "cpus:2.5;mem:900", "mem:1200"};
    if (!has_quotas(c)) return;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)roles[nemesis_pick(c, 0, ROLES - 1)];
    terms.guarantee = (char *)guarantees[nemesis_pick(c, 0, 4)];
    terms.limit = (char *)limits[nemesis_pick(c, 0, 4)];
    terms.has_weight_milli = true;
    terms.weight_milli = (uint32_t)nemesis_pick(c, 0, 6) * 500;
    if (nemesis_may(c, "the role %s gets the guarantee '%s' and the limit '%s'", terms.role, terms.guarantee,
                    terms.limit))
        terms_propose(c, &list, 1);
}

void quotas_ambush(struct cluster *c, unsigned framework) {
    if (!has_quotas(c) || c->world->calm || rng_below(&c->rng, 8) != 0) return;
    Conclave__Log__RoleTerms terms = CONCLAVE__LOG__ROLE_TERMS__INIT, *list = &terms;
    terms.role = (char *)roles[framework];
    terms.guarantee = (char *)"";
    terms.limit = (char *)"cpus:0.7";
    terms_propose(c, &list, 1);
}

void quotas_reset(struct cluster *c) {
    Conclave__Log__RoleTerms terms[ROLES], *list[ROLES];
    for (size_t i = 0; i < ROLES; i++) {
        conclave__log__role_terms__init(list[i] = &terms[i]);
        terms[i].role = (char *)roles[i];
        terms[i].guarantee = terms[i].limit = (char *)"";
        terms[i].has_weight_milli = true;
    }
    for (unsigned ms = 0; has_quotas(c) && !c->red; ms += 200) {
        terms_propose(c, list, ROLES);
        cluster_run(c, 200);
        const struct host *leader = nemesis_leader(c);
        if (leader != NULL && leader->state != NULL && state_quota_roles(leader->state) == 0) return;
        if (ms > RESET_MS) cluster_red(c, "unsettled", "the roles cannot be reset");
    }
}

void judge_launches(const struct pool *pool, const struct effects *effects) {
    struct err err;
    for (size_t i = 0; i < effects->count; i++)
        if (effects->items[i].type == EFFECT_LAUNCH && pool_oracle_launch(pool, effects->items[i].task, &err))
            cluster_red(shim_host->c, "limit_is_never_passed", "%s: %s", shim_host->name, err.text);
}

/* SPDX-License-Identifier: Apache-2.0
 * RoleSet: weights, guarantees, limits and mounts of many roles, all or nothing. It is judged on a draft of all roles
 * as they would be. What `force` would allow is OUTCOME_CONFLICT, and what is wrong in itself OUTCOME_REFUSED. */
#include "scheduler/apply/apply_role.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/bounds.h"
#include "services/spec/storage_grants.h"
#include "wire/resources_compose.h"
#include "wire/rights.h"

#define TERMS_MAX 1000 /* in one command */
#define FORCE     "; use --force to override"

struct draft {
    const char *name;
    const Conclave__Log__RoleTerms *terms; /* NULL: the command does not name it */
    const struct quota *quota;
    const char *mounts;
    uint32_t weight_milli, max_image_mb, counts[QUOTA_COUNTS];
    bool cpu_binding, multi_node;
    uint32_t identity;
    bool elastic;
    /* For each of the plan's names, its place in the guarantee and in the limit, from 1; 0: it is not there. */
    uint8_t in_guarantee[QUOTA_NAMES_MAX], in_limit[QUOTA_NAMES_MAX];
    struct draft *above; /* the nearest among the drafts */
    int64_t below;       /* of the resource that is being judged: what the roles below it are guaranteed */
};

struct plan {
    struct apply *a;
    bool force;
    struct draft *drafts; /* in the order of the tree, once all are there */
    size_t count;
    struct quota *quotas; /* one for each of the terms */
    const char *names[QUOTA_NAMES_MAX];
    uint32_t name_count;
    bool guaranteed[QUOTA_NAMES_MAX]; /* to any role */
    struct slab_table unstated; /* by role: the number of its first service that states no memory, or of one below */
    bool unstated_known;
};

static bool draft_is_set(const struct draft *d) {
    return d->weight_milli || d->quota->guarantee.count || d->quota->limit.count || d->counts[COUNT_SERVICES] ||
           d->counts[COUNT_COPIES] || d->counts[COUNT_VOLUMES] || *d->mounts || d->max_image_mb || d->identity ||
           d->cpu_binding || d->multi_node || d->elastic;
}

/* ---- the drafts ---- */

static struct draft draft_of(const struct role *role) {
    return (struct draft){.name = role->name,
                          .quota = role->quota,
                          .mounts = role->mounts,
                          .max_image_mb = role->max_image_mb,
                          .cpu_binding = role->cpu_binding,
                          .identity = role->identity,
                          .multi_node = role->multi_node,
                          .elastic = role->elastic,
                          .weight_milli = role->weight_milli,
                          .counts = {role->max_services, role->max_copies, role->max_volumes}};
}

static void zeros_drop(struct resources_amounts *amounts) {
    uint32_t kept = 0;
    for (uint32_t i = 0; i < amounts->count; i++)
        if (amounts->items[i].milli > 0) amounts->items[kept++] = amounts->items[i];
    amounts->count = kept;
}

static enum outcome_code terms_read(struct plan *p, const Conclave__Log__RoleTerms *t, struct quota *own) {
    struct err err;
    if (!role_valid(t->role)) return apply_refuse(p->a, "Invalid role name '%.60s': " ROLE_RULE, t->role);
    const struct role *role = role_find(p->a->state, t->role);
    struct draft *d = &p->drafts[p->count++];
    *d = role ? draft_of(role) : (struct draft){.mounts = ""};
    if (d->quota) *own = *d->quota;
    d->name = t->role;
    d->terms = t;
    d->quota = own;
    if (t->has_weight_milli) d->weight_milli = t->weight_milli;
    if (t->has_max_services) d->counts[COUNT_SERVICES] = t->max_services;
    if (t->has_max_copies) d->counts[COUNT_COPIES] = t->max_copies;
    if (t->has_max_volumes) d->counts[COUNT_VOLUMES] = t->max_volumes;
    if (t->has_max_image_mb) d->max_image_mb = t->max_image_mb;
    if (t->has_multi_node) d->multi_node = t->multi_node;
    if (t->has_cpu_binding) d->cpu_binding = t->cpu_binding;
    if (t->identity) d->identity = job_identity_parse(t->identity);
    if (t->identity && *t->identity && !d->identity)
        return apply_refuse(p->a, "Invalid identity '%.20s': must be " JOB_IDENTITY_CHOICES, t->identity);
    if (t->has_elastic) d->elastic = t->elastic;
    if (d->weight_milli > WEIGHT_MAX) return apply_refuse(p->a, "The weight of %.60s must not exceed 1000000", t->role);
    if (t->guarantee && resources_amounts_parse(t->guarantee, &own->guarantee, &err))
        return apply_refuse(p->a, "Guarantee for %.40s: %.100s", t->role, err.text);
    if (t->limit && resources_amounts_parse(t->limit, &own->limit, &err))
        return apply_refuse(p->a, "Limit for %.40s: %.100s", t->role, err.text);
    if (t->mounts && storage_grants_check(t->mounts, &err))
        return apply_refuse(p->a, "Mounts for %.40s: %.140s", t->role, err.text);
    if (t->mounts) d->mounts = t->mounts;
    zeros_drop(&own->guarantee);
    return OUTCOME_OK;
}

/* Of two with one name, the one that the command names comes first. */
static int draft_order(const void *left, const void *right) {
    const struct draft *a = left, *b = right;
    int order = role_name_order(a->name, b->name);
    return order ? order : (b->terms != NULL) - (a->terms != NULL);
}

static enum outcome_code drafts_make(struct plan *p, const Conclave__Log__RoleSet *c) {
    const struct state *state = p->a->state;
    for (size_t i = 0; i < c->n_roles; i++)
        if (terms_read(p, c->roles[i], &p->quotas[i]) != OUTCOME_OK) return OUTCOME_REFUSED;
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));)
        if (r->quota) p->drafts[p->count++] = draft_of(r);
    qsort(p->drafts, p->count, sizeof *p->drafts, draft_order);
    size_t kept = 0;
    for (size_t i = 0; i < p->count; i++) {
        struct draft *above = kept ? &p->drafts[kept - 1] : NULL, d = p->drafts[i];
        if (above && !strcmp(above->name, d.name)) {
            if (d.terms) return apply_refuse(p->a, "Role %.60s is listed twice", d.name);
            continue;
        }
        while (above && !role_within(d.name, above->name))
            above = above->above;
        d.above = above;
        p->drafts[kept++] = d;
    }
    p->count = kept;
    return OUTCOME_OK;
}

/* ---- whether they are sound ---- */

/* Most roles name the same resources in the same order, so the search begins behind the name before. */
static bool names_add(struct plan *p, const struct resources_amounts *amounts, uint8_t ret[QUOTA_NAMES_MAX]) {
    for (uint32_t i = 0, at = 0; i < amounts->count; i++, at++) {
        uint32_t tried = 0;
        for (; tried < p->name_count; tried++, at++)
            if (!strcmp(p->names[at %= p->name_count], amounts->items[i].name)) break;
        if (tried == QUOTA_NAMES_MAX) return false;
        if (tried == p->name_count) p->names[at = p->name_count++] = amounts->items[i].name;
        if (!ret[at]) ret[at] = (uint8_t)(i + 1);
    }
    return true;
}

static int64_t amount_at(const struct resources_amounts *amounts, uint8_t place) {
    return place ? amounts->items[place - 1].milli : -1;
}

static enum outcome_code bounds_judge(struct plan *p) {
    const struct state *state = p->a->state;
    uint64_t set = 0, records = 0;
    for (struct draft *d = p->drafts; d < p->drafts + p->count; d++) {
        set += draft_is_set(d);
        if (d->terms && draft_is_set(d) && !role_find(state, d->name)) records += role_depth(d->name);
        if (!names_add(p, &d->quota->guarantee, d->in_guarantee) || !names_add(p, &d->quota->limit, d->in_limit))
            return apply_refuse(p->a, "Limits and guarantees can cover at most %d distinct resources in total",
                                QUOTA_NAMES_MAX);
        for (uint32_t i = 0; d->quota->guarantee.count && i < p->name_count; i++)
            p->guaranteed[i] |= d->in_guarantee[i] != 0;
    }
    if (set > QUOTA_ROLES_MAX)
        return apply_refuse(
            p->a, "At most %d roles can have a weight or quota: clear a role's settings with conclave role reset",
            QUOTA_ROLES_MAX);
    if (records && slab_count(&state->roles) + records > STATE_ROLES_USED_MAX)
        return apply_refuse(p->a, "The limit of %d roles has been reached", STATE_ROLES_USED_MAX);
    const char *full = growth_refusal(state, NULL, records * bounds_count(RECORD_ROLE, 1));
    return full ? apply_refuse(p->a, "%s", full) : OUTCOME_OK;
}

static int64_t sum_of(int64_t a, int64_t b) {
    return a + b > RESOURCES_MILLI_MAX ? RESOURCES_MILLI_MAX + 1 : a + b;
}

/* A role without a guarantee of the resource stands for those below it. *ret is what the whole tree is guaranteed. */
static enum outcome_code tree_judge(struct plan *p, uint32_t resource, int64_t *ret) {
    const char *name = p->names[resource];
    *ret = 0;
    if (!p->guaranteed[resource]) return OUTCOME_OK;
    for (size_t i = 0; i < p->count; i++)
        p->drafts[i].below = 0;
    for (size_t i = p->count; i-- > 0;) {
        const struct draft *d = &p->drafts[i];
        int64_t own = amount_at(&d->quota->guarantee, d->in_guarantee[resource]), whole = own < 0 ? d->below : own;
        int64_t limit = amount_at(&d->quota->limit, d->in_limit[resource]), *sum = d->above ? &d->above->below : ret;
        if (whole < d->below)
            return apply_refuse(p->a, "The child roles of %.40s would exceed the parent role's %s guarantee", d->name,
                                name);
        if (limit >= 0 && whole > limit)
            return apply_refuse(p->a, "%s %.40s would be guaranteed more %s than its limit",
                                own < 0 ? "The child roles of" : "The role", d->name, name);
        *sum = sum_of(*sum, whole);
    }
    return OUTCOME_OK;
}

/* ---- whether they fit the cluster as it is ---- */

static bool guarantee_grows(const struct plan *p, const char *name) {
    for (const struct draft *d = p->drafts; d < p->drafts + p->count; d++) {
        const struct role *role = d->terms ? role_find(p->a->state, d->name) : NULL;
        int64_t before = role && role->quota ? resources_amounts_get(&role->quota->guarantee, name) : -1;
        if (d->terms && resources_amounts_get(&d->quota->guarantee, name) > before) return true;
    }
    return false;
}

/* Agents that are out of reach count, because most of them return. */
static enum outcome_code capacity_judge(struct plan *p, const char *name, int64_t guaranteed) {
    char texts[2][RESOURCES_AMOUNT_BYTES];
    int64_t total = 0;
    if (guaranteed == 0 || !guarantee_grows(p, name)) return OUTCOME_OK;
    for (const struct agent *g = NULL; total < guaranteed && (g = state_agent_next(p->a->state, g ? g->number : 0));)
        if (!agent_given_up(g)) total = sum_of(total, resources_amount(&g->total, name));
    if (total >= guaranteed) return OUTCOME_OK;
    (void)apply_refuse(p->a, "Guarantees would total %s, but the agents only have %s" FORCE,
                       resources_amount_text(name, guaranteed, texts[0]), resources_amount_text(name, total, texts[1]));
    return OUTCOME_CONFLICT;
}

static enum outcome_code use_judge(struct plan *p, const struct draft *d, const struct role *role) {
    const struct resources_amounts *limits = &d->quota->limit;
    struct resources consumed = {0};
    enum outcome_code code = OUTCOME_OK;
    char text[RESOURCES_AMOUNT_BYTES];
    role_consumed(role, &consumed);
    for (uint32_t i = 0; i < limits->count && code == OUTCOME_OK; i++) {
        int64_t has = resources_amount(&consumed, limits->items[i].name);
        if (has <= limits->items[i].milli) continue;
        (void)apply_refuse(p->a, "Role %.40s already uses %s, which exceeds the new limit" FORCE, d->name,
                           resources_amount_text(limits->items[i].name, has, text));
        code = OUTCOME_CONFLICT;
    }
    resources_done(&consumed);
    return code;
}

static void unstated_find(struct plan *p) {
    const struct state *state = p->a->state;
    p->unstated_known = true;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const struct version *wanted = state_version(state, s->version);
        if (s->removed || spec_states_memory(wanted->parsed, &wanted->policy)) continue;
        for (const struct role *r = role_find(state, service_role(state, s)); r && !slab_get(&p->unstated, r->number);
             r = state_role(state, r->above))
            *(uint64_t *)slab_put(&p->unstated, r->number) = s->number;
    }
}

/* Copies that state no memory may take any amount of it, and the limit would not know. */
static enum outcome_code memory_judge(struct plan *p, const struct draft *d, const struct role *role) {
    const struct state *state = p->a->state;
    bool limits = false;
    for (uint32_t i = 0; i < d->quota->limit.count; i++)
        limits |= resources_compose_is_memory(d->quota->limit.items[i].name);
    if (!limits || quota_limits_memory(state, role)) return OUTCOME_OK;
    if (!p->unstated_known) unstated_find(p);
    const uint64_t *number = slab_get(&p->unstated, role->number);
    if (!number) return OUTCOME_OK;
    (void)apply_refuse(p->a, "Cannot limit memory: %.40s has no memory reservation; set one with --mem" FORCE,
                       state_service(state, *number)->name);
    return OUTCOME_CONFLICT;
}

static enum outcome_code plan_judge(struct plan *p) {
    int64_t guaranteed[QUOTA_NAMES_MAX] = {0};
    enum outcome_code code = bounds_judge(p);
    for (uint32_t i = 0; i < p->name_count && code == OUTCOME_OK; i++)
        code = tree_judge(p, i, &guaranteed[i]);
    if (p->force) return code;
    for (const struct draft *d = p->drafts; d < p->drafts + p->count && code == OUTCOME_OK; d++) {
        const struct role *role = d->terms && d->terms->limit ? role_find(p->a->state, d->name) : NULL;
        if (role) code = use_judge(p, d, role);
        if (role && code == OUTCOME_OK) code = memory_judge(p, d, role);
    }
    for (uint32_t i = 0; i < p->name_count && code == OUTCOME_OK; i++)
        code = capacity_judge(p, p->names[i], guaranteed[i]);
    return code;
}

/* ---- the change ---- */

/* Returns whether the record has changed. */
static bool draft_write(struct state *state, const struct draft *d, struct role *role) {
    char guarantee[RESOURCES_AMOUNTS_BYTES], limit[RESOURCES_AMOUNTS_BYTES];
    const struct draft before = draft_of(role);
    (void)resources_amounts_text(&d->quota->guarantee, guarantee);
    (void)resources_amounts_text(&d->quota->limit, limit);
    if (before.weight_milli == d->weight_milli && before.identity == d->identity &&
        before.max_image_mb == d->max_image_mb && !memcmp(before.counts, d->counts, sizeof d->counts) &&
        !strcmp(role->guarantee, guarantee) && !strcmp(role->limit, limit) && !strcmp(role->mounts, d->mounts) &&
        before.cpu_binding == d->cpu_binding && before.multi_node == d->multi_node && before.elastic == d->elastic)
        return false;
    role_touch(state, role);
    role->weight_milli = d->weight_milli;
    role->max_services = d->counts[COUNT_SERVICES];
    role->max_copies = d->counts[COUNT_COPIES];
    role->max_volumes = d->counts[COUNT_VOLUMES];
    role->max_image_mb = d->max_image_mb;
    role->multi_node = d->multi_node;
    role->cpu_binding = d->cpu_binding;
    role->identity = d->identity;
    role->elastic = d->elastic;
    text_set(&role->guarantee, guarantee);
    text_set(&role->limit, limit);
    if (d->terms->mounts) text_set(&role->mounts, d->terms->mounts);
    CHECK(quota_derive(state, role));
    return true;
}

/* A record that was touched cannot be dropped by the same command. So the roles that are set are made first, then the
 * others are left, and only what remains is written. */
static bool plan_carry_out(struct plan *p) {
    struct state *state = p->a->state;
    bool changed = false, added = false;
    for (unsigned pass = 0; pass < 3; pass++)
        for (const struct draft *d = p->drafts; d < p->drafts + p->count; d++) {
            if (!d->terms) continue;
            struct role *role = role_find(state, d->name);
            bool was_set = role && role->quota;
            if (pass == 0 && !was_set && draft_is_set(d)) added = role_use(state, d->name) != NULL;
            if (pass == 1 && was_set && !draft_is_set(d)) {
                role_leave(state, role->number);
                changed = true;
            }
            if (pass == 2 && role) changed |= draft_write(state, d, role);
        }
    if (added) quota_volumes_recount(state);
    state->quota_changes += changed;
    return changed;
}

enum outcome_code apply_role_set(struct apply *a, const Conclave__Log__RoleSet *c) {
    if (c->n_roles == 0) return OUTCOME_NO_CHANGE;
    if (c->n_roles > TERMS_MAX) return apply_refuse(a, "Too many roles in one request (max %d)", TERMS_MAX);
    struct plan p = {.a = a,
                     .force = c->force,
                     .drafts = calloc(c->n_roles + state_quota_roles(a->state), sizeof *p.drafts),
                     .quotas = calloc(c->n_roles, sizeof *p.quotas)};
    CHECK(p.drafts && p.quotas);
    slab_init(&p.unstated, sizeof(uint64_t));
    enum outcome_code code = drafts_make(&p, c);
    if (code == OUTCOME_OK) code = plan_judge(&p);
    if (code == OUTCOME_OK && !plan_carry_out(&p)) code = OUTCOME_NO_CHANGE;
    slab_done(&p.unstated);
    free(p.drafts);
    free(p.quotas);
    return code;
}

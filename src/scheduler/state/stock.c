/* SPDX-License-Identifier: Apache-2.0
 * What agents have to give, and what that counts for in their roles. */
#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "wire/resources_reserved.h"
#include "wire/resources_use.h"

bool state_reserves(const struct state *state) {
    return state->config.level >= RESERVATIONS_LEVEL;
}

int state_resources_read(const struct state *state, const Conclave__Log__Resources *from, struct resources *ret,
                         struct err *err) {
    return (state_reserves(state) ? resources_from_log_reserved : resources_from_log)(from, ret, err);
}

const struct volume *agent_volume_of(const struct state *state, const struct agent *agent,
                                     const struct resources_part *part) {
    char name[PERSISTENT_NAME_MAX + 1];
    persistent_volume_name(part->volume, name);
    return state_volume_at(state, part->role, name, agent->uuid);
}

/* ---- what is free ---- */

static bool is_overdrawn(const struct agent *agent) {
    return !resources_empty(&agent->stock) && !resources_contains(&agent->stock, &agent->used);
}

void agent_use_follow(struct agent *agent) {
    resources_share_terms(&agent->used, &agent->stock);
    agent->overdrawn = is_overdrawn(agent);
}

bool agent_overcommitted(const struct agent *agent) {
    return agent->uncovered || agent->overdrawn ||
           (resources_empty(&agent->stock) && !resources_contains(&agent->total, &agent->used));
}

static bool gives_nothing(const struct agent *agent) {
    return (!resources_empty(&agent->stock) || resources_have_reserved(&agent->used)) && agent_overcommitted(agent);
}

bool agent_fits(const struct agent *agent, const struct resources *wanted) {
    const struct resources *stock = agent_stock(agent);
    uint32_t ranges = resources_range_count(wanted);
    return resources_fit(stock, &agent->used, wanted) && !gives_nothing(agent) &&
           (ranges == 0 || agent->port_ranges + resources_range_count(stock) + ranges <= RESOURCES_RANGES_MAX);
}

/* The disk of a destroyed volume may have been unreserved since. */
static void wiping_withhold(const struct agent *agent, struct resources *free_now) {
    struct resources rest = {0}, found = {0};
    resources_copy(&rest, &agent->wiping);
    for (unsigned depth = 0; depth <= RESERVATIONS_DEPTH_MAX && !resources_empty(&rest); depth++) {
        resources_common(&rest, free_now, &found);
        resources_remain(free_now, &found);
        resources_remain(&rest, &found);
        resources_map(&rest, RESOURCES_POPPED, &found);
        resources_copy(&rest, &found);
    }
    resources_done(&rest);
    resources_done(&found);
}

void agent_free_resources(const struct agent *agent, struct resources *ret) {
    if (gives_nothing(agent)) {
        resources_done(ret);
        return;
    }
    resources_copy(ret, agent_stock(agent));
    resources_remain(ret, &agent->used);
    if (!resources_empty(&agent->wiping)) wiping_withhold(agent, ret);
}

/* ---- the sums of roles ---- */

static void part_count_in(struct state *state, const struct resources_part *part) {
    struct role *own = role_use(state, part->role);
    CHECK(own);
    for (struct role *role = own; role; role = role_get(state, role->above)) {
        role->uses += resources_empty(&role->reserved);
        resources_sum_add(&role->reserved, &part->alone);
        if (role->quota) (void)bits_add(&state->restocking, role->number);
    }
    role_leave(state, own->number);
}

static void part_count_out(struct state *state, const struct resources_part *part) {
    for (struct role *role = role_find(state, part->role), *above; role; role = above) {
        above = role_get(state, role->above);
        resources_sum_sub(&role->reserved, &part->alone);
        if (role->quota) (void)bits_add(&state->restocking, role->number);
        if (resources_empty(&role->reserved)) role_leave(state, role->number);
    }
}

static bool part_counts(const struct resources_part *part) {
    return part->role && resources_amount(&part->alone, part->name) > 0;
}

/* Counts in before it counts out, so that no role loses its record in between. */
static void roles_follow(struct state *state, const struct resources *before, const struct resources *now) {
    for (uint32_t i = 0; now && i < resources_count(now); i++) {
        const struct resources_part part = resources_part(now, i);
        if (part_counts(&part)) part_count_in(state, &part);
    }
    for (uint32_t i = 0; before && i < resources_count(before); i++) {
        const struct resources_part part = resources_part(before, i);
        if (part_counts(&part)) part_count_out(state, &part);
    }
}

void role_hold_reserved(struct state *state, uint32_t number, const struct resources *taken, bool holds) {
    struct resources plain = {0}, reserved = {0};
    if (!resources_have_reserved(taken)) return;
    resources_copy(&plain, taken);
    resources_split(&plain, &reserved);
    for (struct role *role = role_get(state, number); role; role = role_get(state, role->above))
        (holds ? resources_sum_add : resources_sum_sub)(&role->used_reserved, &reserved);
    resources_done(&plain);
    resources_done(&reserved);
}

/* ---- the stock ---- */

struct derived {
    struct resources stock, wiping;
    bool uncovered;
};

/* Puts `made` in the place of what it was made of. */
static void stock_turn(struct derived *d, const struct resources *made, enum resources_mapping source) {
    struct resources taken = {0};
    resources_map(made, source, &taken);
    d->uncovered |= !resources_contains(&d->stock, &taken);
    resources_remain(&d->stock, &taken);
    d->uncovered |= resources_add(&d->stock, made) != 0;
    resources_done(&taken);
}

static struct derived derive(const struct state *state, const struct agent *agent) {
    struct derived d = {0};
    struct resources volumes = {0};
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));) {
        d.uncovered |= resources_add(&volumes, &v->persistent) != 0;
        if (v->phase == VOLUME_REMOVING) (void)resources_add(&d.wiping, &v->wiped);
    }
    if (resources_empty(&volumes) && resources_empty(&agent->reserved) && !resources_have_reserved(&agent->total))
        return d;
    resources_copy(&d.stock, &agent->total);
    stock_turn(&d, &agent->reserved, RESOURCES_BASE);
    stock_turn(&d, &volumes, RESOURCES_UNDERLYING);
    resources_done(&volumes);
    return d;
}

/* Most reservations of a role are alike on all its agents. */
static void samples_share(const struct state *state, struct resources *r) {
    for (uint32_t i = 0; i < resources_count(r); i++) {
        const struct resources_part part = resources_part(r, i);
        struct role *role = part.role && !part.volume && !part.labelled ? role_find(state, part.role) : NULL;
        if (role) resources_share_sample(r, i, &role->sample);
    }
}

static void stock_follow(struct agent *agent) {
    resources_share_terms(&agent->reserved, &agent->stock);
    agent_use_follow(agent);
}

void agent_restock(struct state *state, struct agent *agent) {
    struct derived d = derive(state, agent);
    roles_follow(state, agent->stock_counted ? &agent->stock : NULL, agent_given_up(agent) ? NULL : &d.stock);
    resources_done(&agent->stock);
    resources_done(&agent->wiping);
    agent->stock = d.stock;
    agent->wiping = d.wiping;
    agent->uncovered = d.uncovered;
    agent->stock_counted = !agent_given_up(agent);
    samples_share(state, &agent->stock);
    stock_follow(agent);
}

void agent_convert(struct state *state, struct agent *agent, const struct resources *from, const struct resources *to) {
    bool destroys = resources_have_volumes(from) && !resources_have_volumes(to);
    if (agent->uncovered || !agent->stock_counted || resources_empty(&agent->stock) ||
        resources_empty(&agent->reserved) || resources_sub(&agent->stock, from) != 0) {
        agent_restock(state, agent);
        return;
    }
    struct resources made = {0};
    roles_follow(state, from, to);
    resources_copy(&made, to);
    samples_share(state, &made);
    CHECK(resources_add(&agent->stock, &made) == 0);
    resources_done(&made);
    if (destroys) (void)resources_add(&agent->wiping, to);
    stock_follow(agent);
}

void agent_unstock(struct state *state, struct agent *agent) {
    if (agent->stock_counted) roles_follow(state, &agent->stock, NULL);
    agent->stock_counted = false;
}

/* Only an agent that has more than the bound of something is looked at part by part. */
static const char *amounts_refusal(const struct resources *stock) {
    struct resources sum = {0}, all = {0};
    const char *refusal = NULL;
    bool much = false;
    resources_sum_add(&all, stock);
    for (uint32_t i = 0; i < resources_count(&all); i++)
        much |= resources_amount(&all, resources_part(&all, i).name) > RESERVED_MILLI_MAX;
    for (uint32_t i = 0; much && !refusal && i < resources_count(stock); i++) {
        const struct resources_part part = resources_part(stock, i);
        if (part.role) resources_sum_add(&sum, &part.alone);
        if (part.role && resources_amount(&sum, part.name) > RESERVED_MILLI_MAX)
            refusal = "At most 4e9 of one resource can be reserved on an agent";
    }
    resources_done(&sum);
    resources_done(&all);
    return refusal;
}

const char *stock_refusal(const struct state *state, const struct resources *stock) {
    uint64_t roles = slab_count(&state->roles);
    if (!resources_have_reserved(stock)) return NULL;
    if (resources_count(stock) > RESOURCES_RESERVED_PARTS_MAX ||
        resources_bytes_size(stock) > RESOURCES_RESERVED_BYTES_MAX)
        return "An agent has at most 512 reserved resources and volumes, of 256 KiB together: release some";
    const char *before = "";
    for (uint32_t i = 0, more = 0; i < resources_count(stock); i++) {
        const char *role = resources_part(stock, i).role;
        if (!role) continue;
        if (strcmp(role, before) != 0) more = role_find(state, role) ? 0 : role_depth(role);
        before = role;
        if (more && ((roles += more) > STATE_ROLES_USED_MAX || state->role_next > UINT32_MAX - roles))
            return "The cluster has as many roles as it can hold: reserve for one that is in use";
    }
    return amounts_refusal(stock);
}

/* ---- invariants ---- */

static const char *records_fault(const struct state *state, const struct agent *agent) {
    struct resources dynamic = {0};
    if (!state_reserves(state) && (resources_have_reserved(&agent->total) || !resources_empty(&agent->reserved)))
        return "a reservation below feature level 2";
    resources_map(&agent->total, RESOURCES_BASE, &dynamic);
    bool sound = resources_equal(&dynamic, &agent->total);
    resources_map(&agent->reserved, RESOURCES_DYNAMIC, &dynamic);
    sound = sound && resources_equal(&dynamic, &agent->reserved);
    resources_done(&dynamic);
    if (!sound) return "a reservation of the wrong kind";
    return amounts_refusal(&agent->total) || amounts_refusal(&agent->reserved) ? "more is reserved than can be" : NULL;
}

const char *stocks_link(struct state *state) {
    uint64_t roles = slab_count(&state->roles);
    struct agent *agent;
    for (uint64_t number = 0; (agent = slab_next(&state->agents, number, &number)); number++) {
        bool plain = resources_empty(&agent->reserved) && !resources_have_reserved(&agent->total);
        const char *fault = plain ? NULL : records_fault(state, agent);
        if (fault) return fault;
        if (state->role_next > UINT32_MAX - RESOURCES_RESERVED_PARTS_MAX * ID_BYTES_MAX && !plain)
            return "too many roles";
        agent_restock(state, agent);
    }
    return roles == slab_count(&state->roles) ? NULL : "a reservation's role without a record";
}

/* Invariants reserved_for_role and volume_taken_once. */
static const char *takers_fault(const struct state *state, const struct agent *agent) {
    struct resources volumes = {0};
    const char *fault = NULL;
    for (const struct task *t = agent_task_first(agent); t && !fault; t = agent_task_after(agent, t)) {
        struct resources taken = t->holds ? task_resources(t) : (struct resources){0};
        if (!resources_serve(&taken, role_get(state, task_role(t))->name))
            fault = "a task holds what is reserved for another role";
        for (uint32_t i = 0; i < resources_count(&taken); i++) {
            const struct resources_part part = resources_part(&taken, i);
            const struct volume *volume = part.volume ? agent_volume_of(state, agent, &part) : NULL;
            if (!part.volume) continue;
            if (!volume || !resources_equal(&volume->persistent, &part.alone))
                fault = "a task holds a volume that is destroyed";
            if (!part.shared && resources_contains(&volumes, &part.alone)) fault = "two tasks hold one volume";
            (void)resources_add(&volumes, &part.alone);
        }
        resources_done(&taken);
    }
    resources_done(&volumes);
    return fault;
}

const char *stock_fault(const struct state *state, const struct agent *agent) {
    struct derived d = derive(state, agent);
    struct resources base = {0};
    bool same = resources_equal(&d.stock, &agent->stock) && resources_equal(&d.wiping, &agent->wiping) &&
                d.uncovered == agent->uncovered && agent->overdrawn == is_overdrawn(agent);
    resources_map(agent_stock(agent), RESOURCES_BASE, &base);
    bool whole = agent->uncovered || resources_equal(&base, &agent->total); /* invariant stock_is_total */
    resources_done(&base);
    resources_done(&d.stock);
    resources_done(&d.wiping);
    if (!same || !whole) return "its stock is not its total with its reservations and volumes";
    const char *fault = records_fault(state, agent);
    return fault || !resources_have_reserved(&agent->used) ? fault : takers_fault(state, agent);
}

static void sum_within(const struct resources *r, const char *role, struct resources *sum) {
    for (uint32_t i = 0; i < resources_count(r); i++) {
        const struct resources_part part = resources_part(r, i);
        if (part.role && (!role || role_is_within(part.role, role))) resources_sum_add(sum, &part.alone);
    }
}

const char *role_reserved_fault(const struct state *state, const struct role *role) {
    struct resources reserved = {0}, used = {0};
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (!agent_given_up(a)) sum_within(&a->stock, role->name, &reserved);
        for (const struct task *t = agent_task_first(a); t && resources_have_reserved(&a->used);
             t = agent_task_after(a, t)) {
            if (!t->holds || !role_is_within(role_get(state, task_role(t))->name, role->name)) continue;
            struct resources taken = task_resources(t);
            sum_within(&taken, NULL, &used);
            resources_done(&taken);
        }
    }
    bool same = resources_equal(&reserved, &role->reserved) && resources_equal(&used, &role->used_reserved);
    resources_done(&reserved);
    resources_done(&used);
    return same ? NULL : "the sum of its reservations is wrong";
}

bool agent_is_reserved_for_others(const struct agent *agent, const char *role) {
    struct resources usable = {0};
    resources_copy(&usable, agent_stock(agent));
    resources_keep_for(&usable, role);
    bool has_any = resources_have_scalars(&usable);
    resources_done(&usable);
    return !has_any;
}

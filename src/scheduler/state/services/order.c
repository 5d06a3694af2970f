/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/order.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/state_private.h"

#define LOOKED_SLOTS  100 /* in which a copy that has started is looked for */
#define NO_DEPS_LEVEL 4   /* of ServicePut.no_deps */

static bool has_started(const struct state *state, const struct service *service) {
    const struct slot *slot = NULL;
    for (unsigned n = 0; n < LOOKED_SLOTS && (slot = service_slot_before(service, slot)); n++) {
        const struct task *copy = state_task(state, slot->task), *end = slot_end(state, slot, 0);
        if (slot->version == service->version && ((copy && copy->started_wall_ms) || (end && end->started_wall_ms)))
            return true;
    }
    return !service->job && service->counts.ready > 0;
}

static enum order_state job_judge(const struct state *state, const struct service *job, enum condition condition) {
    const struct version *wanted = state_version(state, job->version);
    bool cron = wanted->parsed->schedule->cron != NULL;
    if (wanted->succeeded) return ORDER_MET;
    if (spec_is_off(wanted->parsed) && job->stopped) return ORDER_MET;
    if (spec_is_off(wanted->parsed)) return job->open || version_held(wanted) ? ORDER_PENDING : ORDER_MET;
    if (condition != CONDITION_COMPLETED && (cron ? !version_held(wanted) : has_started(state, job))) return ORDER_MET;
    if (job->stopped) return ORDER_STOPPED;
    return cron || job->open ? ORDER_PENDING : ORDER_FAILED;
}

/* The version was written for what that update was to bring. An update that had failed before it was made is not its
 * business. */
static bool update_has_failed(const struct service *other, const struct version *version) {
    const struct version *newest = service_version_before(other, NULL);
    return other->phase == SERVICE_PAUSED || (*newest->failure && newest->failed_revision == other->revision &&
                                              newest->created_wall_ms >= version->created_wall_ms);
}

static enum order_state service_judge(const struct state *state, const struct service *other,
                                      const struct version *version, enum condition condition, bool counts_steps) {
    if (condition == CONDITION_COMPLETED) return ORDER_NO_JOB;
    if (other->stopped) return ORDER_STOPPED;
    if (other->count == 0) return ORDER_MET; /* as in Compose */
    if (update_has_failed(other, version)) return ORDER_FAILED;
    if (other->phase != SERVICE_STEADY || version_held(state_version(state, other->version))) return ORDER_PENDING;
    if (state_version(state, other->version)->slots != other->slot_count) return ORDER_PENDING;
    if (condition == CONDITION_HEALTHY ? other->counts.ready >= other->count : has_started(state, other))
        return ORDER_MET;
    if (counts_steps && other->counts.ready + setup_steps_completed(state, other) >= other->count) return ORDER_MET;
    return other->slot_count >= other->count && other->open < other->count ? ORDER_FAILED : ORDER_PENDING;
}

static bool is_optional(const Conclave__Services__Dependency *dependency) {
    return dependency->has_required && !dependency->required;
}

static bool keeps_to_role(const struct state *state, const Conclave__Services__Spec *spec) {
    return spec->stack && state_config(state)->level >= STACK_ORDER_LEVEL;
}

const struct service *order_target(const struct state *state, const struct version *version,
                                   const Conclave__Services__Dependency *dependency) {
    const struct service *other = state_service_by_name(state, dependency->service);
    if (!other || !keeps_to_role(state, version->parsed) ||
        other->framework == state_service(state, version->service)->framework)
        return other;
    return !is_optional(dependency) && other->created_wall_ms <= version->created_wall_ms ? other : NULL;
}

static enum order_state dependency_judge(const struct state *state, const struct version *version,
                                         const Conclave__Services__Dependency *dependency, bool counts_steps) {
    const struct service *other = order_target(state, version, dependency);
    enum condition condition = dependency_condition(dependency);
    enum order_state found = !other || other->removed ? ORDER_ABSENT
                             : other->job             ? job_judge(state, other, condition)
                                                      : service_judge(state, other, version, condition, counts_steps);
    return is_optional(dependency) && found > ORDER_PENDING ? ORDER_MET : found;
}

enum order_state order_judge(const struct state *state, const struct version *version,
                             const Conclave__Services__Dependency *dependency) {
    return dependency_judge(state, version, dependency, state_config(state)->level >= NO_DEPS_LEVEL);
}

bool order_clears(const struct state *state, const struct version *version) {
    bool counts_steps = state_config(state)->level >= SETUP_STEPS_LEVEL;
    for (size_t i = 0; i < version->parsed->n_depends_on; i++)
        if (dependency_judge(state, version, version->parsed->depends_on[i], counts_steps) != ORDER_MET) return false;
    return true;
}

struct order_wait order_wait(const struct state *state, const struct version *version) {
    struct order_wait ret = {ORDER_MET, NULL};
    for (size_t i = 0; version_held(version) && i < version->parsed->n_depends_on && ret.state <= ORDER_PENDING; i++) {
        enum order_state found = order_judge(state, version, version->parsed->depends_on[i]);
        if (found > ret.state) ret = (struct order_wait){found, version->parsed->depends_on[i]};
    }
    return ret;
}

bool job_lacks_run(const struct state *state, const struct service *job) {
    const struct version *wanted = state_version(state, job->version);
    return spec_is_awaited(wanted->parsed) && !spec_is_off(wanted->parsed) && !wanted->succeeded && job->open == 0;
}

/* ---- other roles ---- */

static const char *role_of(const struct state *state, const Conclave__Log__ServicePut *put) {
    const struct service *known = state_service_by_name(state, put->name);
    return known ? service_role(state, known) : put->role ? put->role : "*";
}

static bool awaits_already(const struct state *state, const char *name, const struct service *other) {
    const struct service *known = state_service_by_name(state, name);
    const struct version *wanted = known ? state_version(state, known->version) : NULL;
    for (size_t i = 0; wanted && i < wanted->parsed->n_depends_on; i++)
        if (order_target(state, wanted, wanted->parsed->depends_on[i]) == other) return true;
    return false;
}

static bool is_put(Conclave__Log__ServicePut *const *puts, size_t count, const char *name) {
    for (size_t i = 0; i < count; i++)
        if (!strcmp(puts[i]->name, name)) return true;
    return false;
}

const struct service *order_stranger(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count) {
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; keeps_to_role(state, puts[i]->spec) && k < puts[i]->spec->n_depends_on; k++) {
            const Conclave__Services__Dependency *need = puts[i]->spec->depends_on[k];
            const struct service *other = is_optional(need) ? NULL : state_service_by_name(state, need->service);
            if (other && strcmp(service_role(state, other), role_of(state, puts[i])) != 0 &&
                !is_put(puts, count, other->name) && !awaits_already(state, puts[i]->name, other))
                return other;
        }
    return NULL;
}

/* ---- cycles ---- */

struct graph { /* the puts, and behind them the other services that they lead to */
    struct order_node *nodes;
    size_t count;
    struct map places; /* in `nodes`, from 1 */
};

static bool is_named(const void *ctx, const void *name, uint64_t place) {
    return !strcmp(((const struct graph *)ctx)->nodes[place - 1].name, name);
}

static void node_add(struct graph *g, const char *name, const Conclave__Services__Spec *spec) {
    uint64_t hash = hash64_of(name, strlen(name));
    if (map_get(&g->places, hash, is_named, g, name)) return;
    g->nodes[g->count++] = (struct order_node){.name = name, .spec = spec};
    map_put(&g->places, hash, g->count);
}

/* Returns the service that a dependency of a node leads to, or NULL. `put` is NULL if the node is not one. */
static const struct service *node_target(const struct state *state, const struct order_node *node,
                                         const Conclave__Log__ServicePut *put, size_t index) {
    const Conclave__Services__Dependency *need = node->spec->depends_on[index];
    if (!put) return order_target(state, state_version(state, state_service_by_name(state, node->name)->version), need);
    const struct service *other = state_service_by_name(state, need->service);
    if (!other || !is_optional(need) || !keeps_to_role(state, put->spec)) return other;
    return strcmp(service_role(state, other), role_of(state, put)) ? NULL : other;
}

const char *order_cycle(const struct state *state, Conclave__Log__ServicePut *const *puts, size_t count) {
    size_t edges = 0;
    for (size_t i = 0; i < count; i++)
        edges += puts[i]->spec->n_depends_on;
    if (edges == 0) return NULL;
    struct graph g = {.nodes = malloc((count + state_service_count(state)) * sizeof *g.nodes)};
    CHECK(g.nodes);
    for (size_t i = 0; i < count; i++)
        node_add(&g, puts[i]->name, puts[i]->spec);
    const size_t given = g.count; /* fewer than `count` if a name is repeated, which apply refuses */
    for (size_t i = 0; i < g.count; i++)
        for (size_t k = 0; k < g.nodes[i].spec->n_depends_on; k++) {
            const struct service *other = node_target(state, &g.nodes[i], i < given ? puts[i] : NULL, k);
            if (other && !other->removed) node_add(&g, other->name, state_version(state, other->version)->parsed);
        }
    const char *ret = order_rank(g.nodes, g.count);
    map_done(&g.places);
    free(g.nodes);
    return ret;
}

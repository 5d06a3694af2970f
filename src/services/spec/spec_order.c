/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_order.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/map.h"
#include "services/spec/spec.h"

#define ON_PATH SIZE_MAX /* as a rank */

const char *condition_name(enum condition condition) {
    return condition == CONDITION_STARTED   ? "service_started"
           : condition == CONDITION_HEALTHY ? "service_healthy"
                                            : "service_completed_successfully";
}

enum condition dependency_condition(const Conclave__Services__Dependency *dependency) {
    enum condition ret = CONDITION_STARTED;
    while (dependency->condition && ret < CONDITION_UNKNOWN && strcmp(dependency->condition, condition_name(ret)) != 0)
        ret++;
    return ret;
}

int spec_order_check(const Conclave__Services__Spec *spec, struct err *err) {
    uint64_t hashes[SPEC_DEPENDENCIES_MAX];
    if (spec_is_awaited(spec) && spec->schedule->cron)
        return err_set(err, ERR_INVALID,
                       "x-schedule.awaited: a job that other services wait for runs once per version and cannot have a "
                       "cron schedule");
    if (spec_is_off(spec) && spec->schedule->cron)
        return err_set(err, ERR_INVALID, "deploy.replicas: to disable a cron job, use conclave stop NAME");
    if (spec->n_depends_on > SPEC_DEPENDENCIES_MAX)
        return err_set(err, ERR_INVALID, "depends_on: has more than %d services", SPEC_DEPENDENCIES_MAX);
    for (size_t i = 0; i < spec->n_depends_on; i++) {
        const Conclave__Services__Dependency *d = spec->depends_on[i];
        if (service_name_check(d->service, NULL))
            return err_set(err, ERR_INVALID, "depends_on: invalid service name '%.70s'", d->service);
        if (dependency_condition(d) == CONDITION_UNKNOWN)
            return err_set(err, ERR_INVALID,
                           "depends_on.%s.condition: '%.40s' is not one of service_started, service_healthy, "
                           "service_completed_successfully",
                           d->service, d->condition);
        hashes[i] = hash64_of(d->service, strlen(d->service));
        for (size_t before = 0; before < i; before++)
            if (hashes[before] == hashes[i] && !strcmp(spec->depends_on[before]->service, d->service))
                return err_set(err, ERR_INVALID, "depends_on: %s is listed twice", d->service);
    }
    return 0;
}

static bool is_named(const void *nodes, const void *name, uint64_t place) {
    return !strcmp(((const struct order_node *)nodes)[place - 1].name, name);
}

/* A chain may be as long as there are services, so the path is kept on the heap. */
const char *order_rank(struct order_node *nodes, size_t count) {
    struct visit {
        struct order_node *node;
        size_t edge;
    } *path = malloc((count + 1) * sizeof *path);
    struct map places = {0};
    const char *cycle = NULL;
    size_t ranked = 0;
    CHECK(path);
    for (size_t i = 0; i < count; i++) {
        nodes[i].rank = 0;
        map_put(&places, hash64_of(nodes[i].name, strlen(nodes[i].name)), i + 1);
    }
    for (size_t i = 0; i < count && !cycle; i++) {
        size_t depth = 0;
        if (!nodes[i].rank) path[depth++] = (struct visit){&nodes[i], 0};
        while (depth > 0 && !cycle) {
            struct visit *at = &path[depth - 1];
            at->node->rank = ON_PATH;
            if (at->edge == at->node->spec->n_depends_on) {
                at->node->rank = ++ranked;
                depth--;
                continue;
            }
            const char *name = at->node->spec->depends_on[at->edge++]->service;
            uint64_t place = map_get(&places, hash64_of(name, strlen(name)), is_named, nodes, name);
            if (place && nodes[place - 1].rank == ON_PATH) cycle = nodes[place - 1].name;
            if (place && nodes[place - 1].rank == 0) path[depth++] = (struct visit){&nodes[place - 1], 0};
        }
    }
    map_done(&places);
    free(path);
    return cycle;
}

bool spec_is_migration(const Conclave__Services__Spec *spec, bool has_no_copies) {
    struct policy policy;
    if (spec->schedule) return spec_is_awaited(spec) && !spec_is_off(spec);
    if (has_no_copies || spec_read(spec, &policy, NULL)) return false;
    bool runs_once = policy.restart.condition == RESTART_NONE;
    policy_done(&policy);
    return runs_once;
}

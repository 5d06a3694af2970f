/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/quota.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/batches/identity.h"
#include "scheduler/state/images.h"
#include "scheduler/state/state_private.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/storage_grants.h"
#include "wire/resources_compose.h"
#include "wire/resources_reserved.h"

#define COUNT_PART 10 /* of a bound of the cluster, for a role with a limit */

/* ---- names ---- */

int role_name_order(const char *a, const char *b) {
    while (*a && *a == *b)
        a++, b++;
    return (*a == '/' ? 1 : (unsigned char)*a) - (*b == '/' ? 1 : (unsigned char)*b);
}

static struct role *nearest_find(const struct state *state, const char *name) {
    char part[ID_BYTES_MAX + 1];
    size_t len = strnlen(name, ID_BYTES_MAX);
    memcpy(part, name, len);
    for (char *end = part + len; end; end = strrchr(part, '/')) {
        *end = '\0';
        struct role *role = role_find(state, part);
        if (role) return role;
    }
    return NULL;
}

const struct role *role_nearest(const struct state *state, const char *name) {
    return nearest_find(state, name);
}

/* ---- limits ---- */

static int64_t disk_milli(uint64_t bytes) {
    return (int64_t)(bytes >> 20) * 1000;
}

static int64_t replicated_milli(const struct role *role) {
    return role->quota ? disk_milli(role->quota->replicated_bytes) : 0;
}

void role_consumed(const struct role *role, struct resources *ret) {
    resources_copy(ret, &role->used);
    resources_sum_sub(ret, &role->away);
    resources_sum_sub(ret, &role->used_reserved);
    if (resources_sum_fits(ret, &role->reserved)) resources_sum_add(ret, &role->reserved);
    if (!replicated_milli(role)) return;
    struct resources disk = {0};
    char text[32];
    (void)snprintf(text, sizeof text, RESOURCES_DISK ":%" PRId64, replicated_milli(role) / 1000);
    if (resources_parse_text(text, &disk, NULL) == 0 && resources_sum_fits(ret, &disk)) resources_sum_add(ret, &disk);
    resources_done(&disk);
}

/* One amount of role_consumed. Each launch asks for it, so it makes no set. */
static int64_t consumed_of(const struct role *role, const char *name) {
    return resources_amount(&role->used, name) - resources_amount(&role->away, name) -
           resources_amount(&role->used_reserved, name) + resources_amount(&role->reserved, name) +
           (replicated_milli(role) && !strcmp(name, RESOURCES_DISK) ? replicated_milli(role) : 0);
}

static struct quota_breach own_breach(const struct role *role, const struct resources *more,
                                      const struct resources *less) {
    const struct resources_amounts *limits = &role->quota->limit;
    for (uint32_t i = 0; i < limits->count; i++) {
        const struct resources_named_amount *limit = &limits->items[i];
        int64_t wants = resources_unreserved(more, limit->name);
        if (wants == 0) continue;
        int64_t has = consumed_of(role, limit->name);
        if (has + wants - (less ? resources_unreserved(less, limit->name) : 0) > limit->milli)
            return (struct quota_breach){role, limit, has};
    }
    return (struct quota_breach){0};
}

struct quota_breach quota_breach(const struct state *state, uint32_t role, const struct resources *more,
                                 const struct resources *less) {
    struct quota_breach breach = {0};
    for (const struct role *r = role_get(state, role); r && !breach.role; r = role_get(state, r->above))
        if (*r->limit) breach = own_breach(r, more, less);
    return breach;
}

const char *quota_refusal(const struct state *state, uint32_t role, const struct resources *more) {
    if (!quota_breach(state, role, more, NULL).role) return NULL;
    return "The role would pass its limit: end some of its tasks, or raise the limit (conclave role set)";
}

/* Sums up what is reserved for the role, or for one below it. */
static void within_sum(const struct resources *r, const struct role *role, struct resources *ret) {
    for (uint32_t i = 0; i < resources_count(r); i++) {
        const struct resources_part part = resources_part(r, i);
        if (part.role && role_is_within(part.role, role->name)) resources_sum_add(ret, &part.alone);
    }
}

static bool reservation_breaches(const struct role *role, const struct resources *from, const struct resources *to) {
    struct resources more = {0}, less = {0};
    within_sum(to, role, &more);
    within_sum(from, role, &less);
    resources_remain(&more, &less);
    bool breaches = own_breach(role, &more, NULL).role != NULL;
    resources_done(&more);
    resources_done(&less);
    return breaches;
}

const char *quota_reservation_refusal(const struct state *state, const struct resources *from,
                                      const struct resources *to) {
    for (uint32_t i = 0; i < resources_count(to); i++) {
        const char *name = resources_part(to, i).role;
        for (const struct role *r = name ? role_nearest(state, name) : NULL; r; r = role_get(state, r->above))
            if (*r->limit && reservation_breaches(r, from, to))
                return "The role would pass its limit: reserve less, or raise the limit (conclave role set)";
    }
    return NULL;
}

bool quota_limits_memory(const struct state *state, const struct role *role) {
    for (; role; role = role_get(state, role->above))
        for (uint32_t i = 0; role->quota && i < role->quota->limit.count; i++)
            if (resources_compose_is_memory(role->quota->limit.items[i].name)) return true;
    return false;
}

bool spec_states_memory(const Conclave__Services__Spec *spec, const struct policy *policy) {
    return spec->resources && !spec->memory_unstated && RESOURCES_MEMORY_MB(&policy->need.amounts) > 0;
}

/* ---- counts ---- */

uint32_t role_count_max(const struct role *role, enum quota_count count) {
    static const uint32_t cluster[QUOTA_COUNTS] = {STATE_SERVICES_MAX, STATE_SLOTS_MAX, STATE_VOLUMES_MAX};
    const uint32_t set[QUOTA_COUNTS] = {role->max_services, role->max_copies, role->max_volumes};
    return set[count] || !*role->limit ? set[count] : cluster[count] / COUNT_PART;
}

uint32_t quota_copies_of(const struct state *state, const struct service *service) {
    return service->job ? state_version(state, service->version)->policy.keep : service->count;
}

const struct role *quota_volumes_full(const struct state *state, const char *role, uint32_t more) {
    const struct role *r = state->quota_roles ? nearest_find(state, role) : NULL;
    for (; r; r = role_get(state, r->above)) {
        uint32_t most = role_count_max(r, COUNT_VOLUMES);
        if (most && r->quota->volumes + more > most) return r;
    }
    return NULL;
}

void quota_volume_note(struct state *state, const char *role, int by) {
    for (struct role *r = state->quota_roles ? nearest_find(state, role) : NULL; r; r = role_get(state, r->above))
        if (r->quota) r->quota->volumes += (uint32_t)by;
}

const struct role *quota_replicated_full(const struct state *state, const char *role, uint64_t bytes) {
    const struct role *r = bytes && state->quota_roles ? nearest_find(state, role) : NULL;
    for (; r; r = role_get(state, r->above)) {
        int64_t limit = *r->limit ? resources_amounts_get(&r->quota->limit, RESOURCES_DISK) : -1;
        if (limit >= 0 && consumed_of(r, RESOURCES_DISK) + disk_milli(bytes) > limit) return r;
    }
    return NULL;
}

void quota_replicated_note(struct state *state, const struct volume *volume, int by) {
    struct role *r =
        volume->size && !volume->recovered && state->quota_roles ? nearest_find(state, volume->role) : NULL;
    for (; r; r = role_get(state, r->above)) {
        if (!r->quota) continue;
        r->quota->replicated_bytes += by > 0 ? volume_size_wanted(volume) : -volume_size_wanted(volume);
        (void)bits_add(&state->restocking, r->number);
    }
}

void quota_volumes_recount(struct state *state) {
    if (state_volume_count(state) == 0) return;
    for (const struct role *r = NULL; (r = state_role_next(state, r ? r->number : 0));)
        if (r->quota) r->quota->replicated_bytes = r->quota->volumes = 0;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!v->recovered) quota_volume_note(state, v->role, 1);
        quota_replicated_note(state, v, 1);
    }
}

/* ---- the record ---- */

uint64_t state_quota_changes(const struct state *state) {
    return state->quota_changes;
}

uint32_t state_quota_roles(const struct state *state) {
    return state->quota_roles;
}

bool role_is_set(const struct role *role) {
    return role->weight_milli || role_has_quota(role) || role->max_services || role->max_copies || role->max_volumes ||
           *role->mounts || role->max_image_mb || role->identity || role->cpu_binding || role->multi_node ||
           role->elastic;
}

bool role_binds_cpus(const struct state *state, const char *name) {
    if (state->quota_roles == 0) return false;
    for (const struct role *role = role_nearest(state, name); role; role = state_role(state, role->above))
        if (role->cpu_binding) return true;
    return false;
}

bool role_is_multi_node(const struct state *state, const char *name) {
    if (state->quota_roles == 0) return false;
    for (const struct role *role = role_nearest(state, name); role; role = state_role(state, role->above))
        if (role->multi_node) return true;
    return false;
}

bool role_is_elastic(const struct state *state, const char *name) {
    if (state->quota_roles == 0) return false;
    for (const struct role *role = role_nearest(state, name); role; role = state_role(state, role->above))
        if (role->elastic) return true;
    return false;
}

static bool amounts_read(const char *text, struct resources_amounts *ret) {
    char again[RESOURCES_AMOUNTS_BYTES];
    return resources_amounts_parse(text, ret, NULL) == 0 && !strcmp(text, resources_amounts_text(ret, again));
}

bool quota_derive(struct state *state, struct role *role) {
    state->quota_roles += (uint32_t)role_is_set(role) - (role->quota != NULL);
    if (!role_is_set(role)) {
        free(role->quota);
        role->quota = NULL;
        return true;
    }
    if (!role->quota) role->quota = calloc(1, sizeof *role->quota);
    CHECK(role->quota);
    return amounts_read(role->guarantee, &role->quota->guarantee) && amounts_read(role->limit, &role->quota->limit);
}

void quotas_link(struct state *state) {
    struct role *role;
    for (uint64_t number = 0; (role = slab_next(&state->roles, number, &number)); number++) {
        CHECK(quota_derive(state, role)); /* quota_fault has judged the record */
        role->uses += role->quota != NULL;
    }
}

const char *quota_fault(const struct state *state, const struct role *role) {
    struct resources_amounts amounts;
    if (!role_is_set(role)) return NULL;
    if (state->config.level < QUOTA_LEVEL) return "a weight or quota below its feature level";
    if (role->weight_milli > WEIGHT_MAX) return "weight";
    if (*role->mounts && (state->config.level < STORAGE_LEVEL || storage_grants_check(role->mounts, NULL)))
        return "mounts";
    if (role->max_image_mb && state->config.level < IMAGE_LIMITS_LEVEL) return "an image limit below its feature level";
    if (role->identity > JOB_IDENTITY_SUBMIT || (role->identity && state->config.level < JOB_IDENTITY_LEVEL))
        return "job identity";
    if (role->multi_node && state->config.level < MULTI_NODE_LEVEL) return "multi-node below its feature level";
    if (role->cpu_binding && state->config.level < CPU_BINDING_LEVEL) return "CPU binding below its feature level";
    if (role->elastic && state->config.level < ELASTIC_LEVEL) return "an elastic role below its feature level";
    return amounts_read(role->guarantee, &amounts) && amounts_read(role->limit, &amounts) ? NULL : "quota";
}

static bool amounts_are(const struct resources_amounts *amounts, const char *text) {
    char made[RESOURCES_AMOUNTS_BYTES];
    return !strcmp(text, resources_amounts_text(amounts, made));
}

const char *quota_sums_fault(const struct state *state, const struct role *role) {
    uint32_t volumes = 0;
    uint64_t bytes = 0;
    if (!role->quota) return role_is_set(role) ? "its quota is not derived" : NULL;
    if (!role_is_set(role) || !amounts_are(&role->quota->guarantee, role->guarantee) ||
        !amounts_are(&role->quota->limit, role->limit))
        return "its quota is not that of its record";
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (v->recovered) continue;
        volumes += role_within(v->role, role->name);
        bytes += role_within(v->role, role->name) ? volume_size_wanted(v) : 0;
    }
    if (bytes != role->quota->replicated_bytes) return "the size of its replicated volumes";
    return volumes == role->quota->volumes ? NULL : "its number of volumes";
}

uint32_t state_restocked_next(const struct state *state, uint32_t after) {
    return (uint32_t)bits_next(&state->restocked, after);
}

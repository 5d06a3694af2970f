/* SPDX-License-Identifier: Apache-2.0
 * Sums over all services, for the bounds of roles and networks. They are made when a command first asks, and end with
 * it. The one service that may be changing is kept out of them, so a command for many services passes over all once. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/apply/services/apply_services.h"
#include "scheduler/state/quota.h"

struct network_sum {
    uint32_t role;
    int64_t copies;
    char name[NETWORK_NAME_MAX + 1];
};

struct service_sums {
    struct slab_table roles;    /* struct role_sum by the role's number, with the roles below it */
    struct slab_table networks; /* struct network_sum, from 1 */
    struct map network_keys;
};

struct network_key {
    uint32_t role;
    const char *name;
};

static uint64_t key_hash(struct network_key key) {
    return hash64_of(key.name, strlen(key.name)) + number_hash(key.role);
}

static bool has_key(const void *networks, const void *key, uint64_t number) {
    const struct network_sum *sum = slab_get(networks, number);
    const struct network_key *wanted = key;
    return sum->role == wanted->role && !strcmp(sum->name, wanted->name);
}

static struct network_sum *network_find(const struct service_sums *sums, struct network_key key) {
    return slab_get(&sums->networks, map_get(&sums->network_keys, key_hash(key), has_key, &sums->networks, &key));
}

static void network_count(struct service_sums *sums, struct network_key key, int64_t copies) {
    struct network_sum *sum = network_find(sums, key);
    if (!sum) {
        sum = slab_put(&sums->networks, slab_count(&sums->networks) + 1);
        sum->role = key.role;
        memcpy(sum->name, key.name, strlen(key.name) + 1);
        map_put(&sums->network_keys, key_hash(key), slab_count(&sums->networks));
    }
    sum->copies += copies;
}

/* Counts a service in (1) or out (-1). */
static void service_count(const struct state *state, struct service_sums *sums, const struct service *s, int64_t by) {
    if (!s) return;
    const struct role *role = role_find(state, service_role(state, s));
    const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
    for (size_t i = 0; networks_are_bounded(state) && !s->stopped && i < spec->n_networks; i++)
        network_count(sums, (struct network_key){role->number, spec->networks[i]}, by * s->count);
    for (; role; role = state_role(state, role->above)) {
        if (!role_count_max(role, COUNT_SERVICES) && !role_count_max(role, COUNT_COPIES)) continue;
        struct role_sum *sum = slab_get(&sums->roles, role->number);
        if (!sum) sum = slab_put(&sums->roles, role->number);
        sum->services += by;
        sum->copies += by * quota_copies_of(state, s);
    }
}

static const struct service *subject_of(const struct apply *a) {
    return a->subject ? state_service_by_name(a->state, a->subject) : NULL;
}

static struct service_sums *sums_of(struct apply *a) {
    if (a->sums) return a->sums;
    const struct service *subject = subject_of(a);
    a->sums = calloc(1, sizeof *a->sums);
    CHECK(a->sums);
    slab_init(&a->sums->roles, sizeof(struct role_sum));
    slab_init(&a->sums->networks, sizeof(struct network_sum));
    for (const struct service *s = NULL; (s = state_service_next(a->state, s ? s->number : 0));)
        if (s != subject) service_count(a->state, a->sums, s, 1);
    return a->sums;
}

void sums_subject_set(struct apply *a, const char *name) {
    if (a->sums) service_count(a->state, a->sums, subject_of(a), 1);
    a->subject = name;
    if (a->sums) service_count(a->state, a->sums, subject_of(a), -1);
}

uint64_t sums_others_on_network(struct apply *a, const char *name, const char *role_name, const char *network) {
    if (!a->subject || strcmp(a->subject, name) != 0) sums_subject_set(a, name);
    const struct role *role = role_find(a->state, role_name);
    const struct network_sum *sum = role ? network_find(sums_of(a), (struct network_key){role->number, network}) : NULL;
    return sum ? (uint64_t)sum->copies : 0;
}

struct role_sum sums_of_role(struct apply *a, const struct role *role) {
    const struct role_sum *others = slab_get(&sums_of(a)->roles, role->number);
    const struct service *subject = subject_of(a);
    struct role_sum ret = others ? *others : (struct role_sum){0};
    if (subject && role_within(service_role(a->state, subject), role->name)) {
        ret.services++;
        ret.copies += quota_copies_of(a->state, subject);
    }
    return ret;
}

void sums_done(struct apply *a) {
    if (!a->sums) return;
    slab_done(&a->sums->roles);
    slab_done(&a->sums->networks);
    map_done(&a->sums->network_keys);
    free(a->sums);
    a->sums = NULL;
}

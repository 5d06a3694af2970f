/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/host_owners.h"

#include <stdlib.h>

#include "wire/overlay/netview.h"

struct host_owner {
    uint64_t key, since_wall_ms;
    uint32_t framework;
    bool contested;
};

static bool has_key(const void *items, const void *key, uint64_t place) {
    return ((const struct host_owner *)items)[place - 1].key == *(const uint64_t *)key;
}

static struct host_owner *owner_of(const struct host_owners *owners, uint64_t key) {
    uint64_t place = map_get(&owners->index, key, has_key, owners->items, &key);
    return place ? &owners->items[place - 1] : NULL;
}

/* Old versions are dropped. A plain name that all others have counts from the service's start, so that updates do not
 * cost a site its name. */
static uint64_t held_since(const struct state *state, const struct service *s, uint64_t key) {
    const struct version *wanted = state_version(state, s->version);
    uint64_t since_wall_ms = wanted->created_wall_ms;
    for (const struct version *v = wanted; (v = service_version_before(s, v));) {
        if (!ingress_has_host(&v->ingress, key)) return since_wall_ms;
        since_wall_ms = v->created_wall_ms;
    }
    struct ingress plain = wanted->ingress;
    plain.count = plain.plain_end;
    return ingress_has_host(&plain, key) ? s->created_wall_ms : since_wall_ms;
}

/* Returns the next service that is not removed, and in *ret the keys of its wanted version. */
static const struct service *service_after(const struct state *state, const struct service *s,
                                           const struct ingress **ret) {
    while ((s = state_service_next(state, s ? s->number : 0)) && s->removed)
        continue;
    if (s) *ret = &state_version(state, s->version)->ingress;
    return s;
}

static void odd_names_enter(const struct state *state, struct host_owners *owners) {
    const struct ingress *in;
    for (const struct service *s = NULL; (s = service_after(state, s, &in));)
        for (uint32_t i = in->plain_end; i < in->count; i++) {
            if (owner_of(owners, in->keys[i])) continue;
            owners->items = array_grow(owners->items, owners->count, sizeof *owners->items);
            owners->items[owners->count++] = (struct host_owner){in->keys[i], UINT64_MAX, s->framework, false};
            map_put(&owners->index, in->keys[i], owners->count);
        }
}

void host_owners_find(const struct state *state, struct host_owners *ret) {
    const struct ingress *in;
    *ret = (struct host_owners){0};
    odd_names_enter(state, ret);
    for (const struct service *s = NULL; ret->count && (s = service_after(state, s, &in));)
        for (uint32_t i = in->port_count; i < in->count; i++) {
            struct host_owner *owner = owner_of(ret, in->keys[i]);
            if (owner && owner->framework != s->framework) ret->any_contested = owner->contested = true;
        }
    for (const struct service *s = NULL; ret->any_contested && (s = service_after(state, s, &in));)
        for (uint32_t i = in->port_count; i < in->count; i++) {
            struct host_owner *owner = owner_of(ret, in->keys[i]);
            uint64_t since_wall_ms = owner && owner->contested ? held_since(state, s, owner->key) : UINT64_MAX;
            if (owner && since_wall_ms < owner->since_wall_ms)
                *owner = (struct host_owner){owner->key, since_wall_ms, s->framework, true};
        }
}

void host_owners_done(struct host_owners *owners) {
    free(owners->items);
    map_done(&owners->index);
}

bool host_is_lost(const struct host_owners *owners, uint64_t key, uint32_t framework) {
    const struct host_owner *owner = owner_of(owners, key);
    return owner && owner->framework != framework;
}

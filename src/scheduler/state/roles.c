/* SPDX-License-Identifier: Apache-2.0
 * Roles: records that come with their first use and go with their last. A framework uses the roles that it subscribes
 * to, a task the one that it runs under, and a role the one above it: "a/b" uses "a". A weight or a quota is a use
 * too. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"
#include "wire/resources_reserved.h"

struct role *role_get(const struct state *state, uint32_t number) {
    return slab_get(&state->roles, number);
}

static bool name_equal(const void *ctx, const void *key, uint64_t value) {
    const struct role *role = role_get(ctx, (uint32_t)value);
    return role && strcmp(role->name, key) == 0;
}

struct role *role_find(const struct state *state, const char *name) {
    uint64_t number = map_get(&state->role_names, hash64_of(name, strlen(name)), name_equal, state, name);
    return number ? role_get(state, (uint32_t)number) : NULL;
}

uint32_t role_depth(const char *name) {
    uint32_t depth = 1;
    for (; *name; name++)
        depth += *name == '/';
    return depth;
}

/* The name of the role above; false: there is none. */
static bool name_above(const char *name, char ret[ID_BYTES_MAX + 1]) {
    const char *slash = strrchr(name, '/');
    if (!slash) return false;
    CHECK((size_t)(slash - name) <= ID_BYTES_MAX);
    memmove(ret, name, (size_t)(slash - name)); /* it may be the same text */
    ret[slash - name] = '\0';
    return true;
}

struct role *role_put(struct state *state, uint32_t number) {
    struct role *role = slab_put(&state->roles, number);
    record_begin(state, RECORD_ROLE, role);
    role->number = number;
    return role;
}

void role_index(struct state *state, struct role *role) {
    map_put(&state->role_names, hash64_of(role->name, strlen(role->name)), role->number);
    role_touch(state, role);
}

struct role *role_use(struct state *state, const char *name) {
    char above[ID_BYTES_MAX + 1];
    struct role *first = NULL, *below = NULL;
    for (bool more = true; more; more = name_above(name, above), name = above) {
        struct role *role = role_find(state, name);
        bool known = role != NULL;
        if (!known) {
            role = role_put(state, state->role_next++);
            text_set(&role->name, name);
            role_index(state, role);
        }
        role->uses++;
        if (below) below->above = role->number;
        if (!first) first = role;
        if (known) break; /* it uses those above already */
        below = role;
    }
    return first;
}

static void role_drop(struct state *state, struct role *role) {
    CHECK(!role->touched && resources_empty(&role->used));
    if (state->epoch.active) epoch_save(state, RECORD_ROLE, role->number);
    state->hash = hash128_sub(state->hash, role->hash);
    state->bytes -= role->record_bytes;
    CHECK(map_drop(&state->role_names, hash64_of(role->name, strlen(role->name)), role->number));
    uint32_t number = role->number;
    state->quota_roles -= role->quota != NULL;
    role_done(role);
    slab_drop(&state->roles, number);
}

void role_leave(struct state *state, uint32_t number) {
    while (number) {
        struct role *role = role_get(state, number);
        CHECK(role && role->uses > 0);
        if (--role->uses > 0) return;
        number = role->above;
        role_drop(state, role);
    }
}

bool role_fits(const struct state *state, uint32_t number, const struct resources *wanted) {
    const struct role *role = role_get(state, number);
    while (role->above) /* the highest has most */
        role = role_get(state, role->above);
    return resources_sum_fits(&role->used, wanted);
}

void role_hold(struct state *state, uint32_t number, const struct resources *taken) {
    for (struct role *role = role_get(state, number); role; role = role_get(state, role->above))
        resources_sum_add(&role->used, taken);
}

void role_release(struct state *state, uint32_t number, const struct resources *taken) {
    for (struct role *role = role_get(state, number); role; role = role_get(state, role->above))
        resources_sum_sub(&role->used, taken);
}

void role_away(struct state *state, uint32_t number, const struct resources *taken, bool away) {
    struct resources plain = {0}, reserved = {0};
    resources_copy(&plain, taken);
    resources_split(&plain, &reserved);
    for (struct role *role = role_get(state, number); role; role = role_get(state, role->above))
        (away ? resources_sum_add : resources_sum_sub)(&role->away, &plain);
    resources_done(&plain);
    resources_done(&reserved);
}

const char *roles_link(struct state *state) {
    char above[ID_BYTES_MAX + 1];
    uint64_t number = 0;
    for (struct role *r = slab_next(&state->roles, 0, &number); r; r = slab_next(&state->roles, number + 1, &number)) {
        if (!name_above(r->name, above)) continue;
        struct role *role = role_find(state, above);
        if (!role) return "a role without the one above it";
        r->above = role->number;
        role->uses++;
    }
    for (const struct framework *f = state_framework_next(state, 0); f; f = state_framework_next(state, f->number))
        for (uint32_t i = 0; f->status != FRAMEWORK_REMOVED && i < f->role_count; i++) {
            struct role *role = role_find(state, f->roles[i]);
            if (!role) return "a framework's role without a record";
            role->uses++;
        }
    return NULL;
}

const struct role *state_role(const struct state *state, uint32_t number) {
    return role_get(state, number);
}

const struct role *state_role_next(const struct state *state, uint32_t number) {
    uint64_t found = 0;
    return slab_next(&state->roles, (uint64_t)number + 1, &found);
}

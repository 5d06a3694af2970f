/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/principals.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/state_private.h"

static uint64_t name_hash(const char *name) {
    return hash128_of(name, strlen(name)).lo;
}

static bool name_equal(const void *table, const void *name, uint64_t number) {
    return !strcmp(((const struct principal *)slab_get(table, number))->name, name);
}

bool state_access_on(const struct state *state) {
    return state->principal_last > 0;
}

bool state_principals_unconfirmed(const struct state *state) {
    return state->principals_unconfirmed;
}

uint64_t state_tenant_left_wall_ms(const struct state *state) {
    return state->tenant_left_wall_ms;
}

const struct principal *state_principal(const struct state *state, const char *name) {
    uint64_t number = map_get(&state->principal_names, name_hash(name), name_equal, &state->principals, name);
    return number ? slab_get(&state->principals, number) : NULL;
}

const struct principal *state_principal_after(const struct state *state, const struct principal *principal) {
    uint64_t number;
    return slab_next(&state->principals, principal ? principal->number + 1 : 0, &number);
}

void principal_index(struct state *state, const struct principal *principal) {
    map_put(&state->principal_names, name_hash(principal->name), principal->number);
}

void principal_drop(struct state *state, uint64_t number) {
    struct principal *principal = tally_forget(state, RECORD_PRINCIPAL, number);
    CHECK(map_drop(&state->principal_names, name_hash(principal->name), number));
    record_free(state, RECORD_PRINCIPAL, principal);
}

const char *principal_fault(const char *name, const char *kind, const char *rights) {
    if (!principal_name_valid(name))
        return "A user name must consist of 1 to 64 letters, digits or the characters . _ @ -";
    if (strcmp(kind, "person") && strcmp(kind, "framework") && strcmp(kind, "agent"))
        return "The user kind must be person, framework or agent";
    return rights_valid(rights) ? NULL : "The user's permissions are malformed";
}

const char *principals_link(struct state *state) {
    const struct principal *principal;
    for (uint64_t number = 0; (principal = slab_next(&state->principals, number, &number)); number++) {
        const char *fault = principal_fault(principal->name, principal->kind, principal->rights);
        if (fault) return fault;
        if (state_principal(state, principal->name)) return "principal twice";
        principal_index(state, principal);
    }
    return NULL;
}

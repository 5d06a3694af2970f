/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/cluster/role_notes.h"

#include <stdio.h>
#include <string.h>

#include "cli/client/api.h"
#include "wire/resources_compose.h"
#include "wire/resources_use.h"

#define ASK_MS 2000

typedef Conclave__Roles__Amount Amount;
typedef Conclave__Roles__Role Role;
typedef Conclave__Roles__Roles Roles;

const Roles *roles_ask(const struct options *o, struct arena *arena) {
    const Roles *all = NULL;
    return api_read(o, API(list_roles, &all), ASK_MS, arena, &(struct err){0}) ? NULL : all;
}

const Role *roles_find(const Roles *all, const char *name) {
    for (size_t i = 0; all && i < all->n_roles; i++)
        if (!strcmp(all->roles[i]->name, name)) return all->roles[i];
    return NULL;
}

void role_amounts_note(const Roles *all, const char *name) {
    const Role *role = roles_find(all, name);
    for (size_t i = 0; role && *all->total && i < role->n_amounts; i++) {
        const Amount *a = role->amounts[i];
        if (a->has_limit && a->limit > 0 && a->total == 0)
            fprintf(stderr,
                    "conclave: note: no machine has the resource '%s', so the limit currently has no effect; list "
                    "resources with conclave agent ls\n",
                    a->name);
        else if (a->has_limit && a->limit > 0 && a->limit * 1000 < (double)resources_least_offered(a->name))
            fprintf(stderr, "conclave: note: %s:%.10g is below the smallest amount that can be allocated%s\n", a->name,
                    a->limit, resources_compose_is_memory(a->name) ? "; a number without a unit means MB" : "");
    }
}

/* The roles at the top of the tree count for those below them. */
static double promised(const Roles *all, const char *resource) {
    double sum = 0;
    for (size_t i = 0; i < all->n_roles; i++)
        for (size_t k = 0; !strchr(all->roles[i]->name, '/') && k < all->roles[i]->n_amounts; k++) {
            const Amount *a = all->roles[i]->amounts[k];
            if (!strcmp(a->name, resource)) sum += a->guarantee > a->reserved ? a->guarantee : a->reserved;
        }
    return sum;
}

/* Returns the first guarantee that cannot be kept. Each resource is summed once. */
static const Amount *guarantee_short(const Roles *all) {
    const char *seen[RESOURCES_AMOUNTS_MAX];
    size_t count = 0;
    for (size_t i = 0; i < all->n_roles; i++)
        for (size_t k = 0; k < all->roles[i]->n_amounts && count < RESOURCES_AMOUNTS_MAX; k++) {
            const Amount *a = all->roles[i]->amounts[k];
            size_t at = 0;
            while (at < count && strcmp(seen[at], a->name) != 0)
                at++;
            if (a->guarantee <= 0 || at < count) continue;
            seen[count++] = a->name;
            if (promised(all, a->name) > a->total + 0.0005) return a;
        }
    return NULL;
}

void guarantees_note(const struct options *o) {
    struct arena arena;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    const Roles *all = roles_ask(o, &arena);
    const Amount *a = all ? guarantee_short(all) : NULL;
    if (a)
        fprintf(stderr,
                "conclave: warning: guarantees and reservations now total %s:%.10g, but the cluster has only %.10g, so "
                "some guarantees may not be met; see conclave role ls\n",
                a->name, promised(all, a->name), a->total);
    arena_done(&arena);
}

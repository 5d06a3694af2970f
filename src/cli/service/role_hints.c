/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/role_hints.h"

#include <stdio.h>
#include <string.h>

#include "base/nearest.h"
#include "cli/client/api.h"
#include "cli/term/plain.h"

#define ASK_MS 2000

/* The role above is a part of the name that was typed, and so no typo. */
static unsigned distance_of(const char *typed, const char *role) {
    size_t len = strlen(role);
    return !strncmp(typed, role, len) && typed[len] == '/' ? NEAREST_FAR
                                                           : nearest_distance(typed, strlen(typed), role, len);
}

enum role_use role_use_ask(const struct options *o, const char *role, char ret_near[ID_BYTES_MAX + 1]) {
    const Conclave__Roles__Roles *all = NULL;
    unsigned best = NEAREST_FAR;
    struct arena arena;
    struct err err;
    *ret_near = '\0';
    if (!role_valid(role)) return ROLE_UNKNOWN;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_read(o, API(list_roles, &all), ASK_MS, &arena, &err);
    for (size_t i = 0; rc == 0 && i < all->n_roles; i++) {
        unsigned distance = distance_of(role, all->roles[i]->name);
        if (distance >= best) continue;
        best = distance;
        (void)snprintf(ret_near, ID_BYTES_MAX + 1, "%s", all->roles[i]->name);
    }
    text_plain(ret_near);
    arena_done(&arena);
    return rc ? ROLE_UNKNOWN : best == 0 ? ROLE_IN_USE : ROLE_NEW;
}

void role_new_report(const struct options *o, const char *role, bool only_near) {
    static char last[ID_BYTES_MAX + 1];
    char near[ID_BYTES_MAX + 1];
    if (!role || !strcmp(role, "*") || !strcmp(role, last)) return;
    (void)snprintf(last, sizeof last, "%s", role);
    if (role_use_ask(o, role, near) != ROLE_NEW) return;
    if (*near)
        fprintf(stderr, "conclave: note: the role %s is new; did you mean %s?\n", role, near);
    else if (!only_near)
        fprintf(stderr, "conclave: note: the role %s is new; to list existing roles, run conclave role ls\n", role);
}

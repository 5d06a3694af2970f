/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/volumes/ties.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

static const struct version *wanted_of(const struct state *state, const struct service *service) {
    return state_version(state, service->version);
}

bool service_is_guest_of(const struct state *state, const struct service *guest, const struct service *host) {
    const char *name = wanted_of(state, guest)->parsed->network_of;
    return name && !strcmp(name, host->name);
}

static bool mounts_tie(const struct spec_mount *a, const struct spec_mount *b) {
    if (!a->shared || !b->shared) return false;
    if (!is_host_path(a->name) || !is_host_path(b->name)) return !strcmp(a->name, b->name);
    return (a->writes || b->writes) && host_paths_overlap(a->name, b->name);
}

bool services_are_tied(const struct state *state, const struct service *a, const struct service *b) {
    const struct policy *first = &wanted_of(state, a)->policy, *second = &wanted_of(state, b)->policy;
    for (uint32_t i = 0; i < first->mount_count; i++)
        for (uint32_t k = 0; k < second->mount_count; k++)
            if (mounts_tie(&first->mounts[i], &second->mounts[k])) return true;
    return service_is_guest_of(state, a, b) || service_is_guest_of(state, b, a);
}

static void candidate_add(struct ties *ties, const struct service *service) {
    if ((ties->count & (ties->count - 1)) == 0) {
        ties->services = realloc(ties->services, (2 * ties->count + 1) * sizeof(const struct service *));
        CHECK(ties->services);
    }
    ties->services[ties->count++] = service;
}

void ties_init(struct ties *ties, const struct state *state, const struct service *service) {
    const char *stack = wanted_of(state, service)->parsed->stack;
    *ties = (struct ties){.state = state, .found = 1};
    candidate_add(ties, service);
    for (const struct service *s = NULL; stack && (s = state_service_next(state, s ? s->number : 0));) {
        if (s == service || s->removed || s->framework != service->framework) continue;
        const struct version *version = wanted_of(state, s);
        if (policy_has_home(&version->policy) && version->parsed->stack && !strcmp(version->parsed->stack, stack))
            candidate_add(ties, s);
    }
}

const struct service *ties_next(struct ties *ties) {
    if (ties->next == ties->found) return NULL;
    const struct service *service = ties->services[ties->next++];
    for (size_t i = ties->found; i < ties->count; i++) {
        const struct service *other = ties->services[i];
        if (!services_are_tied(ties->state, service, other)) continue;
        ties->services[i] = ties->services[ties->found];
        ties->services[ties->found++] = other;
    }
    return service;
}

void ties_done(struct ties *ties) {
    free(ties->services);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/serving_path.h"

#include <string.h>

#include "scheduler/state/volumes/ties.h"
#include "services/spec/proxy_labels.h"
#include "services/spec/references.h"

#define BACKUP_WORD "backup"

struct graph { /* Each mask has one bit for each position in `services`. */
    const struct service *services[SERVING_PATH_SERVICES_MAX];
    uint64_t refers_to[SERVING_PATH_SERVICES_MAX], tied_to[SERVING_PATH_SERVICES_MAX];
    uint64_t entries, backups;
    size_t count;
};

static uint64_t bit(size_t position) {
    return UINT64_C(1) << position;
}

static const Conclave__Services__Spec *spec_of(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed;
}

/* The name of a built image begins with that of the stack, so it says nothing about one service. */
static bool is_named_backup(const Conclave__Services__Spec *spec) {
    if (spec->stack_service && strstr(spec->stack_service, BACKUP_WORD)) return true;
    return spec->image && strstr(spec->image, BACKUP_WORD) && !strstr(spec->stack, BACKUP_WORD);
}

static bool takes_requests(const Conclave__Services__Spec *spec) {
    bool is_on_host = spec->network_mode && !strcmp(spec->network_mode, "host");
    return spec->n_port_names || spec->n_public_ports || spec->n_expose || is_on_host || spec_is_proxied(spec);
}

static void edges_find(const struct state *state, struct graph *g, size_t from) {
    const Conclave__Services__Spec *spec = spec_of(state, g->services[from]);
    struct references references;
    if (is_named_backup(spec))
        g->backups |= bit(from);
    else if (takes_requests(spec))
        g->entries |= bit(from);
    references_find(spec, &references);
    for (size_t to = 0; to < g->count; to++) {
        const struct service *other = g->services[to];
        if (to == from) continue;
        if (references_have(&references, other->name, spec_of(state, other))) g->refers_to[from] |= bit(to);
        if (services_are_tied(state, g->services[from], other)) g->tied_to[from] |= bit(to);
    }
    references_done(&references);
}

static uint64_t roots_of(const struct graph *g) {
    uint64_t referred = 0, clients = 0;
    for (size_t i = 0; i < g->count; i++) {
        referred |= g->refers_to[i];
        if (g->refers_to[i]) clients |= bit(i);
    }
    if (g->entries & clients) return g->entries;
    return (referred | ~clients) & ~g->backups;
}

static uint64_t needed_of(const struct graph *g) {
    uint64_t needed = roots_of(g);
    for (uint64_t before = 0; needed != before;) {
        before = needed;
        for (size_t i = 0; i < g->count; i++)
            if (needed & bit(i)) needed |= g->refers_to[i] | (g->tied_to[i] & ~g->backups);
    }
    return needed;
}

void auxiliary_services_find(const struct state *state, const struct service *member, struct bits *ret) {
    const char *stack = spec_of(state, member)->stack;
    struct graph g = {0};
    struct bits backups = {0};
    size_t count = 0;
    for (const struct service *s = NULL; stack && (s = state_service_next(state, s ? s->number : 0));) {
        if (s->removed || s->job || s->framework != member->framework) continue;
        const Conclave__Services__Spec *spec = spec_of(state, s);
        if (!spec->stack || strcmp(spec->stack, stack) != 0) continue;
        if (is_named_backup(spec)) (void)bits_add(&backups, s->number);
        if (count < SERVING_PATH_SERVICES_MAX) g.services[count] = s;
        count++;
    }
    if (count > SERVING_PATH_SERVICES_MAX)
        bits_add_all(ret, &backups);
    else
        g.count = count;
    bits_clear(&backups);
    for (size_t i = 0; i < g.count; i++)
        edges_find(state, &g, i);
    const uint64_t needed = needed_of(&g);
    for (size_t i = 0; i < g.count; i++)
        if (!(needed & bit(i))) (void)bits_add(ret, g.services[i]->number);
}

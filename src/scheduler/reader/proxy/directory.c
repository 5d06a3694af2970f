/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/directory.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/hash.h"
#include "wire/overlay/netview.h"

#define ANY_ROLE 0

typedef Conclave__Services__Spec Spec;

enum sort { SORT_HOST = 1, SORT_NETWORK, SORT_ENTRY_POINT, SORT_UDP_ENTRY_POINT, SORT_OBJECT };

/* Names are compared by their hashes, but never across roles. So no role can make a name that hides another's. */
struct directory_entry {
    uint64_t hash;
    uint32_t framework;
    const struct service *service;
};

static uint64_t hash_of(unsigned sort, struct proxy_span name) {
    return proxy_host_hash(name.at, name.len) * 1021 + sort;
}

static uint64_t object_hash(const struct proxy_label *label) {
    unsigned protocol = *label->protocol == 'h' ? 0 : *label->protocol == 't' ? 1 : 2;
    return hash_of(SORT_OBJECT + 3 * protocol + label->kind, (struct proxy_span){label->name, label->name_len});
}

static uint64_t in_stack(uint64_t hash, const Spec *spec) {
    return hash ^ hash64_of(spec->stack, strlen(spec->stack));
}

static bool is_entry(const void *entries, const void *key, uint64_t place) {
    const struct directory_entry *a = (const struct directory_entry *)entries + place - 1, *b = key;
    return a->hash == b->hash && a->framework == b->framework;
}

static const struct service *entry_get(const struct proxy_directory *d, uint32_t framework, uint64_t hash) {
    const struct directory_entry key = {hash, framework, NULL};
    uint64_t place = map_get(&d->index, hash + framework, is_entry, d->entries, &key);
    return place ? d->entries[place - 1].service : NULL;
}

static void entry_add(struct proxy_directory *d, uint32_t framework, uint64_t hash, const struct service *service) {
    if (entry_get(d, framework, hash)) return;
    d->entries = array_grow(d->entries, d->count, sizeof *d->entries);
    d->entries[d->count++] = (struct directory_entry){hash, framework, service};
    map_put(&d->index, hash + framework, d->count);
}

static void own_add(struct proxy_directory *d, const struct service *s, const Spec *spec, uint64_t hash) {
    entry_add(d, s->framework, hash, s);
    entry_add(d, s->framework, in_stack(hash, spec), s);
}

static struct proxy_span span_of(const char *text) {
    return (struct proxy_span){text, strlen(text)};
}

static void host_add(struct proxy_directory *d, const struct service *s, const Spec *spec, const char *name) {
    uint64_t hash = hash_of(SORT_HOST, span_of(name));
    own_add(d, s, spec, hash);
    entry_add(d, ANY_ROLE, hash, s);
}

static void hosts_add(struct proxy_directory *d, const struct service *s, const Spec *spec) {
    char name[RULE_HOST_BYTES];
    (void)snprintf(name, sizeof name, "%s_%s", spec->stack, spec->stack_service);
    host_add(d, s, spec, name);
    host_add(d, s, spec, s->name);
    host_add(d, s, spec, spec->stack_service);
    for (size_t i = 0; i < spec->n_aliases; i++) {
        const char *colon = strchr(spec->aliases[i], ':');
        if (colon) host_add(d, s, spec, colon + 1);
    }
    for (size_t i = 0; i < spec->n_networks; i++)
        entry_add(d, ANY_ROLE, hash_of(SORT_NETWORK, span_of(spec->networks[i])), s);
}

/* Returns how many entry points it has read. */
static size_t router_add(struct proxy_directory *d, const struct service *s, const struct proxy_label *label) {
    static const struct proxy_field list = {.type = TYPE_TEXT, .is_list = true};
    bool udp = *label->protocol == 'u';
    size_t count = 0;
    d->shared[udp] |= d->routed[udp] && d->routed[udp] != s->framework;
    d->routed[udp] = s->framework;
    if (strcasecmp(label->setting, "entryPoints") != 0) return 0;
    for (struct proxy_span item = {0}; proxy_item_next(&list, label->value, &item); count++)
        entry_add(d, ANY_ROLE, hash_of(udp ? SORT_UDP_ENTRY_POINT : SORT_ENTRY_POINT, item), s);
    return count;
}

void proxy_directory_make(const struct state *state, uint32_t framework, size_t limit, struct proxy_directory *ret) {
    struct proxy_label label;
    size_t read = 0;
    *ret = (struct proxy_directory){0};
    for (const struct service *s = NULL; read <= limit && (s = state_service_next(state, s ? s->number : 0));) {
        if (s->removed || (framework && s->framework != framework)) continue;
        const Spec *spec = state_version(state, s->version)->parsed;
        if (!spec->n_networks) continue;
        hosts_add(ret, s, spec);
        read += 3 + spec->n_aliases;
        for (size_t at = 0; proxy_label_next(spec, &at, &label); read++) {
            own_add(ret, s, spec, object_hash(&label));
            if (label.kind == PROXY_ROUTER) read += router_add(ret, s, &label);
        }
    }
    ret->is_incomplete = read > limit;
}

void proxy_directory_done(struct proxy_directory *d) {
    free(d->entries);
    map_done(&d->index);
}

static const struct service *own_get(const struct proxy_directory *d, const struct proxy_user *user, uint64_t hash) {
    if (!user->framework) return NULL;
    const struct service *near = entry_get(d, user->framework, in_stack(hash, user->spec));
    return near ? near : entry_get(d, user->framework, hash);
}

const struct service *proxy_directory_definer(const struct proxy_directory *d, const struct proxy_user *user,
                                              const struct proxy_label *wanted) {
    return own_get(d, user, object_hash(wanted));
}

const struct service *proxy_directory_host(const struct proxy_directory *d, const struct proxy_user *user,
                                           struct proxy_span host) {
    return own_get(d, user, hash_of(SORT_HOST, host));
}

bool proxy_directory_has(const struct proxy_directory *d, struct proxy_span host, struct proxy_span network) {
    return entry_get(d, ANY_ROLE, hash_of(SORT_HOST, host)) && entry_get(d, ANY_ROLE, hash_of(SORT_NETWORK, network));
}

const struct service *proxy_directory_entry_point(const struct proxy_directory *d, bool udp, struct proxy_span name) {
    return entry_get(d, ANY_ROLE, hash_of(udp ? SORT_UDP_ENTRY_POINT : SORT_ENTRY_POINT, name));
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/names.h"

#include <string.h>
#include <strings.h>

#include "base/hash.h"
#include "base/map.h"
#include "wire/container_values.h"

typedef Conclave__Networks__Attachment Attachment;
typedef Conclave__Networks__Service Service;

static const char *stack_of(const struct topology *p, const Attachment *copy) {
    const struct held_network *network = copy->n_networks ? topology_network(p, copy->networks[0]) : NULL;
    const struct netview_service *own = network ? netview_service(&network->view, copy->service) : NULL;
    return own && own->parsed->stack ? own->parsed->stack : "";
}

/* Visits the services of the copy's stack, and then the others, until `visit` returns true. Returns that service. */
static const Service *services_visit(const struct topology *p, const Attachment *copy,
                                     bool (*visit)(void *ctx, const Service *s), void *ctx) {
    const char *stack = stack_of(p, copy);
    for (size_t i = 0; i < 2 * copy->n_networks; i++) {
        const struct held_network *network = topology_network(p, copy->networks[i % copy->n_networks]);
        for (size_t k = 0; network && k < network->view.service_count; k++) {
            const Service *s = network->view.services[k]->parsed;
            bool own = s->stack && !strcmp(s->stack, stack);
            if (own == (i < copy->n_networks) && visit(ctx, s)) return s;
        }
    }
    return NULL;
}

struct wanted_name {
    const char *text;
    size_t len;
};

static bool has_name(void *ctx, const Service *s) {
    const struct wanted_name *wanted = ctx;
    for (size_t i = 0; i < s->n_names; i++)
        if (!strncasecmp(s->names[i], wanted->text, wanted->len) && !s->names[i][wanted->len]) return true;
    return false;
}

static const Service *service_named(const struct topology *p, const Attachment *copy, const char *name, size_t len) {
    return services_visit(p, copy, has_name, &(struct wanted_name){name, len});
}

static uint32_t address_for(const Attachment *copy, const Service *s) {
    return !s ? 0 : s->address == copy->service ? copy->address : s->address;
}

/* Returns the name that a link gives, or NULL if it is malformed. */
static const char *link_name(const char *link) {
    const char *colon = strchr(link, ':');
    return colon && container_name_valid(colon + 1, NETWORK_HOST_NAMES, NETWORK_HOST_MAX) ? colon + 1 : NULL;
}

static uint32_t link_address(const struct topology *p, const Attachment *copy, const char *link) {
    if (!strncmp(link, LINK_GATEWAY ":", strlen(LINK_GATEWAY ":"))) return gateway_of(copy->address);
    return address_for(copy, service_named(p, copy, link, strcspn(link, ":")));
}

/* ---- /etc/hosts ---- */

struct printing {
    const Attachment *copy;
    struct map seen; /* the names so far. Some resolvers would return every line that has a name. */
    struct buf *out;
};

static bool is_name(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return !strcmp((const char *)(uintptr_t)value, key);
}

static void line_print(struct printing *to, uint32_t address, const char *const *names, size_t count) {
    bool begun = false;
    for (size_t i = 0; address && i < count; i++) {
        uint64_t hash = hash64_of(names[i], strlen(names[i]));
        if (!strcmp(names[i], "localhost") || map_get(&to->seen, hash, is_name, NULL, names[i])) continue;
        map_put(&to->seen, hash, (uintptr_t)names[i]);
        if (!begun) (void)buf_printf(to->out, IPV4_FORMAT, IPV4_PARTS(address));
        (void)buf_printf(to->out, " %s", names[i]);
        begun = true;
    }
    if (begun) (void)buf_append_byte(to->out, '\n');
}

static bool service_print(void *ctx, const Service *s) {
    struct printing *to = ctx;
    if (!s->direct) line_print(to, address_for(to->copy, s), (const char *const *)s->names, s->n_names);
    return false;
}

void names_print(const struct topology *p, const Attachment *copy, struct buf *ret) {
    struct printing to = {.copy = copy, .out = ret};
    for (size_t i = 0; i < copy->n_links; i++) {
        const char *name = link_name(copy->links[i]);
        if (name) line_print(&to, link_address(p, copy, copy->links[i]), &name, 1);
    }
    (void)services_visit(p, copy, service_print, &to);
    map_done(&to.seen);
}

/* ---- DNS ---- */

bool names_resolve(const struct topology *p, const Attachment *copy, const char *name, uint32_t ret[NETVIEW_COPIES_MAX],
                   size_t *ret_count) {
    size_t skipped = strlen(NAMES_TASKS);
    *ret = 0;
    for (size_t i = 0; !*ret && i < copy->n_links; i++) {
        const char *given = link_name(copy->links[i]);
        if (given && !strcasecmp(given, name)) *ret = link_address(p, copy, copy->links[i]);
    }
    const Service *s = *ret ? NULL : service_named(p, copy, name, strlen(name));
    if (s && !s->direct) *ret = address_for(copy, s);
    *ret_count = *ret != 0;
    if (*ret) return true;
    if (!s && !strncasecmp(name, NAMES_TASKS, skipped))
        s = service_named(p, copy, name + skipped, strlen(name + skipped));
    for (; s && *ret_count < s->n_serving; ++*ret_count)
        ret[*ret_count] = s->serving[*ret_count];
    return s != NULL;
}

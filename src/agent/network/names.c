/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/names.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/hash.h"
#include "base/hex.h"
#include "base/map.h"
#include "wire/container_values.h"

typedef Conclave__Networks__Attachment Attachment;
typedef Conclave__Networks__Copy Copy;
typedef Conclave__Networks__Service Service;

#define DERIVED_MAX 4

struct asker {
    const struct topology *topology;
    const Attachment *copy;
    const Service *own; /* may be NULL */
};

struct place { /* a service on one network */
    const Service *service;
    const char *network; /* without its role, so it does not end with a NUL */
    int network_len;
};

static struct asker asker_of(const struct topology *p, const Attachment *copy) {
    return (struct asker){p, copy, topology_service_of(p, copy)};
}

/* Finds the next service of the asker's stack, or of the others. *at begins as zeros. */
struct walk {
    size_t network, service;
};

static bool place_next(const struct asker *a, bool own, struct walk *at, struct place *ret) {
    const char *stack = a->own && a->own->stack ? a->own->stack : "";
    for (; at->network < a->copy->n_networks; at->network++, at->service = 0) {
        const struct held_network *network = topology_network(a->topology, a->copy->networks[at->network]);
        while (network && at->service < network->view.service_count) {
            const Service *s = network->view.services[at->service++]->parsed;
            if (own != (s->stack && !strcmp(s->stack, stack))) continue;
            *ret = (struct place){s, network->name, (int)strcspn(network->name, "@")};
            return true;
        }
    }
    return false;
}

static bool list_has(const uint32_t *list, size_t count, uint32_t address) {
    for (size_t i = 0; i < count; i++)
        if (list[i] == address) return true;
    return false;
}

static uint32_t address_for(const struct asker *a, const Service *s) {
    return s->address == a->copy->service ? a->copy->address : s->address;
}

static bool copy_is_shown(const struct asker *a, const Service *s, const Copy *c) {
    return service_meets_starting(a->own, s) || list_has(s->serving, s->n_serving, c->address);
}

/* ---- derived names ---- */

struct derived {
    char names[DERIVED_MAX][NAMES_BYTES];
    size_t count;
};

/* Returns false for a result that is no host name. */
__attribute__((format(printf, 2, 3))) static bool name_make(char ret[NAMES_BYTES], const char *fmt, ...) {
    va_list args;
    va_start(args, fmt);
    int len = vsnprintf(ret, NAMES_BYTES, fmt, args);
    va_end(args);
    return len < NAMES_BYTES && container_name_valid(ret, NETWORK_HOST_NAMES, NETWORK_HOST_MAX);
}
#define DERIVE(to, ...) ((to)->count += name_make((to)->names[(to)->count], __VA_ARGS__))

/* Swarm's name of a service. */
static bool swarm_name(const Service *s, char ret[NAMES_BYTES]) {
    return s->stack && s->n_names && name_make(ret, "%s_%s", s->stack, s->names[0]);
}

/* The container's name in Compose, that in its first version, the task's name in Swarm, and the default host name. */
static void copy_names_derive(const Service *s, const Copy *c, bool of_slot, struct derived *ret) {
    char id[2 * NETVIEW_CONTAINER_BYTES + 1];
    ret->count = 0;
    if (!s->stack || !s->n_names) return;
    if (of_slot) DERIVE(ret, "%s-%s-%" PRIu64, s->stack, s->names[0], c->slot);
    if (of_slot) DERIVE(ret, "%s_%s_%" PRIu64, s->stack, s->names[0], c->slot);
    if (c->has_attempt && s->n_names > 1)
        DERIVE(ret, "%s_%s.%" PRIu64 ".%s.%" PRIu64 ".%" PRIu64, s->stack, s->names[0], c->slot, s->names[1], c->slot,
               c->attempt);
    if (!c->has_container) return;
    hex16_text(c->container.data, id);
    DERIVE(ret, "%.8s-%.4s-%.4s-%.4s-%.12s", id, id + 8, id + 12, id + 16, id + 20);
}

/* ---- looking a name up ---- */

struct query {
    const char *name;
    size_t len;
};

static bool is_name(struct query q, const char *name) {
    return !strncasecmp(name, q.name, q.len) && !name[q.len];
}

static bool is_among(struct query q, char *const *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        if (is_name(q, names[i])) return true;
    return false;
}

/* Takes the network's name off the end. Returns false if it is not there. */
static bool network_strip(struct query *q, const char *network, size_t len) {
    if (q->len <= len + 1 || q->name[q->len - len - 1] != '.') return false;
    if (strncasecmp(q->name + q->len - len, network, len) != 0) return false;
    q->len -= len + 1;
    return true;
}

/* Every name that is derived from a service begins with its stack's. This saves making them for other names. */
static bool begins_as(struct query q, const Service *s) {
    if (!s->stack || !s->n_names) return false;
    size_t len = strlen(s->stack), more = strlen(s->names[0]);
    return q.len > len + more && !strncasecmp(q.name, s->stack, len) &&
           !strncasecmp(q.name + len + 1, s->names[0], more);
}

static bool service_has(struct query q, const Service *s, bool derived) {
    char name[NAMES_BYTES];
    return derived ? begins_as(q, s) && swarm_name(s, name) && is_name(q, name) : is_among(q, s->names, s->n_names);
}

/* Whether the name begins as the copy's container id does. */
static bool may_be_id(struct query q, const Copy *c) {
    char id[2 * NETVIEW_CONTAINER_BYTES + 1];
    if (!c->has_container || q.len != sizeof id + 3 || q.name[8] != '-') return false;
    hex16_text(c->container.data, id);
    return !strncasecmp(q.name, id, 8);
}

static bool copy_has(struct query q, const Service *s, const Copy *c, bool begins) {
    struct derived derived;
    if (is_among(q, c->names, c->n_names)) return true;
    if (!begins && !may_be_id(q, c)) return false;
    copy_names_derive(s, c, true, &derived);
    for (size_t i = 0; i < derived.count; i++)
        if (is_name(q, derived.names[i])) return true;
    return false;
}

struct answer {
    uint32_t addresses[NETVIEW_COPIES_MAX];
    size_t count;
};

static void answer_add(struct answer *to, const uint32_t *addresses, size_t count) {
    for (size_t i = 0; i < count && to->count < NETVIEW_COPIES_MAX; i++)
        to->addresses[to->count++] = addresses[i];
}

/* The members of a cluster must find those that still start, also when the first of them is healthy. */
static void tasks_answer(const struct asker *a, const Service *s, struct answer *ret) {
    bool member = s->address == a->copy->service;
    answer_add(ret, s->serving, s->n_serving);
    if (member || (!s->n_serving && service_meets_starting(a->own, s))) answer_add(ret, s->starting, s->n_starting);
    /* A program may ask before the leader has heard that it runs. */
    if (member && !list_has(ret->addresses, ret->count, a->copy->address)) answer_add(ret, &a->copy->address, 1);
}

/* Of the copies with that name, the asker goes first, and then those that have their slots. */
static bool copies_answer(const struct asker *a, const Service *s, struct query q, struct answer *ret) {
    bool known = false, begins = begins_as(q, s);
    int best = 0;
    for (size_t i = 0; i < s->n_copies; i++) {
        const Copy *c = s->copies[i];
        if (!copy_has(q, s, c, begins)) continue;
        int rank = c->address == a->copy->address ? 2 : !c->yields;
        known = true;
        if (rank < best || !copy_is_shown(a, s, c)) continue;
        if (rank > best) ret->count = 0;
        best = rank;
        answer_add(ret, &c->address, 1);
    }
    return known;
}

enum form { FORM_GIVEN, FORM_TASKS_GIVEN, FORM_SWARM, FORM_TASKS_SWARM, FORM_COPY, FORMS };

static bool form_answer(const struct asker *a, const Service *s, enum form form, struct query q, struct answer *ret) {
    bool tasks = form == FORM_TASKS_GIVEN || form == FORM_TASKS_SWARM;
    size_t skipped = tasks ? strlen(NAMES_TASKS) : 0;
    if (form == FORM_COPY) return copies_answer(a, s, q, ret);
    if (q.len <= skipped || strncasecmp(q.name, NAMES_TASKS, skipped) != 0) return false;
    if (!service_has((struct query){q.name + skipped, q.len - skipped}, s, form >= FORM_SWARM)) return false;
    if (tasks || s->direct)
        tasks_answer(a, s, ret);
    else
        answer_add(ret, &(uint32_t){address_for(a, s)}, 1);
    return true;
}

/* Returns the service that has the name, itself or in a copy, or NULL. */
static const Service *look_up(const struct asker *a, struct query q, struct answer *ret) {
    struct place at;
    for (unsigned round = 0; round < 4 * FORMS; round++) {
        bool qualified = round >= 2 * FORMS, own = round / FORMS % 2 == 0;
        for (struct walk walk = {0}; place_next(a, own, &walk, &at);) {
            struct query bare = q;
            if (qualified && !network_strip(&bare, at.network, (size_t)at.network_len)) continue;
            if (form_answer(a, at.service, (enum form)(round % FORMS), bare, ret)) return at.service;
        }
    }
    return NULL;
}

/* ---- links ---- */

/* Returns the name that a link gives, or NULL if it is malformed. */
static const char *link_name(const char *link) {
    const char *colon = strchr(link, ':');
    return colon && container_name_valid(colon + 1, NETWORK_HOST_NAMES, NETWORK_HOST_MAX) ? colon + 1 : NULL;
}

/* An external link may name a container. */
static uint32_t link_address(const struct asker *a, const char *link) {
    const struct query target = {link, strcspn(link, ":")};
    struct answer answer = {0};
    if (is_name(target, LINK_GATEWAY)) return gateway_of(a->copy->address);
    const Service *s = look_up(a, target, &answer);
    if (s && is_among(target, s->names, s->n_names)) return address_for(a, s);
    return answer.count ? answer.addresses[0] : 0;
}

static bool link_has(const Attachment *copy, const char *link, struct query q) {
    const char *given = link_name(link);
    for (size_t i = 0; given && i < copy->n_networks; i++) {
        struct query bare = q;
        if (network_strip(&bare, copy->networks[i], strcspn(copy->networks[i], "@")) && is_name(bare, given))
            return true;
    }
    return given && is_name(q, given);
}

/* With a link to db, Compose also gives the name db-1. A link without a name is stored only as a dependency. Other
 * copies do not get this name, because it may be a machine's. */
static bool linked_answer(const struct asker *a, struct query q, struct answer *ret) {
    char name[NAMES_BYTES];
    struct place at;
    for (struct walk walk = {0}; a->copy->n_needs && place_next(a, true, &walk, &at);) {
        const Service *s = at.service;
        size_t len = s->n_names > 1 ? strlen(s->names[0]) : q.len;
        if (q.len <= len || strncasecmp(q.name, s->names[0], len) != 0) continue;
        if (!is_among((struct query){s->names[1], strlen(s->names[1])}, a->copy->needs, a->copy->n_needs)) continue;
        if (name_make(name, "%s%c%s", s->stack, q.name[len], q.name) &&
            copies_answer(a, s, (struct query){name, strlen(name)}, ret))
            return true;
    }
    return false;
}

/* ---- DNS ---- */

bool names_resolve(const struct topology *p, const Attachment *copy, const char *name, uint32_t ret[NETVIEW_COPIES_MAX],
                   size_t *ret_count) {
    const struct asker a = asker_of(p, copy);
    const struct query q = {name, strlen(name)};
    struct answer answer = {0};
    for (size_t i = 0; !answer.count && i < copy->n_links; i++) {
        uint32_t address = link_has(copy, copy->links[i], q) ? link_address(&a, copy->links[i]) : 0;
        answer_add(&answer, &address, address != 0);
    }
    bool known = answer.count || look_up(&a, q, &answer) || linked_answer(&a, q, &answer);
    memcpy(ret, answer.addresses, answer.count * sizeof *ret);
    *ret_count = answer.count;
    return known;
}

static bool first_name_qualify(const struct place *at, const struct derived *derived, char ret[NAMES_BYTES]) {
    return derived->count && name_make(ret, "%s.%.*s", derived->names[0], at->network_len, at->network);
}

/* As in Docker it is the container's name on that network. The name must lead back, so one that yields has another. */
static bool copy_reverse(const struct place *at, const Copy *c, char ret[NAMES_BYTES]) {
    struct derived derived;
    copy_names_derive(at->service, c, !c->yields, &derived);
    return first_name_qualify(at, &derived, ret);
}

bool names_reverse(const struct topology *p, const Attachment *copy, uint32_t address, char ret[NAMES_BYTES]) {
    const struct asker a = asker_of(p, copy);
    struct place at;
    for (int own = 1; own >= 0; own--)
        for (struct walk walk = {0}; place_next(&a, own, &walk, &at);) {
            const Service *s = at.service;
            if (s->address == address && s->n_names)
                return name_make(ret, "%s.%.*s", s->names[!own && s->n_names > 1], at.network_len, at.network);
            for (size_t i = 0; i < s->n_copies; i++)
                if (s->copies[i]->address == address) return copy_reverse(&at, s->copies[i], ret);
        }
    return false;
}

/* ---- /etc/hosts ---- */

struct printing {
    struct asker asker;
    struct map seen; /* the hashes of the names so far. Some resolvers would return every line that has a name. */
    struct buf *out;
    uint32_t address; /* of the line */
    bool begun;
    unsigned copies;
};

static bool is_hash(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    return value == *(const uint64_t *)key;
}

/* Without an address the name is only kept from later lines, so that DNS answers for it. */
static void name_print(struct printing *to, const char *name) {
    uint64_t hash = (hash64_of(name, strlen(name)) >> 1) + 1; /* as a value of the map, which takes no 0 */
    if (!strcmp(name, "localhost") || map_get(&to->seen, hash, is_hash, NULL, &hash)) return;
    map_put(&to->seen, hash, hash);
    if (!to->address) return;
    if (!to->begun) (void)buf_printf(to->out, IPV4_FORMAT, IPV4_PARTS(to->address));
    (void)buf_append_byte(to->out, ' ');
    (void)buf_append_str(to->out, name);
    to->begun = true;
}

static void line_begin(struct printing *to, uint32_t address) {
    if (to->begun) (void)buf_append_byte(to->out, '\n');
    to->begun = false;
    to->address = address;
}

static void service_print(struct printing *to, const struct place *at, bool derived) {
    const Service *s = at->service;
    char name[NAMES_BYTES];
    line_begin(to, s->direct ? 0 : address_for(&to->asker, s));
    for (size_t i = 0; !derived && i < s->n_names; i++)
        name_print(to, s->names[i]);
    if (derived && swarm_name(s, name)) name_print(to, name);
    if (derived && s->n_names && name_make(name, "%s.%.*s", s->names[0], at->network_len, at->network))
        name_print(to, name);
}

static void copy_print(struct printing *to, const struct place *at, const Copy *c) {
    struct derived derived;
    char name[NAMES_BYTES];
    line_begin(to, c->address);
    copy_names_derive(at->service, c, true, &derived);
    /* Every hosts file has a line for every copy, so the names are derived only once where possible. */
    if (c->yields ? copy_reverse(at, c, name) : first_name_qualify(at, &derived, name)) name_print(to, name);
    for (size_t i = 0; i < derived.count; i++)
        name_print(to, derived.names[i]);
    for (size_t i = 0; i < c->n_names; i++)
        name_print(to, c->names[i]);
}

static void copies_print(struct printing *to, const struct place *at) {
    const Service *s = at->service;
    for (int rank = 2; rank >= 0; rank--) /* as in copies_answer */
        for (size_t i = 0; i < s->n_copies && to->copies < NAMES_COPY_LINES; i++) {
            const Copy *c = s->copies[i];
            if (rank != (c->address == to->asker.copy->address ? 2 : !c->yields)) continue;
            if (!copy_is_shown(&to->asker, s, c)) continue;
            copy_print(to, at, c);
            to->copies++;
        }
}

/* Copies come last, because their lines change most often, and the file is changed in place. */
void names_print(const struct topology *p, const Attachment *copy, struct buf *ret) {
    struct printing to = {.asker = asker_of(p, copy), .out = ret};
    struct place at;
    for (size_t i = 0; i < copy->n_links; i++) {
        const char *name = link_name(copy->links[i]);
        line_begin(&to, name ? link_address(&to.asker, copy->links[i]) : 0);
        if (to.address) name_print(&to, name);
    }
    for (unsigned round = 0; round < 4; round++)
        for (struct walk walk = {0}; place_next(&to.asker, round < 2, &walk, &at);)
            service_print(&to, &at, round % 2);
    for (struct walk walk = {0}; place_next(&to.asker, true, &walk, &at);)
        copies_print(&to, &at);
    line_begin(&to, 0);
    map_done(&to.seen);
}

uint64_t names_version(const struct topology *p, const Attachment *copy) {
    uint64_t newest = 0;
    for (size_t i = 0; i < copy->n_networks; i++) {
        const struct held_network *network = topology_network(p, copy->networks[i]);
        uint64_t version = network ? network->names_version : p->names_version;
        if (version > newest) newest = version;
    }
    return newest;
}

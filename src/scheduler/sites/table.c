/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/sites/table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "wire/overlay/netview.h"

#define WILDCARD_LAST_PART 20 /* one twentieth of its lifetime */

/* ---- entries ---- */

static uint64_t hash_of(const char *name) {
    return hash64_of(name, strlen(name));
}

static struct site_entry *entry_of(uint64_t value) {
    return (struct site_entry *)(uintptr_t)value;
}

static bool has_name(const void *ctx, const void *name, uint64_t value) {
    (void)ctx;
    return !strcmp(entry_of(value)->name, name);
}

struct site_entry *site_table_find(const struct site_table *t, const char *name) {
    return entry_of(map_get(&t->index, hash_of(name), has_name, NULL, name));
}

uint64_t site_alarm_subject(const struct site_entry *site) {
    return hash64_of(site->name, strlen(site->name)) | 1;
}

const char *site_role(const struct site_entry *site, const struct state *state) {
    if (site->route_count) return site->routes[0]->role;
    const struct certificate *c = state_certificate(state, site->name);
    return c ? c->role : "";
}

static struct site_entry *entry_list(struct site_table *t, const char *name, uint64_t since_wall_ms) {
    struct site_entry *site = site_table_find(t, name);
    if (!site) {
        site = calloc(1, sizeof *site);
        CHECK(site);
        (void)snprintf(site->name, sizeof site->name, "%s", name);
        site->since_wall_ms = since_wall_ms;
        map_put(&t->index, hash_of(name), (uintptr_t)site);
        t->entries = array_grow(t->entries, t->count, sizeof(struct site_entry *));
        t->entries[t->count++] = site;
    }
    site->is_listed = true;
    return site;
}

/* A site is checked at its shortest path, preferably with a service that is running. */
static bool is_better_check(const PlannedRoute *route, const PlannedRoute *best) {
    if (!route->checked || !best) return route->checked;
    if (route->needs_certificate != best->needs_certificate) return route->needs_certificate;
    return route->serving != best->serving ? route->serving : strlen(route->url) < strlen(best->url);
}

static void route_add(struct site_entry *site, const PlannedRoute *route) {
    size_t i = 0;
    site->needs_certificate |= route->needs_certificate;
    if (route->of_domains && site->route_count) return; /* The name keeps its owner. */
    while (i < site->route_count &&
           (strcmp(site->routes[i]->url, route->url) != 0 || strcmp(site->routes[i]->service, route->service) != 0))
        i++;
    if (i == site->route_count && i < SITE_ROUTES_MAX) site->routes[site->route_count++] = route;
    if (is_better_check(route, site->checked)) site->checked = route;
    if (route->defect && !site->defective) site->defective = route;
    site->needs_update |= route->needs_update;
    site->team = role_team(route->role);
}

static int by_name(const void *a, const void *b) {
    return strcmp((*(struct site_entry *const *)a)->name, (*(struct site_entry *const *)b)->name);
}

static void unlisted_drop(struct site_table *t) {
    size_t kept = 0;
    for (size_t i = 0; i < t->count; i++) {
        struct site_entry *site = t->entries[i];
        if (site->is_listed) {
            t->entries[kept++] = site;
            continue;
        }
        CHECK(map_drop(&t->index, hash_of(site->name), (uintptr_t)site));
        free(site);
    }
    t->count = kept;
}

void site_table_fill(struct site_table *t, const Conclave__SiteWork__Plan *plan, const struct state *state,
                     uint64_t since_wall_ms) {
    const size_t count_before = t->count;
    for (size_t i = 0; i < t->count; i++) {
        struct site_entry *site = t->entries[i];
        site->route_count = 0;
        site->checked = site->defective = site->rejected = NULL;
        site->is_listed = site->needs_certificate = site->needs_update = false;
    }
    for (size_t i = 0; plan && i < plan->n_routes; i++) {
        const PlannedRoute *route = plan->routes[i];
        uint64_t wall_ms = route->deployed_wall_ms > since_wall_ms ? route->deployed_wall_ms : since_wall_ms;
        if (certificate_name_valid(route->name)) route_add(entry_list(t, route->name, wall_ms), route);
    }
    for (const struct certificate *c = NULL; (c = certificate_after(state, c));)
        if (c->source != CERTIFICATE_ACME) (void)entry_list(t, c->name, c->stored_wall_ms);
    if (t->count > count_before) qsort(t->entries, t->count, sizeof(struct site_entry *), by_name);
    unlisted_drop(t);
}

void site_table_done(struct site_table *t) {
    for (size_t i = 0; i < t->count; i++)
        free(t->entries[i]);
    free(t->entries);
    bits_clear(&t->served);
    bits_clear(&t->kept);
    map_done(&t->index);
    *t = (struct site_table){0};
}

/* ---- certificates ---- */

static struct site_entry *wildcard_above(const struct site_table *t, const char *name) {
    char wildcard[CERTIFICATE_NAME_MAX + 2];
    const char *dot = strchr(name, '.');
    if (!dot || name_is_wildcard(name)) return NULL;
    (void)snprintf(wildcard, sizeof wildcard, "*%s", dot);
    return site_table_find(t, wildcard);
}

/* Traefik serves a certificate for all of its names, and prefers it to a wildcard. */
void site_table_foreign_name(const struct site_table *t, const char *names, const char *role,
                             char ret[CERTIFICATE_NAME_MAX + 1]) {
    while (names_next(&names, ret)) {
        const struct site_entry *site = site_table_find(t, ret);
        bool has_owner = site && site->route_count;
        if (name_is_wildcard(ret) || (has_owner ? strcmp(site->routes[0]->role, role) != 0 : !!wildcard_above(t, ret)))
            return;
    }
}

struct choice {
    struct site_table *table;
    const struct state *state;
    struct key_check keys;
    uint64_t now_wall_ms;
    struct map wildcards; /* the number of the best certificate with a name of the form *.DOMAIN, by its hash */
    struct map outgoing;  /* the same for every name of the certificates that is_outgoing accepts */
};

static bool is_usable(const struct choice *choice, const struct certificate *c) {
    return c && c->chain.len && choice->keys.has(choice->keys.ctx, c->key_id);
}

static bool is_later(const struct choice *choice, const struct certificate *c, uint64_t other) {
    return !other || c->expires_wall_ms > state_certificate_numbered(choice->state, other)->expires_wall_ms;
}

static bool lists_name(const void *state, const void *name, uint64_t number) {
    return names_have(state_certificate_numbered(state, number)->names, name);
}

static void name_offer(const struct choice *choice, struct map *best, const char *name, const struct certificate *c) {
    uint64_t known = map_get(best, hash_of(name), lists_name, choice->state, name);
    if (!known) map_put(best, hash_of(name), c->number);
    if (known && is_later(choice, c, known)) map_change(best, hash_of(name), known, c->number);
}

static const struct certificate *name_find(const struct choice *choice, const struct map *best, const char *name) {
    return state_certificate_numbered(choice->state, map_get(best, hash_of(name), lists_name, choice->state, name));
}

static void shared_offer(struct choice *choice, const struct certificate *c) {
    char name[CERTIFICATE_NAME_MAX + 1] = "";
    if (!c->privileged) site_table_foreign_name(choice->table, c->names, c->role, name);
    struct site_entry *own = site_table_find(choice->table, c->name);
    own->is_withheld = *name != '\0';
    if (own->is_withheld) return;
    /* A rule with HostRegexp has no site, so an administrator's certificate is served whether a site uses it or not. */
    if (c->privileged && c->expires_wall_ms > choice->now_wall_ms) (void)bits_add(&choice->table->served, c->number);
    if (!own->route_count) own->certificate = c->number;
    for (const char *names = c->names; names_next(&names, name);) {
        struct site_entry *site = site_table_find(choice->table, name);
        if (name_is_wildcard(name)) name_offer(choice, &choice->wildcards, name, c);
        if (site && site->route_count && is_later(choice, c, site->certificate)) site->certificate = c->number;
    }
}

static const struct certificate *wildcard_find(const struct choice *choice, const struct map *best, const char *name) {
    char wildcard[CERTIFICATE_NAME_MAX + 2];
    const char *dot = strchr(name, '.');
    (void)snprintf(wildcard, sizeof wildcard, "*%s", dot ? dot : ".");
    return name_find(choice, best, wildcard);
}

/* An expired certificate with several names could hide a valid one for any of them. */
static const struct certificate *own_certificate(const struct choice *choice, const char *name) {
    const struct certificate *c = state_certificate(choice->state, name);
    if (!is_usable(choice, c) || c->source != CERTIFICATE_ACME || c->retired) return NULL;
    return c->expires_wall_ms > choice->now_wall_ms || !strchr(c->names, ' ') ? c : NULL;
}

/* A new wildcard gets its chance before the sites below it order their own certificates. */
static bool awaits_wildcard(const struct choice *choice, const char *name) {
    const struct site_entry *above = wildcard_above(choice->table, name);
    const struct certificate *c = above ? state_certificate(choice->state, above->name) : NULL;
    return c && c->source == CERTIFICATE_WILDCARD && !c->chain.len && !c->failures;
}

/* The sites below a wildcard need time to order their own certificates before it expires. */
static bool is_about_to_expire(const struct certificate *c, uint64_t now_wall_ms) {
    return now_wall_ms + (c->expires_wall_ms - c->begins_wall_ms) / WILDCARD_LAST_PART >= c->expires_wall_ms;
}

/* A certificate that was removed, or that the leader cannot decrypt, serves until it is replaced or expires. */
static bool is_outgoing(const struct choice *choice, const struct certificate *c) {
    char foreign[CERTIFICATE_NAME_MAX + 1] = "";
    if (!c || !c->chain.len || (!c->retired && is_usable(choice, c))) return false;
    const bool was_supplied = c->retired || c->source != CERTIFICATE_ACME;
    if (was_supplied && !c->privileged) site_table_foreign_name(choice->table, c->names, c->role, foreign);
    /* A restored record may be older than the renewed certificate that the proxies have. */
    const bool may_be_renewed = !was_supplied && !strchr(c->names, ' ');
    return !*foreign && (may_be_renewed || c->expires_wall_ms > choice->now_wall_ms);
}

static void outgoing_offer(struct choice *choice, const struct certificate *c) {
    char name[CERTIFICATE_NAME_MAX + 1];
    for (const char *names = c->names; names_next(&names, name);)
        name_offer(choice, &choice->outgoing, name, c);
    if (c->privileged && !c->retired) (void)bits_add(&choice->table->kept, c->number); /* as in shared_offer */
}

static void outgoing_choose(const struct choice *choice, struct site_entry *site) {
    const struct certificate *current = state_certificate_numbered(choice->state, site->certificate);
    const struct certificate *c = state_certificate(choice->state, site->name);
    if (!site->needs_certificate || (current && current->expires_wall_ms > choice->now_wall_ms)) return;
    if (!is_outgoing(choice, c)) c = name_find(choice, &choice->outgoing, site->name);
    if (!c) c = wildcard_find(choice, &choice->outgoing, site->name);
    if (!c) return;
    site->certificate = is_usable(choice, c) ? c->number : 0;
    site->kept = site->certificate ? 0 : c->number;
    if (site->kept) (void)bits_add(&choice->table->kept, c->number);
    /* The record has the place of that site's next certificate, so that site is the last to get one. */
    struct site_entry *owner = site_table_find(choice->table, c->name);
    if (owner && owner != site && c->source == CERTIFICATE_ACME && !is_about_to_expire(c, choice->now_wall_ms))
        owner->defers_order = true;
}

static void site_choose(const struct choice *choice, struct site_entry *site) {
    const struct certificate *wildcard = wildcard_find(choice, &choice->wildcards, site->name);
    const struct certificate *own = own_certificate(choice, site->name);
    const bool wildcard_is_valid = wildcard && !is_about_to_expire(wildcard, choice->now_wall_ms);
    const struct certificate *named = state_certificate(choice->state, site->name);
    /* An order would overwrite the user's certificate, which becomes usable again when the key is restored. */
    site->is_locked = named && named->source == CERTIFICATE_SUPPLIED && !is_usable(choice, named);
    site->is_covered = site->certificate || site->is_locked || wildcard_is_valid || awaits_wildcard(choice, site->name);
    if (!site->certificate && (wildcard || own))
        site->certificate = (wildcard_is_valid || !own ? wildcard : own)->number;
    outgoing_choose(choice, site);
    if (site->certificate && site->needs_certificate) (void)bits_add(&choice->table->served, site->certificate);
}

/* Traefik chooses by itself among the certificates that have a name. */
static bool hides_supplied(const struct choice *choice, const struct site_entry *site) {
    const struct certificate *c = state_certificate_numbered(choice->state, site->certificate);
    char name[CERTIFICATE_NAME_MAX + 1];
    if (!c || c->source != CERTIFICATE_ACME || !strchr(c->names, ' ')) return false;
    for (const char *names = c->names; names_next(&names, name);) {
        const struct site_entry *other = site_table_find(choice->table, name);
        const struct certificate *wanted = other ? state_certificate_numbered(choice->state, other->certificate) : NULL;
        if (wanted && wanted->source == CERTIFICATE_SUPPLIED) return true;
    }
    return false;
}

void site_table_choose(struct site_table *t, const struct state *state, struct key_check keys, uint64_t now_wall_ms) {
    struct choice choice = {t, state, keys, now_wall_ms, {0}, {0}};
    bits_clear(&t->served);
    bits_clear(&t->kept);
    for (size_t i = 0; i < t->count; i++) {
        t->entries[i]->certificate = t->entries[i]->kept = 0;
        t->entries[i]->is_covered = t->entries[i]->is_withheld = t->entries[i]->defers_order = false;
    }
    for (const struct certificate *c = NULL; (c = certificate_after(state, c));) {
        if (c->source != CERTIFICATE_ACME && is_usable(&choice, c)) shared_offer(&choice, c);
        if (is_outgoing(&choice, c)) outgoing_offer(&choice, c);
    }
    for (size_t i = 0; i < t->count; i++)
        if (t->entries[i]->route_count) site_choose(&choice, t->entries[i]);
    for (size_t i = 0; i < t->count; i++)
        t->entries[i]->hides_supplied = hides_supplied(&choice, t->entries[i]);
    map_done(&choice.wildcards);
    map_done(&choice.outgoing);
}

bool site_table_depends_on(const struct site_table *t, uint64_t certificate) {
    for (size_t i = 0; i < t->count; i++) {
        const struct site_entry *site = t->entries[i];
        if (site->needs_certificate && (site->certificate == certificate || site->kept == certificate)) return true;
    }
    return false;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/proxy/routing.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/ipv4.h"
#include "scheduler/reader/proxy/addresses.h"
#include "wire/overlay/netview.h"

/* Traefik builds an object anew for each reference to it. A circle or a long cascade would end or stall the proxy. */
#define HEIGHT_MAX   12
#define OBJECTS_MAX  500
#define PLAN_READS   5000 /* of labels; a plan is made on the leader's own thread */
#define PLAN_SITES   16
#define SHORT_WEIGHT 8000 /* of about 300 usual sites */
#define NOT_OWN      "which does not belong to this role; an administrator can allow it with " PROXY_OTHER_ROLES "=true"
#define WEB_NAMES    "web websecure http https"

enum fate { FATE_OPEN, FATE_SERVED, FATE_LOST };

struct object_verdict {
    enum fate fate;
    uint32_t height, size; /* of the tree of what it refers to */
    char *entry_points;    /* see site_entry_points; empty if none remains */
    uint64_t digest;       /* see site_digest */
};

/* ---- what is found once ---- */

static const struct proxy_directory *directory_of(struct routing *r) {
    if (!r->has_directory && (!r->planned || r->planned->user.framework))
        proxy_directory_make(r->state, r->planned ? r->planned->user.framework : 0, r->planned ? PLAN_READS : SIZE_MAX,
                             &r->directory);
    r->has_directory = true;
    return &r->directory;
}

bool routing_is_shared(struct routing *r) {
    const struct service *first = state_service_next(r->state, 0);
    uint32_t own = r->planned ? r->planned->user.framework : first ? first->framework : 0;
    for (const struct service *s = first; !r->has_roles && !r->several_roles && s;
         s = state_service_next(r->state, s->number))
        r->several_roles = s->framework != own;
    r->has_roles = true;
    return r->several_roles;
}

bool routing_has_lost(struct routing *r, const struct site *site, const char *host, size_t len) {
    if (r->planned) return false;
    if (!r->has_owners) host_owners_find(r->state, &r->owners);
    r->has_owners = true;
    return r->owners.any_contested && host_is_lost(&r->owners, ingress_host_key(host, len), site->user.framework);
}

static struct site *site_new(struct routing *r, struct proxy_user user, uint64_t number) {
    struct site *site = malloc(sizeof *site);
    CHECK(site);
    *site = (struct site){.user = user, .number = number};
    proxy_set_read(user.spec, &site->set);
    site->verdicts = calloc(site->set.object_count + 1, sizeof *site->verdicts);
    CHECK(site->verdicts);
    r->sites = array_grow(r->sites, r->site_count, sizeof(struct site *));
    return r->sites[r->site_count++] = site;
}

static bool has_number(const void *sites, const void *number, uint64_t place) {
    return ((struct site *const *)sites)[place - 1]->number == *(const uint64_t *)number;
}

/* Only a plan can get NULL. */
static struct site *site_of(struct routing *r, const struct service *s) {
    if (r->planned && !strcmp(s->name, r->planned->user.name)) return r->planned;
    uint64_t hash = hash64_of(&s->number, sizeof s->number);
    uint64_t place = map_get(&r->by_number, hash, has_number, r->sites, &s->number);
    if (place) return r->sites[place - 1];
    if (r->planned && r->site_count > PLAN_SITES) {
        r->directory.is_incomplete = r->has_directory = true;
        return NULL;
    }
    const struct proxy_user user = {s->name, s->framework, state_version(r->state, s->version)->parsed};
    struct site *site = site_new(r, user, s->number);
    map_put(&r->by_number, hash, r->site_count);
    return site;
}

/* One label may make it read those of all services. */
bool routing_is_short(const struct state *state, const struct service *one) {
    const Conclave__Services__Spec *spec = one ? state_version(state, one->version)->parsed : NULL;
    size_t weight = 0;
    if (spec && !spec_is_proxied(spec)) return true;
    for (const struct service *s = NULL;
         weight <= SHORT_WEIGHT && (s = state_service_next(state, s ? s->number : 0));) {
        const struct version *v = state_version(state, s->version);
        size_t labels = v->parsed->n_labels + v->parsed->n_deploy_labels;
        if (v->parsed->n_networks)
            weight += 4 + v->parsed->n_aliases + (labels ? (v->spec.len + labels * labels) / 32 : 0);
        if (v->policy.sticky) weight += labels * s->slot_count / 4;
    }
    return weight <= SHORT_WEIGHT;
}

void routing_done(struct routing *r) {
    for (size_t i = 0; i < r->site_count; i++) {
        for (size_t k = 0; k < r->sites[i]->set.object_count; k++)
            free(r->sites[i]->verdicts[k].entry_points);
        proxy_set_done(&r->sites[i]->set);
        free(r->sites[i]->verdicts);
        free(r->sites[i]);
    }
    free(r->sites);
    map_done(&r->by_number);
    proxy_directory_done(&r->directory);
    host_owners_done(&r->owners);
    route_table_done(&r->routes);
}

/* ---- references ---- */

struct target {
    enum { TARGET_FOUND, TARGET_OF_PROVIDER, TARGET_MISSING, TARGET_NOT_OWN } kind;
    struct proxy_label wanted;
    struct site *site;
    struct proxy_object *object;
};

/* Takes SERVICE: from the name. What it answers does not tell whether another role has that service. */
static struct site *named_site(struct routing *r, const struct site *from, struct target *t) {
    char name[SERVICE_NAME_MAX + 1];
    const char *colon = memchr(t->wanted.name, ':', t->wanted.name_len);
    size_t len = colon ? (size_t)(colon - t->wanted.name) : sizeof name;
    if (len >= sizeof name) return NULL;
    memcpy(name, t->wanted.name, len);
    name[len] = '\0';
    t->wanted.name += len + 1;
    t->wanted.name_len -= len + 1;
    if (r->planned && !strcmp(name, r->planned->user.name)) return r->planned;
    const struct service *s = state_service_by_name(r->state, name);
    if (s && !s->removed && (s->framework == from->user.framework || from->set.other_roles)) return site_of(r, s);
    if (!from->set.other_roles) t->kind = TARGET_NOT_OWN;
    return NULL;
}

static struct target target_find(struct routing *r, const struct site *from, const struct proxy_setting *setting,
                                 struct proxy_span item) {
    struct target t = {.kind = TARGET_MISSING};
    enum proxy_provider provider = proxy_reference_read(setting, item, &t.wanted);
    if (provider == PROVIDER_OTHER) return (struct target){.kind = TARGET_OF_PROVIDER};
    if (proxy_object_find(&from->set, &t.wanted)) {
        t.site = (struct site *)from;
    } else if (provider == PROVIDER_HTTP) {
        t.site = named_site(r, from, &t);
    } else {
        const struct service *definer = proxy_directory_definer(directory_of(r), &from->user, &t.wanted);
        t.site = definer ? site_of(r, definer) : NULL;
    }
    t.object = t.site ? proxy_object_find(&t.site->set, &t.wanted) : NULL;
    if (t.object) t.kind = TARGET_FOUND;
    return t;
}

static void guess_in(const Conclave__Services__Spec *spec, const struct proxy_label *wanted,
                     struct proxy_guess *guess) {
    struct proxy_label label;
    for (size_t at = 0; proxy_label_next(spec, &at, &label);)
        if (label.kind == wanted->kind && *label.protocol == *wanted->protocol && !proxy_labels_meet(&label, wanted))
            proxy_guess_among(guess, wanted->name, wanted->name_len, label.name, label.name_len);
}

/* The services of one stack are mostly made together, so the nearest name is looked for among the neighbours. */
static struct proxy_guess name_guess(const struct routing *r, const struct site *site,
                                     const struct proxy_label *wanted) {
    enum { AROUND = 16 };
    struct proxy_guess guess = {0};
    uint64_t number = site->number;
    for (const struct service *s; !site->number && (s = state_service_next(r->state, number));)
        number = s->number;
    guess_in(site->user.spec, wanted, &guess);
    for (const struct service *s = state_service_next(r->state, number > AROUND ? number - AROUND : 0);
         s && s->number <= number + AROUND && !guess.word; s = state_service_next(r->state, s->number))
        if (s->framework == site->user.framework && !s->removed)
            guess_in(state_version(r->state, s->version)->parsed, wanted, &guess);
    return guess;
}

/* A plan cannot know what the other services of a new file will define. */
static bool is_premature(const struct routing *r, const struct site *site) {
    return site == r->planned && (!site->number || r->directory.is_incomplete);
}

static void target_refuse(struct routing *r, struct site *site, const struct proxy_setting *setting,
                          struct proxy_span item, const struct target *t) {
    int len = item.len < 70 ? (int)item.len : 70;
    if (t->kind == TARGET_NOT_OWN) {
        proxy_set_note(&site->set, COSTS_TROUBLE, setting->key, "names %.*s, " NOT_OWN, len, item.at);
    } else if (t->object) {
        proxy_set_note(&site->set, COSTS_TROUBLE, setting->key, "refers to %.*s, which has an invalid label in %s", len,
                       item.at, t->site->user.name);
    } else {
        const struct proxy_guess guess =
            proxy_set_may_guess(&site->set) ? name_guess(r, site, &t->wanted) : (struct proxy_guess){0};
        if (guess.word || !is_premature(r, site))
            proxy_set_note(&site->set, COSTS_TROUBLE, setting->key,
                           "refers to %.*s, which no service in this role defines%s%s%.*s%s", len, item.at,
                           r->planned ? " yet" : "", guess.word ? "; did you mean " : "", guess.len,
                           guess.word ? guess.word : "", guess.word ? "?" : "");
    }
}

/* ---- one object ---- */

static enum host_verdict host_judge(struct routing *r, const struct site *site, struct proxy_span host, uint32_t *ret) {
    if (!routing_is_shared(r)) return HOST_OUTSIDE;
    enum host_verdict verdict = proxy_host_judge(r->state, directory_of(r), &site->user, host, ret);
    return verdict == HOST_NOT_OWN && site->set.other_roles ? HOST_OUTSIDE : verdict;
}

static bool address_passes(struct routing *r, struct site *site, const struct proxy_setting *setting,
                           struct proxy_span item) {
    struct proxy_span host;
    uint32_t address;
    CHECK(proxy_address_host(setting->field->type, item, &host));
    if (host_judge(r, site, host, &address) != HOST_NOT_OWN) return true;
    if (!is_premature(r, site) || !proxy_host_is_short(host))
        proxy_set_note(&site->set, COSTS_TROUBLE, setting->key, "points to %.*s, " NOT_OWN,
                       host.len < 70 ? (int)host.len : 70, host.at);
    return false;
}

static bool hosts_pass(struct routing *r, struct site *site, const struct proxy_setting *rule) {
    struct rule_host_walk walk = {.token.at = rule->label.value};
    for (size_t len; (len = rule_host_next(&walk));) {
        if (!routing_has_lost(r, site, walk.name, len)) continue;
        proxy_set_note(&site->set, COSTS_TROUBLE, rule->key,
                       "uses hostname %.70s, which belongs to another role: choose a different name", walk.name);
        return false;
    }
    return true;
}

/* Without TLS a router for TCP or UDP sees no host name, so it takes all that comes to its entry points. */
static bool entry_points_pass(struct routing *r, struct site *site, const struct proxy_object *router) {
    static const struct proxy_field list = {.type = TYPE_TEXT, .is_list = true};
    if (*router->label.protocol == 'h' || router->has_tls || site->set.other_roles || r->planned) return true;
    const struct proxy_directory *directory = directory_of(r);
    const char *names = proxy_object_value(router, "entryPoints");
    bool udp = *router->label.protocol == 'u', taken = !names && directory->shared[udp];
    for (struct proxy_span name = {0}; names && directory->shared[udp] && proxy_item_next(&list, names, &name);) {
        const struct service *first = proxy_directory_entry_point(directory, udp, name);
        taken |= (first && first->framework != site->user.framework) ||
                 (!udp && proxy_word_among(name.at, name.len, WEB_NAMES));
    }
    if (taken)
        proxy_set_note(
            &site->set, COSTS_TROUBLE, router->key,
            "belongs to a router that would capture other roles' traffic: give the router a dedicated entry point");
    return !taken;
}

static struct object_verdict *verdict_of(const struct site *site, const struct proxy_object *object) {
    return &site->verdicts[object - site->set.objects];
}

static enum fate object_judge(struct routing *r, struct site *site, const struct proxy_object *object, unsigned depth);

static enum fate inner_judge(struct routing *r, struct object_verdict *outer, struct site *site,
                             const struct proxy_object *object, unsigned depth) {
    enum fate fate = object_judge(r, site, object, depth + 1);
    const struct object_verdict *inner = verdict_of(site, object);
    if (fate != FATE_SERVED) return fate;
    outer->size += inner->size;
    outer->digest += inner->digest;
    if (inner->height >= outer->height) outer->height = inner->height + 1;
    return outer->size > OBJECTS_MAX || outer->height > HEIGHT_MAX ? FATE_OPEN : FATE_SERVED;
}

static enum fate setting_judge(struct routing *r, struct site *site, const struct proxy_setting *setting,
                               struct object_verdict *verdict, unsigned depth) {
    const uint64_t label[] = {hash64_of(setting->key, strlen(setting->key)),
                              hash64_of(setting->label.value, strlen(setting->label.value))};
    verdict->digest += hash64_of(label, sizeof label);
    if (setting->field->type == TYPE_RULE) return hosts_pass(r, site, setting) ? FATE_SERVED : FATE_LOST;
    for (struct proxy_span item = {0}; proxy_item_next(setting->field, setting->label.value, &item);) {
        if (proxy_is_address(setting->field) && !address_passes(r, site, setting, item)) return FATE_LOST;
        if (!proxy_is_reference(setting->field)) continue;
        const struct target t = target_find(r, site, setting, item);
        if (t.kind == TARGET_OF_PROVIDER) continue;
        enum fate fate = t.object ? inner_judge(r, verdict, t.site, t.object, depth) : FATE_LOST;
        if (fate == FATE_LOST && (!t.object || t.site != site)) target_refuse(r, site, setting, item, &t);
        if (fate != FATE_SERVED) return fate;
    }
    return FATE_SERVED;
}

/* FATE_OPEN: its tree is too high or too large. That is not kept, since the objects on the way may be small. */
static enum fate object_judge(struct routing *r, struct site *site, const struct proxy_object *object, unsigned depth) {
    struct object_verdict verdict = {FATE_SERVED, 1, 1, NULL, 0};
    if (verdict_of(site, object)->fate != FATE_OPEN) return verdict_of(site, object)->fate;
    if (depth > HEIGHT_MAX) return FATE_OPEN;
    if (object->faulty || proxy_set_cost(&site->set) == COSTS_ALL ||
        (object->label.kind == PROXY_ROUTER && !entry_points_pass(r, site, object)))
        verdict.fate = FATE_LOST;
    for (const struct proxy_setting *s = object->settings; s && verdict.fate == FATE_SERVED; s = s->next)
        verdict.fate = setting_judge(r, site, s, &verdict, depth);
    if (object->service && verdict.fate == FATE_SERVED)
        verdict.fate = inner_judge(r, &verdict, site, object->service, depth);
    if (verdict.fate != FATE_OPEN) *verdict_of(site, object) = verdict;
    return verdict.fate;
}

/* ---- one service ---- */

/* The requests of a lost router would go to the service's other routers, and so past its middlewares. */
static const struct site *site_judge(struct routing *r, struct site *site) {
    for (size_t i = 0; !site->judged && i < site->set.object_count; i++) {
        const struct proxy_object *object = &site->set.objects[i];
        if (object_judge(r, site, object, 0) == FATE_OPEN) {
            site->verdicts[i].fate = FATE_LOST;
            proxy_set_note(&site->set, COSTS_TROUBLE, object->key,
                           "has circular references or exceeds the reference limits (max depth %d, max %d objects)",
                           HEIGHT_MAX, OBJECTS_MAX);
        }
        site->guard_lost |= site->verdicts[i].fate == FATE_LOST && object->label.kind == PROXY_ROUTER &&
                            proxy_object_value(object, "middlewares");
    }
    site->judged = true;
    return site;
}

/* Returns the other stack that owns the route, or NULL. An owner whose labels cost it all routes displaces nobody. */
static const char *route_lost_to(struct routing *r, const struct site *site, uint64_t key) {
    if (!r->has_routes) route_table_fill(&r->routes, r->state, ROUTES_ALL);
    r->has_routes = true;
    const struct route_contest c = route_contest_of(&r->routes, key, site->user.framework, site->user.spec->stack);
    const struct route_holder *rival = route_winning_rival(&c);
    if (!rival) return NULL;
    struct site *owner = site_of(r, rival->service);
    if (!owner || !site_has_routes(site_judge(r, owner))) return NULL;
    return rival->stack;
}

static void router_rank(struct routing *r, struct site *site, const struct spec_route *first,
                        const struct spec_route *end) {
    const struct proxy_object *router = proxy_object_find(&site->set, &first->router);
    bool lost = false;
    if (!router) return;
    char *kept = calloc((size_t)(end[-1].entry_point - first->entry_point) + end[-1].entry_point_len + 1, 1),
         *at = kept;
    CHECK(kept);
    for (const struct spec_route *route = first; route < end; route++) {
        if (route_lost_to(r, site, route->key)) {
            lost = true;
            continue;
        }
        if (at != kept) *at++ = ',';
        at = mempcpy(at, route->entry_point, route->entry_point_len);
    }
    if (lost)
        verdict_of(site, router)->entry_points = kept;
    else
        free(kept);
}

/* Traefik would choose arbitrarily among equal routers, so only the owner's is served. */
static void site_rank(struct routing *r, struct site *site, const struct ingress *ingress) {
    struct spec_route routes[SPEC_ROUTES_MAX];
    site->ranked = true;
    for (uint32_t i = 0; i < ingress->route_count && !site->yields_to; i++)
        site->yields_to = route_lost_to(r, site, ingress->routes[i]);
    uint32_t count = site->yields_to ? spec_routes_read(site->user.spec, routes) : 0;
    for (uint32_t first = 0, end = 0; first < count; first = end) {
        while (end < count && routes[end].router.name == routes[first].router.name)
            end++;
        router_rank(r, site, routes + first, routes + end);
    }
}

const struct site *routing_site(struct routing *r, const struct service *service) {
    struct site *site = site_of(r, service);
    (void)site_judge(r, site);
    if (!site->ranked) site_rank(r, site, &state_version(r->state, service->version)->ingress);
    return site;
}

const struct site *routing_plan(struct routing *r, const char *name, const char *role,
                                const Conclave__Services__Spec *spec) {
    const struct service *known = state_service_by_name(r->state, name);
    const struct proxy_user user = {name, state_services_framework(r->state, role), spec};
    r->planned = site_new(r, user, known ? known->number : 0);
    return site_judge(r, r->planned);
}

bool site_has_routes(const struct site *site) {
    return !site->guard_lost && proxy_set_cost(&site->set) < COSTS_ROUTES;
}

void site_urls_add(const struct site *site, struct proxy_urls *urls) {
    for (size_t i = 0; i < site->set.object_count; i++)
        if (site_serves(site, &site->set.objects[i])) proxy_urls_add(urls, &site->set.objects[i]);
}

const char *site_entry_points(const struct site *site, const struct proxy_object *router) {
    return verdict_of(site, router)->entry_points;
}

bool site_serves(const struct site *site, const struct proxy_object *object) {
    const char *entry_points = site_entry_points(site, object);
    if (entry_points && !*entry_points) return false;
    return verdict_of(site, object)->fate == FATE_SERVED &&
           (object->label.kind != PROXY_ROUTER || site_has_routes(site));
}

uint64_t site_digest(const struct site *site, const struct proxy_object *object) {
    return verdict_of(site, object)->digest;
}

/* ---- what Traefik gets ---- */

/* At an entry point with settings of its own, Traefik calls a router ENTRYPOINT-NAME. So the service web-shop could
 * replace a router of another role's service `shop`. No label has a dot in a name. */
static bool may_collide(const struct routing *r, const struct site *site) {
    for (const char *dash = site->user.name; (dash = strchr(dash, '-'));) {
        const struct service *other = state_service_by_name(r->state, ++dash);
        if (other && other->framework != site->user.framework) return true;
    }
    return false;
}

void routing_name_print(struct routing *r, const struct site *site, const struct proxy_object *object,
                        struct buf *ret) {
    (void)buf_printf(ret, "%s:%.*s", site->user.name, (int)object->label.name_len, object->label.name);
    if (object->label.kind == PROXY_ROUTER && may_collide(r, site)) (void)buf_printf(ret, ".%" PRIu64, site->number);
}

static void address_print(struct routing *r, const struct site *site, enum proxy_type type, struct proxy_span item,
                          struct buf *ret) {
    struct proxy_span host;
    uint32_t address;
    CHECK(proxy_address_host(type, item, &host));
    if (host_judge(r, site, host, &address) != HOST_OWN) {
        (void)buf_append(ret, item.at, item.len);
        return;
    }
    size_t before = (size_t)(host.at - item.at);
    (void)buf_printf(ret, "%.*s" IPV4_FORMAT "%.*s", (int)before, item.at, IPV4_PARTS(address),
                     (int)(item.len - before - host.len), host.at + host.len);
}

void routing_value_print(struct routing *r, const struct site *site, const struct proxy_setting *setting,
                         struct buf *ret) {
    size_t count = 0;
    for (struct proxy_span item = {0}; proxy_item_next(setting->field, setting->label.value, &item);) {
        if (count++) (void)buf_append_byte(ret, ',');
        if (proxy_is_address(setting->field)) {
            address_print(r, site, setting->field->type, item, ret);
            continue;
        }
        const struct target t = target_find(r, site, setting, item);
        if (t.object)
            routing_name_print(r, t.site, t.object, ret);
        else
            (void)buf_append(ret, item.at, item.len);
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "services/proxy/label_set.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "wire/utf8.h"

#define NAME_MAX_BYTES 120
#define KEY_MAX_BYTES  400
#define ROOT_SETTINGS  "entryPoints tls observability"
#define OWN_SERVICE    "default"
#define PROTOCOLS      "http tcp udp"
#define KINDS          "routers services middlewares"

typedef Conclave__Services__Pair Pair;

/* ---- notes ---- */

void proxy_set_note(struct proxy_set *set, enum proxy_cost cost, const char *key, const char *fmt, ...) {
    unsigned at = set->note_count;
    while (at && set->notes[at - 1].cost < cost)
        at--;
    if (at == PROXY_NOTES_MAX) return;
    if (!set->notes) set->notes = malloc(PROXY_NOTES_MAX * sizeof *set->notes);
    CHECK(set->notes);
    set->note_count += set->note_count < PROXY_NOTES_MAX;
    struct proxy_note *note = &set->notes[at];
    memmove(note + 1, note, (set->note_count - 1 - at) * sizeof *note);
    note->cost = cost;
    int len = snprintf(note->text, sizeof note->text, "the label %.130s ", key);
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(note->text + len, sizeof note->text - (size_t)len, fmt, ap);
    va_end(ap);
    for (char *c = note->text; *c; c++)
        if ((uint8_t)*c < ' ') *c = ' ';
    (void)utf8_repair(note->text);
}

enum proxy_cost proxy_set_cost(const struct proxy_set *set) {
    return set->note_count ? set->notes->cost : COSTS_NOTHING;
}

bool proxy_set_may_guess(struct proxy_set *set) {
    return set->guesses++ < PROXY_NOTES_MAX;
}

/* ---- looking things up ---- */

static bool text_same(const char *a, const char *b) {
    return ascii_same(a, b, strlen(b) + 1);
}

bool proxy_labels_meet(const struct proxy_label *a, const struct proxy_label *b) {
    CHECK(a->protocol && b->protocol);
    return a->name_len == b->name_len && a->kind == b->kind && *a->protocol == *b->protocol &&
           ascii_same(a->name, b->name, a->name_len);
}

struct proxy_object *proxy_object_find(const struct proxy_set *set, const struct proxy_label *wanted) {
    for (size_t i = 0; i < set->object_count; i++)
        if (proxy_labels_meet(&set->objects[i].label, wanted)) return &set->objects[i];
    return NULL;
}

const char *proxy_object_value(const struct proxy_object *object, const char *setting) {
    for (const struct proxy_setting *s = object->settings; s; s = s->next)
        if (text_same(s->label.setting, setting)) return s->label.value;
    return NULL;
}

bool proxy_setting_begins(const struct proxy_setting *setting, const char *start) {
    return ascii_same(setting->label.setting, start, strlen(start));
}

bool proxy_object_balances(const struct proxy_object *object) {
    for (const struct proxy_setting *s = object->settings; s; s = s->next)
        if (!proxy_setting_begins(s, "loadBalancer.") && !proxy_setting_begins(s, "middlewares")) return false;
    return object->label.kind == PROXY_SERVICE;
}

bool proxy_is_reference(const struct proxy_field *field) {
    return field->type == TYPE_SERVICE || field->type == TYPE_MIDDLEWARE || field->type == TYPE_ROUTER;
}

bool proxy_is_address(const struct proxy_field *field) {
    return field->type == TYPE_URL || field->type == TYPE_ADDRESS;
}

bool proxy_host_is_short(struct proxy_span host) {
    return !memchr(host.at, '.', host.len) && *host.at != '[' && !proxy_word_among(host.at, host.len, "localhost");
}

enum proxy_provider proxy_reference_read(const struct proxy_setting *setting, struct proxy_span item,
                                         struct proxy_label *ret) {
    enum proxy_type type = setting->field->type;
    while (item.len && *item.at == ' ')
        item = (struct proxy_span){item.at + 1, item.len - 1};
    while (item.len && item.at[item.len - 1] == ' ')
        item.len--;
    const char *at = memchr(item.at, '@', item.len);
    size_t len = at ? (size_t)(at - item.at) : item.len;
    *ret = (struct proxy_label){.protocol = setting->label.protocol, .name = item.at, .name_len = len};
    ret->kind = type == TYPE_SERVICE ? PROXY_SERVICE : type == TYPE_ROUTER ? PROXY_ROUTER : PROXY_MIDDLEWARE;
    if (!at) return memchr(item.at, ':', len) ? PROVIDER_HTTP : PROVIDER_OWN;
    if (proxy_word_among(at + 1, item.len - len - 1, "docker swarm")) return PROVIDER_OWN;
    /* Traefik drops more kinds of space behind a name than we do. */
    return ascii_same(at + 1, "http", strlen("http")) ? PROVIDER_HTTP : PROVIDER_OTHER;
}

/* ---- labels that belong to no object ---- */

struct word {
    const char *at;
    size_t len;
    struct proxy_guess guess;
    bool known;
};

static struct word word_take(const char **rest, const char *among) {
    struct word w = {.at = *rest, .len = strcspn(*rest, ".")};
    proxy_guess_among(&w.guess, w.at, w.len, among, strlen(among));
    w.known = w.guess.word && w.guess.distance == 0;
    *rest += w.len + (w.at[w.len] == '.');
    return w;
}

static void word_refuse(struct proxy_set *set, enum proxy_cost cost, const char *key, struct word w, const char *hint) {
    int len = w.len < 40 ? (int)w.len : 40;
    if (w.guess.word)
        proxy_set_note(set, cost, key, "contains '%.*s', which Traefik does not recognize; did you mean %.*s?", len,
                       w.at, w.guess.len, w.guess.word);
    else
        proxy_set_note(set, cost, key, "contains '%.*s', which Traefik does not recognize; %s", len, w.at, hint);
}

static bool names_a_kind(const char *rest) {
    while (*rest)
        if (word_take(&rest, KINDS).known) return true;
    return false;
}

static void protocol_label_refuse(struct proxy_set *set, const char *key, const char *rest) {
    const struct word kind = word_take(&rest, KINDS " serversTransports");
    if (!kind.known)
        word_refuse(set, COSTS_ALL, key, kind, "expected routers, services or middlewares");
    else if (kind.len == strlen("serversTransports"))
        proxy_set_note(set, COSTS_NOTHING, key, "is ignored: define a transport with Traefik's file provider");
    else
        proxy_set_note(set, COSTS_ALL, key, "requires .NAME.SETTING after '%.*s', and NAME cannot contain @ or [",
                       (int)kind.len, kind.at);
}

/* People have labels such as traefik.tags for the constraints of Traefik's providers, so those cost nothing. */
static void other_label_read(struct proxy_set *set, const Pair *pair) {
    const char *rest = pair->key;
    if ((*rest | 0x20) != 't' && !strstr(rest, ".http.") && !strstr(rest, ".tcp.")) return;
    const struct word first = word_take(&rest, "traefik");
    if (!first.guess.word) return;
    const char *second_at = rest;
    const struct word second = word_take(&rest, PROTOCOLS " enable docker swarm tls conclave");
    if (!first.known) {
        if (names_a_kind(rest)) word_refuse(set, COSTS_ALL, pair->key, first, "");
    } else if (text_same(pair->key, PROXY_OTHER_ROLES) || text_same(second_at, "enable")) {
        if (proxy_bool(pair->value) < 0) proxy_set_note(set, COSTS_ROUTES, pair->key, "must be true or false");
        set->other_roles |= text_same(pair->key, PROXY_OTHER_ROLES) && proxy_bool(pair->value) == 1;
    } else if (second.known && proxy_word_among(second.at, second.len, PROTOCOLS)) {
        protocol_label_refuse(set, pair->key, rest);
    } else if (names_a_kind(second_at)) {
        word_refuse(set, COSTS_ALL, pair->key, second, "http, tcp or udp must come first");
    } else if (!second.known && second.guess.word) {
        const bool is_false = proxy_bool(pair->value) == 0;
        set->is_meant_off |= is_false;
        word_refuse(set, is_false ? COSTS_ROUTES : COSTS_TROUBLE, pair->key, second, "");
    } else if (proxy_word_among(second.at, second.len, "conclave")) {
        proxy_set_note(set, COSTS_TROUBLE, pair->key, "is unknown; did you mean " PROXY_OTHER_ROLES "?");
    } else if (proxy_word_among(second.at, second.len, "docker swarm")) {
        const struct word third = word_take(&rest, "network lbswarm allownonrunning");
        if (!third.known) word_refuse(set, COSTS_TROUBLE, pair->key, third, "remove it");
    } else {
        proxy_set_note(set, COSTS_NOTHING, pair->key,
                       "is ignored: only routers, services and middlewares are sent to Traefik");
    }
}

/* ---- labels of objects ---- */

static bool key_passes(const char *key, const struct proxy_label *label) {
    for (const char *c = key; *c; c++)
        if ((uint8_t)*c < ' ' || (uint8_t)*c >= 0xf0) return false; /* An emoji in a key would be escaped. */
    return label->name_len <= NAME_MAX_BYTES && strlen(key) <= KEY_MAX_BYTES && proxy_text_passes(key);
}

static const struct proxy_field *label_check(const Pair *pair, const struct proxy_label *label, char *why) {
    if (!key_passes(pair->key, label) || !proxy_text_passes(pair->value)) {
        (void)snprintf(why, PROXY_WHY_BYTES, "is too long or contains a character that Traefik cannot parse");
        return NULL;
    }
    const struct proxy_field *field = proxy_field_find(label, why);
    return field && proxy_value_valid(field, pair->value, why) ? field : NULL;
}

/* Of two labels for one setting, the first holds. */
static void object_label_read(struct proxy_set *set, const Pair *pair, const struct proxy_label *label) {
    char why[PROXY_WHY_BYTES];
    struct proxy_object *object = proxy_object_find(set, label);
    if (!object)
        *(object = &set->objects[set->object_count++]) = (struct proxy_object){.key = pair->key, .label = *label};
    const struct proxy_field *field = label_check(pair, label, why);
    if (!field) {
        object->faulty = true;
        proxy_set_note(set, COSTS_ROUTES, pair->key, "%s", why);
        return;
    }
    if (field->type == TYPE_IGNORED)
        proxy_set_note(set, COSTS_NOTHING, pair->key, "is ignored: set server.port instead");
    bool is_empty = (field->is_list || proxy_is_reference(field)) && !pair->value[strspn(pair->value, ", \t\r\n")];
    if (field->type == TYPE_IGNORED || is_empty || proxy_object_value(object, label->setting)) return;
    struct proxy_setting **end = &object->settings;
    while (*end)
        end = &(*end)->next;
    *end = &set->settings[set->setting_count++];
    **end = (struct proxy_setting){pair->key, *label, field, NULL};
}

/* ---- whole objects ---- */

static bool is_off(const struct proxy_setting *s) {
    return s->field->type == TYPE_OPTIONAL && text_same(s->label.value, "false");
}

/* Traefik may have been started with v2 as its default syntax, so a rule that is valid only in that one is served. */
static bool rule_check(struct proxy_set *set, struct proxy_object *router, const struct proxy_setting *rule) {
    char why[PROXY_WHY_BYTES], other[PROXY_WHY_BYTES];
    const char *syntax = proxy_object_value(router, "ruleSyntax");
    bool tcp = *router->label.protocol == 't';
    router->v2 = syntax && !strcmp(syntax, "v2");
    if (!proxy_rule_parse(rule->label.value, tcp, router->v2, &router->rule, why)) {
        router->v2 = !syntax && proxy_rule_parse(rule->label.value, tcp, true, &router->rule, other);
        proxy_set_note(set, COSTS_TROUBLE, rule->key, "%s%s", router->v2 ? "needs ruleSyntax=v2, because it " : "",
                       why);
        if (!router->v2) return false;
    }
    if (!tcp || router->has_tls || !router->rule.has_hosts) return true;
    proxy_set_note(set, COSTS_TROUBLE, rule->key, "matches a hostname, which requires TLS: set tls=true on the router");
    return false;
}

/* Traefik rejects a router with a parent if it has a setting that only the root of the tree may have. */
static bool child_check(struct proxy_set *set, const struct proxy_object *router) {
    if (!proxy_object_value(router, "parentRefs")) return true;
    for (const struct proxy_setting *s = router->settings; s; s = s->next) {
        if (is_off(s) || !proxy_word_among(s->label.setting, strcspn(s->label.setting, "."), ROOT_SETTINGS)) continue;
        proxy_set_note(set, COSTS_TROUBLE, s->key, "is not allowed on a router with parentRefs: set it on the parent");
        return false;
    }
    return true;
}

/* A router without a rule may be the mistyped name of another one. */
static bool router_check(struct proxy_set *set, struct proxy_object *router) {
    const struct proxy_setting *rule = NULL;
    struct proxy_guess guess = {0};
    for (const struct proxy_setting *s = router->settings; s; s = s->next) {
        if (s->field->type == TYPE_RULE) rule = s;
        router->has_tls |= proxy_setting_begins(s, "tls") && !is_off(s);
    }
    CHECK(router->label.protocol);
    router->rule.wide = true;
    if (*router->label.protocol == 'u') return true;
    if (rule) return rule_check(set, router, rule) && child_check(set, router);
    bool guesses = proxy_set_may_guess(set);
    for (const struct proxy_object *o = set->objects; guesses && o < set->objects + set->object_count; o++)
        if (o != router && o->label.kind == PROXY_ROUTER)
            proxy_guess_among(&guess, router->label.name, router->label.name_len, o->label.name, o->label.name_len);
    proxy_set_note(set, guess.word || !guesses ? COSTS_ROUTES : COSTS_TROUBLE, router->key,
                   "belongs to a router that has no rule%s%.*s%s", guess.word ? "; did you mean the router " : "",
                   guess.len, guess.word ? guess.word : "", guess.word ? "?" : "");
    return false;
}

/* A middleware or a service is of exactly one sort, such as basicAuth. */
static bool sort_check(struct proxy_set *set, const struct proxy_object *object) {
    const char *sort = NULL;
    for (const struct proxy_setting *s = object->settings; s; s = s->next) {
        size_t len = strcspn(s->label.setting, ".");
        if (proxy_setting_begins(s, "middlewares") || (is_off(s) && !s->label.setting[len])) continue;
        if (!sort) sort = s->label.setting;
        if (strcspn(sort, ".") == len && ascii_same(sort, s->label.setting, len)) continue;
        proxy_set_note(set, COSTS_TROUBLE, s->key,
                       "needs a different middleware name, because this name already has type %.*s",
                       (int)strcspn(sort, "."), sort);
        return false;
    }
    if (sort || object->label.kind == PROXY_SERVICE) return true;
    proxy_set_note(set, COSTS_TROUBLE, object->key, "leaves the middleware unconfigured: specify a value");
    return false;
}

/* A router that names no service gets the first that the labels define, or else one for the first port. */
static void router_complete(struct proxy_set *set, struct proxy_object *router) {
    struct proxy_object *o = set->objects, *end = o + set->object_count;
    if (router->label.kind != PROXY_ROUTER || proxy_object_value(router, "service")) return;
    while (o < end && (o->label.kind != PROXY_SERVICE || *o->label.protocol != *router->label.protocol))
        o++;
    if (o == end)
        set->objects[set->object_count++] = (struct proxy_object){
            .key = router->key,
            .label = {router->label.protocol, PROXY_SERVICE, OWN_SERVICE, strlen(OWN_SERVICE), "", ""}};
    router->service = o;
}

static bool is_disabled(const Conclave__Services__Spec *spec) {
    const Pair *pair;
    for (size_t i = 0; (pair = proxy_pair_at(spec, i)); i++)
        if (text_same(pair->key, "traefik.enable")) return !proxy_bool(pair->value) || text_same(pair->value, "false");
    return false;
}

void proxy_set_read(const Conclave__Services__Spec *spec, struct proxy_set *ret) {
    struct proxy_label label;
    const Pair *pair;
    size_t count = 0;
    *ret = (struct proxy_set){0};
    if (!spec->n_networks || is_disabled(spec)) return;
    for (size_t at = 0; proxy_label_next(spec, &at, &label);)
        count++;
    ret->objects = calloc(count + 3, sizeof *ret->objects); /* Each protocol may get a service. */
    ret->settings = calloc(count + 1, sizeof *ret->settings);
    CHECK(ret->objects && ret->settings);
    for (size_t i = 0; (pair = proxy_pair_at(spec, i)); i++)
        if (proxy_label_read(pair, &label))
            object_label_read(ret, pair, &label);
        else
            other_label_read(ret, pair);
    for (struct proxy_object *o = ret->objects; o < ret->objects + ret->object_count; o++)
        if (!o->faulty) o->faulty = !(o->label.kind == PROXY_ROUTER ? router_check(ret, o) : sort_check(ret, o));
    for (size_t i = 0; i < ret->object_count; i++)
        router_complete(ret, &ret->objects[i]);
}

void proxy_set_done(struct proxy_set *set) {
    free(set->objects);
    free(set->settings);
    free(set->notes);
    *set = (struct proxy_set){0};
}

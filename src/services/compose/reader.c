/* SPDX-License-Identifier: Apache-2.0 */
#include "services/compose/reader.h"

#include <stdio.h>
#include <stdlib.h>
#include <strings.h>

#include "base/check.h"
#include "base/hash.h"
#include "base/nearest.h"
#include "services/body/keys.h"
#include "services/body/numbers.h"
#include "wire/docker_parameters.h"

#define CAUSES_MAX 32 /* of one note */
#define SPENT_MAX  (32u << 20)

/* ---- memory ---- */

void *stack_alloc(struct stack_reader *r, size_t size) {
    void *ret = arena_alloc(r->arena, size);
    CHECK(ret);
    return memset(ret, 0, size);
}

static char *text_make(struct stack_reader *r, const char *fmt, va_list ap) {
    char *text = NULL;
    int len = vasprintf(&text, fmt, ap);
    CHECK(len >= 0);
    char *ret = memcpy(stack_alloc(r, (size_t)len + 1), text, (size_t)len);
    free(text);
    return ret;
}

char *stack_format(struct stack_reader *r, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    char *text = text_make(r, fmt, ap);
    va_end(ap);
    return text;
}

/* The capacity of a list is the next power of two. */
void *stack_grow(struct stack_reader *r, void *list, size_t count) {
    if (count & (count - 1)) return list;
    void *grown = stack_alloc(r, (count ? 2 * count : 1) * sizeof(void *));
    return count ? memcpy(grown, list, count * sizeof(void *)) : grown;
}

bool stack_spend(struct stack_reader *r, const struct tree_item *item, size_t bytes) {
    if (r->plain) return true;
    if (r->spent > SPENT_MAX) return false;
    r->spent += bytes;
    if (r->spent > SPENT_MAX)
        stack_mistake(r, item, "the stack is too large after expanding aliases, variables and files");
    return r->spent <= SPENT_MAX;
}

/* ---- messages ---- */

/* A note is printed once for all services and ports that it applies to, but each of them is a separate cause. Other
 * values are left out of the hash, because they may be secret. */
static void cause_add(struct stack_reader *r, struct stack_remark *note, const struct tree_item *item) {
    const char *service = r->definition && r->definition->key ? r->definition->key : "";
    uint64_t hash = 31 * hash64_of(note->text, strlen(note->text)) + hash64_of(service, strlen(service));
    if (item && item->value && !strcmp(r->path, RESOURCES_PORTS_KEY)) {
        const struct tree_item *published = tree_find(item->value, "published");
        const struct tree *port = published ? published->value : item->value;
        if (port->kind == TREE_TEXT) hash = 31 * hash + hash64_of(port->text, strlen(port->text));
    }
    unsigned count = 0;
    for (const struct stack_cause *known = note->causes; known; known = known->next)
        if (known->hash == hash || ++count == CAUSES_MAX) return;
    struct stack_cause *cause = stack_alloc(r, sizeof *cause);
    *cause = (struct stack_cause){note->causes, hash};
    note->causes = cause;
}

/* Keeps the remarks of a file together, and in the order of their lines. */
static struct stack_remark *remark_add(struct stack_reader *r, struct stack_remarks *to, const struct tree_item *item,
                                       char *text) {
    struct stack_remark made = {.file = item && item->origin ? item->origin->file : "", .line = item ? item->line : 0};
    struct stack_remark **place = NULL, **at = &to->first;
    bool in_file = false;
    made.text = *r->path ? stack_format(r, "%s: %s", r->path, text) : text;
    for (; *at; at = &(*at)->next) {
        bool same_file = !strcmp((*at)->file, made.file);
        if (!strcmp((*at)->text, made.text) && (to == &r->stack->notes || (same_file && (*at)->line == made.line))) {
            cause_add(r, *at, item);
            return *at;
        }
        if (!place && (same_file ? (*at)->line > made.line : in_file)) place = at;
        in_file |= same_file;
    }
    if (!place) place = at;
    cause_add(r, &made, item);
    made.next = *place;
    *place = memcpy(stack_alloc(r, sizeof made), &made, sizeof made);
    to->count++;
    return *place;
}

void stack_mistake(struct stack_reader *r, const struct tree_item *item, const char *fmt, ...) {
    va_list ap;
    r->faults++;
    va_start(ap, fmt);
    if (r->plain)
        (void)err_set(&r->stack->err, ERR_PARSE, "%s", text_make(r, fmt, ap));
    else if (r->stack->mistakes.count < STACK_REMARKS_MAX)
        remark_add(r, &r->stack->mistakes, item, text_make(r, fmt, ap));
    va_end(ap);
}

void stack_note(struct stack_reader *r, const struct tree_item *item, const char *fmt, ...) {
    va_list ap;
    if (r->stack->notes.count == STACK_REMARKS_MAX) return;
    va_start(ap, fmt);
    remark_add(r, &r->stack->notes, item, text_make(r, fmt, ap));
    va_end(ap);
}

void stack_note_scoped(struct stack_reader *r, const struct tree_item *item, enum stack_note_scope scope,
                       const char *text) {
    if (r->stack->notes.count == STACK_REMARKS_MAX) return;
    remark_add(r, &r->stack->notes, item, stack_format(r, "%s", text))->scope = scope;
}

size_t stack_enter(struct stack_reader *r, const char *key) {
    size_t len = strlen(r->path);
    (void)snprintf(r->path + len, sizeof r->path - len, "%s%.60s", len ? "." : "", key);
    return len;
}

void stack_leave(struct stack_reader *r, size_t entered) {
    r->path[entered] = '\0';
}

/* ---- values ---- */

bool stack_is_among(const char *word, const char *list) {
    size_t len = strlen(word);
    for (const char *at = list; at && at[1]; at = strchr(at + 1, '|'))
        if (strcspn(at + 1, "|") == len && !strncasecmp(at + 1, word, len)) return true;
    return false;
}

const struct tree_item *stack_find(const struct tree_item *item, const char *key) {
    const struct tree_item *found = item ? tree_find(item->value, key) : NULL;
    return found && found->value->kind != TREE_NULL ? found : NULL;
}

const char *stack_text(struct stack_reader *r, const struct tree_item *item) {
    if (item->value->kind == TREE_TEXT) return item->value->text;
    stack_mistake(r, item, "expected a single value; enclose strings in quotes");
    return NULL;
}

bool stack_switch(struct stack_reader *r, const struct tree_item *item, bool *ret) {
    const char *text = stack_text(r, item);
    *ret = text && stack_is_among(text, "|true|yes|y|on|");
    if (*ret || (text && stack_is_among(text, "|false|no|n|off|"))) return true;
    if (text) stack_mistake(r, item, "invalid value '%.40s'; must be true or false", text);
    return false;
}

bool stack_number(struct stack_reader *r, const struct tree_item *item, uint32_t max, uint32_t *ret) {
    const char *text = stack_text(r, item);
    uint64_t number = 0;
    bool valid = text && compose_whole_read(text, max, &number);
    if (text && !valid) stack_mistake(r, item, "'%.40s' is not a whole number from 0 to %u", text, max);
    *ret = (uint32_t)number;
    return valid;
}

const struct tree_item *stack_list(struct stack_reader *r, const struct tree_item *item) {
    if (item->value->kind == TREE_MAP) stack_mistake(r, item, "expected a list, such as [a, b]");
    if (item->value->kind != TREE_TEXT) return item->value->kind == TREE_LIST ? item->value->first : NULL;
    struct tree_item *one = stack_alloc(r, sizeof *one);
    *one = (struct tree_item){.line = item->line, .value = item->value, .origin = item->origin};
    return one;
}

bool stack_set(struct stack_reader *r, const struct tree_item *item, const char *path, const char *value) {
    struct err err;
    if (!stack_spend(r, item, strlen(value))) return false;
    if (compose_set(r->service, path, &value, 1, r->arena, &err) == 0) return true;
    stack_mistake(r, item, "%s", err.text);
    return false;
}

void stack_same_read(struct stack_reader *r, const struct tree_item *item) {
    const char *text = stack_text(r, item);
    if (text && (*text || !strcmp(r->path, "image"))) (void)stack_set(r, item, r->path, text);
}

void stack_same_switch_read(struct stack_reader *r, const struct tree_item *item) {
    bool on;
    if (stack_switch(r, item, &on) && on) (void)stack_set(r, item, r->path, "true");
}

static void same_list_read(struct stack_reader *r, const struct tree_item *item) {
    const char **values = stack_alloc(r, (item->value->count + 1) * sizeof *values);
    size_t count = 0;
    struct err err;
    for (const struct tree_item *entry = stack_list(r, item); entry; entry = entry->next) {
        const char *text = stack_text(r, entry);
        if (!text || !stack_spend(r, entry, strlen(text))) return;
        values[count++] = text;
    }
    if (compose_set(r->service, r->path, values, count, r->arena, &err)) stack_mistake(r, item, "%s", err.text);
}

bool stack_has_image(const struct stack_reader *r) {
    return tree_find(r->definition->value, "image") || tree_find(r->definition->value, "build");
}

void stack_option(struct stack_reader *r, const struct tree_item *item, const char *option, const char *value) {
    struct container_request alone;
    CHECK(container_request_read(NULL, &alone, NULL) == 0);
    const char *fault = stack_has_image(r) ? docker_parameter_read(&alone, option, value) : "requires an image";
    if (!fault && !compose_option_add(r->spec, option, value, r->arena))
        fault = "exceeds the maximum number of container options";
    if (fault) stack_mistake(r, item, "'%.80s' %s", value, fault);
}

/* ---- keys ---- */

#define STEM_BYTES 8 /* Extensions that begin alike are taken for each other, as x-replicas for x-replicated. */

/* Returns where an extension belongs that is easily put in another place, or NULL. */
static const char *place_of(const char *key) {
    if (stack_is_among(key, "|x-replicated|x-size|x-keep|x-per-copy|")) return "a top-level volume definition";
    if (stack_is_among(key, "|x-backup|")) return "the top level of the file, or a top-level volume definition";
    if (stack_is_among(key, "|x-failover|")) return "the top level of the file";
    return stack_is_among(key, "|x-exclusive|x-exclusive-lease|x-run-write|") ? "the service itself" : NULL;
}

static bool has_row(const struct stack_key *key, const char *name) {
    while (key->name && strcmp(key->name, name) != 0)
        key++;
    return key->name != NULL;
}

static bool is_inherited(const struct compose_key *key, const struct stack_key *keys) {
    return !strncmp(key->name, "x-", 2) && key->kind != KEY_REFUSED && !key->derived && !key->keys &&
           !has_row(keys, key->name);
}

static void inherited_read(struct stack_reader *r, const struct compose_key *key, const struct tree_item *item) {
    size_t entered = stack_enter(r, key->name);
    if (key->kind == KEY_SWITCH)
        stack_same_switch_read(r, item);
    else if (key->kind == KEY_LIST || key->kind == KEY_WORDS || key->kind == KEY_OPTIONS)
        same_list_read(r, item);
    else
        stack_same_read(r, item);
    stack_leave(r, entered);
}

struct suggestion {
    const char *name;
    unsigned distance;
};

static void suggestion_improve(struct suggestion *best, const char *written, const char *name) {
    unsigned distance = nearest_distance(written, strlen(written), name, strlen(name));
    if (!strncmp(name, "x-", 2) && !strcmp(name + 2, written)) distance = 0;
    if (!strncmp(written, "x-", 2) && strlen(name) >= STEM_BYTES && !strncmp(name, written, STEM_BYTES) && distance > 1)
        distance = 1;
    if (distance < best->distance) *best = (struct suggestion){name, distance};
}

/* `body_keys` are the keys that the HTTP API has in the same mapping, or NULL. */
static void key_check(struct stack_reader *r, const struct stack_key *keys, const struct compose_key *body_keys,
                      const struct tree_item *item) {
    struct suggestion best = {NULL, NEAREST_FAR};
    bool is_body_key = false;
    if (has_row(keys, item->key)) return;
    for (const struct stack_key *key = keys; key->name; key++)
        suggestion_improve(&best, item->key, key->name);
    for (const struct compose_key *key = body_keys; key && key->name; key++) {
        bool matches = !strcmp(key->name, item->key);
        is_body_key |= matches;
        if (!is_inherited(key, keys)) continue;
        if (matches) return;
        suggestion_improve(&best, item->key, key->name);
    }
    const char *meant = best.name;
    size_t entered = stack_enter(r, item->key);
    if (!strncmp(item->key, "x-", 2)) {
        if (place_of(item->key))
            stack_note(r, item, "this key is ignored here; it belongs to %s", place_of(item->key));
        else if (is_body_key)
            stack_note(r, item,
                       "this key is ignored in a stack; see docs/reference/STACK-KEYS.md for the supported keys");
        else if (meant && best.distance <= 1)
            stack_note(r, item, "this key is ignored; did you mean %s?", meant);
    } else if (meant) {
        stack_mistake(r, item, "unknown key; did you mean %s?", meant);
    } else {
        stack_mistake(r, item, "unknown key; see docs/reference/STACK-KEYS.md for the supported keys");
    }
    stack_leave(r, entered);
}

static bool is_harmless(const struct stack_key *key, const struct tree *value) {
    return value->kind == TREE_TEXT ? !*value->text || stack_is_among(value->text, key->harmless) : value->count == 0;
}

static void key_read(struct stack_reader *r, const struct stack_key *key, const struct tree_item *item) {
    if (key->rule == STACK_SUPPORTED || key->read) {
        if (key->keys && !stack_keys_read(r, key->keys, item) && item->value->kind != TREE_MAP) return;
        if (key->read) key->read(r, item);
    } else if (is_harmless(key, item->value)) {
        return;
    } else if (key->rule == STACK_NOTED) {
        stack_note(r, item, "this has no effect, because %s", key->text);
    } else {
        stack_mistake(r, item, "this is not supported; %s", key->text);
    }
}

bool stack_keys_read(struct stack_reader *r, const struct stack_key *keys, const struct tree_item *item) {
    unsigned before = r->faults;
    if (item->value->kind == TREE_NULL) return true;
    if (item->value->kind != TREE_MAP) {
        stack_mistake(r, item, "expected a mapping with keys such as %s", keys->name);
        return false;
    }
    bool in_service = r->service && (item == r->definition || *r->path);
    const struct compose_key *body_keys = in_service ? compose_keys_below(r->path) : NULL;
    for (const struct tree_item *inner = item->value->first; inner; inner = inner->next)
        key_check(r, keys, body_keys, inner);
    for (const struct stack_key *key = keys; key->name; key++) {
        const struct tree_item *inner = stack_find(item, key->name);
        if (!inner) continue;
        size_t entered = stack_enter(r, key->name);
        key_read(r, key, inner);
        stack_leave(r, entered);
    }
    for (const struct compose_key *key = body_keys; key && key->name; key++) {
        const struct tree_item *inner = stack_find(item, key->name);
        if (inner && is_inherited(key, keys)) inherited_read(r, key, inner);
    }
    return r->faults == before;
}

/* ---- the stack ---- */

bool stack_corrects(struct stack_reader *r) {
    r->stack->corrected = true;
    return !r->request->uncorrected;
}

const struct stack_cluster *stack_cluster(struct stack_reader *r) {
    r->stack->needs_cluster = true;
    return r->request->cluster;
}

const struct tree_item *stack_declared(const struct stack_reader *r, const char *section, const char *key) {
    const struct tree_item *all = tree_find(r->top, section), *found = all ? tree_find(all->value, key) : NULL;
    return found && found->value->tag != TAG_RESET ? found : NULL;
}

const char *stack_object_name(struct stack_reader *r, const struct tree_item *declared, bool *ret_external) {
    const struct tree_item *external = stack_find(declared, "external"), *name = stack_find(declared, "name");
    const struct tree *flag = external ? external->value : NULL;
    *ret_external = flag && (flag->kind != TREE_TEXT || stack_is_among(flag->text, "|true|yes|y|on|"));
    if (flag && !*ret_external && !stack_is_among(flag->text, "||false|no|n|off|"))
        stack_note(r, external, "external: '%.40s' is treated as false; use true or false", flag->text);
    if (!name) name = stack_find(external, "name"); /* the form of version 2 */
    if (name && name->value->kind == TREE_TEXT && *name->value->text) return name->value->text;
    return *ret_external ? declared->key : stack_format(r, "%s_%s", r->stack->name, declared->key);
}

struct compose_service *stack_service(const struct stack_reader *r, const char *key) {
    const struct compose_file *file = &r->stack->file;
    for (size_t i = 0; i < file->count; i++)
        if (!strcmp(file->services[i].spec->stack_service, key)) return &file->services[i];
    return NULL;
}

void stack_service_enter(struct stack_reader *r, struct compose_service *service) {
    r->service = service;
    r->spec = service ? service->spec : NULL;
    r->definition = service ? stack_declared(r, "services", service->spec->stack_service) : NULL;
    r->path[0] = '\0';
}

const char *stack_variable(const struct stack_reader *r, const struct scope *scope, const char *name) {
    if (!scope) return r->host->variable(r->host->arg, name);
    const char *value = stack_variable(r, scope->outer, name);
    const struct tree_item *own = value ? NULL : tree_find(&scope->own, name);
    return own && own->value->kind == TREE_TEXT ? own->value->text : value;
}

char *stack_path_join(struct stack_reader *r, const char *directory, const char *path) {
    char *rest = stack_format(r, "%s/%s", *path == '/' ? "" : directory, path), *made = rest, *end = rest;
    rest += *rest == '/';
    for (const char *part; (part = strsep(&rest, "/"));) {
        size_t len = strlen(part);
        if (!strcmp(part, "..")) {
            while (end > made && *--end != '/')
                continue;
        } else if (len && strcmp(part, ".") != 0) {
            *end++ = '/';
            end = (char *)memmove(end, part, len) + len;
        }
    }
    if (end == made) *end++ = '/';
    *end = '\0';
    return made;
}

const char *stack_path(struct stack_reader *r, const struct tree_item *item, const char *path) {
    const char *home = *path == '~' ? r->host->variable(r->host->arg, "HOME") : NULL;
    if (home && *home == '/') return stack_path_join(r, home, path + 1 + strspn(path + 1, "/"));
    return stack_path_join(r, item->origin->directory, path);
}

/* SPDX-License-Identifier: Apache-2.0
 * Reads services from the tree of a document (tree.h) by the table of keys (keys.h). */
#include "services/body/compose.h"

#include <stdio.h>
#include <strings.h>

#include "base/nearest.h"
#include "base/number.h"
#include "services/body/keys.h"
#include "services/body/duration.h"
#include "services/body/numbers.h"
#include "services/body/sizes.h"
#include "services/body/tree.h"
#include "services/body/words.h"
#include "services/spec/spec_defaults.h"
#include "wire/resources_compose.h"
#include "wire/utf8.h"

#define TEXTS_MAX (4 * SPEC_PACKED_MAX) /* bytes that are read for one service, however often aliases repeat them */

typedef Conclave__Services__Pair Pair;

struct reader {
    const struct compose_context *context; /* NULL for a body or for flags */
    struct arena *arena;
    struct err *err;
    struct compose_service *service;
    size_t text_bytes;
    unsigned mistakes; /* that the context has taken */
    unsigned line;     /* of the key that is being read; 0 for flags */
    char path[128];    /* of that key */
    bool of_stack;     /* the service has x-stack */
    bool of_app;       /* or x-marathon */
    bool of_batch;     /* it is the task of a batch */
    bool placeholder;  /* the last text has one for a variable that is not set */
};

/* ---- errors ---- */

/* Puts the line and the key before the text of an error. */
static int locate(const struct reader *r, int rc) {
    if (rc == 0) return 0;
    if (r->path[0]) (void)err_wrap(r->err, "%s", r->path);
    if (r->line) (void)err_wrap(r->err, "line %u", r->line);
    return r->err->code = rc == ERR_LIMIT ? ERR_LIMIT : ERR_PARSE;
}

/* Returns 0 if the context takes the mistake, so that reading goes on. */
static int pass_over(struct reader *r, int rc) {
    const struct compose_context *context = r->context;
    if (rc == 0 || rc == ERR_LIMIT || !context) return rc;
    if (context->trial && rc == ERR_NOT_FOUND) return 0; /* of an env_file */
    if (!context->mistake(context->arg, r->line, r->path, r->err->text)) return rc;
    r->mistakes++;
    return 0;
}

static int refuse(const struct reader *r, const char *why) {
    return err_set(r->err, ERR_PARSE, "%s", why);
}

static int too_large(const struct reader *r) {
    return err_set(r->err, ERR_LIMIT, "the service definition is too large (max %d bytes)", SPEC_PACKED_MAX);
}

/* Returns the length of the path before. After an error nobody leaves, so the reader still knows where it was. */
static size_t enter(struct reader *r, const char *key, unsigned line) {
    size_t len = strlen(r->path);
    (void)snprintf(r->path + len, sizeof r->path - len, "%s%.60s", len ? "." : "", key);
    r->line = line;
    return len;
}

static bool key_allowed(const struct reader *r, const struct compose_key *key) {
    return !key->of_stack || r->of_stack || (key->of_app && r->of_app) ||
           (r->of_batch && !strcmp(key->name, "secrets"));
}

/* Returns NULL, with the error set, for a key that is unknown or refused. */
static const struct compose_key *key_find(const struct reader *r, const struct compose_key *keys, const char *name) {
    const struct compose_key *key = keys;
    const char *meant = NULL;
    while (key->name && strcmp(key->name, name) != 0)
        key++;
    for (unsigned best = NEAREST_FAR; !key->name && keys->name; keys++) {
        unsigned distance = nearest_distance(name, strlen(name), keys->name, strlen(keys->name));
        if (!strncmp(keys->name, "x-", 2) && !strcmp(keys->name + 2, name)) distance = 0;
        if (distance < best && keys->kind != KEY_REFUSED && key_allowed(r, keys)) best = distance, meant = keys->name;
    }
    if (key->name && !key_allowed(r, key)) {
        (void)refuse(r, "this key is only supported in stacks; apply the file with conclave up -p NAME");
        return NULL;
    }
    if (key->name && key->kind != KEY_REFUSED) return key;
    if (meant)
        (void)err_set(r->err, ERR_PARSE, "unknown key; did you mean %s?", meant);
    else
        (void)refuse(r, key->name
                            ? key->field
                            : "this key is not supported; see docs/reference/SERVICE-KEYS.md for the supported keys");
    return NULL;
}

/* ---- single values ---- */

static int text_keep(struct reader *r, const char *text, size_t len, char **ret) {
    r->text_bytes += len;
    if (r->text_bytes > TEXTS_MAX || !(*ret = arena_strndup(r->arena, text, len))) return too_large(r);
    return utf8_text_valid((const uint8_t *)*ret, len) ? 0 : refuse(r, "the value is not valid UTF-8");
}

static int text_read(struct reader *r, const struct tree *node, char **ret) {
    const char *text = node->text;
    if (node->kind != TREE_TEXT) return refuse(r, "expected a single value; enclose strings in quotes");
    r->placeholder = false;
    if (r->context && strchr(text, '$')) {
        r->text_bytes += strlen(text);
        int rc = r->context->interpolate(r->context->arg, text, &text, &r->placeholder, r->err);
        if (rc) return rc;
        if (strlen(text) > SPEC_PACKED_MAX) return too_large(r);
    }
    return text_keep(r, text, strlen(text), ret);
}

static int number_read(const struct reader *r, const char *text, uint32_t max, uint32_t *ret) {
    uint64_t number;
    if (!compose_whole_read(text, max, &number))
        return err_set(r->err, ERR_PARSE, "invalid value '%.40s'; must be an integer from 0 to %u", text, max);
    *ret = (uint32_t)number;
    return 0;
}

static int switch_read(const struct reader *r, const char *text, protobuf_c_boolean *ret) {
    *ret = !strcasecmp(text, "true");
    if (*ret || !strcasecmp(text, "false")) return 0;
    return err_set(r->err, ERR_PARSE, "invalid value '%.40s'; must be true or false", text);
}

static int field_read(const struct reader *r, enum key_kind kind, char *text, struct key_place place) {
    if (place.field->type == PROTOBUF_C_TYPE_STRING) {
        *(char **)place.value = text;
        return 0;
    }
    *(protobuf_c_boolean *)place.quantifier = true;
    if (kind == KEY_NUMBER) return number_read(r, text, UINT32_MAX, place.value);
    if (kind == KEY_SWITCH) return switch_read(r, text, place.value);
    if (compose_time_read(text, place.value)) return 0;
    return err_set(r->err, ERR_PARSE, "invalid duration '%.40s'; use a value such as 500ms, 10s or 1m30s", text);
}

/* Takes the words of docker run too. spec_read refuses an unknown one. */
static int restart_read(struct reader *r, char *text) {
    Conclave__Services__Spec *spec = r->service->spec;
    if (!spec->restart && (spec->restart = arena_alloc(r->arena, sizeof *spec->restart)))
        conclave__services__restart__init(spec->restart);
    if (!spec->restart) return too_large(r);
    if (!strcmp(text, "always") || !strcmp(text, "unless-stopped")) text = (char *)"any";
    if (!strcmp(text, "no") || !strcmp(text, "never")) text = (char *)"none";
    bool counted = !strncmp(text, "on-failure:", strlen("on-failure:"));
    spec->restart->has_max_attempts = false; /* the short form says it all, so an earlier limit goes */
    spec->restart->max_attempts = 0;
    spec->restart->condition = counted ? (char *)"on-failure" : text;
    return counted ? field_read(r, KEY_NUMBER, text + strlen("on-failure:"),
                                key_place(&spec->restart->base, "max_attempts"))
                   : 0;
}

/* `text` NULL restores the default. */
static int amount_set(struct reader *r, const char *name, const char *text) {
    spec_memory_note(r->service->spec, resources_compose_is_memory(name), text != NULL);
    return resources_compose_set(&r->service->spec->resources, name, text, r->arena, r->err);
}

/* Options are sorted by their key, so that the order in which they were set makes no new version. */
static int option_add(struct reader *r, const char *option, char *value) {
    return compose_option_add(r->service->spec, option, value, r->arena) ? 0 : too_large(r);
}

static void options_remove(Conclave__Services__Spec *spec, const char *option) {
    size_t kept = 0;
    for (size_t i = 0; i < spec->n_options; i++)
        if (strcmp(spec->options[i]->key, option) != 0) spec->options[kept++] = spec->options[i];
    spec->n_options = kept;
}

bool compose_option_add(Conclave__Services__Spec *spec, const char *option, const char *value, struct arena *arena) {
    Pair *pair = ARENA_MESSAGE(arena, Pair, CONCLAVE__SERVICES__PAIR__INIT);
    if (spec->n_options == 0) spec->options = arena_alloc(arena, SPEC_LIST_MAX * sizeof *spec->options);
    if (!pair || !spec->options || spec->n_options == SPEC_LIST_MAX) return false;
    pair->key = (char *)option;
    pair->value = (char *)value;
    size_t at = spec->n_options++;
    for (; at > 0 && strcmp(spec->options[at - 1]->key, option) > 0; at--)
        spec->options[at] = spec->options[at - 1];
    spec->options[at] = pair;
    return true;
}

static int mode_read(const struct reader *r, const char *text) {
    Conclave__Services__Spec *spec = r->service->spec;
    spec->has_global = spec->global = !strcmp(text, "global");
    if (spec->global || !strcmp(text, "replicated")) return 0;
    return err_set(r->err, ERR_PARSE, "invalid mode '%.40s'; must be replicated or global", text);
}

/* A file with images is a stack if it is not a valid plain file. The trial that decides this must keep rejecting the
 * sizes that releases rejected, or existing stacks would turn into plain files. */
static bool normalizes_sizes(const struct reader *r) {
    return !r->context || !r->context->trial;
}

static int single_read(struct reader *r, const struct compose_key *key, const struct tree *node, ProtobufCMessage *to) {
    protobuf_c_boolean disable;
    char *text = NULL;
    int rc = text_read(r, node, &text);
    if (rc || (r->placeholder && strcmp(key->name, "image") != 0 && strcmp(key->name, "x-http") != 0)) return rc;
    if (key->kind == KEY_AMOUNT || key->kind == KEY_LIMIT) {
        text = compose_amount_plain(text, r->arena);
        if (text && normalizes_sizes(r)) text = compose_amount_normalize(text, r->arena);
        if (!text) return too_large(r);
    }
    switch (key->kind) {
    case KEY_OPTION:
        options_remove(r->service->spec, key->field);
        return option_add(r, key->field, text);
    case KEY_MODE:
        return mode_read(r, text);
    case KEY_AMOUNT:
        return amount_set(r, key->field, text);
    case KEY_RESOURCES:
        spec_memory_note(r->service->spec, true, true);
        return field_read(r, key->kind, text, key_place(to, key->field));
    case KEY_COUNT:
        r->service->has_count = true;
        return number_read(r, text, SERVICE_COUNT_MAX, &r->service->count);
    case KEY_ROLE:
        r->service->role = text;
        return strlen(text) > TREE_KEY_MAX ? refuse(r, "a role name must not exceed 255 bytes") : 0;
    case KEY_RESTART:
        return restart_read(r, text);
    case KEY_DISABLE:
        rc = switch_read(r, text, &disable);
        if (disable) r->service->spec->health = NULL;
        return rc;
    default:
        return field_read(r, key->kind, text, key_place(to, key->field));
    }
}

/* ---- lists ---- */

static int port_read(struct reader *r, const struct tree *node, char **ret) {
    if (node->kind == TREE_MAP) return refuse(r, "only the short form is supported, as in \"8080\" or \"53/udp\"");
    return text_read(r, node, ret);
}

static int list_read(struct reader *r, enum key_kind kind, const struct tree *node, struct key_place place) {
    if (node->kind != TREE_LIST) return refuse(r, "expected a list, such as [a, b]");
    char **texts = arena_alloc(r->arena, node->count * sizeof *texts);
    if (!texts) return too_large(r);
    *(char ***)place.value = texts;
    *(size_t *)place.quantifier = 0; /* the reader goes on after a mistake, so only whole entries count */
    int rc = 0;
    for (const struct tree_item *item = node->first; item && rc == 0; item = item->next) {
        r->line = item->line;
        rc = kind == KEY_PORTS ? port_read(r, item->value, texts++) : text_read(r, item->value, texts++);
        *(size_t *)place.quantifier += rc == 0;
    }
    return rc;
}

static int options_read(struct reader *r, const char *option, const struct tree *node) {
    int rc = node->kind == TREE_LIST ? 0 : refuse(r, "expected a list, such as [a, b]");
    options_remove(r->service->spec, option);
    for (const struct tree_item *item = node->first; item && rc == 0; item = item->next) {
        char *text = NULL;
        rc = text_read(r, item->value, &text);
        if (rc == 0) rc = option_add(r, option, text);
    }
    return rc;
}

/* An empty value becomes one empty word, which clears the image's entrypoint. */
static int words_read(struct reader *r, const struct tree *node, struct key_place place) {
    static char *nothing[] = {(char *)""};
    char *line = NULL;
    int rc = node->kind == TREE_LIST ? list_read(r, KEY_LIST, node, place) : text_read(r, node, &line);
    if (rc == 0 && line && !words_split(line, r->arena, place.value, place.quantifier))
        return refuse(r, "shell syntax is not supported in this command; use the list form, such as [sh, -c, LINE]");
    if (rc == 0 && *(size_t *)place.quantifier == 0) *(char ***)place.value = nothing, *(size_t *)place.quantifier = 1;
    return rc;
}

static int sized_words_read(struct reader *r, const struct tree *node, struct key_place place,
                            char *(*normalize)(char *, struct arena *)) {
    int rc = words_read(r, node, place);
    if (rc || !normalizes_sizes(r)) return rc;
    char **entries = *(char ***)place.value;
    for (size_t i = 0; i < *(size_t *)place.quantifier; i++) {
        char *entry = normalize(entries[i], r->arena);
        if (!entry) return too_large(r);
        if (entry != entries[i]) entries[i] = entry; /* The list of an empty value is shared between threads. */
    }
    return 0;
}

static void field_unset(struct key_place place) {
    if (place.field->label == PROTOBUF_C_LABEL_REPEATED)
        *(size_t *)place.quantifier = 0;
    else if (place.field->quantifier_offset)
        *(protobuf_c_boolean *)place.quantifier = false;
    else
        *(void **)place.value = NULL;
    if (place.field->type == PROTOBUF_C_TYPE_BOOL) *(protobuf_c_boolean *)place.value = false;
}

static int command_read(struct reader *r, const struct tree *node, ProtobufCMessage *to) {
    struct key_place line = key_place(to, "command"), words = key_place(to, "arguments");
    field_unset(line);
    field_unset(words);
    if (node->kind == TREE_NULL) return 0;
    return node->kind == TREE_LIST ? list_read(r, KEY_LIST, node, words) : text_read(r, node, line.value);
}

static int test_read(struct reader *r, const struct tree *node, ProtobufCMessage *to) {
    if (node->kind != TREE_LIST) return command_read(r, node, to);
    const char *form = node->first ? node->first->value->text : NULL;
    if (form && node->count == 1 && !strcmp(form, "NONE")) {
        r->service->spec->health = NULL;
        return 0;
    }
    if (form && node->count == 2 && !strcmp(form, "CMD-SHELL")) return command_read(r, node->first->next->value, to);
    if (form && node->count >= 2 && !strcmp(form, "CMD"))
        return command_read(r, &(struct tree){TREE_LIST, .first = node->first->next, .count = node->count - 1}, to);
    return refuse(r, "the list must have the form [CMD, PROGRAM, ARG...], [CMD-SHELL, LINE] or [NONE]");
}

/* ---- variables and labels ---- */

/* Finds where the key is or belongs. Pairs are sorted, so that another order in a file makes no new version. */
static bool pair_find(struct key_place place, const char *key, size_t *ret) {
    Pair **pairs = *(Pair ***)place.value;
    size_t count = *(size_t *)place.quantifier, end = count;
    for (*ret = 0; *ret < end;) {
        size_t middle = (*ret + end) / 2;
        if (strcmp(pairs[middle]->key, key) < 0)
            *ret = middle + 1;
        else
            end = middle;
    }
    return *ret < count && !strcmp(pairs[*ret]->key, key);
}

/* A variable without a value takes that of the caller's environment, as in Compose. */
static int pair_put(struct reader *r, enum key_kind kind, const char *key, const char *value, struct key_place place) {
    Pair ***pairs = place.value;
    size_t *count = place.quantifier, at;
    if (!*key || strlen(key) > TREE_KEY_MAX) return refuse(r, "names must be 1 to 255 bytes long");
    if (!value) value = kind == KEY_LABELS ? "" : r->context ? r->context->variable(r->context->arg, key) : NULL;
    if (!value && r->context && r->context->trial) value = "";
    if (!value) return err_set(r->err, ERR_PARSE, "environment variable %.60s is not set; specify a value", key);
    if (!pair_find(place, key, &at)) {
        if (*count == SPEC_LIST_MAX)
            return err_set(r->err, ERR_PARSE, "too many entries; the limit is %d", SPEC_LIST_MAX);
        if (*count == 0) *pairs = arena_alloc(r->arena, SPEC_LIST_MAX * sizeof **pairs);
        if (!*pairs) return too_large(r);
        memmove(*pairs + at + 1, *pairs + at, (*count - at) * sizeof **pairs);
        ++*count;
    }
    Pair *pair = (*pairs)[at] = arena_alloc(r->arena, sizeof *pair);
    if (!pair) return too_large(r);
    conclave__services__pair__init(pair);
    int rc = text_keep(r, key, strlen(key), &pair->key);
    return rc ? rc : text_keep(r, value, strlen(value), &pair->value);
}

static int pair_remove(const struct reader *r, const char *key, struct key_place place) {
    Pair **pairs = *(Pair ***)place.value;
    size_t *count = place.quantifier, at;
    if (!pair_find(place, key, &at)) return err_set(r->err, ERR_PARSE, "%.60s is not set", key);
    --*count;
    memmove(pairs + at, pairs + at + 1, (*count - at) * sizeof *pairs);
    return 0;
}

static int pairs_read(struct reader *r, enum key_kind kind, const struct tree *node, struct key_place place) {
    int rc = node->kind == TREE_TEXT ? refuse(r, "expected a mapping or a list of KEY=VALUE entries") : 0;
    for (const struct tree_item *item = node->first; item && rc == 0; item = item->next) {
        char *value = NULL;
        r->line = item->line;
        if (!item->key || item->value->kind != TREE_NULL) rc = text_read(r, item->value, &value);
        if (rc) return rc;
        const char *key = item->key ? item->key : strsep(&value, "=");
        rc = pair_put(r, kind, key, value, place);
    }
    return rc;
}

struct environment {
    struct reader *reader;
    struct key_place place;
};

static int environment_put(void *to, const char *name, const char *value) {
    const struct environment *environment = to;
    return pair_put(environment->reader, KEY_VARIABLES, name, value, environment->place);
}

static int env_file_read(struct reader *r, const struct tree *node, struct key_place place) {
    char *path = NULL;
    if (!r->context)
        return refuse(r, "only conclave up can read environment files; set the variables under the environment key");
    int rc = text_read(r, node, &path);
    return rc ? rc
              : r->context->env_file(r->context->arg, path, environment_put, &(struct environment){r, place}, r->err);
}

static int env_files_read(struct reader *r, const struct tree *node, struct key_place place) {
    int rc = 0;
    if (node->kind != TREE_LIST) return env_file_read(r, node, place);
    for (const struct tree_item *item = node->first; item && rc == 0; item = item->next) {
        r->line = item->line;
        rc = env_file_read(r, item->value, place);
    }
    return rc;
}

/* ---- keys ---- */

/* Returns the message that has the fields of the key's own keys, and makes it if it is missing. NULL: the arena is
 * full. */
static ProtobufCMessage *message_below(struct reader *r, const struct compose_key *key, ProtobufCMessage *outer) {
    if (key->kind == KEY_GROUP) return outer;
    struct key_place place = key_place(outer, key->field);
    const ProtobufCMessageDescriptor *type = place.field->descriptor;
    void **inner = place.value;
    if (!*inner && (*inner = arena_alloc(r->arena, type->sizeof_message))) protobuf_c_message_init(type, *inner);
    return *inner;
}

static int keys_read(struct reader *r, const struct compose_key *keys, const struct tree *node, ProtobufCMessage *to);

static int records_read(struct reader *r, const struct compose_key *key, const struct tree *node,
                        struct key_place place) {
    const ProtobufCMessageDescriptor *type = place.field->descriptor;
    if (node->kind != TREE_LIST) return refuse(r, "expected a list of mappings");
    ProtobufCMessage **records = arena_alloc(r->arena, node->count * sizeof *records);
    int rc = records ? 0 : too_large(r);
    *(ProtobufCMessage ***)place.value = records;
    *(size_t *)place.quantifier = 0;
    for (const struct tree_item *item = node->first; item && rc == 0; item = item->next) {
        ProtobufCMessage *record = arena_alloc(r->arena, type->sizeof_message);
        if (!record) return too_large(r);
        protobuf_c_message_init(type, record);
        records[(*(size_t *)place.quantifier)++] = record;
        r->line = item->line;
        rc = keys_read(r, key->keys, item->value, record);
        if (rc == 0 && !protobuf_c_message_check(record)) rc = refuse(r, "an entry is missing a required key");
    }
    return rc;
}

static int key_read(struct reader *r, const struct compose_key *key, const struct tree *node, ProtobufCMessage *to) {
    switch (key->kind) {
    case KEY_LIST:
    case KEY_PORTS:
        return list_read(r, key->kind, node, key_place(to, key->field));
    case KEY_OPTIONS:
        return options_read(r, key->field, node);
    case KEY_RECORDS:
        return records_read(r, key, node, key_place(to, key->field));
    case KEY_WORDS:
        if (!strcmp(key->name, "x-replicated"))
            return sized_words_read(r, node, key_place(to, key->field), compose_replica_normalize);
        if (!strcmp(key->name, "tmpfs") && !r->of_stack)
            return sized_words_read(r, node, key_place(to, key->field), compose_tmpfs_normalize);
        return words_read(r, node, key_place(to, key->field));
    case KEY_VARIABLES:
    case KEY_LABELS:
        return pairs_read(r, key->kind, node, key_place(to, key->field));
    case KEY_ENV_FILE:
        return env_files_read(r, node, key_place(to, key->field));
    case KEY_COMMAND:
        return command_read(r, node, to);
    case KEY_TEST:
        return test_read(r, node, to);
    case KEY_MESSAGE:
    case KEY_GROUP:
        to = message_below(r, key, to);
        return to ? keys_read(r, key->keys, node, to) : too_large(r);
    default:
        return single_read(r, key, node, to);
    }
}

static int keys_read(struct reader *r, const struct compose_key *keys, const struct tree *node, ProtobufCMessage *to) {
    if (node->kind != TREE_MAP)
        return err_set(r->err, ERR_PARSE, "expected a mapping with keys such as %s", keys->name);
    for (const struct tree_item *item = node->first; item; item = item->next) {
        size_t len = enter(r, item->key, item->line);
        if (!key_find(r, keys, item->key) && pass_over(r, ERR_PARSE)) return ERR_PARSE;
        r->path[len] = '\0';
    }
    for (const struct compose_key *key = keys; key->name; key++) {
        const struct tree_item *item = tree_find(node, key->name);
        if (!item || item->value->kind == TREE_NULL || key->kind == KEY_REFUSED || !key_allowed(r, key)) continue;
        size_t len = enter(r, key->name, item->line);
        int rc = pass_over(r, key_read(r, key, item->value, to));
        if (rc) return rc;
        r->path[len] = '\0';
    }
    return 0;
}

/* ---- services ---- */

/* Returns the line of the key with which the text of an error begins, or of the nearest key above it. */
static unsigned error_line(const struct tree_item *item, const char *text) {
    char path[128];
    (void)snprintf(path, sizeof path, "%.*s", (int)strcspn(text, ":[ "), text);
    for (char *rest = path; rest;) {
        const struct tree_item *inner = tree_find(item->value, strsep(&rest, "."));
        if (!inner) break;
        item = inner;
    }
    return item->line;
}

static int service_read(struct reader *r, const struct tree_item *item) {
    Conclave__Services__Spec *spec = r->service->spec = arena_alloc(r->arena, sizeof *spec);
    if (!spec) return too_large(r);
    conclave__services__spec__init(spec);
    const struct tree_item *stack = tree_find(item->value, "x-stack");
    r->of_stack = stack && stack->value->kind != TREE_NULL;
    const struct tree_item *app = tree_find(item->value, "x-marathon");
    r->of_app = app && app->value->kind != TREE_NULL;
    if (tree_find(item->value, "id") && (tree_find(item->value, "cmd") || tree_find(item->value, "container")))
        return refuse(r, COMPOSE_MARATHON);
    int rc = keys_read(r, compose_keys, item->value, &spec->base);
    if (rc || r->mistakes) return rc;
    rc = compose_finish(r->service, r->arena, r->err);
    if (rc) r->line = error_line(item, r->err->text);
    return rc;
}

int compose_body_read(const void *text, size_t len, struct arena *arena, struct compose_service *ret, struct err *err) {
    static const struct tree_bounds bounds = {COMPOSE_BODY_MAX, 5 * SPEC_LIST_MAX, SPEC_LIST_MAX + 1};
    struct compose_service service = {.line = 1};
    struct reader r = {.arena = arena, .err = err, .service = &service, .line = 1};
    struct tree_item top = {.line = 1};
    int rc = tree_read(text, len, &bounds, arena, &top.value, err);
    if (rc == 0) rc = locate(&r, service_read(&r, &top));
    if (rc == 0) *ret = service;
    return rc;
}

int compose_task_read(const struct tree_item *item, struct arena *arena, struct compose_service *ret, struct err *err) {
    struct reader r = {.arena = arena, .err = err, .service = ret, .of_batch = true};
    *ret = (struct compose_service){.line = item->line};
    (void)enter(&r, item->key, item->line);
    return locate(&r, service_read(&r, item));
}

int compose_service_read(const struct tree_item *item, const struct compose_context *context, struct arena *arena,
                         struct compose_service *ret, struct err *err) {
    struct reader r = {.context = context, .arena = arena, .err = err, .service = ret, .line = item->line};
    *ret = (struct compose_service){.name = item->key, .line = item->line};
    return locate(&r, pass_over(&r, service_read(&r, item)));
}

/* The keys of a body with several services. Each is a mapping from the name of a service to such a value. */
static const struct compose_key file_keys[] = {
    {"services", KEY_MESSAGE, .keys = compose_keys},
    {"if_revision", KEY_NUMBER, .field = NULL},
    {"pull", KEY_NUMBER, .field = NULL},
    {"digest", KEY_TEXT, .field = NULL},
    {0},
};

/* Reads a key beside `services`, which has a value for some of them. */
static int put_options_read(const struct tree_item *key, struct compose_file *file, struct err *err) {
    bool pull = !strcmp(key->key, "pull"), digest = !strcmp(key->key, "digest");
    if (!compose_key_find(file_keys, key->key) || key->value->kind != TREE_MAP)
        return err_set(err, ERR_PARSE,
                       "%.60s: only the services, if_revision, pull and digest mappings are allowed at the top level",
                       key->key);
    for (const struct tree_item *item = key->value->first; item; item = item->next) {
        struct compose_service *s = file->services;
        while (s < file->services + file->count && strcmp(s->name, item->key) != 0)
            s++;
        bool valid = s < file->services + file->count && item->value->kind == TREE_TEXT;
        if (valid && digest) {
            s->digest = item->value->text;
            continue;
        }
        if (!valid ||
            !number_parse(item->value->text, strlen(item->value->text), UINT64_MAX, pull ? &s->pull : &s->revision))
            return err_set(err, ERR_PARSE,
                           "%s.%.63s: the key must be a service in this request and the value must be a %s", key->key,
                           item->key, digest ? "digest" : "number");
        s->has_revision |= !pull;
    }
    return 0;
}

int compose_bodies_read(const void *text, size_t len, struct arena *arena, struct compose_file *ret, struct err *err) {
    static const struct tree_bounds bounds = {COMPOSE_FILE_MAX, 100 * COMPOSE_FILE_SERVICES, COMPOSE_FILE_SERVICES};
    const struct tree *top = NULL;
    int rc = tree_read(text, len, &bounds, arena, &top, err);
    if (rc) return rc;
    const struct tree_item *services = tree_find(top, "services");
    if (!services || services->value->kind != TREE_MAP || !services->value->count)
        return err_set(err, ERR_PARSE,
                       "line 1: the request body must define at least one service under the services key");
    struct compose_file file = {.services = arena_alloc(arena, services->value->count * sizeof *file.services)};
    size_t text_bytes = 0; /* aliases may repeat texts; the values of pairs count twice */
    if (!file.services) return err_set(err, ERR_LIMIT, "the body is too large");
    for (const struct tree_item *item = services->value->first; item; item = item->next) {
        struct reader r = {.arena = arena, .err = err, .service = &file.services[file.count++], .line = item->line};
        *r.service = (struct compose_service){.name = item->key, .line = item->line};
        rc = service_name_check(item->key, err);
        if (locate(&r, rc ? rc : service_read(&r, item))) return err_wrap(err, "%.63s", item->key);
        text_bytes += r.text_bytes;
        if (text_bytes > 2 * (size_t)COMPOSE_FILE_MAX) return err_set(err, ERR_LIMIT, "the body is too large");
    }
    for (const struct tree_item *key = top->first; key && rc == 0; key = key->next)
        if (key != services) rc = put_options_read(key, &file, err);
    if (rc == 0) *ret = file;
    return rc;
}

/* ---- one key ---- */

static int key_unset(struct reader *r, const struct compose_key *key, ProtobufCMessage *from) {
    int rc = 0;
    if (key->kind == KEY_COMMAND || key->kind == KEY_TEST) return command_read(r, &(struct tree){0}, from);
    if (key->kind == KEY_AMOUNT) return amount_set(r, key->field, NULL);
    if (key->kind == KEY_OPTION || key->kind == KEY_OPTIONS) return options_remove(r->service->spec, key->field), 0;
    for (const struct compose_key *inner = key->keys; key->kind == KEY_GROUP && inner->name && rc == 0; inner++)
        rc = key_unset(r, inner, from);
    if (key->field && key->kind != KEY_REFUSED && key->kind != KEY_ENV_FILE) field_unset(key_place(from, key->field));
    return rc;
}

static int key_set(struct reader *r, const struct compose_key *key, const char *const *values, size_t count,
                   ProtobufCMessage *to) {
    struct tree *texts = arena_alloc(r->arena, count * sizeof *texts);
    struct tree_item *items = arena_alloc(r->arena, count * sizeof *items);
    if (!texts || !items) return too_large(r);
    for (size_t i = 0; i < count; i++) {
        texts[i] = (struct tree){TREE_TEXT, .text = values[i]};
        items[i] = (struct tree_item){.next = i + 1 < count ? &items[i + 1] : NULL, .value = &texts[i]};
    }
    const struct tree list = {TREE_LIST, .first = items, .count = count};
    bool many = key->kind == KEY_LIST || key->kind == KEY_PORTS || key->kind == KEY_OPTIONS ||
                key->kind == KEY_VARIABLES || key->kind == KEY_LABELS;
    return key_read(r, key, many || count > 1 ? &list : texts, to);
}

int compose_set(struct compose_service *service, const char *path, const char *const *values, size_t count,
                struct arena *arena, struct err *err) {
    struct reader r = {.arena = arena, .err = err, .service = service, .of_stack = service->spec->stack != NULL};
    ProtobufCMessage *to = &service->spec->base;
    char *rest = arena_strndup(arena, path, strlen(path));
    for (const struct compose_key *key = compose_keys; rest && to; key = key->keys) {
        key = key_find(&r, key, strsep(&rest, "."));
        if (!key) return ERR_PARSE;
        if (!rest) return count ? key_set(&r, key, values, count, to) : key_unset(&r, key, to);
        if (!count && (key->kind == KEY_VARIABLES || key->kind == KEY_LABELS))
            return pair_remove(&r, rest, key_place(to, key->field));
        if (!key->keys) return err_set(err, ERR_PARSE, "%s does not accept nested keys", key->name);
        if (key->kind == KEY_RECORDS)
            return err_set(err, ERR_PARSE, "%s is a list of mappings; change its entries in a service file", key->name);
        if (!count && key->kind == KEY_MESSAGE && !*(void **)key_place(to, key->field).value) return 0;
        to = message_below(&r, key, to);
    }
    return too_large(&r);
}

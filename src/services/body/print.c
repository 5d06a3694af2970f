/* SPDX-License-Identifier: Apache-2.0
 * Prints a service in the form of Compose. */
#include <stdio.h>

#include "services/body/compose.h"
#include "services/body/keys.h"
#include "services/body/duration.h"
#include "services/body/tree.h"
#include "services/spec/spec_order.h"
#include "wire/json_lex.h"
#include "wire/resources_compose.h"

struct printer {
    struct json_writer *w;
    const struct compose_service *service;
    bool amounts;                       /* the resources are written as cpus, memory and x-disk */
    const char *groups[TREE_DEPTH_MAX]; /* that were entered and are not written yet, because they may stay empty */
    size_t group_count;
};

static struct json_writer *key_print(struct printer *p, const struct compose_key *key) {
    for (size_t i = 0; i < p->group_count; i++)
        json_key(p->w, p->groups[i]), json_begin_object(p->w);
    p->group_count = 0;
    json_key(p->w, key->name);
    return p->w;
}

static void text_print(struct printer *p, const struct compose_key *key, const char *text) {
    if (text) json_string(key_print(p, key), text);
}

static void list_print(struct printer *p, const struct compose_key *key, struct key_place place) {
    size_t count = *(size_t *)place.quantifier;
    if (!count) return;
    json_begin_array(key_print(p, key));
    if (key->kind == KEY_TEST) json_string(p->w, "CMD");
    for (size_t i = 0; i < count; i++)
        json_string(p->w, (*(char ***)place.value)[i]);
    json_end_array(p->w);
}

static void pairs_print(struct printer *p, const struct compose_key *key, struct key_place place) {
    Conclave__Services__Pair **pairs = *(Conclave__Services__Pair ***)place.value;
    size_t count = *(size_t *)place.quantifier;
    if (!count) return;
    json_begin_object(key_print(p, key));
    for (size_t i = 0; i < count; i++)
        json_key(p->w, pairs[i]->key), json_string(p->w, pairs[i]->value);
    json_end_object(p->w);
}

static void number_print(struct printer *p, const struct compose_key *key, struct key_place place) {
    char text[32];
    if (!*(protobuf_c_boolean *)place.quantifier) return;
    if (key->kind == KEY_NUMBER) json_u64(key_print(p, key), *(uint32_t *)place.value);
    if (key->kind == KEY_SWITCH) json_bool(key_print(p, key), *(protobuf_c_boolean *)place.value);
    if (key->kind == KEY_TIME) text_print(p, key, compose_time_text(*(uint64_t *)place.value, text));
}

static void amount_print(struct printer *p, const struct compose_key *key) {
    struct buf text;
    if (p->service->spec->memory_unstated && resources_compose_is_memory(key->field)) return;
    buf_init(&text, 64);
    resources_compose_print(p->service->spec->resources, key->field, &text);
    if (text.len) json_string_len(key_print(p, key), (const char *)text.data, text.len);
    buf_done(&text);
}

static void options_print(struct printer *p, const struct compose_key *key) {
    const Conclave__Services__Spec *spec = p->service->spec;
    size_t found = 0;
    for (size_t i = 0; i < spec->n_options; i++) {
        if (strcmp(spec->options[i]->key, key->field) != 0 || (found++ && key->kind == KEY_OPTION)) continue;
        if (found == 1) (void)key_print(p, key);
        if (found == 1 && key->kind == KEY_OPTIONS) json_begin_array(p->w);
        json_string(p->w, spec->options[i]->value);
    }
    if (found && key->kind == KEY_OPTIONS) json_end_array(p->w);
}

static void keys_print(struct printer *p, const struct compose_key *key, ProtobufCMessage *message);

static void records_print(struct printer *p, const struct compose_key *key, struct key_place place) {
    size_t count = *(size_t *)place.quantifier;
    if (!count) return;
    json_begin_array(key_print(p, key));
    for (size_t i = 0; i < count; i++) {
        json_begin_object(p->w);
        keys_print(p, key->keys, (*(ProtobufCMessage ***)place.value)[i]);
        json_end_object(p->w);
    }
    json_end_array(p->w);
}

static void keys_print(struct printer *p, const struct compose_key *key, ProtobufCMessage *message) {
    for (ProtobufCMessage *inner; key->name; key++) {
        switch (key->kind) {
        case KEY_OPTION:
        case KEY_OPTIONS:
            options_print(p, key);
            break;
        case KEY_RECORDS:
            records_print(p, key, key_place(message, key->field));
            break;
        case KEY_MODE:
            if (p->service->spec->global) text_print(p, key, "global");
            break;
        case KEY_LIMIT:
        case KEY_TEXT:
            text_print(p, key, *(char **)key_place(message, key->field).value);
            break;
        case KEY_NUMBER:
        case KEY_TIME:
        case KEY_SWITCH:
            number_print(p, key, key_place(message, key->field));
            break;
        case KEY_LIST:
        case KEY_PORTS:
        case KEY_WORDS:
            list_print(p, key, key_place(message, key->field));
            break;
        case KEY_VARIABLES:
        case KEY_LABELS:
            pairs_print(p, key, key_place(message, key->field));
            break;
        case KEY_COMMAND:
        case KEY_TEST:
            text_print(p, key, *(char **)key_place(message, "command").value);
            list_print(p, key, key_place(message, "arguments"));
            break;
        case KEY_MESSAGE:
            inner = *(void **)key_place(message, key->field).value;
            if (!inner) break;
            json_begin_object(key_print(p, key));
            keys_print(p, key->keys, inner);
            json_end_object(p->w);
            break;
        case KEY_GROUP:
            p->groups[p->group_count++] = key->name;
            keys_print(p, key->keys, message);
            if (p->group_count)
                p->group_count--;
            else
                json_end_object(p->w);
            break;
        case KEY_RESOURCES:
            if (!p->amounts) text_print(p, key, p->service->spec->resources);
            break;
        case KEY_AMOUNT:
            if (p->amounts) amount_print(p, key);
            break;
        case KEY_COUNT:
            if (spec_is_off(p->service->spec))
                json_u64(key_print(p, key), 0);
            else if (p->service->has_count)
                json_u64(key_print(p, key), p->service->count);
            break;
        case KEY_ROLE:
            text_print(p, key, p->service->role);
            break;
        case KEY_ENV_FILE:
        case KEY_DISABLE:
        case KEY_RESTART:
        case KEY_REFUSED:
            break;
        }
    }
}

void compose_print(struct json_writer *w, const struct compose_service *service) {
    const char *resources = service->spec->resources;
    struct printer p = {.w = w, .service = service, .amounts = resources && resources_compose_suffices(resources)};
    json_begin_object(w);
    keys_print(&p, compose_keys, &service->spec->base);
    json_end_object(w);
}

/* ---- YAML. It is made from the JSON above, whose texts and lists are YAML already. ---- */

#define SURROGATE_PAIR_BYTES 12
#define SIMPLE_KEY_BYTES     1000 /* YAML wants a question mark before a key of more than 1,024 characters */
#define PLAIN_KEY            "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_-"

static const char *string_end(const char *at) {
    for (at++; *at != '"'; at++)
        at += *at == '\\';
    return at + 1;
}

/* Copies a part of the JSON. YAML has no surrogate pairs, so each becomes the character itself. JSON leaves
 * the character 127 as it is, and YAML does not allow that. */
static void yaml_copy(const char *at, const char *end, const char *dollar, struct buf *ret) {
    for (size_t len; at < end; at += len) {
        bool pair = !strncasecmp(at, "\\ud", 3) && at[3] >= '8';
        char character[SURROGATE_PAIR_BYTES];
        len = pair ? SURROGATE_PAIR_BYTES : *at == '\\' ? 2 : 1;
        if (pair)
            (void)buf_append(ret, character,
                             json_unescape(&(struct json_text){(const uint8_t *)at, len, true}, character));
        else if (*at == 0x7f)
            (void)buf_append_str(ret, "\\x7f");
        else if (*at == '$')
            (void)buf_append_str(ret, dollar);
        else
            (void)buf_append(ret, at, len);
    }
}

/* Each of the two returns where its part of the JSON ends. */
static const char *yaml_value(const char *at, struct buf *ret) {
    for (int lists = 0; lists || (*at != ',' && *at != '}');) {
        lists += (*at == '[') - (*at == ']');
        const char *end = *at == '"' ? string_end(at) : at + 1;
        yaml_copy(at, end, *end == ':' ? "$" : "$$", ret);
        if (*at == ':') (void)buf_append_byte(ret, ' ');
        at = end;
    }
    return at;
}

static const char *yaml_map(const char *at, int indent, struct buf *ret) {
    if (at[1] == '}') (void)buf_append_str(ret, " {}"), at++;
    while (*at++ != '}') {
        int len = (int)(string_end(at) - at), plain = (int)strspn(at + 1, PLAIN_KEY) == len - 2;
        const char *value = at + len + 1;
        bool is_long = !plain && len > SIMPLE_KEY_BYTES / 4; /* no byte becomes more than four */
        (void)buf_printf(ret, "\n%*s%s", indent, "", is_long ? "? " : "");
        yaml_copy(at + plain, at + len - plain, "$", ret);
        if (is_long) (void)buf_printf(ret, "\n%*s", indent, "");
        (void)buf_append_str(ret, *value == '{' ? ":" : ": ");
        at = *value == '{' ? yaml_map(value, indent + 2, ret) : yaml_value(value, ret);
    }
    return at;
}

static void yaml_name(const char *name, struct buf *ret) {
    struct buf json;
    buf_init(&json, COMPOSE_BODY_MAX);
    (void)buf_append_str(ret, "name: ");
    if (json_append_string(&json, name, strlen(name)) == 0)
        yaml_copy((const char *)json.data, (const char *)json.data + json.len, "$", ret);
    (void)buf_append_byte(ret, '\n');
    buf_done(&json);
}

int compose_file_print(const struct compose_service *service, const char *name, struct buf *ret) {
    struct json_writer w;
    struct buf json;
    buf_init(&json, COMPOSE_BODY_MAX);
    json_writer_init(&w, &json);
    compose_print(&w, service);
    bool whole = buf_append_byte(&json, '\0') == 0 && !json.failed;
    if (name) yaml_name(name, ret);
    (void)buf_printf(ret, "services:\n  %s:", service->name);
    if (whole) (void)yaml_map((const char *)json.data, 4, ret);
    (void)buf_append_byte(ret, '\n');
    buf_done(&json);
    return whole && !ret->failed ? 0 : ERR_LIMIT;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "net/api/arguments.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

#include "base/array.h"
#include "base/check.h"
#include "base/number.h"
#include "net/http.h"

#define NUMBER_TEXT_MAX 23
#define DRY_RUN         "dry_run"

static void *member(const struct api_args *args, size_t offset) {
    return (void *)((uintptr_t)args + offset);
}

static bool is_word(const char *text, size_t len, const char *word) {
    return strlen(word) == len && !memcmp(text, word, len);
}

/* Returns the position of text[0..len) in a list such as "a|b" or "a b", or -1. */
static int word_index(const char *list, const char *text, size_t len) {
    for (int i = 0; list && *list; i++) {
        size_t word_len = strcspn(list, "| ");
        if (word_len == len && !memcmp(list, text, len)) return i;
        list += word_len + (list[word_len] != '\0');
    }
    return -1;
}

/* `brace` points to a variable of an operation's path, such as "{name}". */
static const struct api_parameter *variable_parameter(const char *brace) {
    size_t len = strcspn(brace + 1, "}"), i = 0;
    while (i < api_parameter_count && !is_word(brace + 1, len, api_parameters[i].name))
        i++;
    CHECK(i < api_parameter_count);
    return &api_parameters[i];
}

static bool declares(const struct api_operation *operation, const char *name, size_t len) {
    for (size_t i = 0; i < operation->query_count; i++)
        if (is_word(name, len, operation->query[i].parameter->name)) return true;
    return false;
}

static const char *next_pair(const char *query) {
    query += strcspn(query, "&");
    return query + strspn(query, "&");
}

/* ---- parsing ---- */

struct parser {
    struct api_args *args;
    char *room, *end; /* for texts */
    struct err *err;
};

/* A decoded value and its terminator are never longer than the value and the delimiter or name before it. */
size_t api_args_size(const char *path, const char *query) {
    return sizeof(struct api_args) + strlen(path) + strlen(query) + 1;
}

static void path_parse(struct parser *p, const char *pattern, const char *path) {
    while (strchr(pattern, '{')) {
        size_t len = strcspn(++path, "/");
        if (*++pattern == '{') {
            const struct api_parameter *parameter = variable_parameter(pattern);
            bool *given = member(p->args, parameter->given_offset);
            p->args->last_variable = memcpy(p->room, path, len);
            p->room[len] = '\0';
            p->room += len + 1;
            *given = true;
            if (parameter->type == API_NUMBER)
                *given = number_parse(path, len, UINT64_MAX, member(p->args, parameter->offset));
            else
                *(const char **)member(p->args, parameter->offset) = p->args->last_variable;
        }
        path += len;
        pattern += strcspn(pattern, "/");
    }
}

static void number_store(const struct parser *p, const struct api_parameter *parameter, uint64_t value) {
    if (parameter->type == API_NUMBER)
        *(uint64_t *)member(p->args, parameter->offset) = value;
    else
        *(bool *)member(p->args, parameter->offset) = value != 0;
}

/* In the next two functions, `text` is NULL if the value could not be decoded. */

static int number_read(const struct parser *p, const struct api_parameter *parameter, const char *text) {
    size_t len = text ? strlen(text) : 0;
    if (parameter->type == API_BOOL) {
        int value = text ? word_index("false|true", text, len) : -1;
        if (value < 0) return err_set(p->err, ERR_INVALID, "%s: must be true or false", parameter->name);
        number_store(p, parameter, (uint64_t)value);
        return 0;
    }
    if (len == 0 || len > NUMBER_TEXT_MAX || strspn(text, "0123456789") != len)
        return err_set(p->err, ERR_INVALID, "Query parameter %s must be a number", parameter->name);
    number_store(p, parameter, strtoull(text, NULL, 10)); /* A larger number means the maximum. */
    return 0;
}

static int text_read(const struct parser *p, const struct api_use *use, const char *text) {
    const struct api_parameter *parameter = use->parameter;
    size_t max = use->max ? use->max : parameter->max;
    bool fits = text && strlen(text) <= max;
    if (use->nonempty && (!fits || !*text))
        return err_set(p->err, ERR_INVALID, "%s: must be 1 to %zu bytes long", parameter->name, max);
    if (!fits)
        return err_set(p->err, ERR_INVALID, "%s: must be a valid percent-encoded string (max %zu bytes)",
                       parameter->name, max);
    if (parameter->type == API_TEXT) {
        *(const char **)member(p->args, parameter->offset) = text;
        return 0;
    }
    int index = *text ? word_index(parameter->choices, text, strlen(text)) : 0;
    if (index < 0) return err_set(p->err, ERR_INVALID, "%s: must be one of %s", parameter->name, parameter->choices);
    *(struct api_choice *)member(p->args, parameter->offset) = (struct api_choice){text, (unsigned)index};
    return 0;
}

/* A choice begins with its word, so it can be accessed as a text. */
static bool is_text(const struct api_parameter *parameter) {
    return parameter->type == API_TEXT || parameter->type == API_CHOICE;
}

static int parameter_parse(struct parser *p, const struct api_use *use, const char *query) {
    const struct api_parameter *parameter = use->parameter;
    int rc = http_query_get(query, parameter->name, p->room, (size_t)(p->end - p->room));
    if (rc == ERR_NOT_FOUND) {
        if (use->default_number) number_store(p, parameter, use->default_number);
        return use->default_text ? text_read(p, use, use->default_text) : 0;
    }
    const char *text = rc ? NULL : p->room;
    if (text) p->room += strlen(text) + 1;
    *(bool *)member(p->args, parameter->given_offset) = true;
    return is_text(parameter) ? text_read(p, use, text) : number_read(p, parameter, text);
}

static int unknown_parameter(const struct api_operation *operation, struct err *err) {
    char names[200] = "";
    for (size_t i = 0; i < operation->query_count; i++) {
        size_t len = strlen(names);
        (void)snprintf(names + len, sizeof names - len, "%s%s", i ? ", " : "", operation->query[i].parameter->name);
    }
    if (!*names)
        return err_set(err, ERR_NOT_FOUND, "Query parameters are not supported by this operation: remove them");
    return err_set(err, ERR_NOT_FOUND, "Unknown query parameter: supported parameters are %s", names);
}

/* Anything that is not clearly false counts as true, because the alternative is an unwanted change. */
static bool is_false(const char *value, size_t len) {
    static const char *const words[] = {"false", "no", "off", "f", "n", "none", "null"};
    for (size_t i = 0; i < ARRAY_SIZE(words); i++)
        if (strlen(words[i]) == len && !strncasecmp(value, words[i], len)) return true;
    return strspn(value, "0") == len;
}

static bool asks_for_dry_run(const char *query) {
    for (const char *pair = query; *pair; pair = next_pair(pair)) {
        char name[sizeof DRY_RUN];
        size_t len = strcspn(pair, "=&");
        if (http_percent_decode(pair, len, true, name, sizeof name) || strcmp(name, DRY_RUN) != 0) continue;
        if (pair[len] != '=' || !is_false(pair + len + 1, strcspn(pair + len + 1, "&"))) return true;
    }
    return false;
}

int api_args_parse(const struct api_operation *operation, const char *path, const char *query, struct api_args *ret,
                   struct err *err) {
    struct parser p = {ret, (char *)(ret + 1), (char *)ret + api_args_size(path, query), err};
    *ret = (struct api_args){.last_variable = ""};
    for (size_t i = 0; i < api_parameter_count; i++)
        if (is_text(&api_parameters[i])) *(const char **)member(ret, api_parameters[i].offset) = "";
    path_parse(&p, operation->path, path + strlen(API_PREFIX));
    for (size_t i = 0; i < operation->query_count; i++)
        if (!operation->query[i].raw && parameter_parse(&p, &operation->query[i], query)) return ERR_INVALID;
    if (ret->has_dry_run && !ret->dry_run && asks_for_dry_run(query))
        return err_set(err, ERR_INVALID, "dry_run: conflicting values; specify the parameter only once");
    if (!(operation->flags & ROUTE_STRICT)) return 0;
    for (const char *pair = query + strspn(query, "&"); *pair; pair = next_pair(pair)) {
        size_t len = strcspn(pair, "=&");
        if (pair[len] != '=' || (!declares(operation, pair, len) && word_index(operation->ignored, pair, len) < 0))
            return unknown_parameter(operation, err);
    }
    return 0;
}

bool api_dry_run_unsupported(const struct api_operation *operation, const char *query) {
    return !api_method_reads(operation->method) && !declares(operation, DRY_RUN, strlen(DRY_RUN)) &&
           asks_for_dry_run(query);
}

/* ---- writing ---- */

static bool is_set(const struct api_args *args, const struct api_parameter *parameter) {
    const void *value = member(args, parameter->offset);
    if (*(const bool *)member(args, parameter->given_offset)) return true;
    if (parameter->type == API_NUMBER) return *(const uint64_t *)value != 0;
    if (!is_text(parameter)) return *(const bool *)value;
    const char *text = *(const char *const *)value;
    return text && *text;
}

/* An empty text, such as an unset variable of a script, must not turn into a default or into no filter at all. */
static bool keeps_empty_text(const struct api_args *args, const struct api_use *use) {
    if (args->last_variable) return false; /* In parsed arguments, "" means that the parameter was missing. */
    if (!use->nonempty && !(use->default_text && *use->default_text)) return false;
    return *(const char *const *)member(args, use->parameter->offset) != NULL;
}

static void value_write(const struct api_args *args, const struct api_parameter *parameter, struct buf *ret) {
    const void *value = member(args, parameter->offset);
    if (parameter->type == API_NUMBER)
        (void)buf_printf(ret, "%" PRIu64, *(const uint64_t *)value);
    else if (parameter->type == API_FLAG)
        (void)buf_append_str(ret, *(const bool *)value ? "1" : "0");
    else if (parameter->type == API_BOOL)
        (void)buf_append_str(ret, *(const bool *)value ? "true" : "false");
    else if (*(const char *const *)value)
        url_component(*(const char *const *)value, ret);
}

const char *api_target(const struct api_operation *operation, const struct api_args *args, struct buf *ret) {
    static const struct api_args none;
    size_t start = ret->len, unwritten = 0;
    if (!args) args = &none;
    for (size_t i = 0; i < api_parameter_count; i++)
        unwritten += is_set(args, &api_parameters[i]);
    (void)buf_append_str(ret, API_PREFIX);
    for (const char *at = operation->path; *at; at++) {
        if (*at != '{') {
            (void)buf_append_byte(ret, (uint8_t)*at);
            continue;
        }
        const struct api_parameter *parameter = variable_parameter(at);
        value_write(args, parameter, ret);
        unwritten -= is_set(args, parameter);
        at += strcspn(at, "}");
    }
    for (size_t i = 0, pairs = 0; i < operation->query_count; i++) {
        const struct api_parameter *parameter = operation->query[i].parameter;
        if (!is_set(args, parameter) && !keeps_empty_text(args, &operation->query[i])) continue;
        (void)buf_printf(ret, "%c%s=", pairs++ ? '&' : '?', parameter->name);
        value_write(args, parameter, ret);
        unwritten -= is_set(args, parameter);
    }
    CHECK(unwritten == 0); /* Dropping an argument such as dry_run would change the meaning of the request. */
    return buf_append_byte(ret, '\0') || ret->failed ? NULL : (const char *)ret->data + start;
}

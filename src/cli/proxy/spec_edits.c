/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/proxy/spec_edits.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"

typedef Conclave__Services__Pair Pair;

bool text_begins(const char *text, const char *prefix) {
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

bool text_ends(const char *text, const char *suffix) {
    return strlen(text) >= strlen(suffix) && strcmp(text + strlen(text) - strlen(suffix), suffix) == 0;
}

char *text_format(struct arena *arena, const char *fmt, ...) {
    char *text = NULL;
    va_list arguments;
    va_start(arguments, fmt);
    int len = vasprintf(&text, fmt, arguments);
    va_end(arguments);
    CHECK(len >= 0);
    char *copy = arena_strndup(arena, text, (size_t)len);
    free(text);
    CHECK(copy);
    return copy;
}

void *pointers_grow(struct arena *arena, const void *items, size_t count) {
    void *grown = arena_alloc(arena, (count + 1) * sizeof(void *));
    CHECK(grown);
    return count ? memcpy(grown, items, count * sizeof(void *)) : grown;
}

const char *example_variable(const Spec *spec, const char *name) {
    for (size_t i = 0; spec && i < spec->n_environment; i++)
        if (!strcmp(spec->environment[i]->key, name)) return spec->environment[i]->value;
    return "";
}

bool has_variable_with_prefix(const Spec *spec, const char *prefix) {
    for (size_t i = 0; i < spec->n_environment; i++)
        if (text_begins(spec->environment[i]->key, prefix)) return true;
    return false;
}

static void pair_set(struct arena *arena, Pair ***pairs, size_t *count, const char *name, const char *value) {
    Pair *pair = arena_alloc(arena, sizeof *pair);
    CHECK(pair);
    conclave__services__pair__init(pair);
    pair->key = text_format(arena, "%s", name);
    pair->value = text_format(arena, "%s", value);
    size_t i = 0;
    while (i < *count && strcmp((*pairs)[i]->key, name) != 0)
        i++;
    *pairs = pointers_grow(arena, *pairs, *count);
    (*pairs)[i] = pair;
    if (i == *count) (*count)++;
}

void variable_set(struct arena *arena, Spec *spec, const char *name, const char *value) {
    pair_set(arena, &spec->environment, &spec->n_environment, name, value);
}

void deploy_label_set(struct arena *arena, Spec *spec, const char *name, const char *value) {
    pair_set(arena, &spec->deploy_labels, &spec->n_deploy_labels, name, value);
}

void variables_remove(struct arena *arena, Spec *spec, const char *prefix) {
    Pair **kept = pointers_grow(arena, spec->environment, spec->n_environment);
    size_t count = 0;
    for (size_t i = 0; i < spec->n_environment; i++)
        if (!text_begins(spec->environment[i]->key, prefix)) kept[count++] = spec->environment[i];
    spec->environment = kept;
    spec->n_environment = count;
}

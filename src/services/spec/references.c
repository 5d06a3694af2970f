/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/references.h"

#include <string.h>

#include "base/hash.h"

#define NAME_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"

static uint64_t word_hash(const char *word, size_t len) {
    return hash64_of(word, len) >> 1 | 1;
}

static void name_add(struct references *r, const char *name) {
    if (name) (void)bits_add(&r->words, word_hash(name, strcspn(name, ":")));
}

/* A word after a single slash is part of a path, and one after two slashes is the host of a URL. */
static void text_add(struct references *r, const char *text, size_t *bytes_left) {
    if (!text) return;
    size_t size = strnlen(text, *bytes_left);
    *bytes_left -= size;
    for (size_t at = 0; at < size; at++) {
        size_t len = strspn(text + at, NAME_CHARACTERS);
        bool is_in_path = at > 0 && text[at - 1] == '/' && (at == 1 || text[at - 2] != '/');
        if (len && !is_in_path) (void)bits_add(&r->words, word_hash(text + at, len));
        at += len;
    }
}

void references_find(const Conclave__Services__Spec *spec, struct references *ret) {
    size_t bytes_left = REFERENCES_BYTES_MAX;
    *ret = (struct references){.spec = spec};
    for (size_t i = 0; i < spec->n_depends_on; i++)
        name_add(ret, spec->depends_on[i]->service);
    for (size_t i = 0; i < spec->n_links; i++)
        name_add(ret, spec->links[i]);
    name_add(ret, spec->network_of);
    for (size_t i = 0; i < spec->n_environment; i++)
        text_add(ret, spec->environment[i]->value, &bytes_left);
    text_add(ret, spec->command, &bytes_left);
    for (size_t i = 0; i < spec->n_entrypoint; i++)
        text_add(ret, spec->entrypoint[i], &bytes_left);
    for (size_t i = 0; i < spec->n_arguments; i++)
        text_add(ret, spec->arguments[i], &bytes_left);
}

static bool has_word(const struct references *r, const char *word) {
    return word && bits_has(&r->words, word_hash(word, strlen(word)));
}

/* Short names and aliases are valid only within a stack, or on a network that both services have joined. */
static bool shares_names(const Conclave__Services__Spec *a, const Conclave__Services__Spec *b) {
    if (a->stack && b->stack && !strcmp(a->stack, b->stack)) return true;
    for (size_t i = 0; i < a->n_networks; i++)
        for (size_t k = 0; k < b->n_networks; k++)
            if (!strcmp(a->networks[i], b->networks[k])) return true;
    return false;
}

bool references_have(const struct references *r, const char *name, const Conclave__Services__Spec *other) {
    if (has_word(r, name)) return true;
    if (!shares_names(r->spec, other)) return false;
    for (size_t i = 0; i < other->n_aliases; i++) {
        const char *colon = strchr(other->aliases[i], ':');
        if (colon && has_word(r, colon + 1)) return true;
    }
    return has_word(r, other->stack_service);
}

void references_done(struct references *r) {
    bits_clear(&r->words);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "services/marathon/selector.h"

#include <string.h>

#define WORD "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789-_."

static bool take(const char **at, const char *sign) {
    *at += strspn(*at, " ");
    if (strncmp(*at, sign, strlen(sign)) != 0) return false;
    *at += strlen(sign);
    return true;
}

static bool word_take(const char **at, char ret[SELECTOR_BYTES]) {
    size_t len = 0;
    *at += strspn(*at, " ");
    for (; len < SELECTOR_BYTES - 1 && **at && (strchr(WORD, **at) || (**at == '\\' && (*at)[1])); ++*at) {
        *at += **at == '\\';
        ret[len++] = **at;
    }
    ret[len] = '\0';
    return len > 0;
}

/* Reads what follows a key. `value` is that of its label, or NULL. */
static enum selection condition_judge(const char **at, const char *value) {
    char word[SELECTOR_BYTES];
    bool negated = take(at, "!="), single = negated || take(at, "=="), found = false;
    if (!single && !(negated = take(at, "notin")) && !take(at, "in")) return value ? SELECTION_YES : SELECTION_NO;
    if (!single && !take(at, "(")) return SELECTION_MALFORMED;
    do {
        if (!word_take(at, word)) return SELECTION_MALFORMED;
        found |= value && !strcmp(word, value);
    } while (!single && take(at, ","));
    if (!single && !take(at, ")")) return SELECTION_MALFORMED;
    return value && found != negated ? SELECTION_YES : SELECTION_NO;
}

enum selection selector_judge(const char *text, Conclave__Services__Pair *const *labels, size_t count) {
    enum selection ret = SELECTION_YES;
    char key[SELECTOR_BYTES];
    do {
        const char *value = NULL;
        if (!word_take(&text, key)) return SELECTION_MALFORMED;
        for (size_t i = 0; i < count; i++)
            if (!strcmp(labels[i]->key, key)) value = labels[i]->value;
        enum selection one = condition_judge(&text, value);
        if (one < ret) ret = one;
    } while (ret != SELECTION_MALFORMED && take(&text, ","));
    return *text ? SELECTION_MALFORMED : ret;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/mesos/translation.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/files/whole_file.h"

#define BLANKS " \t\r\n"

static const char *arena_vtext(struct arena *arena, const char *fmt, va_list ap) __attribute__((format(printf, 2, 0)));
static const char *arena_vtext(struct arena *arena, const char *fmt, va_list ap) {
    char *text = NULL;
    int len = vasprintf(&text, fmt, ap);
    if (len < 0) {
        arena->error = ERR_NOMEM;
        return "";
    }
    const char *kept = arena_strndup(arena, text, (size_t)len);
    free(text);
    return kept ? kept : "";
}

const char *arena_text(struct arena *arena, const char *fmt, ...) {
    va_list ap;
    va_start(ap, fmt);
    const char *text = arena_vtext(arena, fmt, ap);
    va_end(ap);
    return text;
}

static size_t trimmed_len(const char *text, size_t len) {
    while (len > 0 && strchr(BLANKS, text[len - 1]))
        len--;
    return len;
}

const char *part_next(struct arena *arena, const char **at, const char *separators) {
    while (**at) {
        const char *part = *at + strspn(*at, BLANKS);
        size_t len = strcspn(part, separators);
        *at = part + len + (part[len] != '\0');
        len = trimmed_len(part, len);
        if (len) return arena_strndup(arena, part, len);
    }
    return NULL;
}

bool words_have(const char *words, const char *word) {
    size_t len = strlen(word);
    if (len == 0 || strchr(word, ' ')) return false;
    for (const char *at = words; (at = strstr(at, word)); at += len)
        if ((at == words || at[-1] == ' ') && (at[len] == ' ' || !at[len])) return true;
    return false;
}

/* ---- pairs ---- */

static struct pair *pair_find(const struct pairs *pairs, const char *name) {
    for (size_t i = 0; i < pairs->count; i++)
        if (!strcmp(pairs->items[i].name, name)) return &pairs->items[i];
    return NULL;
}

void pairs_set(struct arena *arena, struct pairs *pairs, const char *name, const char *value) {
    struct pair *known = pair_find(pairs, name);
    size_t n = pairs->count;
    if (known) {
        known->value = value;
        return;
    }
    if ((n & (n - 1)) == 0) { /* The space is the next power of two. */
        struct pair *more = arena_alloc(arena, (n ? 2 * n : 1) * sizeof *more);
        if (!more) return;
        if (n) memcpy(more, pairs->items, n * sizeof *more);
        pairs->items = more;
    }
    pairs->items[pairs->count++] = (struct pair){name, value};
}

const char *pairs_get(const struct pairs *pairs, const char *name) {
    const struct pair *pair = pair_find(pairs, name);
    return pair ? pair->value : NULL;
}

const char *pairs_names(struct arena *arena, const struct pairs *pairs) {
    size_t bytes = 1;
    for (size_t i = 0; i < pairs->count; i++)
        bytes += strlen(pairs->items[i].name) + 2;
    char *text = arena_alloc(arena, bytes), *end = text;
    if (!text) return "";
    *text = '\0';
    for (size_t i = 0; i < pairs->count; i++)
        end = stpcpy(stpcpy(end, i ? ", " : ""), pairs->items[i].name);
    return text;
}

/* ---- results ---- */

void setting_put(struct translation *t, const char *name, const char *value) {
    pairs_set(t->arena, &t->settings, name, value);
}

void remark_add(struct translation *t, const char *subject, enum verdict verdict, const char *fmt, ...) {
    va_list ap;
    if (t->remark_count == TRANSLATION_REMARKS_MAX) {
        t->overflowed = true;
        return;
    }
    va_start(ap, fmt);
    t->remarks[t->remark_count++] = (struct remark){subject, verdict, arena_vtext(t->arena, fmt, ap)};
    va_end(ap);
}

const struct remark *remark_find(const struct translation *t, enum verdict verdict) {
    for (size_t i = 0; i < t->remark_count; i++)
        if (t->remarks[i].verdict == verdict) return &t->remarks[i];
    return NULL;
}

int translation_file_read(const struct translation *t, const char *path, char **ret, struct err *err) {
    char *text = malloc(VALUE_BYTES_MAX), *kept = NULL;
    if (!text) return err_set(err, ERR_NOMEM, "out of memory");
    int rc =
        whole_file_read(arena_text(t->arena, "%s%s", *path == '/' ? t->root : "", path), text, VALUE_BYTES_MAX, err);
    if (rc == 0) kept = arena_strndup(t->arena, text, trimmed_len(text, strlen(text)));
    free(text);
    if (rc) return rc;
    if (!kept) return err_set(err, ERR_NOMEM, "out of memory");
    *ret = kept;
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/variables.h"

#include <stdio.h>

#include "base/number.h"

#define NESTING_MAX 8
#define NAME_BYTES  256
#define BLANKS      " \t\r"

static size_t name_len(const char *text) {
    if (*text >= '0' && *text <= '9') return 0;
    return strspn(text, "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_");
}

static bool is_port(const char *name, uint64_t *ret_index) {
    if (strncmp(name, "PORT", 4) != 0) return false;
    size_t len = name_len(name);
    *ret_index = 0;
    return len == 4 || number_parse(name + 4, len - 4, UINT16_MAX, ret_index);
}

bool variables_port_find(const char *text, struct port_use *ret) {
    for (const char *at = text; (at = strchr(at, '$')); at++) {
        bool braces = at[1] == '{';
        const char *name = at + 1 + braces;
        uint64_t index;
        if (!is_port(name, &index)) continue;
        size_t len = name_len(name);
        *ret = (struct port_use){at, !braces ? len + 1 : name[len] == '}' ? len + 3 : 0, index};
        return true;
    }
    return false;
}

/* ---- dollars ---- */

struct replacing {
    const struct compose_host *host;
    bool *unset;
    struct buf *out;
    struct err *err;
};

static int range_replace(const struct replacing *r, const char *at, const char *end, unsigned depth);

/* `at` to `end` is what follows the name inside the braces. */
static int variable_put(const struct replacing *r, const char *name, const char *at, const char *end, unsigned depth) {
    const char *value = r->host->variable(r->host->arg, name);
    if (!value && r->unset && (at == end || at[*at == ':'] == '?')) value = "1", *r->unset = true;
    if (at == end && !value)
        return err_set(r->err, ERR_PARSE,
                       "the variable %.60s is not set; write $$%.60s to leave it to the task's shell", name, name);
    if (at < end) {
        if (*at == ':' && value && !*value) value = NULL;
        at += *at == ':';
        if (at == end || !strchr("-+?", *at))
            return err_set(r->err, ERR_PARSE, "${%.60s must go on with }, :-, :+ or :?; write $$ for a dollar", name);
        if (*at == '?' && !value)
            return err_set(r->err, ERR_PARSE, "the variable %.60s is required: %.*s", name, (int)(end - at - 1),
                           at + 1);
        if (*at == (value ? '+' : '-')) return range_replace(r, at + 1, end, depth + 1);
    }
    if (value) (void)buf_append_str(r->out, value);
    return 0;
}

static const char *brace_end(const char *at, const char *end) {
    for (size_t open = 1; at < end; at++) {
        open += *at == '{';
        if (*at == '}' && --open == 0) return at;
    }
    return NULL;
}

static int range_replace(const struct replacing *r, const char *at, const char *end, unsigned depth) {
    if (depth > NESTING_MAX) return err_set(r->err, ERR_PARSE, "the variables are nested too deeply");
    while (at < end) {
        bool braces = *at == '$' && at[1] == '{';
        const char *begin = at + 1 + braces;
        size_t len = *at == '$' ? name_len(begin) : 0;
        char name[NAME_BYTES];
        uint64_t index;
        if (len) (void)snprintf(name, sizeof name, "%.*s", (int)len, begin);
        if (len ? is_port(name, &index) || !strcmp(name, "PORTS") : !braces) {
            (void)buf_append_byte(r->out, (uint8_t)*at);
            at += *at == '$' && at[1] == '$' ? 2 : 1;
            continue;
        }
        const char *close = braces ? brace_end(begin, end) : begin + len;
        if (!len || !close) return err_set(r->err, ERR_PARSE, "${ needs a name and a }; write $$ for a dollar");
        int rc = variable_put(r, name, begin + len, close, depth);
        if (rc) return rc;
        at = close + braces;
    }
    return 0;
}

int variables_replace(const char *text, const struct compose_host *host, bool *ret_unset, struct buf *ret,
                      struct err *err) {
    const struct replacing r = {host, ret_unset, ret, err};
    return range_replace(&r, text, text + strlen(text), 0);
}

/* ---- files ---- */

static char *trim(char *text) {
    text += strspn(text, BLANKS);
    for (size_t len = strlen(text); len && strchr(BLANKS, text[len - 1]); len--)
        text[len - 1] = '\0';
    return text;
}

/* Removes the quotes and the comment. Returns NULL if a quote is not closed, or if something follows it. */
static char *value_cut(char *text) {
    char *begin = text + strspn(text, BLANKS);
    bool quoted = *begin == '"' || *begin == '\'';
    char *end = quoted ? strchr(begin + 1, *begin) : strstr(text, " #");
    if (end) *end = '\0';
    if (!quoted) return trim(text);
    return end && strchr("#", *trim(end + 1)) ? begin + 1 : NULL;
}

int variables_line_next(struct env_line *line, struct err *err) {
    if (line->number == 0 && !strncmp(line->rest, "\xEF\xBB\xBF", 3)) line->rest += 3;
    while (line->rest) {
        char *text = trim(strsep(&line->rest, "\n"));
        line->number++;
        if (!*text || *text == '#') continue;
        if (!strncmp(text, "export ", 7)) text += 7;
        line->key = trim(strsep(&text, "="));
        line->value = text ? value_cut(text) : NULL;
        if (!*line->key || strpbrk(line->key, BLANKS) || (text && !line->value))
            return err_set(err, ERR_PARSE, "its line %u must be KEY=VALUE or KEY=\"VALUE\"", line->number);
        return 1;
    }
    return 0;
}

bool words_split(const char *line, struct arena *arena, char ***ret_words, size_t *ret_count) {
    if (strpbrk(line, "$`\"'\\;&|<>()*?#~\t\n")) return false;
    char *rest = arena_strndup(arena, line, strlen(line));
    char **words = arena_alloc(arena, (strlen(line) / 2 + 1) * sizeof *words);
    if (!rest || !words) return false;
    *ret_words = words;
    *ret_count = 0;
    for (char *word; (word = strsep(&rest, " ")) != NULL;)
        if (*word) words[(*ret_count)++] = word;
    return true;
}

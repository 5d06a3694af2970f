/* SPDX-License-Identifier: Apache-2.0
 * Reads .env and each env_file, as Docker Compose does. Messages never quote a value, because it may be a secret. */
#include "services/compose/load.h"

#define BLANKS   " \t\v\f\r"
#define NAME_SET "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-[]"

struct dotenv {
    struct stack_reader *r;
    struct scope *to;
    struct tree_item *place; /* has the line on which the statement begins */
    const char *at;
};

static size_t blank_len(const char *at) {
    return *at && strchr(BLANKS, *at) ? 1 : !strncmp(at, "\xC2\xA0", 2) || !strncmp(at, "\xC2\x85", 2) ? 2 : 0;
}

static const char *blanks_skip(const char *at) {
    while (blank_len(at))
        at += blank_len(at);
    return at;
}

static char *trimmed(struct dotenv *d, const char *begin, const char *end) {
    for (size_t len = 1; len;) {
        len = end > begin && blank_len(end - 1) == 1 ? 1 : end > begin + 1 && blank_len(end - 2) == 2 ? 2 : 0;
        end -= len;
    }
    return stack_format(d->r, "%.*s", (int)(end - begin), begin);
}

/* Returns NULL after a mistake. Letters beyond ASCII pass. */
static const char *name_read(struct dotenv *d) {
    if (!strncmp(d->at, "export", 6) && blank_len(d->at + 6)) d->at = blanks_skip(d->at + 6);
    const char *begin = d->at;
    d->at += strcspn(begin, "=:\n");
    const char *name = trimmed(d, begin, d->at), *odd = name;
    while (*odd && !blank_len(odd) && (strchr(NAME_SET, *odd) || (unsigned char)*odd >= 0x80))
        odd++;
    if (*name && !*odd && strlen(name) <= TREE_KEY_MAX) return name;
    stack_mistake(d->r, d->place, "a line must be NAME=VALUE, and a name has only letters, digits and _.-");
    return NULL;
}

/* Writes the character of an escape inside double quotes, and returns the length of that escape. 0: it is none. */
static size_t escape_write(const char *at, char **to) {
    static const char letters[] = "abfnrtv\\", meanings[] = "\a\b\f\n\r\t\v\\";
    const char *letter = at[1] ? strchr(letters, at[1]) : NULL;
    if (letter) return *(*to)++ = meanings[letter - letters], 2;
    if (at[1] == '$') return *(*to)++ = '$', *(*to)++ = '$', 2;
    if (at[1] != '0' || strspn(at + 2, "01234567") < 3 || at[2] > '3') return 0;
    unsigned code = (unsigned)((at[2] - '0') * 64 + (at[3] - '0') * 8 + at[4] - '0');
    if (code == 0) return 0;
    if (code >= 0x80) *(*to)++ = (char)(0xC0 | code >> 6);
    *(*to)++ = (char)(code < 0x80 ? code : 0x80 | (code & 0x3F));
    return 5;
}

static const char *quoted_read(struct dotenv *d) {
    const char quote = *d->at, *at = d->at + 1, *close = at;
    while (*close && *close != quote)
        close += *close == '\\' && close[1] ? 2 : 1;
    if (!*close) {
        stack_mistake(d->r, d->place, "the quote that begins the value is not closed");
        return NULL;
    }
    char *value = stack_alloc(d->r, (size_t)(close - at) + 1), *end = value;
    while (at < close) {
        size_t len = *at == '\\' && quote == '"' ? escape_write(at, &end) : 0;
        at += len;
        if (len) continue;
        if (*at == '\\' && *++at != quote) *end++ = '\\';
        *end++ = *at++;
    }
    d->at = close + 1;
    return quote == '"' ? stack_interpolate(d->r, d->to, d->place, value) : value;
}

static const char *value_read(struct dotenv *d) {
    const char *begin = d->at = blanks_skip(d->at + 1);
    if (*begin == '"' || *begin == '\'') return quoted_read(d);
    d->at += strcspn(begin, "\n");
    const char *comment = memmem(begin, (size_t)(d->at - begin), " #", 2);
    if (*begin == '#' && begin[-1] == ' ')
        stack_note(d->r, d->place,
                   "as in Compose, the comment behind an empty value becomes the value; write NAME=\"\"");
    return stack_interpolate(d->r, d->to, d->place, trimmed(d, begin, comment ? comment : d->at));
}

static void statement_read(struct dotenv *d, bool raw) {
    const char *name = name_read(d), *value = NULL;
    bool alone = *d->at == '\n' || !*d->at;
    if (name && alone)
        value = stack_variable(d->r, d->to->outer, name);
    else if (name && !raw)
        value = value_read(d);
    else if (name)
        value = stack_format(d->r, "%.*s", (int)strcspn(d->at + 1, "\n"), d->at + 1);
    if (raw || !value) d->at += strcspn(d->at, "\n");
    if (value && stack_spend(d->r, d->place, strlen(value)))
        stack_tree_put(d->r, &d->to->own, name, d->place, stack_tree_new(d->r, TREE_TEXT, value));
}

void stack_dotenv_read(struct stack_reader *r, const char *path, const char *text, bool raw, struct scope *to) {
    struct dotenv d = {r, to, stack_file_item(r, path), text};
    to->own.kind = TREE_MAP;
    for (d.place->line = 1; *(d.at = blanks_skip(d.at)) && r->stack->mistakes.count < STACK_REMARKS_MAX;) {
        const char *begin = d.at;
        if (*d.at == '\n')
            d.at++;
        else if (*d.at == '#')
            d.at += strcspn(d.at, "\n");
        else
            statement_read(&d, raw);
        for (; begin < d.at; begin++)
            d.place->line += *begin == '\n';
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/proxy_tokens.h"

#include <stdint.h>
#include <string.h>

#include "services/spec/proxy_labels.h"

#define DEL 0x7f

static bool is_name_char(char c) {
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_';
}

/* Skips white space and comments. */
static const char *blanks_skip(const char *at, bool *ret_line_ends) {
    const char *from = at, *end;
    for (;;) {
        if (*at == ' ' || *at == '\t' || *at == '\r' || *at == '\n')
            at++;
        else if (at[0] == '/' && at[1] == '/')
            at += strcspn(at, "\n");
        else if (at[0] == '/' && at[1] == '*' && (end = strstr(at + 2, "*/")))
            at = end + 2;
        else
            break;
    }
    *ret_line_ends = at > from && memchr(from, '\n', (size_t)(at - from));
    return at;
}

/* Returns the length with both quotes, or 0 if the string does not end. */
static size_t string_length(const char *text) {
    const char *at = text + 1;
    for (; *at && *at != *text; at++) {
        if (*text == '"' && *at == '\n') return 0;
        if (*text == '"' && *at == '\\' && at[1]) at++;
    }
    return *at ? (size_t)(at + 1 - text) : 0;
}

static enum rule_token_kind token_read(const char *at, size_t *ret_len) {
    *ret_len = 1;
    switch (*at) {
    case '\0':
        *ret_len = 0;
        return RULE_END;
    case '(':
        return RULE_OPEN;
    case ')':
        return RULE_CLOSE;
    case ',':
        return RULE_COMMA;
    case '!':
        return RULE_NOT;
    case '&':
    case '|':
        if (at[1] != *at) return RULE_OTHER;
        *ret_len = 2;
        return *at == '&' ? RULE_AND : RULE_OR;
    case '"':
    case '`':
        if ((*ret_len = string_length(at))) return RULE_STRING;
        *ret_len = strlen(at);
        return RULE_OTHER;
    default:
        if (at[0] == '/' && at[1] == '*') *ret_len = strlen(at); /* a comment that does not end */
        if (!is_name_char(*at)) return RULE_OTHER;
        while (is_name_char(at[*ret_len]))
            ++*ret_len;
        return RULE_NAME;
    }
}

void rule_token_next(struct rule_token *t) {
    bool line_ends, may_end = t->kind == RULE_NAME || t->kind == RULE_STRING || t->kind == RULE_CLOSE;
    t->at = blanks_skip(t->at + t->len, &line_ends);
    t->len = 0;
    t->kind = line_ends && may_end && *t->at ? RULE_LINE_END : token_read(t->at, &t->len);
}

static bool digits_take(const char **at, unsigned count, uint32_t base, uint32_t *ret) {
    *ret = 0;
    for (unsigned i = 0; i < count; i++, ++*at) {
        int c = (uint8_t)(*at)[0], small = c | 0x20;
        uint32_t digit = c >= '0' && c <= '9'           ? (uint32_t)(c - '0')
                         : small >= 'a' && small <= 'f' ? (uint32_t)(small - 'a' + 10)
                                                        : base;
        if (digit >= base) return false;
        *ret = *ret * base + digit;
    }
    return true;
}

/* *at is behind the backslash. */
static bool escape_take(const char **at, uint32_t *ret) {
    static const char letters[] = "abfnrtv\\\"", meanings[] = "\a\b\f\n\r\t\v\\\"";
    char c = **at;
    if (c >= '0' && c <= '7') return digits_take(at, 3, 8, ret) && *ret <= 0xff;
    ++*at;
    if (c == 'x') return digits_take(at, 2, 16, ret);
    if (c == 'u' || c == 'U')
        return digits_take(at, c == 'u' ? 4 : 8, 16, ret) && *ret <= 0x10ffff && (*ret < 0xd800 || *ret > 0xdfff);
    const char *letter = strchr(letters, c);
    if (letter) *ret = (uint8_t)meanings[letter - letters];
    return letter != NULL;
}

bool rule_string_read(const struct rule_token *t, char *ret, size_t size) {
    bool raw = *t->at == '`';
    size_t len = 0;
    *ret = '\0';
    for (const char *at = t->at + 1, *end = t->at + t->len - 1; at < end;) {
        uint32_t c = (uint8_t)*at++;
        if (raw && c == '\r') continue;
        if (!raw && c == '\\') {
            if (!escape_take(&at, &c)) return false;
            if (!c || c > DEL) c = DEL;
        }
        if (len + 1 == size) continue;
        ret[len++] = (char)c;
        ret[len] = '\0';
    }
    return true;
}

size_t rule_host_length(const char *text) {
    size_t len = 0;
    while (is_name_char(text[len]) || text[len] == '.' || text[len] == '-' || text[len] == ':')
        len++;
    if (text[len] || len >= RULE_HOST_BYTES - 1) return 0;
    while (len && text[len - 1] == '.')
        len--;
    return len;
}

static bool is_called(const struct rule_token *t, const char *name) {
    return t->len == strlen(name) && ascii_same(t->at, name, t->len);
}

size_t rule_host_next(struct rule_host_walk *w) {
    struct rule_token *t = &w->token;
    for (rule_token_next(t); t->kind != RULE_END; rule_token_next(t)) {
        if (t->kind == RULE_NAME)
            w->inside = is_called(t, "Host") || is_called(t, "HostSNI") || is_called(t, "HostHeader");
        if (t->kind == RULE_CLOSE) w->inside = false;
        if (t->kind != RULE_STRING || !w->inside || !rule_string_read(t, w->name, sizeof w->name)) continue;
        size_t len = rule_host_length(w->name);
        if (len) return len;
    }
    return 0;
}

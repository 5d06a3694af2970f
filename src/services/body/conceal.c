/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/conceal.h"

#include <string.h>
#include <strings.h>

#define NAME_LETTERS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789_.-"
#define BLANKS       " \t\r\n"

bool conceal_name(const char *name, size_t len) {
    static const char *const anywhere[] = {"password",   "passwd",        "passphrase", "secret",
                                           "token",      "apikey",        "credential", "basicauth",
                                           "digestauth", "authorization", "signature"};
    static const char *const endings[] = {"_key", "-key", ".key", "_pass", "-pass", "requirepass", "_pwd", "auth"};
    for (size_t i = 0; i < sizeof anywhere / sizeof *anywhere; i++)
        for (size_t at = 0, n = strlen(anywhere[i]); at + n <= len; at++)
            if ((name[at] | 0x20) == *anywhere[i] && !strncasecmp(name + at, anywhere[i], n)) return true;
    if (len == strlen("pass") && !strncasecmp(name, "pass", len)) return true;
    for (size_t i = 0; i < sizeof endings / sizeof *endings; i++) {
        size_t n = strlen(endings[i]);
        if (n <= len && !strncasecmp(name + len - n, endings[i], n)) return true;
    }
    return false;
}

bool conceal_next_argument(const char *text) {
    size_t len = strspn(text, NAME_LETTERS);
    return *text == '-' && !text[len] && conceal_name(text, len);
}

/* Each of the following copies what stands before a credential, and returns where the text goes on. */

static const char *replace(const char *at, const char *begin, const char *end, struct buf *ret) {
    (void)buf_append(ret, at, (size_t)(begin - at));
    if (end > begin) (void)buf_append_str(ret, CONCEALED);
    return end;
}

/* `at` is at the "://" of a URL. A name without a password may be a token. */
static const char *url_conceal(const char *at, struct buf *ret) {
    const char *begin = at + strlen("://"), *end = memrchr(begin, '@', strcspn(begin, "/\"'" BLANKS));
    const char *colon = end ? memchr(begin, ':', (size_t)(end - begin)) : NULL;
    return replace(at, colon ? colon + 1 : begin, end ? end : begin, ret);
}

/* `at` is behind a name that stands for a credential. A value that the shell puts in is none itself. */
static const char *value_conceal(const char *at, bool flag, struct buf *ret) {
    const char *begin = at + (*at == '"' && at[1] == ':'); /* the name is a key of JSON */
    bool header = *begin == ':' && strncmp(begin, ":/", 2) != 0;
    if (*begin != '=' && !header && !(flag && *begin == ' ')) return at;
    begin += *at == '=' ? 1 : 1 + strspn(begin + 1, " ");
    const char quote[] = {*begin, '\0'};
    bool quoted = *begin == '"' || *begin == '\'';
    begin += quoted;
    bool variable = *begin == '$' && *quote != '\'' && (begin[1] < '0' || begin[1] > '9');
    if (variable || (*at == ' ' && !quoted && *begin == '-')) return at;
    return replace(at, begin, begin + strcspn(begin, quoted ? quote : header ? "\"'\n" : "\"'" BLANKS), ret);
}

void conceal_text(const char *text, struct buf *ret) {
    const char *at = text, *value = strncmp(text, "env=", 4) ? NULL : strchr(text + 4, '=');
    if (value) at = replace(at, value + 1, value + strlen(value), ret);
    while (*at) {
        size_t len = strspn(at, NAME_LETTERS);
        if (len) {
            (void)buf_append(ret, at, len);
            at = conceal_name(at, len) ? value_conceal(at + len, *at == '-', ret) : at + len;
        } else if (!strncmp(at, "://", 3)) {
            at = url_conceal(at, ret);
        } else {
            (void)buf_append_byte(ret, (uint8_t)*at++);
        }
    }
}

static bool has_credential(const char *text) {
    struct buf shown;
    if (!text) return false;
    buf_init(&shown, strlen(text));
    conceal_text(text, &shown);
    bool differs = shown.failed || shown.len != strlen(text) || (shown.len && memcmp(shown.data, text, shown.len) != 0);
    buf_done(&shown);
    return differs;
}

bool spec_hide_variables(Conclave__Services__Spec *spec, Conclave__Services__App *app_copy) {
    bool in_options = false, in_patch = spec->app && spec->app->written && strstr(spec->app->written, "\"env\"");
    const bool plain = spec->n_environment > 0;
    for (size_t i = 0; i < spec->n_parameters; i++)
        in_options |= !strncmp(spec->parameters[i], "env=", 4);
    bool in_storage = false;
    for (size_t i = 0; i < spec->n_storage; i++)
        in_storage |= has_credential(spec->storage[i]->options) || has_credential(spec->storage[i]->device);
    if (in_storage) spec->n_storage = 0;
    spec->n_environment = 0;
    if (in_options) spec->n_parameters = 0;
    if (in_patch) {
        *app_copy = *spec->app;
        app_copy->written = NULL;
        spec->app = app_copy;
    }
    return plain || in_options || in_patch || in_storage;
}

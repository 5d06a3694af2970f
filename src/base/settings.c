/* SPDX-License-Identifier: Apache-2.0 */
#include "base/settings.h"

#include <ctype.h>
#include <string.h>

#include "base/files/whole_file.h"

static char *trim(char *text) {
    while (isspace((unsigned char)*text))
        text++;
    for (size_t len = strlen(text); len > 0 && isspace((unsigned char)text[len - 1]);)
        text[--len] = '\0';
    return text;
}

/* Without a key, finds the last line of the section. */
static const struct setting *find(const struct settings *s, const char *section, const char *key) {
    for (size_t i = s->count; i-- > 0;) {
        const struct setting *item = &s->items[i];
        if (!strcmp(item->section, section) && (!key || (item->key && !strcmp(item->key, key)))) return item;
    }
    return NULL;
}

static int section_parse(char *line, struct setting *ret, struct err *err) {
    if (strcmp(line, "[master]") && strcmp(line, "[agent]") && strcmp(line, "[client]"))
        return err_set(err, ERR_INVALID, "invalid section; expected [master], [agent] or [client]");
    line[strlen(line) - 1] = '\0';
    ret->section = line + 1;
    return 0;
}

static int key_parse(const struct settings *s, char *line, struct setting *ret, struct err *err) {
    char *equals = strchr(line, '=');
    if (!equals || equals == line) return err_set(err, ERR_INVALID, "write KEY = VALUE, a [section] or a # comment");
    if (s->count == 0)
        return err_set(err, ERR_INVALID,
                       "missing section header: put [master], [agent] or [client] before the first key");
    *equals = '\0';
    ret->section = s->items[s->count - 1].section;
    ret->key = trim(line);
    ret->value = trim(equals + 1);
    if (*ret->value == '"' || *ret->value == '\'') return err_set(err, ERR_INVALID, "the value must not be quoted");
    if (*ret->value == '#' || strstr(ret->value, " #") || strstr(ret->value, "\t#"))
        return err_set(err, ERR_INVALID, "comments must be on a separate line");
    const struct setting *first = find(s, ret->section, ret->key);
    return first ? err_set(err, ERR_INVALID, "%.60s is already set on line %u", ret->key, first->line) : 0;
}

int settings_parse(const char *text, struct settings *ret, struct err *err) {
    size_t size = strlen(text) + 1;
    if (size > sizeof ret->text)
        return err_set(err, ERR_INVALID, "the file is larger than %zu bytes", sizeof ret->text - 1);
    memmove(ret->text, text, size);
    memcpy(ret->words, ret->text, size);
    ret->count = 0;
    char *rest = ret->words;
    for (unsigned number = 1; rest; number++) {
        char *line = trim(strsep(&rest, "\n"));
        struct setting item = {.line = number};
        if (!*line || *line == '#') continue;
        if (ret->count == SETTINGS_MAX)
            return err_set(err, ERR_INVALID, "the file has more than %d keys", SETTINGS_MAX);
        int rc = *line == '[' ? section_parse(line, &item, err) : key_parse(ret, line, &item, err);
        if (rc) return err_wrap(err, "line %u", number);
        ret->items[ret->count++] = item;
    }
    return 0;
}

int settings_read(const char *path, struct settings *ret, struct err *err) {
    ret->count = 0;
    ret->text[0] = '\0';
    int rc = whole_file_read(path, ret->text, sizeof ret->text, err);
    if (rc) return rc;
    return settings_parse(ret->text, ret, err) ? err_wrap(err, "%.100s", path) : 0;
}

const char *settings_get(const struct settings *s, const char *section, const char *key, const char *otherwise) {
    const struct setting *item = find(s, section, key);
    return item ? item->value : otherwise;
}

bool settings_has(const struct settings *s, const char *section) {
    for (size_t i = 0; i < s->count; i++)
        if (s->items[i].key && !strcmp(s->items[i].section, section)) return true;
    return false;
}

int settings_set(struct settings *s, const char *section, const char *key, const char *value, struct err *err) {
    const struct setting *old = find(s, section, key), *place = old ? old : find(s, section, NULL);
    if (value && strchr(value, '\n')) return err_set(err, ERR_INVALID, "the value of %s must be a single line", key);
    struct buf out;
    buf_init(&out, sizeof s->text);
    const char *at = s->text;
    for (unsigned line = 1; *at; line++) {
        size_t len = strcspn(at, "\n");
        if (!old || old->line != line) (void)buf_printf(&out, "%.*s\n", (int)len, at);
        if (value && place && place->line == line) (void)buf_printf(&out, "%s = %s\n", key, value);
        at += len + (at[len] == '\n');
    }
    if (value && !place) (void)buf_printf(&out, "\n[%s]\n%s = %s\n", section, key, value);
    int rc = buf_append_byte(&out, '\0') ? err_set(err, ERR_LIMIT, "the configuration file would exceed the size limit")
                                         : settings_parse((const char *)out.data, s, err);
    buf_done(&out);
    return rc;
}

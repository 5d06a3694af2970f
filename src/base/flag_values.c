/* SPDX-License-Identifier: Apache-2.0 */
#include "base/flag_values.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"

#define VALUES_MAX     (FLAGS_MAX + 8)
#define TEXT_BYTES_MAX 65536

static struct flag_value values[VALUES_MAX];
static size_t count;

static size_t place_of(const char *name) {
    size_t i = 0;
    while (i < count && strcmp(values[i].name, name) != 0)
        i++;
    return i;
}

void flag_values_set(const char *name, const char *text) {
    size_t i = place_of(name);
    char *copy = i < VALUES_MAX ? strdup(text) : NULL;
    if (!copy) return;
    if (i == count) count++;
    (void)snprintf(values[i].name, sizeof values[i].name, "%s", name);
    free(values[i].text);
    values[i].text = copy;
}

static void value_print(const struct flag *flag, struct buf *ret) {
    if (flag->type == FLAG_STRING) {
        const char *text = *(const char **)flag->target;
        if (text) (void)buf_append_str(ret, text);
    } else if (flag->type == FLAG_U64 || flag->type == FLAG_TIME) {
        (void)buf_printf(ret, "%" PRIu64 "%s", *(const uint64_t *)flag->target, flag->type == FLAG_TIME ? "ms" : "");
    } else if (flag->type == FLAG_BOOL) {
        (void)buf_append_str(ret, *(const bool *)flag->target ? "true" : "false");
    } else if (flag->type == FLAG_LIST) {
        const struct flag_list *list = flag->target;
        for (size_t i = 0; i < list->count; i++)
            (void)buf_printf(ret, "%s%s", i ? "," : "", list->items[i]);
    }
}

static bool is_secret(const char *name) {
    return strstr(name, "token") || strstr(name, "secret") || strstr(name, "password");
}

void flag_values_keep(const struct flag *flags) {
    struct buf text;
    buf_init(&text, TEXT_BYTES_MAX);
    for (const struct flag *flag = flags; flag->name; flag++) {
        char name[sizeof values->name];
        (void)snprintf(name, sizeof name, "%.*s", flag_name_len(flag), flag->name);
        for (char *dash = name; (dash = strchr(dash, '-'));)
            *dash = '_';
        buf_clear(&text);
        value_print(flag, &text);
        if (text.len && !is_secret(name) && buf_append_byte(&text, 0) == 0)
            flag_values_set(name, (const char *)text.data);
    }
    buf_done(&text);
}

const struct flag_value *flag_values_nth(size_t i) {
    return i < count ? &values[i] : NULL;
}

const char *flag_values_get(const char *name) {
    size_t i = place_of(name);
    return i < count ? values[i].text : NULL;
}

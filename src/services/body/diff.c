/* SPDX-License-Identifier: Apache-2.0
 * Both sides are printed as JSON and read back as trees, so a new key needs no change here. */
#include "services/body/diff.h"

#include <stdio.h>
#include <string.h>

#include "services/body/conceal.h"
#include "services/body/tree.h"

#define VALUE_BYTES ((size_t)8 * COMPOSE_BODY_MAX)

static bool values_equal(const struct tree *a, const struct tree *b) {
    if (a->kind != b->kind || a->count != b->count) return false;
    for (const struct tree_item *x = a->first, *y = b->first; x; x = x->next, y = y->next)
        if ((x->key && strcmp(x->key, y->key) != 0) || !values_equal(x->value, y->value)) return false;
    return a->kind != TREE_TEXT || !strcmp(a->text, b->text);
}

/* A text gets quotes if it would be invisible or break the line. */
static void text_append(const char *text, bool quoted, bool values, struct buf *ret) {
    struct buf shown;
    buf_init(&shown, VALUE_BYTES);
    if (!values) {
        conceal_text(text, &shown);
        text = buf_append_byte(&shown, '\0') || shown.failed ? CONCEALED : (const char *)shown.data;
    }
    if (quoted || !*text || strpbrk(text, "\n\r\t"))
        (void)json_append_string(ret, text, strlen(text));
    else
        (void)buf_append_str(ret, text);
    buf_done(&shown);
}

static void value_append(const struct tree *value, bool quoted, bool values, struct buf *ret) {
    bool announced = false; /* by the argument before */
    if (value->kind == TREE_TEXT) {
        text_append(value->text, quoted, values, ret);
        return;
    }
    for (const struct tree_item *item = value->first; item; item = item->next) {
        const char *text = item->value->kind == TREE_TEXT ? item->value->text : NULL;
        (void)buf_append_str(ret, item != value->first ? ", " : item->key ? "{" : "[");
        if (item->key && json_append_string(ret, item->key, strlen(item->key)) == 0) (void)buf_append_str(ret, ": ");
        if (announced && text && *text != '-')
            text_append(CONCEALED, true, true, ret);
        else
            value_append(item->value, true, values, ret);
        announced = !values && !item->key && text && conceal_next_argument(text);
    }
    (void)buf_append_str(ret, !value->first ? "{}" : value->kind == TREE_MAP ? "}" : "]");
}

struct place {
    const char *path, *key; /* of the map that has the value */
};

/* How an app was written may repeat any part of it, also its variables. */
static bool is_hidden(const char *outer, const char *key) {
    if (!strcmp(outer, "environment") || (!strcmp(outer, "x-marathon") && !strcmp(key, "written"))) return true;
    /* Mesos has all its labels in one list of that name. */
    return !strcmp(outer, "labels") && (!strcmp(key, "labels") || conceal_name(key, strlen(key)));
}

static const char *value_text(const struct tree *value, bool hidden, bool values, struct buf *text) {
    if (!value || hidden) return value ? CONCEALED : NULL;
    value_append(value, false, values, text);
    return buf_append_byte(text, '\0') || text->failed ? "(too long)" : (const char *)text->data;
}

static void change_report(const struct compose_comparison *c, const char *path, bool hidden, const struct tree *a,
                          const struct tree *b) {
    struct buf before, after;
    buf_init(&before, VALUE_BYTES);
    buf_init(&after, VALUE_BYTES);
    c->on_change(c->ctx, &(struct compose_change){path, value_text(a, hidden, c->values, &before),
                                                  value_text(b, hidden, c->values, &after), hidden});
    buf_done(&before);
    buf_done(&after);
}

static int trees_compare(const struct compose_comparison *c, struct place outer, const char *key, const struct tree *a,
                         const struct tree *b) {
    char path[2 * TREE_KEY_MAX];
    const struct place here = {path, key};
    int changes = 0;
    (void)snprintf(path, sizeof path, "%.200s%s%s", outer.path, *outer.path ? "." : "", key);
    for (const struct tree_item *item = b && b->kind == TREE_MAP ? b->first : NULL; item; item = item->next) {
        const struct tree_item *old = tree_find(a, item->key);
        changes += trees_compare(c, here, item->key, old ? old->value : NULL, item->value);
    }
    for (const struct tree_item *item = a && a->kind == TREE_MAP ? a->first : NULL; item; item = item->next)
        if (!tree_find(b, item->key)) changes += trees_compare(c, here, item->key, item->value, NULL);
    if (changes || (!a && !b) || (a && b && (a->kind == TREE_MAP || values_equal(a, b)))) return changes;
    change_report(c, path, !c->values && is_hidden(outer.key, key), a, b);
    return 1;
}

int compose_json_compare(const struct compose_comparison *c, const struct buf *before, const struct buf *after) {
    static const struct tree_bounds bounds = {COMPOSE_BODY_MAX, SIZE_MAX, SIZE_MAX};
    const struct tree *a = NULL, *b = NULL;
    struct arena arena;
    arena_init(&arena, COMPOSE_BODY_ARENA);
    int rc = before->failed || after->failed ? ERR_LIMIT : 0;
    if (rc == 0 && before->len) rc = tree_read(before->data, before->len, &bounds, &arena, &a, NULL);
    if (rc == 0 && after->len) rc = tree_read(after->data, after->len, &bounds, &arena, &b, NULL);
    if (rc == 0) rc = trees_compare(c, (struct place){"", ""}, "", a, b);
    arena_done(&arena);
    return rc;
}

/* A side is a service, a batch, or neither. */
struct side {
    const struct compose_service *service;
    const struct compose_batch *batch;
};

static void side_print(struct side side, struct buf *ret) {
    struct json_writer w;
    buf_init(ret, COMPOSE_BODY_MAX);
    json_writer_init(&w, ret);
    if (side.service) compose_print(&w, side.service);
    if (side.batch) compose_batch_print(&w, side.batch);
}

static int sides_compare(const struct compose_comparison *c, struct side before, struct side after) {
    struct buf a, b;
    side_print(before, &a);
    side_print(after, &b);
    int rc = compose_json_compare(c, &a, &b);
    buf_done(&a);
    buf_done(&b);
    return rc;
}

int compose_compare(const struct compose_comparison *c, const struct compose_service *before,
                    const struct compose_service *after) {
    return sides_compare(c, (struct side){before, NULL}, (struct side){after, NULL});
}

int compose_batch_compare(const struct compose_comparison *c, const struct compose_batch *before,
                          const struct compose_batch *after) {
    return sides_compare(c, (struct side){NULL, before}, (struct side){NULL, after});
}

static void on_line(void *ctx, const struct compose_change *change) {
    const char *a = change->before, *b = change->after;
    (void)buf_printf(ctx, "%c %s: ", !a ? '+' : !b ? '-' : '~', change->key);
    if (a && b && !change->hidden) (void)buf_printf(ctx, "%s -> ", a);
    (void)buf_printf(ctx, "%s\n", b ? b : a);
}

unsigned compose_diff(const struct compose_service *before, const struct compose_service *after, bool values,
                      struct buf *ret) {
    int lines = compose_compare(&(struct compose_comparison){values, on_line, ret}, before, after);
    if (lines < 0) (void)buf_append_str(ret, "~ the specifications are too large to compare\n");
    return lines < 0 ? 1 : (unsigned)lines;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "id_set.h"

#include <search.h>
#include <stdlib.h>

struct item {
    struct span id, value; /* their bytes follow the item */
};

static int item_compare(const void *left, const void *right) {
    const struct item *a = left, *b = right;
    if (a->id.len != b->id.len) return a->id.len < b->id.len ? -1 : 1;
    return a->id.len ? memcmp(a->id.data, b->id.data, a->id.len) : 0;
}

static size_t item_size(const struct item *item) {
    return sizeof *item + item->id.len + item->value.len;
}

static struct span span_copy(struct span from, uint8_t *to) {
    return from.data ? (struct span){memcpy(to, from.data, from.len), from.len} : from;
}

void id_set_add(struct id_set *set, struct span id, struct span value) {
    size_t size = item_size(&(struct item){id, value});
    struct item *item = size <= ID_SET_BYTES_MAX - set->bytes ? malloc(size) : NULL;
    if (!item) return;
    item->id = span_copy(id, (uint8_t *)(item + 1));
    item->value = span_copy(value, (uint8_t *)(item + 1) + id.len);
    struct item **node = tsearch(item, &set->root, item_compare);
    if (node && *node == item)
        set->bytes += size;
    else
        free(item);
}

void id_set_remove(struct id_set *set, struct span id) {
    struct item key = {.id = id}, **node = tfind(&key, &set->root, item_compare);
    if (!node) return;
    struct item *item = *node;
    (void)tdelete(&key, &set->root, item_compare);
    set->bytes -= item_size(item);
    free(item);
}

struct span id_set_value(const struct id_set *set, struct span id) {
    struct item key = {.id = id}, **node = tfind(&key, &set->root, item_compare);
    if (node) return (*node)->value;
    return (struct span){0};
}

struct walk {
    id_set_visitor visit;
    void *ctx;
};

static void walk_node(const void *node, VISIT order, void *ctx) {
    const struct item *item = *(struct item *const *)node;
    const struct walk *walk = ctx;
    if (order == postorder || order == leaf) walk->visit(walk->ctx, item->id, item->value);
}

void id_set_visit(const struct id_set *set, id_set_visitor visit, void *ctx) {
    twalk_r(set->root, walk_node, &(struct walk){visit, ctx});
}

struct destination {
    struct buf *out;
    uint32_t number;
};

static void put_id(void *ctx, struct span id, struct span value) {
    const struct destination *to = ctx;
    (void)value;
    pb_put(to->out, to->number, id);
}

void id_set_put(const struct id_set *set, struct buf *out, uint32_t number) {
    id_set_visit(set, put_id, &(struct destination){out, number});
}

void id_set_clear(struct id_set *set) {
    tdestroy(set->root, free);
    *set = (struct id_set){0};
}

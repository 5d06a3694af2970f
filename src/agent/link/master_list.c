/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/master_list.h"

#include "base/buf.h"
#include "base/log.h"

static void put(struct master_list *list, const struct address *address) {
    if (list->count == MASTERS_MAX) return;
    for (size_t i = 0; i < list->count; i++)
        if (address_same(&list->items[i], address)) return;
    list->items[list->count++] = *address;
}

static void load(struct master_list *list) {
    struct address learned[MASTERS_MAX];
    size_t n = 0;
    list->count = 0;
    if (list->store->masters[0] == '\0' ||
        address_list_parse(list->store->masters, 0, 0, learned, MASTERS_MAX, &n, NULL) != 0)
        n = 0;
    for (size_t i = 0; i < n; i++)
        put(list, &learned[i]);
    list->learned = list->count;
    for (size_t i = 0; i < list->given_count; i++)
        put(list, &list->given[i]);
}

void master_list_init(struct master_list *list, struct store *store, const struct address *given, size_t count) {
    *list = (struct master_list){.store = store, .given = given, .given_count = count};
    load(list);
}

void master_list_take(struct master_list *list, char *const *masters, size_t n) {
    struct buf text;
    struct err err;
    size_t taken = 0;
    buf_init(&text, sizeof list->store->masters - 1);
    for (size_t i = 0; i < n && taken < MASTERS_MAX; i++) {
        struct address address;
        if (address_parse(masters[i], 0, 0, &address, NULL) != 0 || address.port == 0) continue;
        (void)buf_printf(&text, taken++ ? ",%s" : "%s", masters[i]);
    }
    (void)buf_append_byte(&text, 0);
    if (taken > 0 && !text.failed && strcmp((char *)text.data, list->store->masters) != 0) {
        if (store_masters_set(list->store, (char *)text.data, &err) != 0)
            log_event(LOG_WARN, "masters_not_kept", "%s", err.text);
        else
            log_event(LOG_INFO, "masters", "masters=%s", list->store->masters);
        load(list);
    }
    buf_done(&text);
}

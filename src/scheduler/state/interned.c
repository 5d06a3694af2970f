/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/interned.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

#define POOL_MAGIC 0x706f6f6cu

struct interned_entry {
    uint32_t magic;
    uint32_t references;
    size_t len;
    struct hash128 hash;
    uint8_t data[];
};

struct interned_key {
    const void *data;
    size_t len;
};

static struct interned_entry *entry_of(const uint8_t *data) {
    struct interned_entry *entry =
        (struct interned_entry *)(void *)(uintptr_t)(data - offsetof(struct interned_entry, data));
    CHECK_MAGIC(entry, POOL_MAGIC);
    return entry;
}

static bool entry_equal(const void *ctx, const void *key, uint64_t value) {
    (void)ctx;
    const struct interned_key *wanted = key;
    const struct interned_entry *entry = (const struct interned_entry *)(uintptr_t)value;
    return entry->len == wanted->len && memcmp(entry->data, wanted->data, wanted->len) == 0;
}

void interned_done(struct interned *table) {
    CHECK(map_count(&table->index) == 0);
    map_done(&table->index);
}

uint8_t *interned_get(struct interned *table, const void *data, size_t len) {
    if (len == 0) return NULL;
    struct hash128 hash = hash128_of(data, len);
    struct interned_key key = {data, len};
    uint64_t found = map_get(&table->index, hash.lo, entry_equal, NULL, &key);
    if (found) {
        struct interned_entry *entry = (struct interned_entry *)(uintptr_t)found;
        entry->references++;
        return entry->data;
    }
    struct interned_entry *entry = malloc(sizeof *entry + len);
    CHECK(entry);
    *entry = (struct interned_entry){.magic = POOL_MAGIC, .references = 1, .len = len, .hash = hash};
    memcpy(entry->data, data, len);
    map_put(&table->index, hash.lo, (uint64_t)(uintptr_t)entry);
    table->memory += sizeof *entry + len;
    return entry->data;
}

char *interned_text(struct interned *table, const char *text) {
    return (char *)interned_get(table, text, strlen(text) + 1);
}

void interned_put(struct interned *table, void *data) {
    if (!data) return;
    struct interned_entry *entry = entry_of(data);
    if (--entry->references > 0) return;
    CHECK(map_drop(&table->index, entry->hash.lo, (uint64_t)(uintptr_t)entry));
    table->memory -= sizeof *entry + entry->len;
    entry->magic = 0;
    free(entry);
}

struct hash128 interned_hash(const uint8_t *data) {
    return data ? entry_of(data)->hash : hash128_of("", 0);
}

size_t interned_len(const uint8_t *data) {
    return data ? entry_of(data)->len : 0;
}

/* SPDX-License-Identifier: Apache-2.0
 * Byte strings that many tasks have in common (names, views), each kept once and counted. The content decides identity;
 * the table is no part of the state's encoding. */
#ifndef CONCLAVE_SCHEDULER_INTERNED_H
#define CONCLAVE_SCHEDULER_INTERNED_H

#include <stddef.h>
#include <stdint.h>

#include "base/hash.h"
#include "base/map.h"

struct interned {
    struct map index;
    size_t memory; /* bytes of entries */
};

/* An all-zero table is empty. interned_done needs an empty table: every entry has been put back. */
void interned_done(struct interned *table);

/* The entry with this content, one reference more; NULL for no bytes at all. Give it back with interned_put. */
uint8_t *interned_get(struct interned *table, const void *data, size_t len);
void interned_put(struct interned *table, void *entry); /* NULL is harmless */
/* A text with its NUL, so that "" is an entry too. */
char *interned_text(struct interned *table, const char *text);
size_t interned_len(const uint8_t *entry); /* 0 for NULL */
/* Hash of the content, computed once; of no bytes for NULL. */
struct hash128 interned_hash(const uint8_t *entry);

#endif

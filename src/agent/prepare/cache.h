/* SPDX-License-Identifier: Apache-2.0
 * A bounded directory of entries that many preparers share. It holds images, and another one holds fetched files.
 *
 *   KEY/       a complete entry, with its size in the file `size`; its mtime is the time of its last use
 *   KEY.tmp/   an entry that is being made or removed
 *   ALIAS      a symbolic link to an entry, such as from an image's name to its digest
 *
 * Each name has a byte in one lock file. Users hold a read lock, makers and removers a write lock. The locks belong to
 * the open file, so the kernel releases them when its last holder dies, and nothing needs recovery. */
#ifndef CONCLAVE_AGENT_PREPARE_CACHE_H
#define CONCLAVE_AGENT_PREPARE_CACHE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

struct cache {
    int dir_fd, locks_fd;
    uint64_t bytes_max;
};

int cache_open(const char *name, int locks_fd, uint64_t bytes_max, struct cache *ret, struct err *err);
/* Returns a key for any text: its SHA-256, because tasks of different owners choose the texts. */
const char *cache_key(const char *text);
/* Tells whether the entry exists. If so, it stays until `locks_fd` is closed. */
bool cache_use(const struct cache *c, const char *key);

/* Waits until nobody else makes this key, and creates the empty directory KEY.tmp. */
int cache_begin(const struct cache *c, const char *key, struct err *err);
/* Renames the directory `path`, whose content and size are on disk, to the entry `key`, and uses it. An existing entry
 * wins. */
int cache_commit(const struct cache *c, const char *path, const char *key, struct err *err);
/* Between cache_begin and cache_end: waits until nobody uses the entry, and removes it. */
int cache_drop(const struct cache *c, const char *key, struct err *err);
/* Frees the key of a damaged entry. Its files are not evicted while any task uses that key. */
void cache_discard_if(const struct cache *c, const char *key,
                      bool (*is_damaged)(const struct cache *c, const char *key));
/* Removes what is left of KEY.tmp, and lets the next maker in. */
void cache_end(const struct cache *c, const char *key);

/* Waits until fewer than `turns` makers have a turn, and takes one. cache_turn_end gives it back. */
int cache_turn_take(const struct cache *c, unsigned turns, unsigned *ret_turn, struct err *err);
void cache_turn_end(const struct cache *c, unsigned turn);

uint64_t cache_measure(const struct cache *c, const char *path);
uint64_t cache_count_files(const struct cache *c, const char *path);
/* Notes the size of an entry that is new or has grown. Without `sync` the caller brings that to the disk. */
int cache_size_save(const struct cache *c, const char *path, bool sync, struct err *err);
/* Removes what dead makers have left, and the least recently used entries above the bound that nobody uses. */
void cache_trim(const struct cache *c);
/* Removes the least recently used entries of all these caches that nobody uses, until those had so many bytes. Returns
 * whether it has removed any. Their locks must be a file of their own. */
bool caches_shrink(const struct cache *caches, size_t count, uint64_t bytes);

#endif

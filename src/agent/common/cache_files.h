/* SPDX-License-Identifier: Apache-2.0
 * What the agent and the preparer both know about the image and file caches (agent/prepare/cache.h). */
#ifndef CONCLAVE_AGENT_COMMON_CACHE_FILES_H
#define CONCLAVE_AGENT_COMMON_CACHE_FILES_H

#include <fcntl.h>
#include <stdbool.h>
#include <string.h>

#include "base/hash.h"

#define CACHE_NAMES "images", "files" /* the directories in CACHE_DIRECTORY */

/* Whether a name can belong to a complete entry. The lock of any other name, such as KEY.tmp, is for those who make or
 * remove an entry, so a read lock on it would block every pull of that key. */
static inline bool cache_name_is_entry(const char *name) {
    return !strchr(name, '.');
}

/* Returns the byte of CACHE_LOCKS that belongs to an entry. */
static inline struct flock cache_lock_range(const char *name, short type) {
    return (struct flock){.l_type = type, .l_start = (off_t)(hash64_of(name, strlen(name)) >> 2), .l_len = 1};
}

#endif

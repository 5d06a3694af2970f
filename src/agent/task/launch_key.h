/* SPDX-License-Identifier: Apache-2.0
 * What names a task in its container. Framework and launch id name the container. No two launches of a cluster share an
 * id, not even after a restore from a backup (cli/backup/incarnation.h). Pure. */
#ifndef CONCLAVE_AGENT_TASK_LAUNCH_KEY_H
#define CONCLAVE_AGENT_TASK_LAUNCH_KEY_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/err.h"
#include "wire/names.h"
#include "wire/task_state.h"

struct launch_key { /* strings are borrowed or owned, as the holder says */
    const char *framework_id;
    const char *task_id;
    struct launch_id launch;
};

bool launch_key_equal(const struct launch_key *a, const struct launch_key *b);
/* Hashes only the framework and task ids, so all launches of a task share a bucket. */
uint64_t launch_key_hash(const struct launch_key *key);
/* One allocation for both strings; free with launch_key_done. ERR_NOMEM. */
int launch_key_copy(struct launch_key *ret, const struct launch_key *key);
void launch_key_done(struct launch_key *key);

/* Encodes an id as the name of a directory. Letters, digits, '_', '-' and a '.' that is not in front stay; other bytes
 * become %XX. A name over 200 bytes is cut, and ends with a hash of the whole id. */
#define TASK_NAME_MAX 256
void task_id_encode(const char *id, char ret[TASK_NAME_MAX]);

/* The bytes that name the container: index u64, n u32, k u32, length u8 and bytes of the framework's id. */
void launch_key_container(const struct launch_key *key, struct buf *ret);
/* Wire form, for the journal: the container, how many of its tasks follow (u8, 1), length u8 and bytes of each id. */
void launch_key_encode(const struct launch_key *key, struct buf *ret);
/* Decodes at data[*at..len), advances *at. *ret is owned. ERR_CORRUPT, ERR_INCOMPATIBLE (another number of tasks),
 * ERR_NOMEM. */
int launch_key_decode(const uint8_t *data, size_t len, size_t *at, struct launch_key *ret);

/* Returns the id that the framework gave to the task or the executor. */
const char *launch_key_name(const struct launch_key *key);

#endif

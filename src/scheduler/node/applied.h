/* SPDX-License-Identifier: Apache-2.0
 * What a master remembers of applied positions: the state's hash behind the newest ones, and when it reached them.
 * Pure. */
#ifndef CONCLAVE_SCHEDULER_NODE_APPLIED_H
#define CONCLAVE_SCHEDULER_NODE_APPLIED_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hash.h"
#include "scheduler/node/lag.h"

#define APPLIED_HASHES 4096 /* positions whose state hash is remembered */

struct applied {
    struct applied_hash *hashes; /* private: a ring, by index modulo */
    struct lag lag;              /* when which position was applied */
    uint64_t commands;           /* applied since the start */
    uint64_t entry;              /* the last one whose commands are all applied; 0: none */
};

/* ERR_NOMEM. */
int applied_init(struct applied *applied);
void applied_done(struct applied *applied);
/* Forgets the hashes, because the state was replaced. */
void applied_forget(struct applied *applied);

/* The entry is applied as a whole. */
void applied_hash_note(struct applied *applied, uint64_t index, struct hash128 hash);
/* False: that position is not applied, or no longer remembered. */
bool applied_hash_at(const struct applied *applied, uint64_t index, struct hash128 *ret);

#endif

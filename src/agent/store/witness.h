/* SPDX-License-Identifier: Apache-2.0
 * The last log position that the agent was sent, by which a leader detects that the masters were rolled back
 * (scheduler/agents/rollback.c). It is stored in meta/witness.
 *
 * The file is not synced, and a damaged one is ignored: an old or missing position can only hide a rollback. Replicas
 * store their own positions durably. */
#ifndef CONCLAVE_AGENT_STORE_WITNESS_H
#define CONCLAVE_AGENT_STORE_WITNESS_H

#include <stdbool.h>

#include "wire/timeline_position.h"

#define WITNESS_MAGIC 0x54574e43u /* "CNWT" */

struct witness {
    uint32_t incarnation;
    struct timeline_position position;
    uint64_t rollback_wall_ms; /* when a leader last found the position missing; 0: never */
    bool unsaved;
};

/* Takes the position from a Welcome or a Ping. A leader older than 0.5.0 sends none. */
static inline void witness_update(struct witness *w, uint32_t incarnation, struct timeline_position position) {
    if (w->incarnation != incarnation) *w = (struct witness){.incarnation = incarnation};
    if (!position.index) return;
    w->unsaved |= position.index != w->position.index || position.term_id != w->position.term_id;
    w->position = position;
}

bool witness_decode(const uint8_t *file, size_t len, struct witness *ret);
void witness_load(int meta_fd, struct witness *ret);
/* Writes the file if the witness has changed. After a failure, the next call tries again. */
void witness_save(int meta_fd, struct witness *w);

#endif

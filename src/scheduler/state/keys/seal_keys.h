/* SPDX-License-Identifier: Apache-2.0
 * The directory state/keys has what the log knows about the keys of secrets: their IDs, and the values that they seal.
 * Pure. The keys themselves never enter the log (scheduler/node/keyring.h).
 *
 * Only a rotation creates records. Apply guarantees that no value in the state is sealed with a retired key. */
#ifndef CONCLAVE_SCHEDULER_STATE_KEYS_SEAL_KEYS_H
#define CONCLAVE_SCHEDULER_STATE_KEYS_SEAL_KEYS_H

#include "scheduler/state/state.h"

#define SEAL_KEYS_MAX 256 /* the oldest retired key is forgotten beyond this */

enum seal_key_phase { /* The log stores these numbers. */
                      SEAL_KEY_UNLISTED,
                      SEAL_KEY_STAGED, /* it seals nothing yet, and no backup may contain it */
                      SEAL_KEY_CURRENT,
                      SEAL_KEY_SUPERSEDED,
                      SEAL_KEY_RETIRED /* every master deletes it, and accepts it from nobody */
};

#define SEAL_KEY_RECORD(X)                                                                                             \
    X(1, number, U64)                                                                                                  \
    X(2, id, BYTES16)                                                                                                  \
    X(3, phase, U32) /* enum seal_key_phase */                                                                         \
    X(4, changed_wall_ms, U64)

struct seal_key {
    SEAL_KEY_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

enum seal_key_phase seal_key_phase(const struct state *state, const uint8_t id[16]);
/* Whether a command may store a value that is sealed with this key. */
static inline bool seal_key_is_usable(const struct state *state, const uint8_t id[16]) {
    const enum seal_key_phase phase = seal_key_phase(state, id);
    return phase != SEAL_KEY_STAGED && phase != SEAL_KEY_RETIRED;
}
/* Returns the oldest key in this phase, or NULL. */
const struct seal_key *seal_key_in(const struct state *state, enum seal_key_phase phase);

/* ---- for apply and tables.h ---- */

#define SEAL_KEY_OUTDATED "The encryption key was replaced during the request: try again"

void seal_key_set(struct state *state, const uint8_t id[16], enum seal_key_phase phase, uint64_t wall_ms);
const char *seal_keys_fault(const struct state *state);

#endif

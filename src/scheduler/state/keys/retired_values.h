/* SPDX-License-Identifier: Apache-2.0
 * Erases the values that retired keys have sealed, in commands and in states of the past. Pure.
 *
 * An erased value keeps its key ID, its length and its nonce, and the rest is zero. Apply looks at nothing else, so the
 * history replays as before. KeyReseal then replaces the value, and the state is the same as without the erasure. */
#ifndef CONCLAVE_SCHEDULER_STATE_KEYS_RETIRED_VALUES_H
#define CONCLAVE_SCHEDULER_STATE_KEYS_RETIRED_VALUES_H

#include <stdbool.h>

#include "scheduler/state/keys/seal_keys.h"

struct retired_keys {
    uint8_t ids[SEAL_KEYS_MAX][16];
    size_t count;
};

void retired_keys_list(const struct state *state, struct retired_keys *ret);
/* Changes whenever a key is retired. It is 0 if there is no retired key. */
uint64_t retired_keys_digest(const struct state *state);
/* Returns when the last key was retired, or 0. */
uint64_t retired_keys_wall_ms(const struct state *state);
/* Each sealed value is stored with its key's ID, so bytes without such an ID need no erasure. */
bool retired_keys_appear_in(const struct retired_keys *keys, const uint8_t *data, size_t len);

/* Changes a packed command in place. Returns 1 if it has changed, 0 if not, or an error if it cannot be parsed. */
int retired_values_erase_in_command(const struct retired_keys *keys, uint8_t *data, size_t len);
/* For a state that was loaded from an archived snapshot. Returns whether it has changed. */
bool retired_values_erase_in_state(const struct retired_keys *keys, struct state *state);
/* Counts the erased values of a state that was rebuilt from the history. */
size_t erased_values_count(const struct state *state);
/* For apply. A rotation that was canceled keeps its sealed recovery key in its progress. */
bool retired_values_erase_in_operations(const struct retired_keys *keys, struct state *state);

#endif

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/keys/seal_keys.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "scheduler/state/state_private.h"

static const struct seal_key *key_after(const struct state *state, const struct seal_key *key) {
    uint64_t number;
    return slab_next(&state->seal_keys, key ? key->number + 1 : 0, &number);
}

static const struct seal_key *key_find(const struct state *state, const uint8_t id[16]) {
    for (const struct seal_key *key = NULL; (key = key_after(state, key));)
        if (!memcmp(key->id, id, sizeof key->id)) return key;
    return NULL;
}

enum seal_key_phase seal_key_phase(const struct state *state, const uint8_t id[16]) {
    const struct seal_key *key = key_find(state, id);
    return key ? key->phase : SEAL_KEY_UNLISTED;
}

const struct seal_key *seal_key_in(const struct state *state, enum seal_key_phase phase) {
    for (const struct seal_key *key = NULL; (key = key_after(state, key));)
        if (key->phase == phase) return key;
    return NULL;
}

void seal_key_set(struct state *state, const uint8_t id[16], enum seal_key_phase phase, uint64_t wall_ms) {
    const struct seal_key *found = key_find(state, id);
    CHECK(phase > (found ? found->phase : SEAL_KEY_UNLISTED));
    if (!found && slab_count(&state->seal_keys) >= SEAL_KEYS_MAX) {
        /* A key without a record is never retired, so forgetting any key but the current one loses no value. */
        const struct seal_key *oldest = seal_key_in(state, SEAL_KEY_RETIRED);
        if (!oldest) oldest = seal_key_in(state, SEAL_KEY_SUPERSEDED);
        record_drop(state, RECORD_SEAL_KEY, oldest->number);
    }
    struct seal_key *key = found ? tally_touch(state, RECORD_SEAL_KEY, found->number)
                                 : record_put(state, RECORD_SEAL_KEY, ++state->seal_key_last);
    memmove(key->id, id, sizeof key->id);
    key->phase = phase;
    key->changed_wall_ms = wall_ms;
}

const char *seal_keys_fault(const struct state *state) {
    unsigned counts[SEAL_KEY_RETIRED + 1] = {0};
    struct secret value;
    if (slab_count(&state->seal_keys) > SEAL_KEYS_MAX) return "there are too many encryption keys";
    for (const struct seal_key *key = NULL; (key = key_after(state, key));) {
        if (key->phase < SEAL_KEY_STAGED || key->phase > SEAL_KEY_RETIRED || key_find(state, key->id) != key)
            return "an encryption key is malformed";
        counts[key->phase]++;
    }
    if (counts[SEAL_KEY_STAGED] > 1 || counts[SEAL_KEY_CURRENT] > 1) return "two encryption keys have the same phase";
    if (!counts[SEAL_KEY_RETIRED] && !counts[SEAL_KEY_STAGED]) return NULL;
    for (struct sealed_place place = {0}; sealed_value_next(state, &place, &value);) {
        const enum seal_key_phase phase = seal_key_phase(state, value.key_id);
        if (phase == SEAL_KEY_STAGED || phase == SEAL_KEY_RETIRED) return "a value has a staged or retired key";
    }
    return NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/requests/idempotency.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/state/requests/change_result.h"
#include "scheduler/state/state_private.h"

#define EXPIRIES_MAX 1000 /* for each command, which bounds the time that apply takes */

static struct idempotency_key *key_get(const struct state *state, uint64_t number) {
    return slab_get(&state->idempotency_keys, number);
}

static struct idempotency_key *key_after(const struct state *state, const struct idempotency_key *key) {
    uint64_t number;
    return slab_next(&state->idempotency_keys, key ? key->number + 1 : 0, &number);
}

static uint64_t key_bytes(const struct idempotency_key *key) {
    return (uint64_t)IDEMPOTENCY_KEY_BYTES + key->draft.len + key->result.len;
}

static uint64_t user_hash(const char *user) {
    return hash64_of(user, strlen(user));
}

static bool has_id(const void *state, const void *id, uint64_t number) {
    return !memcmp(key_get(state, number)->id, id, 16);
}

static bool has_user(const void *state, const void *user, uint64_t number) {
    return !strcmp(key_get(state, number)->user, user);
}

const struct idempotency_key *state_idempotency_key(const struct state *state, const uint8_t id[16]) {
    return key_get(state, map_get(&state->idempotency_ids, hash64_of(id, 16), has_id, state, id));
}

static struct idempotency_key *oldest_of(const struct state *state, const char *user) {
    return key_get(state, map_get(&state->idempotency_users, user_hash(user), has_user, state, user));
}

uint64_t idempotency_complete_ms(const struct state *state, const char *user) {
    const struct idempotency_key *oldest = oldest_of(state, user);
    uint64_t own_ms = oldest ? QUEUE_ENTRY(oldest->of_user.prev, struct idempotency_key, of_user)->complete_ms : 0;
    return own_ms > state->idempotency_complete_ms ? own_ms : state->idempotency_complete_ms;
}

bool idempotency_is_query(const struct command *command) {
    const Conclave__Log__Idempotency *given = command->message->idempotency;
    return command->type == COMMAND_request_record && given && !given->has_draft;
}

struct idempotency_stats idempotency_stats(const struct state *state) {
    return (struct idempotency_stats){.keys = slab_count(&state->idempotency_keys),
                                      .bytes = state->idempotency_bytes,
                                      .evictions = state->idempotency_evictions};
}

/* ---- changes ---- */

/* Indexes a key as the newest of its user. */
static void key_link(struct state *state, struct idempotency_key *key) {
    struct idempotency_key *oldest = oldest_of(state, key->user);
    map_put(&state->idempotency_ids, hash64_of(key->id, sizeof key->id), key->number);
    if (oldest) {
        queue_push(&oldest->of_user, &key->of_user);
        oldest->user_bytes += key_bytes(key);
    } else {
        queue_init(&key->of_user);
        key->user_bytes = key_bytes(key);
        map_put(&state->idempotency_users, user_hash(key->user), key->number);
    }
}

void idempotency_key_release(void *key) {
    free(((struct idempotency_key *)key)->reason);
}

/* The key must be the oldest of its user. */
static void key_drop(struct state *state, struct idempotency_key *key) {
    struct idempotency_key *next = QUEUE_ENTRY(key->of_user.next, struct idempotency_key, of_user);
    CHECK(map_drop(&state->idempotency_ids, hash64_of(key->id, sizeof key->id), key->number));
    CHECK(map_drop(&state->idempotency_users, user_hash(key->user), key->number));
    if (next != key) {
        next->user_bytes = key->user_bytes - key_bytes(key);
        map_put(&state->idempotency_users, user_hash(next->user), next->number);
    }
    queue_remove(&key->of_user);
    state->idempotency_bytes -= key_bytes(key);
    idempotency_key_release(key);
    record_drop(state, RECORD_IDEMPOTENCY_KEY, key->number);
}

static void keys_expire(struct state *state) {
    for (unsigned i = 0; i < EXPIRIES_MAX; i++) {
        struct idempotency_key *oldest = key_after(state, NULL);
        if (!oldest || state->cluster_ms - oldest->created_ms <= IDEMPOTENCY_KEEP_MS) return;
        state->idempotency_complete_ms = oldest->created_ms + 1;
        key_drop(state, oldest);
    }
}

/* Makes room for a new key by dropping older keys of the same user. */
static void keys_evict(struct state *state, struct idempotency_key *added) {
    for (uint64_t freed = 0; freed < key_bytes(added);) {
        struct idempotency_key *oldest = oldest_of(state, added->user);
        bool is_crowded = state->idempotency_bytes > IDEMPOTENCY_SHARED_BYTES;
        uint64_t limit = is_crowded ? IDEMPOTENCY_RESERVED_BYTES : IDEMPOTENCY_USER_BYTES;
        if (oldest == added || oldest->user_bytes <= limit) return;
        freed += key_bytes(oldest);
        added->complete_ms = oldest->created_ms + 1;
        state->idempotency_evictions++;
        key_drop(state, oldest);
    }
}

const char *idempotency_refusal(const struct state *state, const struct command *command) {
    const Conclave__Log__Idempotency *given = command->message->idempotency;
    if (given->id.len != 16 || given->fingerprint.len != 16) return "The idempotency key is malformed";
    return state_idempotency_key(state, given->id.data) ? "The idempotency key was already used" : NULL;
}

static void result_store(const struct state *state, const struct outcome *outcome, struct idempotency_key *key) {
    struct change_result result;
    change_result_of_outcome(state, outcome, &result);
    if (result.message.reason) key->reason = strdup(result.message.reason);
    result.message.reason = NULL;
    uint8_t *packed = malloc(conclave__log__change_result__get_packed_size(&result.message));
    CHECK(packed);
    bytes_set(&key->result, packed, conclave__log__change_result__pack(&result.message, packed));
    free(packed);
    change_result_done(&result);
}

void idempotency_remember(struct state *state, const struct outcome *outcome) {
    const Conclave__Log__Command *command = outcome->command->message;
    const Conclave__Log__Idempotency *given = command->idempotency;
    if (idempotency_is_query(outcome->command)) return;
    keys_expire(state);
    struct idempotency_key *key = record_put(state, RECORD_IDEMPOTENCY_KEY, ++state->idempotency_key_last);
    memcpy(key->id, given->id.data, sizeof key->id);
    memcpy(key->fingerprint, given->fingerprint.data, sizeof key->fingerprint);
    bytes_set(&key->draft, given->draft.data, given->draft.len);
    result_store(state, outcome, key);
    text_set(&key->user, command->principal ? command->principal : "");
    key->created_ms = state->cluster_ms;
    key->complete_ms = idempotency_complete_ms(state, key->user);
    state->idempotency_bytes += key_bytes(key);
    key_link(state, key);
    keys_evict(state, key);
}

/* ---- snapshots and invariants ---- */

const char *idempotency_keys_link(struct state *state) {
    for (struct idempotency_key *key = NULL; (key = key_after(state, key));)
        key_link(state, key);
    return idempotency_keys_fault(state);
}

const char *idempotency_keys_fault(const struct state *state) {
    uint64_t bytes = 0, bytes_of_users = 0, previous_ms = 0;
    for (const struct idempotency_key *key = NULL; (key = key_after(state, key));) {
        if (state_idempotency_key(state, key->id) != key) return "an idempotency key is stored twice";
        if (key->created_ms < previous_ms || key->created_ms > state->cluster_ms)
            return "the idempotency keys are not in chronological order";
        if (oldest_of(state, key->user) == key) bytes_of_users += key->user_bytes;
        previous_ms = key->created_ms;
        bytes += key_bytes(key);
    }
    return bytes == state->idempotency_bytes && bytes == bytes_of_users ? NULL
                                                                        : "the size of the idempotency keys is wrong";
}

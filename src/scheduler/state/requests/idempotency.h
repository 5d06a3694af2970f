/* SPDX-License-Identifier: Apache-2.0
 * The directory state/requests has the records that keep a resent request from changing the cluster twice.
 *
 * This table stores idempotency keys. A key is in the same log command as its change. Apply stores the key with the
 * command's result, and refuses every later command that has the same key.
 *
 * Keys are only dropped when another key is stored, so commands without a key cost nothing. A key is dropped if it is
 * older than IDEMPOTENCY_KEEP_MS, or if its own user needs the space. The state records up to which time keys were
 * dropped, so that the leader can reject a resend that it might fail to recognize. */
#ifndef CONCLAVE_SCHEDULER_STATE_REQUESTS_IDEMPOTENCY_H
#define CONCLAVE_SCHEDULER_STATE_REQUESTS_IDEMPOTENCY_H

#include "scheduler/state/state.h"

#define IDEMPOTENCY_LEVEL   5
#define IDEMPOTENCY_KEEP_MS UINT64_C(7200000) /* of cluster time; the most patient command resends for an hour */

#define IDEMPOTENCY_KEY_BYTES      256u        /* counted for each key, in addition to its draft and result */
#define IDEMPOTENCY_USER_BYTES     (8u << 20)  /* the most that one user can hold */
#define IDEMPOTENCY_SHARED_BYTES   (16u << 20) /* above this total, no user's keys grow beyond the reserved size */
#define IDEMPOTENCY_RESERVED_BYTES (16u << 10) /* for each user, regardless of the others */

#define IDEMPOTENCY_KEY_RECORD(X)                                                                                      \
    X(1, number, U64)                                                                                                  \
    X(2, id, BYTES16) /* these three are as in conclave.log.Idempotency */                                             \
    X(3, fingerprint, BYTES16)                                                                                         \
    X(4, draft, BLOB)                                                                                                  \
    X(5, result, BLOB) /* a packed conclave.log.ChangeResult, without the reason */                                    \
    X(6, user, TEXT)                                                                                                   \
    X(7, created_ms, U64)  /* cluster time */                                                                          \
    X(8, complete_ms, U64) /* none of the user's keys from this cluster time on had been evicted */

struct idempotency_key {
    IDEMPOTENCY_KEY_RECORD(RECORD_FIELD_MEMBER)
    /* Why the command was refused, or NULL. Releases may word a reason differently, so it is neither hashed nor saved
     * in snapshots. */
    char *reason;
    /* private */
    struct record_tally tally;
    struct queue of_user; /* a ring of the user's keys, in the order of their numbers */
    uint64_t user_bytes;  /* valid in the user's oldest key */
};

const struct idempotency_key *state_idempotency_key(const struct state *state, const uint8_t id[16]); /* or NULL */
/* Returns the cluster time from which the state has all keys of the user, or 0 if it has never missed one. */
uint64_t idempotency_complete_ms(const struct state *state, const char *user);
/* A RequestRecord without a draft only asks whether its key is known, and is never stored. */
bool idempotency_is_query(const struct command *command);

struct idempotency_stats {
    uint64_t keys, bytes, evictions;
};
struct idempotency_stats idempotency_stats(const struct state *state);

/* ---- for apply and tables.h ---- */

/* Returns why a command with a key must not be applied, or NULL. */
const char *idempotency_refusal(const struct state *state, const struct command *command);
/* Stores the key of the command that was just applied. */
void idempotency_remember(struct state *state, const struct outcome *outcome);
void idempotency_key_release(void *key);
const char *idempotency_keys_link(struct state *state);
const char *idempotency_keys_fault(const struct state *state);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The keys of secrets (keys.h) that this master has, and their way to the other masters.
 *
 * The keys are a file in the data directory, and never enter the log. So each master that has some tells the others
 * their ids, learns from the answer what is missing there, and sends that. A master names a key only once it is on its
 * disk. Nothing is sealed with a key until a majority has named it, and a new master gets no vote without the keys. The
 * file is read again every few seconds, so an operator may put a saved key there. A key that the log has retired is
 * deleted from the file, wherever it comes from (state/keys/seal_keys.h). */
#ifndef CONCLAVE_SCHEDULER_NODE_KEYRING_H
#define CONCLAVE_SCHEDULER_NODE_KEYRING_H

#include "base/queue.h"
#include "scheduler/node/keys.h"
#include "scheduler/node/leader.h"

#define KEYRING_WAIT_MS 4000

struct keyring *keyring_new(struct leader *lead); /* never NULL */
void keyring_free(struct keyring *ring);
void keyring_tick(struct keyring *ring, uint64_t now_ms);
/* Rewrites the file from memory if it is unreadable or lacks a key, and describes that in *ret_damage. An unreadable
 * file is kept under another name, because it may have the only copy of a key. */
int keyring_repair(struct keyring *ring, struct err *ret_damage, struct err *err);
/* Takes a note of another master, which may be any bytes. */
void keyring_note_take(struct keyring *ring, uint64_t id, const uint8_t *data, size_t len);

/* `ring` may be NULL, and then has none. */
const struct keys *keyring_keys(const struct keyring *ring);
/* Whether that other master may still lack one of this master's keys. */
bool keyring_owes(const struct keyring *ring, uint64_t id);

/* Whether that other master has this key, as far as it has reported. */
bool keyring_is_held(const struct keyring *ring, uint64_t id, const uint8_t key_id[16]);
/* Whether the file of that master, which may be this one, may still have a retired key. */
bool keyring_has_retired(const struct keyring *ring, uint64_t id);
/* Records this master's progress (eraser.h), for the other masters. `error` is "" unless the erasure has failed. */
void keyring_erasure_set(struct keyring *ring, uint64_t digest, const char *error);
/* Returns NULL if that master, which may be this one, has erased the values of all retired keys. Otherwise it returns
 * the master's error, or "". */
const char *keyring_erasure_pending(const struct keyring *ring, uint64_t id);
/* Stores a new key, and sends it to the other masters. */
int keyring_add(struct keyring *ring, const struct key *key, struct err *err);
/* Writes the text of a key file for a backup. It omits a staged key, which the old recovery key must not reveal. */
void keyring_export(const struct keyring *ring, char ret[KEYS_TEXT_BYTES]);

/* Returns the key to seal with, and makes one if there is none. ERR_BUSY: the other masters have to answer first.
 * ERR_IO: the key cannot be written. */
int keyring_sealer(struct keyring *ring, const struct key **ret, struct err *err);

struct key_waiter {
    struct queue in_ring; /* queue_remove ends the waiting */
    uint64_t until_ms;
    void (*done)(struct key_waiter *waiter);
};
/* Calls `done` once: when keyring_sealer would no longer say ERR_BUSY, or after KEYRING_WAIT_MS. */
void keyring_await(struct keyring *ring, struct key_waiter *waiter);

/* Returns how many versions of secrets the keys do not open, and one of them. */
uint64_t secrets_lost(const struct state *state, const struct keys *keys, const struct secret **ret_example);
void keyring_alarms(const struct keyring *ring, struct alarms *ret);

#endif

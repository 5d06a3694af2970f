/* SPDX-License-Identifier: Apache-2.0
 * The keys that seal secrets, their file, and AES-256-GCM under them.
 *
 * A cluster usually has one key. It gets another one when a secret is set while the first is lost, and during a
 * rotation. The file has one key in each line, as 64 hexadecimal digits, so two files are merged by appending one to
 * the other. */
#ifndef CONCLAVE_SCHEDULER_NODE_KEYS_H
#define CONCLAVE_SCHEDULER_NODE_KEYS_H

#include "base/err.h"
#include "scheduler/state/secrets.h"

struct batch;

#define SEAL_KEY_BYTES  32
#define KEYS_MAX        16
#define KEYS_TEXT_BYTES 8192

struct key {
    uint8_t id[16]; /* a hash, which may be shown */
    uint8_t bytes[SEAL_KEY_BYTES];
};

struct keys { /* begins as all zeros */
    struct key items[KEYS_MAX];
    unsigned count;
};

/* Adds a key unless it is there. False: there is no space. */
bool keys_add(struct keys *keys, const uint8_t bytes[SEAL_KEY_BYTES]);
const struct key *keys_find(const struct keys *keys, const uint8_t id[16]); /* or NULL */

/* Adds the keys of a file's text. ERR_PARSE names the line, and ERR_LIMIT; the keys before that were added. */
int keys_parse(struct keys *keys, const char *text, struct err *err);
/* The same for a file. ERR_NOT_FOUND: there is none. */
int keys_load(struct keys *keys, const char *path, struct err *err);
void keys_print(const struct keys *keys, char ret[KEYS_TEXT_BYTES]);
int keys_save(const struct keys *keys, const char *path, struct err *err);

/* Returns a secret of the version whose key is missing, or NULL. */
const struct secret *version_secret_lost(const struct state *state, const struct version *version,
                                         const struct keys *keys);
/* The same for the newest versions of the secrets that a specification names. */
const struct secret *spec_secret_lost(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                                      const struct keys *keys);

/* Whether the batch has an environment whose key is missing. */
bool batch_environment_lost(const struct batch *batch, const struct keys *keys);

/* A value opens only under the role, name, version and kind that it was sealed with. */
struct seal_label {
    const char *role, *name, *kind;
    uint64_t version;
};

/* Writes len + SECRET_SEAL_BYTES bytes. */
void key_seal(const struct key *key, const struct seal_label *label, const uint8_t *value, size_t len, uint8_t *ret);
/* Writes secret_bytes(secret) bytes. ERR_NOT_FOUND: its key is missing. ERR_CORRUPT: it is not what was sealed. */
int keys_open(const struct keys *keys, const struct secret *secret, uint8_t *ret);

#endif

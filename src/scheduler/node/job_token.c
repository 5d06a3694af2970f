/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/job_token.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <openssl/hmac.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/rng.h"
#include "scheduler/state/batches/environment.h"

#define NAME_PREFIX "job/"

_Static_assert(sizeof NAME_PREFIX + BATCH_ID_BYTES <= CREDENTIAL_NAME_BYTES, "a job's name fits a credential");

void job_key_generate(char ret[JOB_KEY_ENTRY_BYTES]) {
    uint8_t bits[JOB_KEY_DIGITS / 2];
    char *digits = stpcpy(ret, JOB_KEY_PREFIX);
    random_bytes(bits, sizeof bits);
    hex16_text(bits, digits);
    hex16_text(bits + 16, digits + 32);
    explicit_bzero(bits, sizeof bits);
}

void job_name_make(const char *task_id, char ret[CREDENTIAL_NAME_BYTES]) {
    (void)snprintf(ret, CREDENTIAL_NAME_BYTES, NAME_PREFIX "%.*s", BATCH_ID_BYTES, task_id);
}

const char *job_name_task(const char *name) {
    return strncmp(name, NAME_PREFIX, strlen(NAME_PREFIX)) ? NULL : name + strlen(NAME_PREFIX);
}

/* A restored cluster can use a task ID again, but never a launch ID. */
static void token_derive(const char *key, const struct task *task, char ret[CREDENTIAL_SECRET_BYTES]) {
    char name[CREDENTIAL_NAME_BYTES], message[CREDENTIAL_NAME_BYTES + 64];
    uint8_t digest[EVP_MAX_MD_SIZE];
    job_name_make(task->id, name);
    int len = snprintf(message, sizeof message, "%s %" PRIu64 ".%" PRIu32 ".%" PRIu32, name, task->launch.index,
                       task->launch.n, task->launch.k);
    CHECK(HMAC(EVP_sha256(), key, JOB_KEY_DIGITS, (const uint8_t *)message, (size_t)len, digest, NULL));
    credential_format(name, digest, ret);
    explicit_bzero(digest, sizeof digest);
}

int job_token_make(const struct state *state, const struct keys *keys, const struct task *task,
                   char ret[CREDENTIAL_SECRET_BYTES]) {
    struct secret sealed;
    if (!batch_environment(state, batch_of_task(state, task), &sealed)) return ERR_CORRUPT;
    size_t len = secret_bytes(&sealed);
    char *entries = malloc(len);
    CHECK(entries);
    int rc = keys_open(keys, &sealed, (uint8_t *)entries);
    if (rc == 0 && (len < JOB_KEY_ENTRY_BYTES || memcmp(entries, JOB_KEY_PREFIX, strlen(JOB_KEY_PREFIX)) != 0))
        rc = ERR_CORRUPT;
    if (rc == 0) token_derive(entries + strlen(JOB_KEY_PREFIX), task, ret);
    explicit_bzero(entries, len);
    free(entries);
    return rc;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/keys.h"

#include <inttypes.h>
#include <openssl/evp.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/hex.h"
#include "base/rng.h"
#include "base/files/whole_file.h"
#include "scheduler/state/batches/batches.h"

#define NONCE_BYTES 12
#define TAG_BYTES   16
_Static_assert(NONCE_BYTES + TAG_BYTES == SECRET_SEAL_BYTES, "a sealed value is nonce, cipher text and tag");

#define ID_PREFIX "conclave secrets key id"
#define FILE_HEAD "# The key of this cluster's secrets. No backup has it, so keep a copy: see SECRETS.md.\n"

const struct key *keys_find(const struct keys *keys, const uint8_t id[16]) {
    for (unsigned i = 0; i < keys->count; i++)
        if (!memcmp(keys->items[i].id, id, sizeof keys->items[i].id)) return &keys->items[i];
    return NULL;
}

bool keys_add(struct keys *keys, const uint8_t bytes[SEAL_KEY_BYTES]) {
    uint8_t text[sizeof ID_PREFIX + SEAL_KEY_BYTES] = ID_PREFIX, hash[EVP_MAX_MD_SIZE];
    memcpy(text + sizeof ID_PREFIX, bytes, SEAL_KEY_BYTES);
    CHECK(EVP_Digest(text, sizeof text, hash, NULL, EVP_sha256(), NULL) == 1);
    explicit_bzero(text, sizeof text);
    if (keys_find(keys, hash)) return true;
    if (keys->count == KEYS_MAX) return false;
    struct key *key = &keys->items[keys->count++];
    memcpy(key->id, hash, sizeof key->id);
    memcpy(key->bytes, bytes, SEAL_KEY_BYTES);
    return true;
}

const struct secret *version_secret_lost(const struct state *state, const struct version *version,
                                         const struct keys *keys) {
    const char *role = service_role(state, state_service(state, version->service));
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(version->parsed, i)); i++) {
        const struct secret *secret = state_secret(state, role, use->name, use->version);
        if (!keys_find(keys, secret->key_id)) return secret;
    }
    const struct secret *pull =
        version->parsed->pull_secret ? state_secret(state, role, version->parsed->pull_secret, 0) : NULL;
    return pull && !keys_find(keys, pull->key_id) ? pull : NULL;
}

const struct secret *spec_secret_lost(const struct state *state, const char *role, const Conclave__Services__Spec *spec,
                                      const struct keys *keys) {
    const Conclave__Services__SecretUse *use;
    for (size_t i = 0; (use = spec_secret(spec, i)); i++) {
        const struct secret *secret = state_secret(state, role, use->name, 0);
        if (secret && !keys_find(keys, secret->key_id)) return secret;
    }
    const struct secret *pull = spec->pull_secret ? state_secret(state, role, spec->pull_secret, 0) : NULL;
    return pull && !keys_find(keys, pull->key_id) ? pull : NULL;
}

bool batch_environment_lost(const struct batch *batch, const struct keys *keys) {
    return batch->environment.len && !keys_find(keys, batch->environment.data);
}

/* ---- the file ---- */

static bool key_parse(const char *line, size_t len, uint8_t ret[SEAL_KEY_BYTES]) {
    char half[33] = "";
    bool good = len == 2 * SEAL_KEY_BYTES;
    for (size_t i = 0; good && i < 2; i++) {
        memcpy(half, line + 32 * i, 32);
        good = hex16_parse(half, ret + 16 * i);
    }
    explicit_bzero(half, sizeof half);
    return good;
}

int keys_parse(struct keys *keys, const char *text, struct err *err) {
    uint8_t bytes[SEAL_KEY_BYTES];
    int rc = 0;
    if (!strncmp(text, "\xef\xbb\xbf", 3)) text += 3; /* an editor's byte order mark */
    for (unsigned line = 1; rc == 0 && *text; line++) {
        text += strspn(text, " \t");
        size_t whole = strcspn(text, "\n"), len = whole;
        while (len > 0 && strchr(" \t\r", text[len - 1]))
            len--;
        bool is_key = len > 0 && *text != '#';
        if (is_key && !key_parse(text, len, bytes))
            rc = err_set(err, ERR_PARSE, "invalid key on line %u: expected 64 hexadecimal digits", line);
        else if (is_key && !keys_add(keys, bytes))
            rc = err_set(err, ERR_LIMIT, "too many keys; the limit is %d", KEYS_MAX);
        text += whole + (text[whole] == '\n');
    }
    explicit_bzero(bytes, sizeof bytes);
    return rc;
}

int keys_load(struct keys *keys, const char *path, struct err *err) {
    char text[KEYS_TEXT_BYTES];
    int rc = whole_file_read(path, text, sizeof text, err);
    if (rc == 0 && keys_parse(keys, text, err)) rc = err_wrap(err, "%.120s", path);
    explicit_bzero(text, sizeof text);
    return rc;
}

void keys_print(const struct keys *keys, char ret[KEYS_TEXT_BYTES]) {
    char *at = stpcpy(ret, FILE_HEAD);
    for (unsigned i = 0; i < keys->count; i++, at += 2 * SEAL_KEY_BYTES + 1) {
        hex16_text(keys->items[i].bytes, at);
        hex16_text(keys->items[i].bytes + 16, at + 32);
        at[2 * SEAL_KEY_BYTES] = '\n';
    }
    *at = '\0';
}

int keys_save(const struct keys *keys, const char *path, struct err *err) {
    char text[KEYS_TEXT_BYTES];
    keys_print(keys, text);
    int rc = whole_file_write(path, 0600, text, err);
    explicit_bzero(text, sizeof text);
    return rc;
}

/* ---- sealing ---- */

/* No part of a label has a line end, so no two labels give the same text. */
static EVP_CIPHER_CTX *cipher_begin(const struct key *key, const uint8_t *nonce, const struct seal_label *label,
                                    int seals) {
    char text[STATE_ID_MAX + 200];
    int len =
        snprintf(text, sizeof text, "%s\n%s\n%" PRIu64 "\n%s", label->role, label->name, label->version, label->kind);
    EVP_CIPHER_CTX *cipher = EVP_CIPHER_CTX_new();
    CHECK(cipher && len > 0 && (size_t)len < sizeof text);
    CHECK(EVP_CipherInit_ex(cipher, EVP_aes_256_gcm(), NULL, key->bytes, nonce, seals) == 1);
    CHECK(EVP_CipherUpdate(cipher, NULL, &len, (const uint8_t *)text, len) == 1);
    return cipher;
}

void key_seal(const struct key *key, const struct seal_label *label, const uint8_t *value, size_t len, uint8_t *ret) {
    uint8_t *tag = ret + NONCE_BYTES + len;
    int written;
    CHECK(len <= SECRET_BYTES_MAX);
    random_bytes(ret, NONCE_BYTES);
    EVP_CIPHER_CTX *cipher = cipher_begin(key, ret, label, 1);
    CHECK(len == 0 || EVP_CipherUpdate(cipher, ret + NONCE_BYTES, &written, value, (int)len) == 1);
    CHECK(EVP_CipherFinal_ex(cipher, tag, &written) == 1);
    CHECK(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_GET_TAG, TAG_BYTES, tag) == 1);
    EVP_CIPHER_CTX_free(cipher);
}

int keys_open(const struct keys *keys, const struct secret *secret, uint8_t *ret) {
    const struct seal_label label = {secret->role, secret->name, secret->kind, secret->version};
    const struct key *key = keys_find(keys, secret->key_id);
    uint8_t *sealed = secret->sealed.data, rest[TAG_BYTES];
    size_t len = secret_bytes(secret);
    int written;
    if (!key) return ERR_NOT_FOUND;
    EVP_CIPHER_CTX *cipher = cipher_begin(key, sealed, &label, 0);
    CHECK(len == 0 || EVP_CipherUpdate(cipher, ret, &written, sealed + NONCE_BYTES, (int)len) == 1);
    CHECK(EVP_CIPHER_CTX_ctrl(cipher, EVP_CTRL_GCM_SET_TAG, TAG_BYTES, sealed + NONCE_BYTES + len) == 1);
    bool genuine = EVP_CipherFinal_ex(cipher, rest, &written) == 1;
    EVP_CIPHER_CTX_free(cipher);
    if (!genuine && len) explicit_bzero(ret, len);
    return genuine ? 0 : ERR_CORRUPT;
}

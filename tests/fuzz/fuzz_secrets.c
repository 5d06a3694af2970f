/* SPDX-License-Identifier: Apache-2.0
 * The bytes are a file of keys, a directory's tree, a sealed value, a mode, and a payload as agent and shim read it. */
#include <stdlib.h>

#include "agent/engine/pending_secrets.h"
#include "agent/shim/secrets.h"
#include "base/check.h"
#include "fuzz_text.h"
#include "wire/secrets/tree.h"
#include "scheduler/node/keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void as_text(const char *text) {
    struct keys keys = {0};
    uint32_t mode;
    (void)keys_parse(&keys, text, NULL);
    for (unsigned i = 0; i < keys.count; i++)
        CHECK(keys_find(&keys, keys.items[i].id) == &keys.items[i]);
    CHECK(!secret_mode_read(text, &mode) || mode <= 0777);
}

static void as_tree(const uint8_t *data, size_t len) {
    Conclave__Secrets__Tree *tree = secret_tree_read(data, len, NULL);
    for (size_t i = 0; tree && i < tree->n_entries; i++) {
        const char *path = tree->entries[i]->path;
        CHECK(*path && *path != '/' && strcmp(path, "..") && strncmp(path, "../", 3) && !strstr(path, "/../"));
    }
    conclave__secrets__tree__free_unpacked(tree, NULL);
}

/* What was never sealed does not open, and what was sealed does. */
static void as_value(const uint8_t *data, size_t len) {
    struct keys keys = {0};
    struct secret secret = {.role = (char *)"*", .name = (char *)"a", .kind = (char *)"secret", .version = 1};
    uint8_t *value = malloc(len + 1), *sealed = malloc(len + SECRET_SEAL_BYTES);
    CHECK(value && sealed && keys_add(&keys, (const uint8_t[SEAL_KEY_BYTES]){1}));
    memcpy(secret.key_id, keys.items->id, sizeof secret.key_id);
    secret.sealed = (struct bytes){(uint8_t *)(uintptr_t)data, len};
    CHECK(len < SECRET_SEAL_BYTES || keys_open(&keys, &secret, value) == ERR_CORRUPT);
    key_seal(keys.items, &(struct seal_label){"*", "a", "secret", 1}, data, len, sealed);
    secret.sealed = (struct bytes){sealed, len + SECRET_SEAL_BYTES};
    CHECK(keys_open(&keys, &secret, value) == 0 && (len == 0 || memcmp(value, data, len) == 0));
    free(value);
    free(sealed);
}

static void as_parcel(const uint8_t *data, size_t len) {
    static struct spec_command command;
    struct pending_secrets held = {0};
    struct err err;
    command.env_n = 0;
    if (pending_secrets_take(&held, data, len, &err) == 0 && held.fd) (void)shim_secrets_export(held.fd, &command);
    CHECK(command.env_n <= SPEC_STRINGS_MAX && (command.env_n == 0 || !command.env[command.env_n]));
    pending_secrets_drop(&held);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    if (len > SECRET_BYTES_MAX) return 0;
    char *text = fuzz_text((const char *)data, len);
    as_text(text);
    free(text);
    as_tree(data, len);
    as_value(data, len);
    as_parcel(data, len);
    return 0;
}

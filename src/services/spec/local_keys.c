/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/local_keys.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/crc32c.h"

#define KEY_PREFIX     "local"
#define KEY_PATH_BYTES 48
#define KEY_CHARACTERS "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-"
#define CHECKSUM_BYTES 9 /* a dash and eight digits */
#define SUBPATH_MAX    4096

void local_key_make(const char *path, char ret[LOCAL_KEY_BYTES]) {
    char key[KEY_PATH_BYTES + 2] = "";
    bool exact = !strstr(path, "__") && !strstr(path, "_/") && !strstr(path, "/_");
    size_t len = 0;
    const char *at = path;
    for (; *at && len < KEY_PATH_BYTES; at++) {
        bool kept = strchr(KEY_CHARACTERS, *at) != NULL;
        exact = exact && (kept || *at == '/');
        key[len++] = (char)(kept ? *at : '_');
        if (*at == '/') key[len++] = '_';
    }
    if (exact && !*at)
        (void)snprintf(ret, LOCAL_KEY_BYTES, KEY_PREFIX "%s%s", len ? "_" : "", key);
    else
        (void)snprintf(ret, LOCAL_KEY_BYTES, KEY_PREFIX "_%s-%08x", key, crc32c(0, path, strlen(path)));
}

/* Returns the dash in front of what looks like a checksum, or NULL. */
static const char *checksum_of(const char *key) {
    const char *dash = strrchr(key, '-');
    if (!dash || strlen(dash) != CHECKSUM_BYTES) return NULL;
    return strspn(dash + 1, "0123456789abcdef") == CHECKSUM_BYTES - 1 ? dash : NULL;
}

/* The inverse of local_key_make for a key without a checksum. Returns the length of the path. */
static size_t path_of(const char *key, char ret[LOCAL_KEY_BYTES]) {
    size_t len = 0;
    for (const char *at = key + strnlen(key, strlen(KEY_PREFIX "_")); *at && len < LOCAL_KEY_BYTES - 1; at++) {
        bool slash = at[0] == '_' && at[1] == '_';
        ret[len++] = (char)(slash ? '/' : *at);
        at += slash;
    }
    ret[len] = '\0';
    return len;
}

bool local_key_may_contain(const char *outer, const char *inner) {
    size_t len = strlen(outer) - (checksum_of(outer) ? CHECKSUM_BYTES : 0);
    return !strncmp(outer, inner, len) || !strncmp(outer, KEY_PREFIX "_..__", strlen(KEY_PREFIX "_..__"));
}

bool local_key_is_subpath(const char *outer, const char *subpath, const char *inner) {
    char path[LOCAL_KEY_BYTES + SUBPATH_MAX + 1], key[LOCAL_KEY_BYTES];
    const char *outer_sum = checksum_of(outer), *inner_sum = checksum_of(inner);
    if (strlen(subpath) > SUBPATH_MAX || !local_key_may_contain(outer, inner)) return false;
    if (outer_sum && inner_sum) {
        uint32_t sum = crc32c((uint32_t)strtoul(outer_sum + 1, NULL, 16), "/", 1);
        if (crc32c(sum, subpath, strlen(subpath)) == strtoul(inner_sum + 1, NULL, 16)) return true;
    }
    size_t len = path_of(outer, path);
    if (len && path[len - 1] != '/') path[len++] = '/';
    for (;;) {
        memcpy(path + len, subpath, strlen(subpath) + 1);
        local_key_make(path, key);
        if (!strcmp(key, inner)) return true;
        /* From a parent of the stack's directory, the subpath may lead back into that directory. */
        if (len < 3 || memcmp(path + len - 3, "../", 3) != 0 || !strchr(subpath, '/')) return false;
        len -= 3;
        subpath = strchr(subpath, '/') + 1;
    }
}

bool local_key_subpath(const char *outer, const char *inner, char ret[LOCAL_KEY_BYTES]) {
    char directory[LOCAL_KEY_BYTES], path[LOCAL_KEY_BYTES];
    size_t len = path_of(outer, directory);
    if (checksum_of(inner) || path_of(inner, path) <= len) return false;
    const char *subpath = path + len + (path[len] == '/');
    memcpy(ret, subpath, strlen(subpath) + 1);
    return local_key_is_subpath(outer, ret, inner);
}

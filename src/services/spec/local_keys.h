/* SPDX-License-Identifier: Apache-2.0
 * Names the volumes and configs of relative mounts. The stack's name precedes the key. Stored volumes have these names,
 * so the rule must not change. Pure. */
#ifndef CONCLAVE_SERVICES_SPEC_LOCAL_KEYS_H
#define CONCLAVE_SERVICES_SPEC_LOCAL_KEYS_H

#include <stdbool.h>

#define LOCAL_KEY_BYTES 72

/* `path` is relative to the stack's directory. "conf/site.conf" gives "local_conf__site.conf". Where two paths could
 * give one key, it ends with a checksum. */
void local_key_make(const char *path, char ret[LOCAL_KEY_BYTES]);
/* Whether `inner` is the key of this path inside the directory that has the key `outer`. */
bool local_key_is_subpath(const char *outer, const char *subpath, const char *inner);
/* A quick test that is false only if local_key_is_subpath is false for every path. */
bool local_key_may_contain(const char *outer, const char *inner);
/* Finds that path from the keys alone. Returns false if there is none, or if a checksum hides it. */
bool local_key_subpath(const char *outer, const char *inner, char ret[LOCAL_KEY_BYTES]);

#endif

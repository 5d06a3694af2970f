/* SPDX-License-Identifier: Apache-2.0
 * The input is DIRECTORY:SUBPATH. The key of the joined path must be recognized. Both parts are also tried as keys. */
#include <stdint.h>
#include <string.h>

#include "base/check.h"
#include "services/spec/local_keys.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    char text[512] = "", outer[LOCAL_KEY_BYTES], inner[LOCAL_KEY_BYTES], found[LOCAL_KEY_BYTES];
    if (len == 0 || len >= sizeof text) return 0;
    memcpy(text, data, len);
    char *colon = strchr(text, ':');
    if (!colon) return 0;
    *colon = '\0';
    (void)local_key_subpath(text, colon + 1, found);
    if (colon == text || colon[-1] == '/') return 0;
    local_key_make(text, outer);
    *colon = '/';
    local_key_make(text, inner);
    CHECK(local_key_is_subpath(outer, colon + 1, inner));
    return 0;
}

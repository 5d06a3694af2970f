/* SPDX-License-Identifier: Apache-2.0
 * The words of /etc/os-release become the labels of a metric, so they must need no escaping. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "agent/api/os_release.h"
#include "base/check.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct os_release os;
    if (len == 0) return 0;
    char *text = calloc(len + 1, 1);
    CHECK(text);
    os_release_parse(memcpy(text, data, len), &os);
    CHECK(strlen(os.id) < sizeof os.id && strlen(os.version) < sizeof os.version);
    CHECK(!strpbrk(os.id, "\"\\\n ") && !strpbrk(os.version, "\"\\\n "));
    free(text);
    return 0;
}

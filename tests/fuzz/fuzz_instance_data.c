/* SPDX-License-Identifier: Apache-2.0
 * cloud-init's instance-data.json. Whatever it holds, the values that are taken are fit for attributes. */
#include <string.h>

#include "agent/instance_data.h"
#include "base/check.h"
#include "wire/utf8.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static void value_check(const char value[INSTANCE_VALUE_BYTES]) {
    size_t len = strnlen(value, INSTANCE_VALUE_BYTES);
    CHECK(len < INSTANCE_VALUE_BYTES && !strpbrk(value, ";\n\x1b") && utf8_text_valid((const uint8_t *)value, len));
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct instance_data found;
    struct err err;
    memset(&found, ';', sizeof found);
    if (instance_data_parse(data, len, &found, &err)) return 0;
    value_check(found.zone);
    value_check(found.type);
    return 0;
}

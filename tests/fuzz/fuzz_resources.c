/* SPDX-License-Identifier: Apache-2.0
 * Text of resources: what is read prints, reads back the same, and adds and subtracts without a trace. Canonical bytes:
 * what is read gives the same bytes again. */
#include "base/check.h"
#include "wire/resources_reserved.h"

#include <stdlib.h>
#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* The bytes of a set give that set. */
static void bytes_try(const struct resources *r) {
    struct resources again;
    size_t len = resources_bytes_size(r);
    uint8_t *bytes = malloc(len + 1);
    CHECK(bytes && resources_bytes_put(bytes, r) == bytes + len && resources_bytes_shared(r) <= len);
    CHECK(resources_bytes_take(bytes, len, &again, NULL) == 0 && resources_equal(r, &again));
    resources_done(&again);
    resources_bytes_load(bytes, len, &again);
    CHECK(resources_equal(r, &again));
    resources_done(&again);
    free(bytes);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    struct resources r, again;
    struct err err;
    char *text = malloc(size + 1);
    CHECK(text);
    if (size > 0) memcpy(text, data, size);
    text[size] = '\0';
    if (resources_bytes_take(data, size, &r, &err) == 0) {
        CHECK(resources_bytes_size(&r) == size);
        bytes_try(&r);
        resources_done(&r);
    }
    if (resources_parse_reserved(text, &r, &err) == 0) {
        struct buf b;
        buf_init(&b, 1 << 20);
        CHECK(resources_print_text(&r, &b) == 0 && buf_append_byte(&b, 0) == 0);
        CHECK(resources_parse_reserved((char *)b.data, &again, &err) == 0);
        CHECK(resources_equal(&r, &again));
        CHECK(resources_sub(&again, &r) == 0 && resources_empty(&again));
        CHECK(resources_add(&again, &r) == 0 && resources_equal(&r, &again));
        bytes_try(&r);
        resources_done(&again);
        resources_done(&r);
        buf_done(&b);
    }
    free(text);
    return 0;
}

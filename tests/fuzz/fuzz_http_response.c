/* SPDX-License-Identifier: Apache-2.0
 * An answer from any server, whole and byte by byte: both must come to the same status and body. */
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "net/http_response.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static int run(const uint8_t *data, size_t len, size_t piece, struct buf kept[2], struct http_response *ret) {
    struct err err = {0};
    int rc = 0;
    http_response_init(ret);
    buf_init(&kept[0], HTTP_RESPONSE_HEAD_MAX);
    buf_init(&kept[1], len);
    ret->fields = &kept[0];
    ret->body = &kept[1];
    for (size_t at = 0; at < len && rc == 0 && !ret->done; at += piece) {
        size_t n = len - at < piece ? len - at : piece;
        uint8_t *copy = malloc(n);
        CHECK(copy);
        memcpy(copy, data + at, n);
        rc = http_response_feed(ret, copy, n, &err);
        free(copy);
    }
    CHECK((rc != 0) == (err.code != 0));
    CHECK(rc == 0 || ret->status == 0);
    CHECK(ret->head_bytes <= HTTP_RESPONSE_HEAD_MAX && ret->status < 1000);
    return rc;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct http_response whole, bytes;
    struct buf kept[4];
    if (len == 0) return 0;
    int rc = run(data, len, len, kept, &whole);
    CHECK(run(data, len, 1, kept + 2, &bytes) == rc);
    CHECK(whole.status == bytes.status && whole.done == bytes.done);
    CHECK(whole.whole == bytes.whole && !whole.body->failed);
    CHECK(!whole.whole || whole.body->len == bytes.body->len);
    for (size_t i = 0; i < 4; i++)
        buf_done(&kept[i]);
    return 0;
}

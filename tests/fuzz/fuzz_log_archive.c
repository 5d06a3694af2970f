/* SPDX-License-Identifier: Apache-2.0
 * Any bytes as a file of the archive, as the name of one, and as a moment. The checksum is made right, so that the
 * fuzzer gets past it. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/crc32c.h"
#include "cli/log/moment.h"
#include "fuzz_text.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len);

static bool on_entry(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    uint64_t *next = ctx;
    (void)term, (void)type, (void)crc32c(0, data, len);
    return index == (*next)++;
}

static void as_chunk(const uint8_t *data, size_t len) {
    /* Unless the file is compressed, the memory ends with it, so that a read behind it is seen. */
    bool compressed = len >= 8 && len < LOG_CHUNK_BYTES && data[7] == '2';
    struct log_chunk chunk = {.data = malloc(compressed ? LOG_CHUNK_BYTES : len)};
    CHECK(chunk.data);
    memcpy(chunk.data, data, len);
    if (len >= 12) store_u32(chunk.data + 8, crc32c(0, data + 12, len - 12));
    if (log_chunk_decode(&chunk, len, (const uint8_t *)"0123456789abcdef", NULL) == 0) {
        uint64_t next = chunk.first;
        CHECK(log_chunk_walk(&chunk, 0, UINT64_MAX, on_entry, &next) && next == chunk.last + 1);
    }
    free(chunk.data);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t len) {
    struct archived_file file;
    struct moment moment;
    if (len == 0) return 0;
    as_chunk(data, len);
    char *text = fuzz_text((const char *)data, len);
    CHECK(text);
    if (archived_file_parse(text, &file)) CHECK(!strchr(text, '/') && file.first <= file.last);
    if (moment_parse(text, 1000000, &moment, NULL) == 0) CHECK(moment.is_time || moment.position.index > 0);
    free(text);
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0
 * The manifest of a restore point: accepted names stay inside the tree, and accepted entries encode to the same bytes.
 * Each input is read a second time with repaired checksums, which the fuzzer could not guess. */
#include <stdlib.h>

#include "agent/volumes/copier/manifest.h"
#include "agent/volumes/copier/tar.h"
#include "base/buf.h"
#include "base/check.h"
#include "base/crc32c.h"

#define HEADER_BYTES 16
#define FIXED_BYTES  56

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

static void manifest_check(uint8_t *data, size_t size) {
    struct manifest_reader reader;
    struct manifest_writer writer;
    char *encoded = NULL;
    size_t len = 0, count = 0;
    FILE *in = fmemopen(data, size, "r"), *out = open_memstream(&encoded, &len);
    CHECK(in && out);
    manifest_read_begin(&reader, in);
    manifest_write_begin(&writer, out, reader.history);
    for (unsigned depth = 0; reader.has_entry; manifest_read_next(&reader), count++) {
        CHECK(*reader.name && !strchr(reader.name, '/') && strcmp(reader.name, "..") != 0);
        CHECK(reader.depth <= depth + 1 && reader.depth <= TAR_DEPTH_MAX && (reader.depth == 0) == (count == 0));
        depth = reader.depth;
        manifest_write(&writer, depth, reader.name, &reader.record);
    }
    CHECK(fclose(in) == 0 && fclose(out) == 0);
    CHECK(count ? len <= size && memcmp(encoded, data, len) == 0 : reader.damaged);
    free(encoded);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    uint8_t *copy = size ? malloc(size) : NULL;
    if (!copy) return 0;
    manifest_check(memcpy(copy, data, size), size);
    uint32_t crc = crc32c(0, copy, size < HEADER_BYTES ? size : HEADER_BYTES);
    for (size_t at = HEADER_BYTES, len; at + FIXED_BYTES <= size; at += len + sizeof crc) {
        len = FIXED_BYTES + (size_t)copy[at + 2];
        if (at + len + sizeof crc > size) break;
        crc = crc32c(crc, copy + at, len);
        store_u32(copy + at + len, crc);
    }
    manifest_check(copy, size);
    free(copy);
    return 0;
}

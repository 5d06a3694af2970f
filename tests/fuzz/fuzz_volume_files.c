/* SPDX-License-Identifier: Apache-2.0
 * A volume's mark, the name of its role's directory, and the end of its stream. The input is read as each of them. */
#include <string.h>

#include "agent/volumes/disk/rules.h"
#include "base/check.h"
#include "wire/volume_stream.h"

/* The input is sealed here, because no fuzzer finds a checksum. */
static void mark_try(const uint8_t *data, size_t size) {
    uint8_t file[2 * MARK_BYTES_MAX], again[MARK_BYTES_MAX];
    struct volume_mark mark;
    (void)volume_mark_decode(data, size, &mark, NULL);
    if (size > MARK_BYTES_MAX) return;
    memcpy(file + SEALED_HEAD, data, size);
    sealed_close(file, SEALED_HEAD + size, MARK_MAGIC);
    if (volume_mark_decode(file, SEALED_HEAD + size, &mark, NULL) != 0) return;
    CHECK(volume_mark_encode(&mark, again) == SEALED_HEAD + size && memcmp(file, again, SEALED_HEAD + size) == 0);
}

static void role_try(const uint8_t *data, size_t size) {
    char directory[1024] = "", role[ID_BYTES_MAX + 1];
    memcpy(directory, data, size < sizeof directory ? size : sizeof directory - 1);
    if (role_of_directory(directory, role)) CHECK(role_valid(role));
}

static void stream_try(const uint8_t *data, size_t size) {
    uint8_t buffer[VOLUME_END_BYTES + 256];
    struct volume_reader r;
    struct err err;
    CHECK(volume_reader_init(&r) == 0);
    for (size_t at = 0, n; at < size; at += n) {
        const uint8_t *tar;
        size_t before = r.bytes;
        n = size - at <= data[at] ? size - at : data[at] + 1u;
        memcpy(buffer + VOLUME_END_BYTES, data + at, n);
        size_t len = volume_reader_take(&r, buffer, n, &tar);
        CHECK(memcmp(tar, data + before, len) == 0);
    }
    if (volume_reader_end(&r, &err) == 0) CHECK(r.bytes + VOLUME_END_BYTES == size);
    volume_reader_done(&r);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size) {
    if (size == 0) return 0;
    mark_try(data, size);
    role_try(data, size);
    stream_try(data, size);
    return 0;
}

/* SPDX-License-Identifier: Apache-2.0
 * A volume's mark, the name of its role's directory, the end of its stream, the metadata of a restore point, and the
 * record of a restore. The input is read as each of them. */
#include <string.h>

#include "agent/volumes/disk/restore_intent.h"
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

static void intent_try(const uint8_t *data, size_t size) {
    enum { MARK_AT = RESTORE_INTENT_BYTES_MAX - MARK_BYTES_MAX };
    uint8_t file[2 * RESTORE_INTENT_BYTES_MAX], again[RESTORE_INTENT_BYTES_MAX];
    struct restore_intent intent;
    size_t len = SEALED_HEAD + size;
    if (len > sizeof file) return;
    memcpy(file + SEALED_HEAD, data, size);
    if (len >= MARK_AT + SEALED_HEAD) sealed_close(file + MARK_AT, len - MARK_AT, MARK_MAGIC);
    sealed_close(file, len, RESTORE_INTENT_MAGIC);
    if (restore_intent_decode(file, len, &intent, NULL) != 0) return;
    CHECK(restore_intent_encode(&intent, again) == len && memcmp(file, again, len) == 0);
}

static void point_try(const uint8_t *data, size_t size) {
    struct point_file file, again;
    struct arena arena;
    if (size > sizeof file.bytes / 2) return;
    memcpy(file.bytes + SEALED_HEAD, data, size);
    sealed_close(file.bytes, SEALED_HEAD + size, POINT_FILE_MAGIC);
    arena_init(&arena, 4u << 20);
    const Conclave__Points__Point *point = point_file_decode(file.bytes, SEALED_HEAD + size, &arena);
    if (point) CHECK(point_file_encode(point, &again, NULL) == 0 && point_file_decode(again.bytes, again.len, &arena));
    arena_done(&arena);
}

static void role_try(const uint8_t *data, size_t size) {
    char directory[1024] = "", role[ID_BYTES_MAX + 1];
    memcpy(directory, data, size < sizeof directory ? size : sizeof directory - 1);
    if (role_of_directory(directory, role)) CHECK(role_valid(role));
    uint64_t id;
    if (point_name_parse(directory, &id)) CHECK(id <= POINT_ID_MASK);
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
    intent_try(data, size);
    point_try(data, size);
    role_try(data, size);
    stream_try(data, size);
    return 0;
}

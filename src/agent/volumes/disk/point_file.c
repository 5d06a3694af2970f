/* SPDX-License-Identifier: Apache-2.0
 * The metadata file and the name of a restore point (point_place.h). */
#include <stdlib.h>
#include <string.h>

#include "agent/volumes/disk/point_place.h"
#include "wire/protobuf.h"

#define NAME_DIGITS 12

static bool is_valid(const Conclave__Points__Point *point) {
    return point->id && point->id <= POINT_ID_MASK && role_valid(point->role) && volume_name_valid(point->volume) &&
           (!point->has_mark || point->mark.len == 16);
}

int point_file_encode(const Conclave__Points__Point *point, struct point_file *ret, struct err *err) {
    size_t len = SEALED_HEAD + protobuf_c_message_get_packed_size(&point->base);
    if (!is_valid(point) || len > sizeof ret->bytes) return err_set(err, ERR_INVALID, "invalid restore point metadata");
    (void)protobuf_c_message_pack(&point->base, ret->bytes + SEALED_HEAD);
    sealed_close(ret->bytes, len, POINT_FILE_MAGIC);
    ret->id = point->id;
    ret->len = len;
    return 0;
}

Conclave__Points__Point *point_file_decode(const uint8_t *file, size_t len, struct arena *arena) {
    ProtobufCMessage *message;
    if (len > POINT_FILE_BYTES_MAX || sealed_check(file, len, POINT_FILE_MAGIC, NULL) != 0) return NULL;
    if (protobuf_parse(&conclave__points__point__descriptor, file + SEALED_HEAD, len - SEALED_HEAD, 0, arena, &message,
                       NULL) != 0)
        return NULL;
    Conclave__Points__Point *point = (Conclave__Points__Point *)message;
    return is_valid(point) ? point : NULL;
}

bool point_name_parse(const char *name, uint64_t *ret_id) {
    if (strspn(name, "0123456789abcdef") != NAME_DIGITS || name[NAME_DIGITS]) return false;
    *ret_id = strtoull(name, NULL, 16);
    return true;
}

/* SPDX-License-Identifier: Apache-2.0
 * The tables of records.h as data, for those who print records. */
#include "scheduler/state/records.h"

#include "scheduler/state/state_private.h"
#include "wire/canonical.h"

const char *record_kind_name(unsigned kind) {
    switch (kind) {
#define RECORD_NAME(number, name, ...)                                                                                 \
    case number:                                                                                                       \
        return #name;
        RECORDS(RECORD_NAME)
#undef RECORD_NAME
    default:
        return NULL;
    }
}

#define FIELD_ROW(number, name, kind, ...) {number, #name, FIELD_##kind},
#define RECORD_ROWS(number, name, fields, ...)                                                                         \
    static const struct record_field name##_fields[] = {fields##_RECORD(FIELD_ROW){0, NULL, FIELD_U64}};
RECORDS(RECORD_ROWS)
#undef RECORD_ROWS

const struct record_field *record_fields(enum record_kind kind) {
    switch (kind) {
#define RECORD_FIELDS(number, name, fields, ...)                                                                       \
    case RECORD_##fields:                                                                                              \
        return name##_fields;
        RECORDS(RECORD_FIELDS)
#undef RECORD_FIELDS
    }
    return NULL;
}

bool record_value(const uint8_t *data, size_t len, uint32_t number, struct record_value *ret) {
    struct canonical c = {.p = data, .end = data + len};
    while (!c.bad && c.p < c.end) {
        uint64_t key = canonical_varint(&c), value = canonical_varint(&c);
        struct record_value found = {.number = value};
        if ((key & 7) == 2) {
            if (c.bad || value > (size_t)(c.end - c.p)) return false;
            found = (struct record_value){.data = c.p, .len = (size_t)value};
            c.p += value;
        }
        if (c.bad || key >> 3 != number) continue;
        *ret = found;
        return true;
    }
    return false;
}

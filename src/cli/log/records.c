/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/records.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/crc32c.h"
#include "cli/log/old_json.h"
#include "cli/log/readable.h"
#include "services/body/conceal.h"
#include "mesos/v1/scheduler.pb-c.h"
#include "wire/arena.h"
#include "wire/canonical.h"
#include "wire/json.h"
#include "wire/json_write.h"
#include "wire/protobuf.h"

#define TEXT_MAX   (16u << 20) /* bytes of one field as text */
#define ARENA_SIZE (64u << 20)

int record_kind_parse(const char *text, enum record_kind *ret) {
    for (unsigned kind = RECORD_GLOBALS; kind <= RECORD_LAST; kind++) {
        const char *name = record_kind_name(kind);
        size_t len = strlen(name);
        if (kind == RECORD_END || strncmp(text, name, len) != 0 || (text[len] && strcmp(text + len, "s") != 0))
            continue;
        *ret = (enum record_kind)kind;
        return 0;
    }
    return ERR_NOT_FOUND;
}

/* ---- the text of a field ---- */

static struct record_value value_of(const struct record *record, const struct record_field *field) {
    struct record_value value = {0};
    (void)record_value(record->data, record->len, field->number, &value);
    return value;
}

struct record_value record_field_value(const struct record *record, const char *name) {
    for (const struct record_field *f = record_fields(record->kind); f->number; f++)
        if (!strcmp(f->name, name)) return value_of(record, f);
    return (struct record_value){0};
}

bool record_is_called(const struct record *record, const char *text) {
    static const char *const fields[] = {"name", "hostname"};
    char number[24];
    (void)snprintf(number, sizeof number, "%" PRIu64, record->number);
    for (size_t i = 0; i < sizeof fields / sizeof *fields; i++) {
        const struct record_value value = record_field_value(record, fields[i]);
        if (value.len && value.len == strlen(text) && !memcmp(value.data, text, value.len)) return true;
    }
    return !strcmp(text + (*text == '#'), number);
}

/* Tells whether the record has the field. Most fields always count as set, because 0, false and "" are not stored. */
static bool is_set(const struct record *record, const struct record_field *field) {
    struct record_value value;
    bool optional = field->kind == FIELD_REASON || field->kind == FIELD_REASON_TEXT || field->kind == FIELD_KILL_GRACE;
    return !optional || record_value(record->data, record->len, field->number, &value);
}

static const char *status_text(enum field_kind kind, uint64_t status) {
    static const char *const agents[] = {"?", "active", "unreachable", "gone", "forgotten"};
    static const char *const frameworks[] = {"?", "connected", "disconnected", "removed", "inner"};
    if (status > 4) return "?";
    return kind == FIELD_AGENT_STATUS ? agents[status] : frameworks[status];
}

/* Appends a list of numbers with a separator between them. */
static void numbers_text(const struct record_value *value, char separator, struct buf *ret) {
    struct canonical c = {.p = value->data, .end = value->data + value->len};
    for (size_t i = 0; c.p < c.end && !c.bad; i++) {
        if (i) (void)buf_append_byte(ret, (uint8_t)separator);
        (void)buf_printf(ret, "%" PRIu64, canonical_varint(&c));
    }
}

static void roles_text(const struct record_value *value, struct buf *ret) {
    struct canonical c = {.p = value->data, .end = value->data + value->len};
    for (size_t i = 0; c.p < c.end && !c.bad; i++) {
        size_t len;
        const uint8_t *role = canonical_bytes(&c, 1 << 3 | 2, &len);
        if (i) (void)buf_append_byte(ret, ',');
        if (role) (void)buf_append(ret, role, len);
    }
}

static void resources_text(const struct record_value *value, struct buf *ret) {
    struct resources r = {0};
    if (value->len > 0 && resources_bytes_take(value->data, value->len, &r, NULL) == 0)
        (void)resources_print_text(&r, ret);
    resources_done(&r);
}

/* Appends the message of a TaskStatus, which says why a task has ended. */
static void message_text(const struct record_value *status, struct buf *ret) {
    uint32_t number =
        protobuf_c_message_descriptor_get_field_by_name(&mesos__v1__task_status__descriptor, "message")->id;
    struct record_value message = {0};
    if (status->len > 0 && record_value(status->data, status->len, number, &message) && message.len > 0)
        (void)buf_printf(ret, "\"%.*s\", ", (int)message.len, (const char *)message.data);
}

static void value_text(const struct record_field *field, const struct record_value *value, struct buf *ret) {
    switch (field->kind) {
    case FIELD_U64:
    case FIELD_U32:
    case FIELD_REASON:
    case FIELD_KILL_GRACE:
    case FIELD_COMPLETED_SEQ:
    case FIELD_TASK_ROLE:
        (void)buf_printf(ret, "%" PRIu64, value->number);
        break;
    case FIELD_FLAG:
        (void)buf_append_str(ret, value->number ? "true" : "false");
        break;
    case FIELD_TASK_STATE:
        (void)buf_append_str(ret, task_state_name((uint32_t)value->number));
        break;
    case FIELD_AGENT_STATUS:
    case FIELD_FRAMEWORK_STATUS:
        (void)buf_append_str(ret, status_text(field->kind, value->number));
        break;
    case FIELD_TEXT:
    case FIELD_HTTP_NAMES:
    case FIELD_NETWORKS:
    case FIELD_REGION:
    case FIELD_SETTING:
    case FIELD_TASK_ID:
    case FIELD_TASK_NAME:
    case FIELD_REASON_TEXT:
        (void)buf_append(ret, value->data, value->len);
        break;
    case FIELD_BYTES16:
    case FIELD_BYTES32:
        for (size_t i = 0; i < value->len; i++)
            (void)buf_printf(ret, "%02x", value->data[i]);
        break;
    case FIELD_COUNTS:
        numbers_text(value, ',', ret);
        break;
    case FIELD_LAUNCH:
        numbers_text(value, '.', ret);
        break;
    case FIELD_ROLES:
        roles_text(value, ret);
        break;
    case FIELD_RESOURCES:
    case FIELD_TASK_RESOURCES:
        resources_text(value, ret);
        break;
    case FIELD_AGENT_INFO:
    case FIELD_FRAMEWORK_INFO:
    case FIELD_CONSTRAINTS:
    case FIELD_SEALED:
    case FIELD_BATCH_TERMS:
    case FIELD_BLOB:
    case FIELD_SERVICE_SPEC:
    case FIELD_TASK_INFO:
    case FIELD_TASK_STATUS:
    case FIELD_TASK_VIEW:
        if (field->kind == FIELD_TASK_STATUS) message_text(value, ret);
        if (value->len > 0)
            (void)buf_printf(ret, "%zu bytes, crc32c %08" PRIx32, value->len, crc32c(0, value->data, value->len));
        break;
    }
}

void record_id(const struct record *record, struct buf *ret) {
    for (const struct record_field *f = record_fields(record->kind); f->number; f++) {
        if (strcmp(f->name, record->kind == RECORD_SERVICE || record->kind == RECORD_PRINCIPAL ? "name" : "id") != 0 ||
            (f->kind != FIELD_TEXT && f->kind != FIELD_TASK_ID))
            continue;
        struct record_value value = value_of(record, f);
        value_text(f, &value, ret);
    }
    (void)buf_append_byte(ret, '\0');
}

/* ---- JSON ---- */

const ProtobufCMessageDescriptor *record_message_type(enum field_kind kind) {
    switch (kind) {
    case FIELD_AGENT_INFO:
        return &mesos__v1__agent_info__descriptor;
    case FIELD_FRAMEWORK_INFO:
        return &mesos__v1__framework_info__descriptor;
    case FIELD_CONSTRAINTS:
        return &mesos__v1__scheduler__offer_constraints__descriptor;
    case FIELD_SERVICE_SPEC:
        return &conclave__services__spec__descriptor;
    case FIELD_BATCH_TERMS:
        return &conclave__batches__terms__descriptor;
    case FIELD_TASK_INFO:
        return &mesos__v1__task_info__descriptor;
    case FIELD_TASK_STATUS:
        return &mesos__v1__task_status__descriptor;
    case FIELD_TASK_VIEW:
        return &mesos__v1__task__descriptor;
    default:
        return NULL;
    }
}

static bool is_number(enum field_kind kind) {
    return kind == FIELD_U64 || kind == FIELD_U32 || kind == FIELD_TASK_STATE || kind == FIELD_AGENT_STATUS ||
           kind == FIELD_FRAMEWORK_STATUS || kind == FIELD_REASON || kind == FIELD_KILL_GRACE ||
           kind == FIELD_COMPLETED_SEQ || kind == FIELD_TASK_ROLE;
}

static void value_json(struct json_writer *w, const struct record_field *field, const struct record_value *value) {
    struct buf text;
    buf_init(&text, TEXT_MAX);
    json_key(w, field->name);
    if (field->kind == FIELD_FLAG) {
        json_bool(w, value->number != 0);
    } else if (field->kind == FIELD_COUNTS) {
        numbers_text(value, ',', &text);
        json_begin_array(w);
        if (text.len > 0) json_raw(w, text.data, text.len);
        json_end_array(w);
    } else if (is_number(field->kind)) {
        json_u64(w, value->number);
    } else {
        value_text(field, value, &text);
        json_string_len(w, text.data ? (const char *)text.data : "", text.len);
    }
    buf_done(&text);
}

/* Appends a Mesos message as JSON. Bytes that are no such message appear as length and checksum. */
static void message_json(struct json_writer *w, const struct record_field *field, const struct record_value *value) {
    struct arena arena;
    ProtobufCMessage *message = NULL;
    if (value->len == 0) return;
    arena_init(&arena, ARENA_SIZE);
    if (protobuf_parse(record_message_type(field->kind), value->data, value->len, 0, &arena, &message, NULL) == 0) {
        json_key(w, field->name);
        json_message(w, message, JSON_ONLY_SET);
    } else {
        value_json(w, field, value);
    }
    arena_done(&arena);
}

int record_json(const struct state *state, const struct record *record, struct buf *ret) {
    const struct record_field *fields = record_fields(record->kind);
    struct json_writer w;
    json_writer_init(&w, ret);
    json_begin_object(&w);
    json_key(&w, "kind"), json_string(&w, record_kind_name(record->kind));
    json_key(&w, "number"), json_u64(&w, record->number);
    json_key(&w, "record"), json_begin_object(&w);
    for (const struct record_field *f = fields; f->number; f++) {
        struct record_value value = value_of(record, f);
        if (!record_message_type(f->kind) && is_set(record, f)) value_json(&w, f, &value);
    }
    old_json_record(&w, state, record);
    json_end_object(&w);
    for (const struct record_field *f = fields; f->number; f++) {
        struct record_value value = value_of(record, f);
        if (record_message_type(f->kind)) message_json(&w, f, &value);
    }
    json_end_object(&w);
    return json_writer_finish(&w);
}

/* ---- differences and summary ---- */

/* Writes the field as text. Returns NULL if there is no record, or if it does not have the field. */
static const char *field_text(const struct record *record, const struct record_field *field, struct buf *room) {
    buf_clear(room);
    if (!record->data || !is_set(record, field)) return NULL;
    struct record_value value = value_of(record, field);
    value_text(field, &value, room);
    (void)buf_append_byte(room, '\0');
    return room->failed ? "(too long)" : (const char *)room->data;
}

/* Only tasks that borrow have these two, so the histories of all others are as the releases print them. */
static bool is_idle_mark(const struct record *record, const struct record_field *field) {
    return record->kind == RECORD_TASK && (!strcmp(field->name, "revocable") || !strcmp(field->name, "evicted")) &&
           value_of(record, field).number == 0;
}

/* A hash helps to guess the secret that it was made of. `text` lies in `room`. */
static const char *shown_text(const struct record *record, const struct record_field *field, const char *text,
                              enum record_style style, struct buf *room) {
    if (!text || !*text) return text;
    const struct record_value value = value_of(record, field);
    bool hash =
        strstr(field->name, "secret_hash") || (record->kind == RECORD_JOIN_TOKEN && field->kind == FIELD_BYTES16);
    if (hash || field->kind == FIELD_SEALED) return CONCEALED;
    if (style == STYLE_EXACT) return text;
    buf_clear(room);
    if (field->kind == FIELD_TASK_STATUS) message_text(&value, room);
    if (style == STYLE_BRIEF || !readable_field(record, field, room)) {
        if (record_message_type(field->kind) || field->kind == FIELD_BLOB)
            (void)buf_printf(room, "%zu bytes", value.len);
        else
            value_text(field, &value, room);
    }
    return buf_append_byte(room, '\0') || room->failed ? "(too long)" : (const char *)room->data;
}

void record_diff(const struct record *before, const struct record *after, struct record_listener listener) {
    const bool both = before->data && after->data;
    struct buf a, b;
    buf_init(&a, TEXT_MAX);
    buf_init(&b, TEXT_MAX);
    for (const struct record_field *f = record_fields(after->data ? after->kind : before->kind); f->number; f++) {
        const char *x = field_text(before, f, &a), *y = field_text(after, f, &b);
        if (x == y || (x && y && strcmp(x, y) == 0)) continue;
        if (!both && !*(x ? x : y)) continue; /* an empty field of a record that comes or goes is not worth a line */
        if (!both && is_idle_mark(after->data ? after : before, f)) continue;
        listener.on_change(listener.ctx, f->name, shown_text(before, f, x, listener.style, &a),
                           shown_text(after, f, y, listener.style, &b));
    }
    buf_done(&a);
    buf_done(&b);
}

int record_summary(const struct record *record, bool readable, struct buf *ret) {
#define SUMMARY(number, name, fields, type, size, summary, ...) [number] = " " summary " ",
    static const char *const shown[] = {RECORDS(SUMMARY)};
#undef SUMMARY
    char wanted[64];
    const char *separator = "";
    for (const struct record_field *f = record_fields(record->kind); f->number; f++) {
        struct record_value value = value_of(record, f);
        (void)snprintf(wanted, sizeof wanted, " %s ", f->name);
        if (!strstr(shown[record->kind], wanted)) continue;
        (void)buf_printf(ret, "%s%s=", separator, f->name);
        if (!readable || !readable_field(record, f, ret)) value_text(f, &value, ret);
        separator = " ";
    }
    return ret->failed ? ERR_LIMIT : 0;
}

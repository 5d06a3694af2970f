/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/readable.h"

#include <ctype.h>
#include <inttypes.h>
#include <string.h>

#include "base/number.h"
#include "cli/term/print.h"
#include "conclave/deployments.pb-c.h"
#include "conclave/drill.pb-c.h"
#include "conclave/host_removal.pb-c.h"
#include "conclave/log.pb-c.h"
#include "conclave/point_link.pb-c.h"
#include "conclave/roll.pb-c.h"
#include "conclave/rotation.pb-c.h"
#include "scheduler/state/batches/batches.h"
#include "scheduler/state/drills.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/keys/seal_keys.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/state/points/volume_jobs.h"
#include "scheduler/state/services/deployments.h"
#include "scheduler/state/services/services.h"
#include "scheduler/state/services/stacks.h"
#include "scheduler/state/sites/certificates.h"
#include "scheduler/state/volumes/replicas.h"
#include "scheduler/state/volumes/volumes.h"
#include "services/body/conceal.h"
#include "wire/arena.h"
#include "wire/protobuf.h"
#include "wire/resources_reserved.h"
#include "wire/rights.h"

#define ARENA_BYTES (64u << 20)
#define COUNT(list) (sizeof(list) / sizeof *(list))

/* ---- numbers ---- */

static bool ends_with(const char *text, const char *end) {
    return strlen(text) >= strlen(end) && !strcmp(text + strlen(text) - strlen(end), end);
}

/* Unlike duration_text, this is exact, so that two different values never look the same. */
static void duration_append(uint64_t ms, struct buf *ret) {
    static const struct {
        uint64_t ms;
        char letter;
    } units[] = {{86400000, 'd'}, {3600000, 'h'}, {60000, 'm'}};
    for (size_t i = 0; i < COUNT(units); i++) {
        if (ms >= units[i].ms) (void)buf_printf(ret, "%" PRIu64 "%c", ms / units[i].ms, units[i].letter);
        ms %= units[i].ms;
    }
    if (ms % 1000)
        (void)buf_printf(ret, "%" PRIu64 ".%03" PRIu64 "s", ms / 1000, ms % 1000);
    else if (ms)
        (void)buf_printf(ret, "%" PRIu64 "s", ms / 1000);
}

/* The name of a field ends with its unit. */
static bool time_append(const char *field, uint64_t value, struct buf *ret) {
    char text[32];
    const uint64_t ms = ends_with(field, "_ns") ? value / 1000000 : value;
    if (ms == 0 || (!ends_with(field, "_ms") && !ends_with(field, "_ns"))) return false;
    if (ends_with(field, "wall_ms") || !strcmp(field, "began_ms") || !strcmp(field, "start_ns"))
        (void)buf_append_str(ret, wall_text(ms, text));
    else
        duration_append(ms, ret);
    return true;
}

static void word_append(const char *name, struct buf *ret) {
    for (; *name; name++)
        (void)buf_append_byte(ret, *name == '_' ? '-' : (uint8_t)tolower((unsigned char)*name));
}

/* ---- codes ---- */

static const char *incident_name(uint32_t kind) {
    return incident_kind_name((enum incident_kind)kind);
}

static const char *identity_name(uint32_t identity) {
    return job_identity_name((enum job_identity)identity);
}

static const char *job_phase_name(uint32_t phase) {
    return volume_job_phase_name(&(struct volume_job){.phase = phase});
}

/* The names of a field come from a function for the codes first..last, from a schema, or from a list that begins with
 * the code `first`. */
static const struct code_names {
    const char *kind, *field;
    uint32_t first, last;
    const char *(*function)(uint32_t code);
    const ProtobufCEnumDescriptor *schema;
    const char *list;
} code_names[] = {
    {"drill", "kind", DRILL_LEADER, DRILL_ZONE, .function = drill_kind_name},
    {"drill", "phase", DRILL_PREPARING, DRILL_FINISHED, .function = drill_phase_name},
    {"drill", "result", DRILL_PASSED, DRILL_ABORTED, .function = drill_result_name},
    {"drill", "result", DRILL_UNDECIDED, .list = "undecided"},
    {"incident_entry", "kind", INCIDENT_MACHINE, INCIDENT_KINDS - 1, .function = incident_name},
    {"cluster_op", "kind", OP_DRILL, OP_KINDS - 1, .function = op_kind_name},
    {"cluster_op", "status", OP_RUNNING, OP_CANCELED, .function = op_status_name},
    {"cluster_op", "hold", HOLD_NONE, .list = "none in-service drained stopped"},
    {"deployment", "phase", DEPLOY_STAGING, DEPLOY_FAILED, .function = deployment_phase_name},
    {"deployment", "failed_phase", DEPLOY_STAGING, DEPLOY_FAILED, .function = deployment_phase_name},
    {"service", "phase", 0, SERVICE_PAUSED, .function = service_phase_name},
    {"slot", "result", 0, UINT32_MAX, .function = slot_result_name},
    {"revision", "action", REVISION_UP, .list = "up rollback snapshot"},
    {"revision", "status", REVISION_SUBMITTING, .list = "submitting deploying deployed failed superseded"},
    {"role", "identity", JOB_IDENTITY_NONE, JOB_IDENTITY_SUBMIT, .function = identity_name},
    {"operation", "type", 0, UINT32_MAX, .function = conversion_name},
    {"seal_key", "phase", SEAL_KEY_UNLISTED, .list = "unlisted staged current superseded retired"},
    {"certificate", "source", CERTIFICATE_ACME, .list = "acme supplied wildcard"},
    {"volume", "phase", VOLUME_KEPT, .list = "kept moving left moved stray aside removing"},
    {"volume", "made", VOLUME_UNMADE, .list = "unmade unmarked marked"},
    {"volume", "stage", STAGE_PLAIN, .list = "plain filling ready emptying"},
    {"volume", "verify_mode", 0, .list = "manual scheduled repair"},
    {"volume", "disposal", DISPOSAL_TRASH, .list = "trash delete purge"},
    {"volume", "growth_wait", 0,
     .list = "ready primary-down primary-full secondary-full secondary-silent syncing old-agent"},
    {"volume_job", "phase", VOLUME_JOB_CAPTURING, VOLUME_JOB_FAILED, .function = job_phase_name},
    {"volume_job", "cause", .schema = &conclave__points__cause__descriptor},
    {"volume_job", "failure", .schema = &conclave__point_link__progress__failure__descriptor},
    {"point", "kind", .schema = &conclave__points__kind__descriptor},
    {"point", "cause", .schema = &conclave__points__cause__descriptor},
    {"evicted_point", "kind", .schema = &conclave__points__kind__descriptor},
    {"mirror", "phase", 1, .list = "fetching moving stored removing"},
    {"backup_repository", "work", .schema = &conclave__log__backup_begin__work__descriptor},
    {"backup_target", "recovery_phase", .schema = &conclave__log__recovery_step__phase__descriptor},
};

static bool code_append(const struct code_names *names, uint32_t code, struct buf *ret) {
    if (code < names->first) return false;
    if (names->list) {
        const char *at = names->list;
        for (uint32_t i = names->first; i < code && *at; i++) {
            at += strcspn(at, " ");
            at += *at == ' ';
        }
        (void)buf_append(ret, at, strcspn(at, " "));
        return *at != '\0';
    }
    const char *name = names->function && code <= names->last ? names->function(code) : NULL;
    const ProtobufCEnumValue *value =
        names->schema ? protobuf_c_enum_descriptor_get_value(names->schema, (int)code) : NULL;
    if (value) name = value->name;
    if (name) word_append(name, ret);
    return name != NULL;
}

bool readable_code(const char *kind, const char *field, uint64_t code, struct buf *ret) {
    for (const struct code_names *n = code_names; code <= INT32_MAX && n < code_names + COUNT(code_names); n++)
        if (!strcmp(n->kind, kind) && !strcmp(n->field, field) && code_append(n, (uint32_t)code, ret)) return true;
    return false;
}

/* ---- messages ---- */

size_t field_values(const ProtobufCMessage *m, const ProtobufCFieldDescriptor *f, const void **ret) {
    const void *quantity = (const char *)m + f->quantifier_offset;
    *ret = (const char *)m + f->offset;
    if (f->label == PROTOBUF_C_LABEL_REPEATED) {
        *ret = *(void *const *)*ret;
        return *(const size_t *)quantity;
    }
    if (f->flags & PROTOBUF_C_FIELD_FLAG_ONEOF) return *(const uint32_t *)quantity == f->id;
    if (f->type == PROTOBUF_C_TYPE_STRING || f->type == PROTOBUF_C_TYPE_MESSAGE) return *(void *const *)*ret != NULL;
    return f->label == PROTOBUF_C_LABEL_REQUIRED || *(const protobuf_c_boolean *)quantity;
}

uint64_t field_unsigned(const ProtobufCFieldDescriptor *f, const void *values, size_t i) {
    if (f->type == PROTOBUF_C_TYPE_UINT64 || f->type == PROTOBUF_C_TYPE_FIXED64) return ((const uint64_t *)values)[i];
    if (f->type == PROTOBUF_C_TYPE_UINT32 || f->type == PROTOBUF_C_TYPE_BOOL || f->type == PROTOBUF_C_TYPE_ENUM)
        return ((const uint32_t *)values)[i];
    return 0;
}

static void text_append(const char *field, const char *text, struct buf *ret) {
    if (!strcmp(field, "command") || !strcmp(field, "definition")) /* either may contain a secret in any form */
        (void)buf_append_str(ret, CONCEALED);
    else if (!strncmp(text, "-----BEGIN", strlen("-----BEGIN")))
        (void)buf_printf(ret, "%zu bytes of PEM", strlen(text));
    else
        conceal_text(text, ret);
}

static void message_append(const ProtobufCMessage *m, struct buf *ret) {
    const char *separator = "";
    for (unsigned k = 0; k < m->descriptor->n_fields; k++) {
        const ProtobufCFieldDescriptor *f = &m->descriptor->fields[k];
        const bool nested = f->type == PROTOBUF_C_TYPE_MESSAGE;
        const void *values;
        for (size_t i = 0, count = field_values(m, f, &values); i < count; i++) {
            if (f->type == PROTOBUF_C_TYPE_STRING && ((char *const *)values)[i] == f->default_value) continue;
            if (i == 0) (void)buf_printf(ret, "%s%s=", separator, f->name);
            (void)buf_printf(ret, "%s%s", i ? "," : "", nested ? "(" : "");
            readable_value(f, values, i, ret);
            if (nested) (void)buf_append_byte(ret, ')');
            separator = " ";
        }
    }
}

void readable_value(const ProtobufCFieldDescriptor *f, const void *values, size_t i, struct buf *ret) {
    const uint64_t number = field_unsigned(f, values, i);
    const ProtobufCEnumValue *known;
    switch (f->type) {
    case PROTOBUF_C_TYPE_MESSAGE:
        message_append(((ProtobufCMessage *const *)values)[i], ret);
        break;
    case PROTOBUF_C_TYPE_STRING:
        text_append(f->name, ((char *const *)values)[i], ret);
        break;
    case PROTOBUF_C_TYPE_BYTES:
        (void)buf_printf(ret, "%zu bytes", ((const ProtobufCBinaryData *)values)[i].len);
        break;
    case PROTOBUF_C_TYPE_ENUM:
        known = protobuf_c_enum_descriptor_get_value(f->descriptor, (int)number);
        word_append(known ? known->name : "unknown", ret);
        break;
    case PROTOBUF_C_TYPE_BOOL:
        (void)buf_append_str(ret, number ? "true" : "false");
        break;
    case PROTOBUF_C_TYPE_FIXED64: /* the ID of a restore point or volume job */
        (void)buf_printf(ret, "%012" PRIx64, number);
        break;
    case PROTOBUF_C_TYPE_INT64:
    case PROTOBUF_C_TYPE_SINT64:
        (void)buf_printf(ret, "%" PRId64, ((const int64_t *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_INT32:
    case PROTOBUF_C_TYPE_SINT32:
        (void)buf_printf(ret, "%" PRId32, ((const int32_t *)values)[i]);
        break;
    case PROTOBUF_C_TYPE_DOUBLE:
        (void)buf_printf(ret, "%g", ((const double *)values)[i]);
        break;
    default:
        if (!time_append(f->name, number, ret)) (void)buf_printf(ret, "%" PRIu64, number);
    }
}

/* ---- records ---- */

/* The packed messages in records. Definitions, batch input and task output are not listed, because they may contain
 * secrets. */
static const struct held_message {
    enum record_kind kind;
    const char *field;
    const ProtobufCMessageDescriptor *type;
    uint32_t operation; /* the enum op_kind of a cluster operation */
} held_messages[] = {
    {RECORD_DRILL, "plan", &conclave__drill_api__drill__descriptor, 0},
    {RECORD_DRILL, "progress", &conclave__drill__progress__descriptor, 0},
    {RECORD_DEPLOYMENT, "intent", &conclave__deployments__intent__descriptor, 0},
    {RECORD_DEPLOYMENT, "report", &conclave__deployments__report__descriptor, 0},
    {RECORD_IDEMPOTENCY_KEY, "result", &conclave__log__change_result__descriptor, 0},
    {RECORD_EARLIER_BACKUPS, "contents", &conclave__log__earlier_contents__descriptor, 0},
    {RECORD_CLUSTER_OP, "plan", &conclave__roll__plan__descriptor, OP_ROLL},
    {RECORD_CLUSTER_OP, "plan", &conclave__roll__plan__descriptor, OP_UPGRADE},
    {RECORD_CLUSTER_OP, "plan", &conclave__roll__plan__descriptor, OP_SCHEDULE},
    {RECORD_CLUSTER_OP, "plan", &conclave__rotation__plan__descriptor, OP_CERT_ROTATE},
    {RECORD_CLUSTER_OP, "plan", &conclave__rotation__plan__descriptor, OP_KEY_ROTATE},
    {RECORD_CLUSTER_OP, "plan", &conclave__host_removal__plan__descriptor, OP_HOST_REMOVE},
    {RECORD_CLUSTER_OP, "progress", &conclave__roll__progress__descriptor, OP_ROLL},
    {RECORD_CLUSTER_OP, "progress", &conclave__roll__progress__descriptor, OP_UPGRADE},
    {RECORD_CLUSTER_OP, "progress", &conclave__roll__progress__descriptor, OP_SCHEDULE},
    {RECORD_CLUSTER_OP, "progress", &conclave__rotation__cert_progress__descriptor, OP_CERT_ROTATE},
    {RECORD_CLUSTER_OP, "progress", &conclave__rotation__key_progress__descriptor, OP_KEY_ROTATE},
    {RECORD_CLUSTER_OP, "progress", &conclave__host_removal__progress__descriptor, OP_HOST_REMOVE},
};

static bool held_append(const struct record *record, const char *field, struct record_value value, struct buf *ret) {
    const uint64_t operation = record->kind == RECORD_CLUSTER_OP ? record_field_value(record, "kind").number : 0;
    for (const struct held_message *h = held_messages; h < held_messages + COUNT(held_messages); h++) {
        if (h->kind != record->kind || h->operation != operation || strcmp(h->field, field) != 0) continue;
        struct arena arena;
        ProtobufCMessage *message = NULL;
        arena_init(&arena, ARENA_BYTES);
        bool parsed = protobuf_parse(h->type, value.data, value.len, 0, &arena, &message, NULL) == 0;
        if (parsed) message_append(message, ret);
        arena_done(&arena);
        return parsed;
    }
    return false;
}

static bool numbers_append(const char *field, struct record_value value, struct buf *ret) {
    const bool agents = !strcmp(field, "agents");
    const size_t size = agents ? sizeof(uint32_t) : sizeof(uint64_t);
    if (!agents && strcmp(field, "masters") != 0) return false;
    for (size_t at = 0; at + size <= value.len; at += size)
        (void)buf_printf(ret, "%s#%" PRIu64, at ? "," : "",
                         agents ? load_u32(value.data + at) : load_u64(value.data + at));
    return true;
}

/* Other commands show the IDs of restore points and volume jobs in hexadecimal. */
static bool is_point_id(enum record_kind kind, const char *field) {
    if (!strcmp(field, "id")) return kind == RECORD_POINT || kind == RECORD_EVICTED_POINT || kind == RECORD_VOLUME_JOB;
    if (!strcmp(field, "job")) return kind == RECORD_POINT || kind == RECORD_DEPLOYMENT;
    if (!strcmp(field, "replaced") || !strcmp(field, "inherits")) return kind == RECORD_VOLUME_JOB_ITEM;
    return !strcmp(field, "point") || !strcmp(field, "volume_backup");
}

/* Schedules count in seconds since 1970. */
static bool is_due_time(enum record_kind kind, const char *field) {
    return (kind == RECORD_SERVICE || kind == RECORD_SLOT) &&
           (strstr(field, "due") || !strcmp(field, "rewound_from") || !strncmp(field, "gap_", strlen("gap_")));
}

/* The histories of a service are lists of words, each of which begins with a time and a colon. */
static void history_append(struct record_value value, struct buf *ret) {
    char wall[32];
    for (size_t at = 0; at < value.len;) {
        const char *word = (const char *)value.data + at, *space = memchr(word, ' ', value.len - at);
        const size_t len = space ? (size_t)(space - word) + 1 : value.len - at;
        const char *colon = memchr(word, ':', len);
        uint64_t ms = 0;
        const size_t digits =
            colon && number_parse(word, (size_t)(colon - word), UINT64_MAX, &ms) ? (size_t)(colon - word) : 0;
        if (digits) (void)buf_append_str(ret, wall_text(ms, wall));
        (void)buf_append(ret, word + digits, len - digits);
        at += len;
    }
}

bool readable_field(const struct record *record, const struct record_field *field, struct buf *ret) {
    char cause[BATCH_CAUSE_BYTES];
    const struct record_value value = record_field_value(record, field->name);
    if (field->kind == FIELD_BLOB)
        return value.len && (held_append(record, field->name, value, ret) || numbers_append(field->name, value, ret));
    if (record->kind == RECORD_SERVICE && (!strcmp(field->name, "wishes") || !strcmp(field->name, "changes"))) {
        history_append(value, ret);
        return true;
    }
    if (field->kind != FIELD_U32 && field->kind != FIELD_U64) return false;
    if (is_due_time(record->kind, field->name)) return time_append("wall_ms", value.number * 1000, ret);
    if (value.number && is_point_id(record->kind, field->name)) {
        (void)buf_printf(ret, "%012" PRIx64, value.number);
        return true;
    }
    if (value.number && record->kind == RECORD_BATCH_NOTE && !strcmp(field->name, "cause")) {
        (void)buf_append_str(ret, batch_cause_text((uint32_t)value.number, cause));
        return true;
    }
    return readable_code(record_kind_name(record->kind), field->name, value.number, ret) ||
           time_append(field->name, value.number, ret);
}

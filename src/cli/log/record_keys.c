/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/log/record_keys.h"

#include <stdio.h>
#include <string.h>

#include "services/body/diff.h"
#include "services/spec/service_history.h"
#include "wire/json.h"
#include "wire/protobuf.h"

#define KEYS_MAX 10000 /* of one record */

struct known_version {
    struct record record;
    bool wanted; /* at the end, so its service shows its keys */
};

void definitions_init(struct definitions *d) {
    slab_init(&d->versions, sizeof(struct known_version));
}

void definitions_done(struct definitions *d) {
    slab_done(&d->versions);
}

void definitions_add(struct definitions *d, const struct record *record) {
    if (record->kind == RECORD_VERSION && !slab_get(&d->versions, record->number))
        ((struct known_version *)slab_put(&d->versions, record->number))->record = *record;
}

void definitions_want(struct definitions *d, const struct record *service) {
    struct known_version *version = slab_get(&d->versions, record_field_value(service, "version").number);
    if (version) version->wanted = true;
}

/* ---- keys ---- */

struct keys {
    const struct definitions *definitions;
    struct arena *arena;
    Conclave__Tools__StateChange *out;
    const char *outer; /* stands before each key; NULL: nothing does */
    struct compose_comparison comparison;
};

static char *text_copy(struct arena *arena, const char *text) {
    return text ? arena_strndup(arena, text, strlen(text)) : NULL;
}

static void on_key(void *ctx, const struct compose_change *change) {
    struct keys *k = ctx;
    char key[1024];
    if (!k->out->keys) k->out->keys = arena_alloc(k->arena, KEYS_MAX * sizeof(Conclave__Tools__FieldChange *));
    Conclave__Tools__FieldChange *row =
        ARENA_MESSAGE(k->arena, Conclave__Tools__FieldChange, CONCLAVE__TOOLS__FIELD_CHANGE__INIT);
    if (!row || !k->out->keys || k->out->n_keys == KEYS_MAX) return;
    (void)snprintf(key, sizeof key, "%s%s%s", k->outer ? k->outer : "", k->outer ? "." : "", change->key);
    row->field = text_copy(k->arena, key);
    row->before = text_copy(k->arena, change->before);
    row->after = text_copy(k->arena, change->after);
    if (row->field) k->out->keys[k->out->n_keys++] = row;
}

static void compared(struct keys *k, int rc) {
    if (rc < 0) on_key(k, &(struct compose_change){.key = "(all)", .after = "(too large to compare)"});
}

/* Returns NULL if the record is missing, or has no such message. */
static void *message_of(const struct keys *k, const struct record *record, const char *field,
                        const ProtobufCMessageDescriptor *type) {
    ProtobufCMessage *message = NULL;
    if (!record || !record->data) return NULL;
    const struct record_value value = record_field_value(record, field);
    const uint8_t *data = value.data ? value.data : (const uint8_t *)"";
    return protobuf_parse(type, data, value.len, 0, k->arena, &message, NULL) == 0 ? message : NULL;
}

static struct compose_service version_service(const struct keys *k, uint64_t number) {
    const struct known_version *version = slab_get(&k->definitions->versions, number);
    return (struct compose_service){
        .spec = message_of(k, version ? &version->record : NULL, "spec", &conclave__services__spec__descriptor)};
}

static struct compose_service wanted_service(const struct keys *k, const struct record *record) {
    if (!record->data) return (struct compose_service){0};
    struct compose_service service = version_service(k, record_field_value(record, "version").number);
    service.has_count = service.spec && !service.spec->schedule && !service.spec->global;
    service.count = (uint32_t)record_field_value(record, "count").number;
    return service;
}

static void services_compare(struct keys *k, struct compose_service before, struct compose_service after) {
    compared(k, compose_compare(&k->comparison, before.spec ? &before : NULL, after.spec ? &after : NULL));
}

/* A version that came and is not wanted at the end was an update on the way, or one that has failed. */
static void version_compare(struct keys *k, const struct record *added) {
    const struct known_version *version = slab_get(&k->definitions->versions, added->number);
    if (version && !version->wanted)
        services_compare(k, version_service(k, record_field_value(added, "from").number),
                         version_service(k, added->number));
}

/* Its terms never change, so only a batch that comes or goes has keys. */
static void batch_compare(struct keys *k, const struct record *record, bool added) {
    const Conclave__Batches__Terms *terms = message_of(k, record, "terms", &conclave__batches__terms__descriptor);
    if (!terms) return;
    const struct compose_batch batch = {.terms = *terms};
    compared(k, compose_batch_compare(&k->comparison, added ? NULL : &batch, added ? &batch : NULL));
}

/* Compares the messages of Mesos that an agent or a framework has. */
static void messages_compare(struct keys *k, const struct record *const records[2]) {
    for (const struct record_field *f = record_fields(records[0]->kind); f->number; f++) {
        const ProtobufCMessageDescriptor *type = record_message_type(f->kind);
        struct buf json[2];
        for (size_t i = 0; type && i < 2; i++) {
            const ProtobufCMessage *message = message_of(k, records[i], f->name, type);
            buf_init(&json[i], COMPOSE_BODY_MAX);
            if (!message || json_print(message, JSON_ONLY_SET, &json[i])) buf_clear(&json[i]);
        }
        if (!type) continue;
        k->outer = f->name;
        compared(k, compose_json_compare(&k->comparison, &json[0], &json[1]));
        buf_done(&json[0]);
        buf_done(&json[1]);
    }
}

/* ---- who ---- */

static const char *changes_text(struct arena *arena, const struct record *service) {
    const struct record_value value = service->data ? record_field_value(service, "changes") : (struct record_value){0};
    const char *text = value.len ? arena_strndup(arena, (const char *)value.data, value.len) : NULL;
    return text ? text : "";
}

/* The later list begins with what is new, and goes on as the earlier one begins. */
static void changes_fill(struct arena *arena, const struct record *before, const struct record *after,
                         Conclave__Tools__StateChange *ret) {
    const char *earlier = changes_text(arena, before), *at = changes_text(arena, after);
    struct past_change c;
    ret->changes = arena_alloc(arena, SERVICE_CHANGES_KEPT * sizeof(Conclave__Catalog__PastChange *));
    while (ret->changes && ret->n_changes < SERVICE_CHANGES_KEPT && strncmp(at, earlier, strlen(at)) != 0 &&
           past_change_read(&at, &c)) {
        Conclave__Catalog__PastChange *row =
            ARENA_MESSAGE(arena, Conclave__Catalog__PastChange, CONCLAVE__CATALOG__PAST_CHANGE__INIT);
        if (!row) return;
        row->wall_ms = c.wall_ms;
        row->action = (char *)(uintptr_t)service_action_name(c.action);
        row->version = c.ordinal;
        row->count = c.count;
        row->user = *c.user ? text_copy(arena, c.user) : NULL;
        ret->changes[ret->n_changes++] = row;
    }
}

void record_keys_fill(const struct definitions *d, const struct record *before, const struct record *after,
                      struct arena *arena, Conclave__Tools__StateChange *ret) {
    struct keys k = {.definitions = d, .arena = arena, .out = ret, .comparison = {.on_change = on_key, .ctx = &k}};
    const enum record_kind kind = after->data ? after->kind : before->kind;
    const bool both = before->data && after->data;
    if (kind == RECORD_SERVICE) {
        services_compare(&k, wanted_service(&k, before), wanted_service(&k, after));
        changes_fill(arena, before, after, ret);
    }
    if (kind == RECORD_VERSION && !before->data) version_compare(&k, after);
    if (kind == RECORD_BATCH && !both) batch_compare(&k, after->data ? after : before, after->data != NULL);
    if ((kind == RECORD_AGENT || kind == RECORD_FRAMEWORK) && both)
        messages_compare(&k, (const struct record *[]){before, after});
}

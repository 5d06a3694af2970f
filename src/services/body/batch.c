/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/batch.h"

#include <inttypes.h>
#include <stdio.h>

#include "base/number.h"
#include "services/body/batch_array.h"
#include "services/body/keys.h"
#include "services/body/tree.h"
#include "wire/json_lex.h"
#include "wire/secrets/environment.h"
#include "wire/utf8.h"

#define GANG_PORT       "gang"
#define INHERITED_KEY   "inherited_environment"
#define INHERITED_BYTES (ENVIRONMENT_BYTES_MAX / 3 * 4 + 64) /* in base64, with its key */

typedef Conclave__Batches__After After;

static const char *const conditions[] = {[CONCLAVE__BATCHES__AFTER__CONDITION__SUCCEEDED] = "succeeded",
                                         [CONCLAVE__BATCHES__AFTER__CONDITION__ENDED] = "ended",
                                         [CONCLAVE__BATCHES__AFTER__CONDITION__SAME_INDEX] = "same-index"};

/* tools/body_schemas.py generates the OpenAPI schemas from these tables. A `field` is one of the terms. */
static const struct compose_key after_keys[] = {
    {"batch", KEY_NUMBER, .field = NULL},
    {"condition", KEY_TEXT, .field = NULL},
    {0},
};

static const struct compose_key batch_keys[] = {
    {"task", KEY_MESSAGE, .keys = compose_keys},
    {"name", KEY_TEXT, .field = NULL},
    {"key", KEY_TEXT, .field = NULL},
    {"array", KEY_TEXT, .field = NULL},
    {"lines", KEY_NUMBER, .field = "lines"},
    {"gang", KEY_NUMBER, .field = "gang"},
    {"time_limit_ms", KEY_NUMBER, .field = "time_limit_ms"},
    {"retries", KEY_NUMBER, .field = "retries"},
    {"priority", KEY_NUMBER, .field = "priority"},
    {"max_running", KEY_NUMBER, .field = "max_running"},
    {"no_requeue", KEY_SWITCH, .field = "no_requeue"},
    {"elastic", KEY_SWITCH, .field = "elastic"},
    {"after", KEY_RECORDS, .keys = after_keys},
    {"held", KEY_SWITCH, .field = NULL},
    {"identity", KEY_TEXT, .field = NULL},
    {INHERITED_KEY, KEY_TEXT, .field = NULL},
    {0},
};

/* ---- reading ---- */

static int whole_read(const char *text, uint64_t max, uint64_t *ret, struct err *err) {
    if (number_parse(text, strlen(text), max, ret)) return 0;
    return err_set(err, ERR_PARSE, "invalid value '%.40s'; must be an integer from 0 to %" PRIu64, text, max);
}

static int switch_read(const char *text, bool *ret, struct err *err) {
    *ret = !strcmp(text, "true");
    return *ret || !strcmp(text, "false") ? 0 : err_set(err, ERR_PARSE, "must be true or false");
}

static int signed_read(const char *text, int32_t *ret, struct err *err) {
    uint64_t size;
    if (whole_read(text + (*text == '-'), INT32_MAX, &size, NULL))
        return err_set(err, ERR_PARSE, "invalid value '%.40s'; must be an integer", text);
    *ret = *text == '-' ? -(int32_t)size : (int32_t)size;
    return 0;
}

static int term_read(const char *text, struct key_place place, struct err *err) {
    uint64_t number = 0;
    bool is_on = false;
    *(protobuf_c_boolean *)place.quantifier = true;
    if (place.field->type == PROTOBUF_C_TYPE_UINT64) return whole_read(text, UINT64_MAX, place.value, err);
    if (place.field->type == PROTOBUF_C_TYPE_BOOL) {
        int rc = switch_read(text, &is_on, err);
        *(protobuf_c_boolean *)place.value = is_on;
        return rc;
    }
    if (place.field->type != PROTOBUF_C_TYPE_UINT32) return signed_read(text, place.value, err);
    int rc = whole_read(text, UINT32_MAX, &number, err);
    *(uint32_t *)place.value = (uint32_t)number;
    return rc;
}

static const char *text_below(const struct tree *map, const char *key) {
    const struct tree_item *item = tree_find(map, key);
    return item && item->value->kind == TREE_TEXT ? item->value->text : NULL;
}

static int awaited_read(const struct tree *node, After *ret, struct err *err) {
    const char *batch = text_below(node, "batch"), *condition = text_below(node, "condition");
    if (!batch || node->count != 1u + (condition != NULL))
        return err_set(err, ERR_PARSE, "each entry must have a 'batch' key and can also have a 'condition' key");
    for (size_t i = 1; i < sizeof conditions / sizeof *conditions; i++) {
        ret->condition = (Conclave__Batches__After__Condition)i;
        if (!strcmp(condition ? condition : "succeeded", conditions[i]))
            return whole_read(batch, UINT64_MAX, &ret->batch, err);
    }
    return err_set(err, ERR_PARSE, "the condition must be succeeded, ended or same-index");
}

static int after_read(const struct tree *node, struct arena *arena, Conclave__Batches__Terms *terms, struct err *err) {
    if (node->kind != TREE_LIST) return err_set(err, ERR_PARSE, "expected a list, such as [{\"batch\": 7}]");
    terms->after = arena_alloc(arena, node->count * sizeof *terms->after);
    terms->n_after = 0;
    for (const struct tree_item *item = node->first; item; item = item->next) {
        After *after = ARENA_MESSAGE(arena, After, CONCLAVE__BATCHES__AFTER__INIT);
        if (!terms->after || !after) return err_set(err, ERR_LIMIT, "the request body is too large");
        if (awaited_read(item->value, after, err)) return ERR_PARSE;
        terms->after[terms->n_after++] = after;
    }
    return 0;
}

static int inherited_read(const char *text, struct arena *arena, ProtobufCBinaryData *ret, struct err *err) {
    size_t len = strlen(text);
    ret->data = arena_alloc(arena, len / 4 * 3 + 3);
    if (!ret->data) return err_set(err, ERR_LIMIT, "the request body is too large");
    return json_base64_decode((const uint8_t *)text, len, ret->data, &ret->len)
               ? err_set(err, ERR_PARSE, "invalid base64 data")
               : 0;
}

static int unknown_key(struct err *err) {
    char names[256] = "";
    for (const struct compose_key *key = batch_keys; key->name; key++) {
        size_t len = strlen(names);
        (void)snprintf(names + len, sizeof names - len, "%s%s", len ? ", " : "", key->name);
    }
    return err_set(err, ERR_PARSE, "unknown key; valid keys are %s", names);
}

static int key_read(const struct tree_item *item, struct arena *arena, struct compose_batch *b, struct err *err) {
    const struct compose_key *key = compose_key_find(batch_keys, item->key);
    const char *text = item->value->text;
    if (!key) return unknown_key(err);
    if (key->keys == after_keys) return after_read(item->value, arena, &b->terms, err);
    if (item->value->kind != TREE_TEXT)
        return err_set(err, ERR_PARSE, "expected a single value; only 'task' and 'after' accept a list or mapping");
    if (!utf8_text_valid((const uint8_t *)text, strlen(text)))
        return err_set(err, ERR_PARSE, "the value is not valid UTF-8");
    if (key->field) return term_read(text, key_place(&b->terms.base, key->field), err);
    if (!strcmp(key->name, "name")) return b->name = text, 0;
    if (!strcmp(key->name, "key")) return b->key = text, 0;
    if (!strcmp(key->name, INHERITED_KEY)) return inherited_read(text, arena, &b->environment, err);
    if (!strcmp(key->name, "array")) return batch_array_read(text, arena, &b->terms, err);
    if (!strcmp(key->name, "held")) return switch_read(text, &b->held, err);
    if (strcmp(key->name, "identity") != 0) return unknown_key(err);
    b->identity = job_identity_parse(text);
    return b->identity ? 0 : err_set(err, ERR_PARSE, "must be " JOB_IDENTITY_CHOICES);
}

int compose_batch_finish(struct compose_batch *batch, struct arena *arena, struct err *err) {
    struct compose_service task = {.spec = batch->terms.spec};
    if (!batch->terms.has_gang || task.spec->n_port_names) return 0;
    int rc = compose_set(&task, RESOURCES_PORTS_KEY, (const char *[]){GANG_PORT}, 1, arena, err);
    return rc ? rc : compose_finish(&task, arena, err);
}

int compose_batch_read(const void *text, size_t len, struct arena *arena, struct compose_batch *ret, struct err *err) {
    bool inherits = len > COMPOSE_BODY_MAX && memmem(text, len, INHERITED_KEY, strlen(INHERITED_KEY));
    const struct tree_bounds bounds = {COMPOSE_BODY_MAX + (inherits ? INHERITED_BYTES : 0), 9 * SPEC_LIST_MAX,
                                       SPEC_LIST_MAX + 1};
    const struct tree *top = NULL;
    struct compose_service service;
    int rc = tree_read(text, len, &bounds, arena, &top, err);
    if (rc) return rc;
    const struct tree_item *task = tree_find(top, "task");
    if (!task)
        return err_set(err, ERR_PARSE, "the request body must have a task key that specifies a command or an image");
    rc = compose_task_read(task, arena, &service, err);
    if (rc) return rc;
    if (service.has_count)
        return err_set(err, ERR_PARSE,
                       "task.deploy.replicas: use array, lines or gang to set the number of tasks in a batch");
    *ret = (struct compose_batch){.terms = CONCLAVE__BATCHES__TERMS__INIT, .role = service.role};
    ret->terms.spec = service.spec;
    for (const struct tree_item *item = top->first; item; item = item->next)
        if (item != task && item->value->kind != TREE_NULL && key_read(item, arena, ret, err))
            return err_wrap(err, "%.60s", item->key);
    ret->terms.has_no_requeue = ret->terms.no_requeue; /* Clusters below feature level 5 reject the field. */
    return compose_batch_finish(ret, arena, err);
}

/* ---- printing ---- */

void compose_terms_print(struct json_writer *w, const Conclave__Batches__Terms *terms) {
    struct buf array;
    buf_init(&array, SIZE_MAX / 2);
    batch_array_print(terms, &array);
    if (array.failed) (void)buf_reserve(w->out, SIZE_MAX); /* refused, so that no index is dropped in silence */
    if (array.len) member_text(w, "array", &array);
    buf_done(&array);
    if (terms->has_time_limit_ms) member_u64(w, "time_limit_ms", terms->time_limit_ms);
    if (terms->has_retries) member_u64(w, "retries", terms->retries);
    if (terms->has_max_running) member_u64(w, "max_running", terms->max_running);
    member_array(w, "after");
    for (size_t i = 0; i < terms->n_after; i++) {
        json_begin_object(w);
        member_u64(w, "batch", terms->after[i]->batch);
        member_string(w, "condition", conditions[terms->after[i]->condition]);
        json_end_object(w);
    }
    json_end_array(w);
}

static void inherited_print(struct json_writer *w, ProtobufCBinaryData environment) {
    struct buf text;
    buf_init(&text, SIZE_MAX / 2);
    if (json_append_base64(&text, environment.data, environment.len))
        (void)buf_reserve(w->out, SIZE_MAX); /* refused */
    else
        json_key(w, INHERITED_KEY), json_raw(w, text.data, text.len);
    buf_done(&text);
}

void compose_batch_print(struct json_writer *w, const struct compose_batch *batch) {
    const Conclave__Batches__Terms *terms = &batch->terms;
    json_begin_object(w);
    json_key(w, "task");
    compose_print(w, &(struct compose_service){.spec = terms->spec, .role = batch->role});
    if (batch->name) member_string(w, "name", batch->name);
    if (batch->key) member_string(w, "key", batch->key);
    if (batch->held) member_bool(w, "held", true);
    if (batch->identity) member_string(w, "identity", job_identity_name(batch->identity));
    if (batch->environment.len) inherited_print(w, batch->environment);
    if (terms->no_requeue) member_bool(w, "no_requeue", true);
    if (terms->has_elastic) member_bool(w, "elastic", terms->elastic);
    if (terms->has_lines) member_u64(w, "lines", terms->lines);
    if (terms->has_gang) member_u64(w, "gang", terms->gang);
    if (terms->has_priority) json_key(w, "priority"), json_i64(w, terms->priority);
    compose_terms_print(w, terms);
    json_end_object(w);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "services/body/batch.h"

#include <inttypes.h>

#include "base/number.h"
#include "services/body/batch_array.h"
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

/* ---- reading ---- */

static int whole_read(const char *text, uint64_t max, uint64_t *ret, struct err *err) {
    if (number_parse(text, strlen(text), max, ret)) return 0;
    return err_set(err, ERR_PARSE, "invalid value '%.40s'; must be an integer from 0 to %" PRIu64, text, max);
}

static int count_read(const char *text, protobuf_c_boolean *ret_has, uint32_t *ret, struct err *err) {
    uint64_t number = 0;
    int rc = whole_read(text, UINT32_MAX, &number, err);
    *ret_has = true;
    *ret = (uint32_t)number;
    return rc;
}

static int priority_read(const char *text, Conclave__Batches__Terms *terms, struct err *err) {
    uint64_t size;
    if (whole_read(text + (*text == '-'), INT32_MAX, &size, NULL))
        return err_set(err, ERR_PARSE, "invalid value '%.40s'; must be an integer", text);
    terms->has_priority = true;
    terms->priority = *text == '-' ? -(int32_t)size : (int32_t)size;
    return 0;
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

static int key_read(const struct tree_item *item, struct arena *arena, struct compose_batch *b, struct err *err) {
    Conclave__Batches__Terms *t = &b->terms;
    const char *key = item->key, *text = item->value->text;
    if (!strcmp(key, "after")) return after_read(item->value, arena, t, err);
    if (item->value->kind != TREE_TEXT)
        return err_set(err, ERR_PARSE, "expected a single value; only 'task' and 'after' accept a list or mapping");
    if (!utf8_text_valid((const uint8_t *)text, strlen(text)))
        return err_set(err, ERR_PARSE, "the value is not valid UTF-8");
    if (!strcmp(key, "name")) return b->name = text, 0;
    if (!strcmp(key, "key")) return b->key = text, 0;
    if (!strcmp(key, INHERITED_KEY)) return inherited_read(text, arena, &b->environment, err);
    if (!strcmp(key, "array")) return batch_array_read(text, arena, t, err);
    if (!strcmp(key, "lines")) return count_read(text, &t->has_lines, &t->lines, err);
    if (!strcmp(key, "gang")) return count_read(text, &t->has_gang, &t->gang, err);
    if (!strcmp(key, "retries")) return count_read(text, &t->has_retries, &t->retries, err);
    if (!strcmp(key, "max_running")) return count_read(text, &t->has_max_running, &t->max_running, err);
    if (!strcmp(key, "priority")) return priority_read(text, t, err);
    if (!strcmp(key, "time_limit_ms")) {
        t->has_time_limit_ms = true;
        return whole_read(text, UINT64_MAX, &t->time_limit_ms, err);
    }
    if (!strcmp(key, "no_requeue")) {
        t->has_no_requeue = t->no_requeue = !strcmp(text, "true");
        return t->no_requeue || !strcmp(text, "false") ? 0 : err_set(err, ERR_PARSE, "must be true or false");
    }
    if (!strcmp(key, "identity")) {
        b->identity = job_identity_parse(text);
        return b->identity ? 0 : err_set(err, ERR_PARSE, "must be " JOB_IDENTITY_CHOICES);
    }
    if (!strcmp(key, "held")) {
        b->held = !strcmp(text, "true");
        return b->held || !strcmp(text, "false") ? 0 : err_set(err, ERR_PARSE, "must be true or false");
    }
    return err_set(err, ERR_PARSE,
                   "unknown key; valid keys are task, name, key, array, lines, gang, time_limit_ms, retries, priority, "
                   "max_running, no_requeue, after, held, identity and " INHERITED_KEY);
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
    if (terms->has_lines) member_u64(w, "lines", terms->lines);
    if (terms->has_gang) member_u64(w, "gang", terms->gang);
    if (terms->has_priority) json_key(w, "priority"), json_i64(w, terms->priority);
    compose_terms_print(w, terms);
    json_end_object(w);
}

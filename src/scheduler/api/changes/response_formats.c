/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/changes/response_formats.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "conclave/backup_api.pb-c.h"
#include "net/api/messages.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/members.h"
#include "scheduler/reader/batches/answers.h"
#include "scheduler/state/join_tokens.h"
#include "scheduler/state/notices.h"
#include "wire/json.h"

static void *memory(struct arena *arena, size_t size) {
    void *ret = arena_alloc(arena, size + 1);
    CHECK(ret); /* A result is far smaller than CALL_ANSWER_MAX. */
    return ret;
}

/* ---- services ---- */

static void row_complete(const Conclave__Log__ServiceResult *service, Conclave__Catalog__Changed *row) {
    row->name = service->name;
    row->has_revision = row->has_version = service->revision != 0;
    row->revision = service->revision;
    row->version = service->version;
    if (row->run) row->run = service->run;
}

void service_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                               ProtobufCMessage *message) {
    (void)arena;
    if (result->n_services) row_complete(result->services[0], (Conclave__Catalog__Changed *)message);
}

void services_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                                ProtobufCMessage *message) {
    Conclave__Catalog__ChangedAll *out = (Conclave__Catalog__ChangedAll *)message;
    Conclave__Catalog__Changed *row = memory(arena, result->n_services * sizeof *row);
    out->services = memory(arena, result->n_services * sizeof *out->services);
    for (out->n_services = 0; out->n_services < result->n_services; row++) {
        conclave__catalog__changed__init(row);
        row->changed = result->code == OUTCOME_OK;
        row->applied = result->index;
        row_complete(result->services[out->n_services], row);
        out->services[out->n_services++] = row;
    }
}

/* ---- stacks ---- */

void ticket_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                              ProtobufCMessage *message) {
    (void)arena;
    ((Conclave__Stacks__Ticket *)message)->ticket = result->number;
}

void deployment_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                                  ProtobufCMessage *message) {
    (void)arena;
    if (result->number) ((Conclave__Deployments__Started *)message)->number = result->number;
}

void backup_run_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                                  ProtobufCMessage *message) {
    (void)arena;
    ((Conclave__BackupApi__Started *)message)->run = result->number;
}

void recovery_key_response_send(const struct call *call, const struct response *response) {
    Conclave__BackupApi__Key out = CONCLAVE__BACKUP_API__KEY__INIT;
    CHECK(response->token); /* The operation has no idempotency key, so its response is never repeated. */
    out.key = (char *)response->token;
    reply_message(call->x, &out.base);
}

void drill_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                             ProtobufCMessage *message) {
    Conclave__DrillApi__Started *started = (Conclave__DrillApi__Started *)message;
    (void)arena;
    started->has_number = true;
    started->number = result->number;
}

void operation_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                                 ProtobufCMessage *message) {
    Conclave__OperationApi__Started *started = (Conclave__OperationApi__Started *)message;
    (void)arena;
    started->has_number = true;
    started->number = result->number;
}

/* Appends a second object to the draft, and joins the two by replacing its opening brace. */
void stack_changed_reply(const struct call *call, ProtobufCBinaryData draft, bool changed, uint64_t revision) {
    struct json_writer w;
    struct buf body;
    buf_init(&body, CALL_ANSWER_MAX);
    (void)buf_append(&body, draft.data, draft.len);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_bool(&w, "changed", changed);
    if (revision) member_u64(&w, "revision", revision);
    json_end_object(&w);
    if (!body.failed) body.data[draft.len] = ',';
    call_reply_json(call, &body);
    buf_done(&body);
}

void stack_response_send(const struct call *call, const struct response *response) {
    stack_changed_reply(call, response->draft, response->result->code == OUTCOME_OK, response->result->number);
}

/* ---- volumes, secrets and batches ---- */

void volume_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                              ProtobufCMessage *message) {
    Conclave__Catalog__VolumeChanged *out = (Conclave__Catalog__VolumeChanged *)message;
    (void)arena;
    out->has_move = result->number != 0;
    out->move = result->number;
}

void secret_response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena,
                              ProtobufCMessage *message) {
    Conclave__Secrets__Changed *out = (Conclave__Secrets__Changed *)message;
    out->n_services = result->n_services;
    out->services = memory(arena, out->n_services * sizeof *out->services);
    for (size_t i = 0; i < out->n_services; i++) {
        Conclave__Secrets__Updated *row = out->services[i] = memory(arena, sizeof *row);
        conclave__secrets__updated__init(row);
        row->name = result->services[i]->name;
        row->version = result->services[i]->version;
    }
}

static bool secret_equals(const struct call *call, const struct secret *secret, const Conclave__Secrets__Put *put) {
    ProtobufCBinaryData given = put->text ? (ProtobufCBinaryData){strlen(put->text), (uint8_t *)put->text} : put->value;
    if (secret_bytes(secret) != given.len) return false;
    uint8_t *value = memory(call->arena, given.len);
    bool equals = keys_open(keyring_keys(call->lead->keyring), secret, value) == 0 &&
                  (given.len == 0 || memcmp(value, given.data, given.len) == 0);
    explicit_bzero(value, given.len);
    return equals;
}

bool secret_request_differs(const struct call *call, ProtobufCBinaryData draft) {
    const struct http_request *r = call->request;
    const char *role = call->operation->id == API_put_secret ? call->args->role : SECRET_OF_CLUSTER;
    /* The comparison reveals whether a guess is right, so it requires the permission that setting the secret does. */
    if (call->operation->id == API_put_secret && !caller_runs(call->caller, role, NULL)) return false;
    const Conclave__Secrets__Changed *first =
        conclave__secrets__changed__unpack(&call->arena->allocator, draft.len, draft.data);
    const struct secret *secret = first ? state_secret(call->lead->state, role, first->name, first->version) : NULL;
    ProtobufCMessage *put = NULL;
    if (!secret) return false;
    if (json_parse_exact(&conclave__secrets__put__descriptor, r->body, r->body_len, call->arena, &put, NULL))
        return true;
    return !secret_equals(call, secret, (const Conclave__Secrets__Put *)put);
}

struct hash128 batch_terms_hash(const Conclave__Batches__Terms *terms) {
    uint8_t *packed = malloc(conclave__batches__terms__get_packed_size(terms));
    CHECK(packed);
    const struct hash128 hash = hash128_of(packed, conclave__batches__terms__pack(terms, packed));
    free(packed);
    return hash;
}

/* The draft of a new batch is the hash of its terms. */
void batch_response_send(const struct call *call, const struct response *response) {
    uint64_t number = response->result->number;
    bool changed = response->result->code == OUTCOME_OK;
    const struct batch *batch = batch_in_sight(call->lead->state, &caller_unchecked, number);
    struct json_writer w;
    struct buf body;
    struct hash128 terms = {0};
    bool is_put = response->draft.len == sizeof terms;
    if (is_put) memcpy(&terms, response->draft.data, sizeof terms);
    if (batch && is_put && !changed && !hash128_equal(terms, batch_terms_hash(batch->parsed))) {
        call_reply_format(
            call, 409,
            "Batch %" PRIu64 " already uses this key with a different definition or input: choose another key", number);
        return;
    }
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_u64(&w, "number", number);
    member_bool(&w, "changed", changed);
    if (batch) {
        member_object(&w, "batch");
        batch_brief_write(&w, call->lead->state, batch, clock_wall_ms());
        json_end_object(&w);
    }
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

/* ---- join tokens ---- */

static Conclave__Join__Token row_of(const struct join_token *token) {
    Conclave__Join__Token row = CONCLAVE__JOIN__TOKEN__INIT;
    row.id = token->number;
    row.kind = (char *)(token->agent ? "agent" : "master");
    row.state = (char *)(token->member ? "used" : clock_wall_ms() < token->expires_wall_ms ? "valid" : "expired");
    row.expires_wall_ms = token->expires_wall_ms;
    row.has_warn_wall_ms = token->warn_wall_ms != 0;
    row.warn_wall_ms = token->warn_wall_ms;
    return row;
}

void join_tokens_reply(struct http_exchange *x, const struct state *state) {
    Conclave__Join__Token rows[JOIN_TOKENS_MAX], *pointers[JOIN_TOKENS_MAX];
    Conclave__Join__Tokens out = CONCLAVE__JOIN__TOKENS__INIT;
    const struct join_token *token = state_join_token_next(state, 0);
    for (; token && out.n_tokens < JOIN_TOKENS_MAX; token = state_join_token_next(state, token->number)) {
        rows[out.n_tokens] = row_of(token);
        pointers[out.n_tokens] = &rows[out.n_tokens];
        out.n_tokens++;
    }
    out.tokens = pointers;
    reply_message(x, &out.base);
}

void tokens_response_send(const struct call *call, const struct response *response) {
    (void)response;
    join_tokens_reply(call->x, call->lead->state);
}

void token_response_send(const struct call *call, const struct response *response) {
    uint64_t id = response->result->number;
    if (!response->token) {
        http_set_error_cause(call->x, ERR_CAUSE_ALREADY_APPLIED);
        call_reply_format(call, 409,
                          "An earlier attempt created join token %" PRIu64
                          ", but its value cannot be shown again: run conclave join-token revoke %" PRIu64
                          ", and create a new token",
                          id, id);
        return;
    }
    const struct join_token *token = state_join_token_next(call->lead->state, id - 1);
    CHECK(token && token->number == id);
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *hosts[REPLICA_MEMBERS_MAX];
    Conclave__Join__Token row = row_of(token);
    row.token = (char *)response->token;
    row.host = (char *)call->lead->config->http_advertise;
    row.hosts = hosts;
    row.n_hosts = token->warn_wall_ms ? members_https(call->lead, views, hosts) : 0;
    reply_message(call->x, &row.base);
}

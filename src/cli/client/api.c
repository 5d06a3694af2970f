/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/api.h"

#include <string.h>

#include "base/check.h"
#include "wire/json.h"

#define CHANGE_MS 10000

void *api_result(void *ret) {
    return ret;
}

struct api_call *api_variant(enum api_id id, struct api_call *call) {
    const struct api_operation *other = &api_operations[id];
    CHECK(other->request == call->operation->request && other->response == call->operation->response);
    call->operation = other;
    return call;
}

/* Masters require a content type with POST and PUT, so those have at least an empty object as their body. */
static bool needs_body(const struct api_operation *operation) {
    return operation->request || !strcmp(operation->method, "POST") || !strcmp(operation->method, "PUT");
}

struct api_encoded api_encode(const struct api_call *call, const struct request *how) {
    struct api_encoded ret = {.request = *how};
    buf_init(&ret.target, CLIENT_ANSWER_MAX);
    buf_init(&ret.body, CLIENT_ANSWER_MAX);
    ret.request.method = call->operation->method;
    ret.request.path = api_target(call->operation, &call->args, &ret.target);
    CHECK(ret.request.path);
    if (call->body) {
        CHECK(json_print(call->body, JSON_ONLY_SET, &ret.body) == 0 && buf_append_byte(&ret.body, '\0') == 0);
        ret.request.body = (const char *)ret.body.data;
    } else if (!how->bytes && needs_body(call->operation)) {
        ret.request.body = call->json ? call->json : "{}";
    }
    if (call->type) *(ProtobufCMessage **)call->result = NULL;
    return ret;
}

void api_encoded_done(struct api_encoded *encoded) {
    if (encoded->body.len) explicit_bzero(encoded->body.data, encoded->body.len); /* It may contain a secret. */
    buf_done(&encoded->body);
    buf_done(&encoded->target);
}

int api_parse(const struct api_call *call, const struct answer *answer, struct arena *arena, struct err *err) {
    CHECK(call->type);
    return answer_message(answer, call->type, arena, call->result, err);
}

int api_finish(const struct api_call *call, struct answer *answer, struct arena *arena, struct err *err) {
    if (call->result && !call->type) {
        *(struct answer *)call->result = *answer;
        return 0;
    }
    int rc = call->result ? api_parse(call, answer, arena, err) : 0;
    answer_done(answer);
    return rc;
}

int api_ask(const struct options *o, const struct api_call *call, const struct request *how, struct arena *arena,
            struct err *err) {
    struct api_encoded encoded = api_encode(call, how);
    struct answer answer = {0};
    int rc = client_ask(o, &encoded.request, &answer, err);
    api_encoded_done(&encoded);
    return rc ? rc : api_finish(call, &answer, arena, err);
}

int api_read(const struct options *o, const struct api_call *call, unsigned timeout_ms, struct arena *arena,
             struct err *err) {
    return api_ask(o, call, &(struct request){.timeout_ms = timeout_ms}, arena, err);
}

int api_read_leader(const struct options *o, const struct api_call *call, struct arena *arena, struct err *err) {
    CHECK(call->type && api_method_reads(call->operation->method));
    struct api_encoded encoded = api_encode(call, &(struct request){0});
    int rc = client_ask_leader(o, encoded.request.path, call->type, arena, call->result, err);
    api_encoded_done(&encoded);
    return rc;
}

int api_change(const struct options *o, const struct api_call *call, struct arena *arena, struct err *err) {
    return api_ask(o, call, &(struct request){.timeout_ms = CHANGE_MS, .follow = true}, arena, err);
}

int api_send(const char *master, const struct api_call *call, const struct request *how, struct answer *ret) {
    struct api_encoded encoded = api_encode(call, how);
    int rc = client_request(master, &encoded.request, ret);
    api_encoded_done(&encoded);
    return rc;
}

void api_send_all(const struct options *o, const struct api_call *call, const struct request *how, struct answer *ret) {
    struct api_encoded encoded = api_encode(call, how);
    client_request_all(o, &encoded.request, ret);
    api_encoded_done(&encoded);
}

void api_read_from(const char *master, const struct api_call *call, unsigned timeout_ms, struct arena *arena) {
    struct answer answer;
    if (api_send(master, call, &(struct request){.timeout_ms = timeout_ms}, &answer) == 0)
        (void)api_parse(call, &answer, arena, &(struct err){0});
    answer_done(&answer);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/changes/response.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/check.h"
#include "base/err_cause.h"
#include "net/api/messages.h"
#include "net/master_headers.h"
#include "scheduler/api/changes/response_formats.h"
#include "scheduler/state/requests/idempotency.h"
#include "wire/json.h"

/* A format either completes the draft, or sends the whole response. */
static const struct format {
    const ProtobufCMessageDescriptor *type;
    response_completer *complete;
    response_sender *send;
} formats[] = {
    {&conclave__catalog__changed__descriptor, .complete = service_response_complete},
    {&conclave__catalog__changed_all__descriptor, .complete = services_response_complete},
    {&conclave__catalog__volume_changed__descriptor, .complete = volume_response_complete},
    {&conclave__secrets__changed__descriptor, .complete = secret_response_complete},
    {&conclave__stacks__ticket__descriptor, .complete = ticket_response_complete},
    {&conclave__deployments__started__descriptor, .complete = deployment_response_complete},
    {&conclave__backup_api__started__descriptor, .complete = backup_run_response_complete},
    {&conclave__operation_api__started__descriptor, .complete = operation_response_complete},
    {&conclave__drill_api__started__descriptor, .complete = drill_response_complete},
    {&conclave__backup_api__key__descriptor, .send = recovery_key_response_send},
    {&conclave__stacks__changed__descriptor, .send = stack_response_send},
    {&conclave__batch_api__changed__descriptor, .send = batch_response_send},
    {&conclave__join__token__descriptor, .send = token_response_send},
    {&conclave__join__tokens__descriptor, .send = tokens_response_send},
};

static struct format format_of(const ProtobufCMessageDescriptor *type) {
    for (size_t i = 0; i < ARRAY_SIZE(formats); i++)
        if (formats[i].type == type) return formats[i];
    return (struct format){0};
}

/* Roles, reservations and secrets keep the statuses that they were released with. */
static int refusal_status(const struct api_operation *operation, enum outcome_code code) {
    if (operation->id == API_update_roles) return code == OUTCOME_CONFLICT ? 409 : 400;
    if (operation->response == &conclave__catalog__reservation_changed__descriptor) return 409;
    if (code == OUTCOME_NOT_FOUND) return 404;
    return code == OUTCOME_CONFLICT && operation->response != &conclave__secrets__changed__descriptor ? 412 : 409;
}

void reply_refusal(const struct call *call, enum outcome_code code, const char *reason) {
    call_reply_text(call, refusal_status(call->operation, code), reason);
}

/* Marks a field as present and returns its address, or returns NULL if the message has no such field. */
static void *field_set(ProtobufCMessage *message, const char *name, ProtobufCType type) {
    const ProtobufCFieldDescriptor *f = protobuf_c_message_descriptor_get_field_by_name(message->descriptor, name);
    const protobuf_c_boolean present = true;
    if (!f || f->type != type || f->label == PROTOBUF_C_LABEL_REPEATED) return NULL;
    if (f->label == PROTOBUF_C_LABEL_OPTIONAL) memcpy((char *)message + f->quantifier_offset, &present, sizeof present);
    return (char *)message + f->offset;
}

void response_complete(const Conclave__Log__ChangeResult *result, struct arena *arena, ProtobufCMessage *message) {
    const struct format format = format_of(message->descriptor);
    uint64_t *applied = field_set(message, "applied", PROTOBUF_C_TYPE_UINT64);
    protobuf_c_boolean *changed = field_set(message, "changed", PROTOBUF_C_TYPE_BOOL);
    if (applied) *applied = result->index;
    if (changed && result->code == OUTCOME_OK) *changed = true;
    if (format.complete) format.complete(result, arena, message);
}

static void reply_unreadable(const struct call *call) {
    call_reply_text(call, 500, "The request was executed, but its stored response is unreadable: check its effect");
}

static void message_send(const struct call *call, const struct response *response) {
    const ProtobufCMessageDescriptor *type = call->operation->response;
    bool is_final = !strcmp(response->result->command, command_name(COMMAND_request_record));
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    ProtobufCMessage *message = arena_alloc(&arena, type->sizeof_message);
    CHECK(message);
    protobuf_c_message_init(type, message);
    if (response->draft.len)
        message = protobuf_c_message_unpack(type, &arena.allocator, response->draft.len, response->draft.data);
    if (message && !is_final) response_complete(response->result, &arena, message);
    if (message)
        reply_message(call->x, message);
    else
        reply_unreadable(call);
    arena_done(&arena);
}

static void position_send(const struct call *call, const Conclave__Log__ChangeResult *result) {
    struct json_writer w;
    struct buf body;
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_u64(&w, "applied", result->index);
    if (result->config_changed) {
        char text[40];
        (void)snprintf(text, sizeof text, "%" PRIu64 ".%" PRIu32, result->config_changed->index,
                       result->config_changed->n);
        member_string(&w, "changed", text);
    }
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

void response_send(const struct call *call, const struct response *response) {
    const Conclave__Log__ChangeResult *result = response->result;
    const struct format format = format_of(call->operation->response);
    if (result->code != OUTCOME_OK && result->code != OUTCOME_NO_CHANGE)
        reply_refusal(call, result->code, result->reason);
    else if (format.send)
        format.send(call, response);
    else if (call->operation->response)
        message_send(call, response);
    else if (call->operation->id == API_update_roles) /* was released without a body */
        call_reply_text(call, 200, NULL);
    else
        position_send(call, result);
}

/* The fingerprint omits the value of a secret, so that is compared with the sealed version. A declared resend is not
 * compared, because the secret may have been recreated with the same version number. */
static bool is_other_request(const struct call *call, const struct request_key *key,
                             const struct idempotency_key *stored) {
    if (memcmp(stored->fingerprint, key->fingerprint, sizeof key->fingerprint) != 0) return true;
    bool sets_secret =
        call->operation->confidential && call->operation->response == &conclave__secrets__changed__descriptor;
    if (!sets_secret || http_request_header(call->request, RESEND_AGE_HEADER)) return false;
    struct call with_arena = *call;
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    with_arena.arena = &arena;
    bool differs = secret_request_differs(&with_arena, (ProtobufCBinaryData){stored->draft.len, stored->draft.data});
    arena_done(&arena);
    return differs;
}

void response_repeat(const struct call *call, const struct request_key *key) {
    const struct idempotency_key *stored = state_idempotency_key(call->lead->state, key->id);
    CHECK(stored);
    if (is_other_request(call, key, stored)) {
        call_reply_cause(
            call, 422, ERR_CAUSE_IDEMPOTENCY_KEY_REUSED,
            "This idempotency key was already used for a different request: use a new key for each change");
        return;
    }
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    Conclave__Log__ChangeResult *result =
        conclave__log__change_result__unpack(&arena.allocator, stored->result.len, stored->result.data);
    call->parts->tallies.responses_repeated++;
    if (result) {
        result->reason = stored->reason ? stored->reason
                                        : (char *)"The first attempt of this request was rejected and changed nothing: "
                                                  "make the change again to see why";
        response_send(call, &(struct response){.result = result, .draft = {stored->draft.len, stored->draft.data}});
    } else {
        reply_unreadable(call);
    }
    arena_done(&arena);
}

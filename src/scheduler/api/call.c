/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/call.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err_cause.h"
#include "base/released_text.h"
#include "wire/json.h"

void call_reply_text(const struct call *call, int status, const char *text) {
    http_reply_text(call->x, status, text);
}

void call_reply_format(const struct call *call, int status, const char *fmt, ...) {
    char text[1024];
    va_list ap;
    va_start(ap, fmt);
    (void)vsnprintf(text, sizeof text, fmt, ap);
    va_end(ap);
    http_reply_text(call->x, status, text);
}

void call_reply_json(const struct call *call, const struct buf *body) {
    call_reply_body(call, "application/json", body);
}

void call_reply_body(const struct call *call, const char *type, const struct buf *body) {
    char index[24];
    (void)snprintf(index, sizeof index, "%" PRIu64, call->index);
    const struct http_field fields[] = {{"Content-Type", type}, {"Conclave-Index", index}};
    if (body->failed)
        http_reply_text(call->x, 413, "The response is too large: request less data");
    else
        http_reply(call->x, 200, fields, call->index ? 2 : 1, body->data, body->len);
}

void reply_message(struct http_exchange *x, const ProtobufCMessage *message) {
    const struct call call = {.x = x};
    struct buf body;
    buf_init(&body, CALL_ANSWER_MAX);
    if (json_print(message, 0, &body)) body.failed = true;
    call_reply_json(&call, &body);
    buf_done(&body);
}

void reply_unavailable(struct http_exchange *x, const char *text) {
    const struct http_field fields[] = {{"Retry-After", "1"}, {"Content-Type", "text/plain"}};
    http_reply(x, 503, fields, 2, text, strlen(text));
}

static void reply_unavailable_cause(struct http_exchange *x, int cause, const char *text) {
    http_set_error_cause(x, cause);
    reply_unavailable(x, text);
}

void reply_overloaded(struct http_exchange *x, const char *text) {
    reply_unavailable_cause(x, ERR_CAUSE_OVERLOADED, text);
}

void reply_no_leader(struct http_exchange *x) {
    reply_unavailable_cause(x, ERR_CAUSE_NO_LEADER, RELEASED_NO_LEADER);
}

void reply_outcome_unknown(struct http_exchange *x) {
    reply_unavailable_cause(x, ERR_CAUSE_OUTCOME_UNKNOWN, "Leadership was lost: " RELEASED_OUTCOME_UNKNOWN);
}

void reply_unavailable_code(struct http_exchange *x, int rc) {
    if (rc == ERR_UNKNOWN_OUTCOME)
        reply_outcome_unknown(x);
    else if (rc == ERR_NO_QUORUM)
        reply_unavailable_cause(x, ERR_CAUSE_NO_QUORUM, RELEASED_NO_QUORUM);
    else if (rc == ERR_FULL)
        reply_unavailable_cause(x, ERR_CAUSE_DISK_FULL, err_text(rc));
    else if (rc == ERR_MEMORY)
        reply_unavailable_cause(x, ERR_CAUSE_OUT_OF_MEMORY, err_text(rc));
    else
        reply_unavailable(x, err_text(rc));
}

void call_reply_cause(const struct call *call, int status, int cause, const char *text) {
    http_set_error_cause(call->x, cause);
    call_reply_text(call, status, text);
}

void reply_redirect(const struct http_request *r, const char *leader) {
    char location[2048];
    int n = snprintf(location, sizeof location, "//%s%s", leader, r->target);
    const struct http_field field = {"Location", location};
    if (n < 0 || (size_t)n >= sizeof location)
        http_reply_text(r->exchange, 414, "The request URL is too long");
    else
        http_reply(r->exchange, 307, &field, 1, NULL, 0);
}

void call_reply_elsewhere(const struct call *call) {
    const char *leader = NULL;
    if (!call->lead->current && leader_known(call->lead, &leader, NULL))
        reply_redirect(call->request, leader);
    else
        reply_no_leader(call->x);
}

void call_reply_not_proposed(const struct call *call, int rc) {
    if (rc == ERR_LEVEL)
        call_reply_cause(call, 409, ERR_CAUSE_LEVEL_TOO_LOW, call->lead->refusal);
    else if (rc == ERR_SHARE)
        call_reply_cause(call, 409, ERR_CAUSE_SHARE_EXCEEDED, call->lead->refusal);
    else if (rc == ERR_FULL)
        reply_unavailable_cause(call->x, ERR_CAUSE_DISK_FULL,
                                "the masters' disks are nearly full, so new work is rejected and restarts are limited: "
                                "delete files on those disks; see conclave status");
    else if (rc == ERR_LIMIT)
        call_reply_text(call, 413, "The command exceeds the replicated log's 1 MiB size limit");
    else
        reply_unavailable_code(call->x, rc);
}

bool call_query_text(const struct call *call, const char *name, char *ret, size_t size) {
    int rc = http_query_get(call->request->query, name, ret, size);
    if (rc == 0 || rc == ERR_NOT_FOUND) return true;
    call_reply_format(call, 400, "%s: must be a valid percent-encoded string (max %zu bytes)", name, size - 1);
    return false;
}

bool call_query_forward(const struct call *call, struct buf *target) {
    for (size_t i = 0; i < call->operation->query_count; i++) {
        const struct api_use *use = &call->operation->query[i];
        char value[256] = "";
        if (!use->raw) continue;
        if (!call_query_text(call, use->parameter->name, value, sizeof value)) return false;
        if (*value) (void)buf_printf(target, "&%s=", use->parameter->name);
        url_component(value, target);
    }
    return true;
}

/* Parsing an empty object then names the missing field, which is more helpful than a syntax error. */
static bool has_required_field(const ProtobufCMessageDescriptor *type) {
    for (unsigned i = 0; i < type->n_fields; i++)
        if (type->fields[i].label == PROTOBUF_C_LABEL_REQUIRED) return true;
    return false;
}

const void *call_body(const struct call *call, struct err *err) {
    const struct api_operation *operation = call->operation;
    const void *text = call->request->body;
    size_t len = call->request->body_len;
    ProtobufCMessage *message = NULL;
    if (operation->request_max && len > operation->request_max) {
        (void)err_set(err, ERR_LIMIT, "The request body exceeds %zu bytes", operation->request_max);
        return NULL;
    }
    if (len == 0 && (operation->request_optional || has_required_field(operation->request))) {
        text = "{}";
        len = strlen(text);
    }
    return json_parse_exact(operation->request, text, len, call->arena, &message, err) ? NULL : message;
}

const void *call_body_or_reply(const struct call *call) {
    struct err err;
    const void *body = call_body(call, &err);
    if (!body) call_reply_text(call, err_http_status(err.code), err.text);
    return body;
}

void reply_proposal_refused(struct http_exchange *x, int rc) {
    if (rc == ERR_LIMIT)
        http_reply_text(x, 413, "The call exceeds the replicated log's 1 MiB size limit");
    else if (rc == ERR_FULL)
        reply_unavailable_cause(x, ERR_CAUSE_DISK_FULL,
                                "The masters' disks are nearly full. New frameworks and tasks are rejected until space "
                                "is freed: see conclave status");
    else if (rc == ERR_MEMORY)
        reply_unavailable_cause(
            x, ERR_CAUSE_OUT_OF_MEMORY,
            "The masters are low on memory. New frameworks and tasks are rejected until existing ones finish");
    else if (rc == ERR_SHARE)
        reply_unavailable_cause(x, ERR_CAUSE_SHARE_EXCEEDED,
                                "The cluster state is close to a limit, and the rest is reserved for other users: "
                                "remove tasks or frameworks that you no longer need");
    else
        reply_unavailable(x, rc == ERR_BUSY ? "The master is busy, try again" : "Leadership is changing, try again");
}

const struct agent *call_machine(const struct call *call, const char *text) {
    const struct state *state = call->lead->state;
    const struct agent *found = state_agent_by_id(state, text);
    if (found) return found;
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));) {
        if (agent_given_up(agent) || match_agent(agent, text) < MATCH_HOST) continue;
        if (found) {
            call_reply_format(call, 400, "Multiple agents are named %.64s: specify an agent ID", text);
            return NULL;
        }
        found = agent;
    }
    if (!found) call_reply_format(call, 404, "Machine %.64s not found: see conclave agent ls", text);
    return found;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/changes/proposal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "net/join_token.h"
#include "net/master_headers.h"
#include "scheduler/api/changes/request_key.h"
#include "scheduler/api/changes/response.h"
#include "scheduler/state/requests/change_result.h"
#include "scheduler/state/requests/idempotency.h"

struct pending { /* until its command is applied */
    struct call call;
    struct request_key key;
    void (*on_changed)(struct master_parts *parts, const Conclave__Log__Command *command);
    char token[JOIN_TOKEN_BYTES];
    ProtobufCBinaryData draft;
    uint8_t draft_bytes[];
};

static struct pending *pending_new(const struct call *call, const struct proposal_options *options) {
    size_t len = options->draft ? protobuf_c_message_get_packed_size(options->draft) : options->raw_draft.len;
    struct pending *p = malloc(sizeof *p + len);
    CHECK(p && (!options->draft || options->draft->descriptor == call->operation->response));
    *p = (struct pending){.call = *call, .on_changed = options->on_changed, .draft = {len, p->draft_bytes}};
    p->call.arena = NULL;
    if (options->token) (void)snprintf(p->token, sizeof p->token, "%s", options->token);
    if (options->draft)
        (void)protobuf_c_message_pack(options->draft, p->draft_bytes);
    else if (len)
        memcpy(p->draft_bytes, options->raw_draft.data, len);
    return p;
}

static void pending_free(struct pending *p) {
    explicit_bzero(p->token, sizeof p->token);
    free(p);
}

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct pending *p = ctx;
    const struct leader *lead = p->call.lead;
    if (status || (!outcome->duplicate && idempotency_is_query(outcome->command))) {
        reply_outcome_unknown(p->call.x);
    } else if (outcome->duplicate) {
        response_repeat(&p->call, &p->key);
    } else {
        struct change_result result;
        if (p->on_changed && outcome->code == OUTCOME_OK && lead->current)
            p->on_changed(p->call.parts, outcome->command->message);
        change_result_of_outcome(lead->state, outcome, &result);
        response_send(&p->call, &(struct response){&result.message, p->draft, p->token});
        change_result_done(&result);
    }
    pending_free(p);
}

/* Clients before 0.5.0 name no version. They send libcurl's default headers, and never an idempotency key. */
static bool is_from_client_before_0_5(const struct http_request *request) {
    return http_request_header(request, "Accept") && !http_request_header(request, "User-Agent") &&
           !http_request_header(request, IDEMPOTENCY_KEY_HEADER);
}

/* Such a client counts the wait for a dependency's port toward a time limit that the leader does not know, so its
 * deployments do not wait, as in its own release. */
static void port_waits_choose(const struct call *call, const Conclave__Log__Command *command) {
    const Conclave__Log__ServicePutAll *all = command->service_put_all;
    if (!all && !command->service_put) return;
    struct planner *planner = planning_planner(call->parts->planning);
    bool is_old = !call->step && is_from_client_before_0_5(call->request);
    for (size_t i = 0; i < (all ? all->n_puts : 1); i++) {
        const Conclave__Log__ServicePut *put = all ? all->puts[i] : command->service_put;
        planner_port_wait_exempt(planner, put->name, is_old);
    }
}

bool call_propose_with(const struct call *call, const struct command *command, struct proposal_options options) {
    struct pending *p = pending_new(call, &options);
    if (request_key_of(call, &p->key)) {
        p->key.message.has_draft = options.draft || p->draft.len > 0;
        p->key.message.draft = p->draft;
        command->message->idempotency = &p->key.message;
    }
    port_waits_choose(call, command->message);
    command->message->step = call->step ? call->step->progress : NULL;
    int rc = options.submit ? options.submit(call, command, on_applied, p)
                            : leader_propose(call->lead, call->principal, command, on_applied, p);
    command->message->idempotency = NULL;
    command->message->step = NULL;
    if (rc == 0) return true;
    pending_free(p);
    call_reply_not_proposed(call, rc);
    return false;
}

bool call_propose(const struct call *call, const struct command *command, const ProtobufCMessage *draft) {
    return call_propose_with(call, command, (struct proposal_options){.draft = draft});
}

void call_succeed(const struct call *call, const ProtobufCMessage *response) {
    if (request_key_header(call))
        call_propose(call, COMMAND(request_record, ), response);
    else
        reply_message(call->x, response);
}

void call_succeed_without(const struct call *call, const struct command *command, ProtobufCMessage *draft) {
    struct change_result result;
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    change_result_unchanged(call->lead->state, command, &result);
    response_complete(&result.message, &arena, draft);
    call_succeed(call, draft);
    change_result_done(&result);
    arena_done(&arena);
}

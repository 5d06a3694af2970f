/* SPDX-License-Identifier: Apache-2.0
 * Operations whose request is a command of the log, such as POST /conclave/v1/commands/task_kill.
 *
 * The body is the command's message in JSON, and a field that it does not have is refused. The answer comes once the
 * command is applied here: 200 with its position, 404 when it names something that is not there, 409 when it is
 * refused. */
#include "scheduler/api/handlers.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "conclave/admin.pb-c.h"
#include "scheduler/agents/agents.h"
#include "scheduler/api/maintenance.h"
#include "scheduler/api/call_parse.h"

struct operation { /* until its command is applied */
    const struct leader *lead;
    struct http_exchange *x;
};

static void operation_done(void *ctx, int status, const struct outcome *outcome) {
    const struct operation done = *(struct operation *)ctx;
    char text[64];
    free(ctx);
    if (status) {
        reply_outcome_unknown(done.x);
    } else if (outcome->code == OUTCOME_OK || outcome->code == OUTCOME_NO_CHANGE) {
        const struct http_field type = {"Content-Type", "application/json"};
        int n = snprintf(text, sizeof text, "{\"applied\":%" PRIu64 "}", state_applied_index(done.lead->state));
        http_reply(done.x, 200, &type, 1, text, (size_t)n);
    } else {
        http_reply_text(done.x, outcome->code == OUTCOME_NOT_FOUND ? 404 : 409, outcome->reason);
    }
}

static void operation_begin(struct call *call, const struct command *command) {
    struct operation *operation = malloc(sizeof *operation);
    if (operation) *operation = (struct operation){.lead = call->lead, .x = call->x};
    int rc = ERR_NOMEM;
    if (command->type == COMMAND_agent_forget)
        agents_mark_if_overdue(call->parts->agents, command->message->agent_forget->agent_id);
    if (operation && command->type == COMMAND_maintenance_down)
        rc = machines_down_propose(call, command, operation_done, operation);
    else if (operation)
        rc = leader_propose(call->lead, call->principal, command, operation_done, operation);
    if (rc == 0) return;
    free(operation);
    call_reply_not_proposed(call, rc);
}

static const ProtobufCFieldDescriptor *field_of(enum command_type type) {
    return protobuf_c_message_descriptor_get_field_by_name(&conclave__log__command__descriptor, command_name(type));
}

static void command_parsed(struct call *call, ProtobufCMessage *body) {
    Conclave__Log__Command message = CONCLAVE__LOG__COMMAND__INIT;
    enum command_type kind = COMMAND_NONE + 1;
    while (field_of(kind)->descriptor != body->descriptor)
        kind++;
    memcpy((uint8_t *)&message + field_of(kind)->offset, &body, sizeof body);
    operation_begin(call, &(struct command){.type = kind, .message = &message});
}

void serve_command(struct call *call) {
    call_parse_json(call, true, command_parsed);
}

/* The brake is the leader's own, so its release is no command. */
void serve_release_brake(struct call *call) {
    Conclave__Admin__BrakeReleased answer = CONCLAVE__ADMIN__BRAKE_RELEASED__INIT;
    if (!call->lead->current) {
        call_reply_not_proposed(call, ERR_NOT_LEADER);
        return;
    }
    answer.agents = agents_brake_release(call->parts->agents);
    if (answer.agents)
        log_event(LOG_WARN, "brake_released", "agents=%" PRIu32 " by=%s", answer.agents, call->principal);
    reply_message(call->x, &answer.base);
}

/* SPDX-License-Identifier: Apache-2.0
 * Operations whose request is a command of the log, such as POST /conclave/v1/commands/task_kill.
 *
 * The body is the command's message in JSON, and a field that it does not have is refused. The answer comes once the
 * command is applied here: 200 with its position, 404 when it names something that is not there, 409 when it is
 * refused. */
#include "scheduler/api/handlers.h"

#include <inttypes.h>
#include <string.h>

#include "base/log.h"
#include "conclave/admin.pb-c.h"
#include "scheduler/agents/agents.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/maintenance.h"
#include "scheduler/api/call_parse.h"

static const ProtobufCFieldDescriptor *field_of(enum command_type type) {
    return protobuf_c_message_descriptor_get_field_by_name(&conclave__log__command__descriptor, command_name(type));
}

static void command_parsed(struct call *call, ProtobufCMessage *body) {
    Conclave__Log__Command message = CONCLAVE__LOG__COMMAND__INIT;
    enum command_type kind = COMMAND_NONE + 1;
    while (field_of(kind)->descriptor != body->descriptor)
        kind++;
    memcpy((uint8_t *)&message + field_of(kind)->offset, &body, sizeof body);
    if (message.agent_forget) agents_mark_if_overdue(call->parts->agents, message.agent_forget->agent_id);
    call_propose_with(call, &(struct command){.type = kind, .message = &message},
                      (struct proposal_options){.submit = message.maintenance_down ? machines_down_propose : NULL});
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
    call_succeed(call, &answer.base);
}

/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/join-tokens: GET lists the tokens, POST makes one, and DELETE revokes one (join.proto). */
#include <string.h>

#include "base/clock.h"
#include "conclave/join.pb-c.h"
#include "net/join_token.h"
#include "scheduler/api/call_parse.h"
#include "scheduler/api/changes/proposal.h"
#include "scheduler/api/changes/response_formats.h"
#include "scheduler/api/handlers.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/state/join_tokens.h"

#define DAY_MS       UINT64_C(86400000)
#define VALID_MAX_MS (366 * DAY_MS)
#define USER_DATA_MS (30 * DAY_MS)
#define WARN_MAX_MS  (7 * DAY_MS) /* the alarm takes a token's last quarter, but no more than this */

static void token_create(struct call *call, ProtobufCMessage *message) {
    const struct tls_authority *ca = call->parts->issuer.ca;
    const Conclave__Join__TokenRequest *asked = (const Conclave__Join__TokenRequest *)message;
    uint64_t valid_ms = asked->has_valid_ms ? asked->valid_ms : asked->user_data ? USER_DATA_MS : DAY_MS;
    uint64_t expires_ms = clock_wall_ms() + valid_ms,
             warning_ms = valid_ms / 4 < WARN_MAX_MS ? valid_ms / 4 : WARN_MAX_MS;
    if (valid_ms < 1000 || valid_ms > VALID_MAX_MS) {
        call_reply_text(call, 400, "The token lifetime must be between one second and one year");
    } else if (asked->user_data && !asked->agent) {
        call_reply_text(call, 400, "Only agent join tokens can be used in cloud-init user data: set 'agent' to true");
    } else if (call->parts->tls && !ca) {
        call_reply_text(call, 409, ISSUER_NO_KEY);
    } else {
        char text[JOIN_TOKEN_BYTES];
        uint8_t hash[16];
        join_token_make(asked->agent, ca ? ca->bundle : NULL, text);
        join_hash(text, hash);
        call_propose_with(call,
                          COMMAND(join_token_add, .hash = {sizeof hash, hash}, .agent = asked->agent,
                                  .expires_wall_ms = expires_ms, .has_warn_wall_ms = asked->user_data,
                                  .warn_wall_ms = expires_ms - warning_ms),
                          (struct proposal_options){.token = text});
        explicit_bzero(text, sizeof text);
    }
}

void serve_list_join_tokens(struct call *call) {
    join_tokens_reply(call->x, call->lead->state);
}

void serve_create_join_token(struct call *call) {
    call_parse_json(call, true, token_create);
}

void serve_revoke_join_token(struct call *call) {
    call_propose(call, COMMAND(join_token_revoke, .id = call->args->id), NULL);
}

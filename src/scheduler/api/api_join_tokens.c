/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/join-tokens: GET lists the tokens, POST makes one, and DELETE revokes one (join.proto). */
#include <inttypes.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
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

static void tokens_reply(struct http_exchange *x, const struct state *state) {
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
    tokens_reply(call->x, call->lead->state);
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
    tokens_reply(call->x, call->lead->state);
}

void serve_create_join_token(struct call *call) {
    call_parse_json(call, true, token_create);
}

void serve_revoke_join_token(struct call *call) {
    call_propose(call, COMMAND(join_token_revoke, .id = call->args->id), NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/join-tokens: GET lists the tokens, POST makes one, and DELETE revokes one (join.proto). */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "conclave/join.pb-c.h"
#include "net/join_token.h"
#include "scheduler/api/call_parse.h"
#include "scheduler/api/handlers.h"
#include "scheduler/frameworks/events.h"
#include "scheduler/state/join_tokens.h"

#define DAY_MS       UINT64_C(86400000)
#define VALID_MAX_MS (366 * DAY_MS)
#define USER_DATA_MS (30 * DAY_MS)
#define WARN_MAX_MS  (7 * DAY_MS) /* the alarm takes a token's last quarter, but no more than this */

struct token_call {
    struct leader *lead;
    struct http_exchange *x;
    char text[JOIN_TOKEN_BYTES]; /* of a new token; "" for a revocation */
    uint8_t hash[16];
};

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

static void made_reply(struct token_call *c) {
    const struct join_token *token = state_join_token(c->lead->state, c->hash);
    CHECK(token);
    struct member_view views[REPLICA_MEMBERS_MAX];
    char *hosts[REPLICA_MEMBERS_MAX];
    Conclave__Join__Token row = row_of(token);
    row.token = c->text;
    row.host = (char *)c->lead->config->http_advertise;
    row.hosts = hosts;
    row.n_hosts = token->warn_wall_ms ? members_https(c->lead, views, hosts) : 0;
    reply_message(c->x, &row.base);
}

static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct token_call *c = ctx;
    if (status)
        reply_outcome_unknown(c->x);
    else if (outcome->code != OUTCOME_OK)
        http_reply_text(c->x, outcome->code == OUTCOME_NOT_FOUND ? 404 : 409, outcome->reason);
    else if (*c->text)
        made_reply(c);
    else
        tokens_reply(c->x, c->lead->state);
    explicit_bzero(c, sizeof *c);
    free(c);
}

static void propose(struct call *call, const struct command *command, const struct token_call *given) {
    struct token_call *c = malloc(sizeof *c);
    if (c) *c = *given;
    int rc = c ? leader_propose(call->lead, call->principal, command, on_applied, c) : ERR_NOMEM;
    if (rc == 0) return;
    free(c);
    call_reply_not_proposed(call, rc);
}

static void token_create(struct call *call, ProtobufCMessage *message) {
    const struct tls_authority *ca = call->parts->issuer.ca;
    struct token_call c = {.lead = call->lead, .x = call->x};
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
        join_token_make(asked->agent, ca ? ca->bundle : NULL, c.text);
        join_hash(c.text, c.hash);
        propose(call,
                COMMAND(join_token_add, .hash = {sizeof c.hash, c.hash}, .agent = asked->agent,
                        .expires_wall_ms = expires_ms, .has_warn_wall_ms = asked->user_data,
                        .warn_wall_ms = expires_ms - warning_ms),
                &c);
    }
}

void serve_list_join_tokens(struct call *call) {
    tokens_reply(call->x, call->lead->state);
}

void serve_create_join_token(struct call *call) {
    call_parse_json(call, true, token_create);
}

void serve_revoke_join_token(struct call *call) {
    propose(call, COMMAND(join_token_revoke, .id = call->args->id),
            &(struct token_call){.lead = call->lead, .x = call->x});
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/access/join_tokens.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/err_cause.h"
#include "base/number.h"
#include "cli/client/api.h"
#include "cli/term/list.h"
#include "cli/term/print.h"

#define TIMEOUT_MS 10000

int join_token_create(const struct options *o, enum join_token_use use, uint64_t valid_ms, struct arena *arena,
                      Conclave__Join__Token **ret, struct err *err) {
    Conclave__Join__TokenRequest body = CONCLAVE__JOIN__TOKEN_REQUEST__INIT;
    body.has_agent = true;
    body.agent = use != TOKEN_FOR_MASTER;
    body.has_user_data = body.user_data = use == TOKEN_FOR_USER_DATA;
    body.has_valid_ms = valid_ms != 0;
    body.valid_ms = valid_ms;
    int rc = api_change(o, API_BODY(create_join_token, &body, ret), arena, err);
    if (rc && use == TOKEN_FOR_USER_DATA && err->cause == ERR_CAUSE_LEVEL_TOO_LOW)
        return err_set(err, ERR_FORBIDDEN,
                       "the masters are too old to generate user data, which requires feature level 2: see conclave "
                       "upgrade check");
    if (rc) return rc;
    if (!(*ret)->token || !(*ret)->host) return err_set(err, ERR_PARSE, "the master's response contains no token");
    char *port = strrchr((*ret)->host, ':');
    if (port && strtol(port + 1, NULL, 10) == MASTER_HTTP_PORT) *port = '\0';
    return 0;
}

static const struct column columns[] = {
    {"ID", .field = "id"},
    {"FOR", .field = "kind"},
    {"STATE", .field = "state"},
    {"EXPIRES", .field = "expires_wall_ms", .format = wall_text},
    {"ALARM", .field = "warn_wall_ms", .format = wall_text}, /* only a token in user data has one */
    {0},
};

/* Lists the tokens, after revoking one unless `revoked` is NULL. */
static int tokens_ask(const struct options *o, const uint64_t *revoked, bool print) {
    const struct request how = {.headers = {READ_LINEARIZABLE}, .timeout_ms = TIMEOUT_MS};
    const Conclave__Join__Tokens *all = NULL;
    const struct api_call *call =
        revoked ? API(revoke_join_token, &all, .id = *revoked, .has_id = true) : API(list_join_tokens, &all);
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = api_ask(o, call, &how, &arena, &err);
    if (rc == 0 && print) list_print(o->output, columns, all->tokens, all->n_tokens, NULL);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

CLI_COMMAND("join-token", "ls", join_token_ls_main, .help = "list join tokens", .like = "tokens");
int join_token_ls_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    int rest, code;
    return options_parse(table, &o, argc, argv, &rest, &code) ? code : tokens_ask(&o, NULL, true);
}

CLI_COMMAND("join-token", "revoke", join_token_revoke_main, "NUMBER", .help = "revoke a join token");
int join_token_revoke_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err;
    uint64_t id;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (!number_parse(argv[rest], strlen(argv[rest]), UINT64_MAX, &id)) {
        (void)err_set(&err, ERR_INVALID, "specify the token number shown by conclave join-token ls");
        return usage_error(&err);
    }
    code = tokens_ask(&o, &id, o.output != OUTPUT_TABLE);
    if (code == 0 && o.output == OUTPUT_TABLE)
        printf("Token %" PRIu64 " is revoked. Hosts that have joined with it stay.\n", id);
    return code;
}

/* SPDX-License-Identifier: Apache-2.0
 * conclave join-token create prints how another host joins: a command, or user data for cloud-init. */
#include <inttypes.h>
#include <stdio.h>

#include "cli/access/join_tokens.h"
#include "cli/setup/user_data.h"
#include "cli/term/print.h"

#define TEXT_BYTES (256u << 10)

struct order {
    bool agent, cloud_init;
    struct package_source package;
    struct agent_overrides overrides;
};

/* All is checked before a token is made. */
static int order_check(const struct order *order, struct err *err) {
    if (!order->cloud_init && (order->package.url || order->package.sha256))
        return err_set(err, ERR_INVALID, "--package-url and --package-sha256 require --cloud-init");
    if (order->overrides.ephemeral && !order->agent && !order->cloud_init)
        return err_set(err, ERR_INVALID, "a master cannot be ephemeral: add --agent or --cloud-init");
    int rc = order->cloud_init ? package_source_check(&order->package, err) : 0;
    if (rc == 0) rc = agent_overrides_typo_check(&order->overrides, err);
    return rc ? rc : agent_overrides_check(&order->overrides, err);
}

static void end_tell(const struct order *order, const Conclave__Join__Token *token) {
    char time[32];
    fprintf(stderr, "Token %" PRIu64 " is valid for %s until %.16sZ.", token->id,
            order->agent || order->cloud_init ? "any number of agents" : "one master",
            wall_text(token->expires_wall_ms, time));
    if (order->cloud_init)
        fprintf(stderr, " The JOIN_TOKEN_ENDS alarm will fire at %.16sZ.\n", wall_text(token->warn_wall_ms, time));
    else
        fprintf(stderr, " Run this command as root on the new host:\n");
}

static int token_print(const struct order *order, enum output output, Conclave__Join__Token *token, struct err *err) {
    struct buf text;
    buf_init(&text, TEXT_BYTES);
    if (order->cloud_init) {
        user_data_print(token, &order->package, &order->overrides, &text);
    } else {
        (void)buf_printf(&text, "conclave join %s %s%s", token->host, token->token, order->agent ? " --agent" : "");
        agent_overrides_print(&order->overrides, &text);
        (void)buf_append_byte(&text, '\n');
    }
    int rc = buf_append_byte(&text, '\0') ? err_set(err, ERR_NOMEM, "out of memory") : 0;
    if (rc == 0 && output == OUTPUT_TABLE) {
        end_tell(order, token);
        (void)fputs((const char *)text.data, stdout);
    } else if (rc == 0) {
        token->user_data = order->cloud_init ? (char *)text.data : NULL;
        print_row(&token->base);
        token->user_data = NULL;
    }
    buf_done(&text);
    return rc;
}

CLI_COMMAND(
    "join-token", "create", join_token_create_main, .help = "create a token for joining hosts to the cluster",
    .about =
        "With --cloud-init, the command prints user data that installs Conclave on new VMs and joins them as "
        "agents.\nAny number of VMs can use it. The JOIN_TOKEN_ENDS alarm fires before the embedded token expires.",
    .like = "token cloud-init user-data");
int join_token_create_main(int argc, char **argv) {
    struct options o = {0};
    struct order order = {0};
    uint64_t valid_ms = 0;
    const struct flag table[] = {OPTION_FLAGS(o),
                                 {"agent", FLAG_BOOL, &order.agent, 0, 0, false, "",
                                  "create a reusable agent token instead of a token for a single master"},
                                 {"expires", FLAG_TIME, &valid_ms, 1000, 0, false, "DURATION",
                                  "how long the token is valid (default: 24h, or 30 days with --cloud-init)"},
                                 {"cloud-init", FLAG_BOOL, &order.cloud_init, 0, 0, false, "",
                                  "print cloud-init user data that joins new VMs as agents"},
                                 {"package-url", FLAG_STRING, &order.package.url, 1, 0, false, "URL",
                                  "URL from which new VMs download the .deb or .rpm"},
                                 {"package-sha256", FLAG_STRING, &order.package.sha256, 0, 0, false, "HEX",
                                  "expected SHA-256 checksum of the package"},
                                 AGENT_OVERRIDES_FLAGS(order.overrides),
                                 {0}};
    Conclave__Join__Token *token = NULL;
    struct arena arena;
    struct err err;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (order_check(&order, &err)) return usage_error(&err);
    enum join_token_use use = order.cloud_init ? TOKEN_FOR_USER_DATA
                              : order.agent    ? TOKEN_FOR_AGENTS
                                               : TOKEN_FOR_MASTER;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = join_token_create(&o, use, valid_ms, &arena, &token, &err);
    if (rc == 0) rc = token_print(&order, o.output, token, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

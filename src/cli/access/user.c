/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/access/user.h"

#include <stdio.h>

#include "base/hex.h"
#include "cli/client/api.h"
#include "cli/access/commands.h"
#include "net/join_token.h"
#include "scheduler/state/command.h"
#include "scheduler/state/principals.h"

#define EXPIRES_FLAG(target)                                                                                           \
    {                                                                                                                  \
        "expires", FLAG_TIME, &(target), 1, SECRET_LIFETIME_MS_MAX, false, "TIME",                                     \
            "lifetime of the API token, such as 90d (default: no expiration)"                                          \
    }
#define SEND(o, err, id, field, ...)                                                                                   \
    command_send((o), API_BODY(id, COMMAND(field, __VA_ARGS__)->message->field, NULL), (err))

/* Waits a moment for all masters to apply the change, so that the next command finds it wherever it asks. */
static void masters_await(const struct options *o) {
    const struct request how = {.headers = {READ_LINEARIZABLE}, .timeout_ms = 1000};
    struct answer answers[MASTERS_MAX];
    api_send_all(o, API(list_users, NULL), &how, answers);
    for (size_t i = 0; i < o->master_count; i++)
        answer_done(&answers[i]);
}

static int command_send(const struct options *o, const struct api_call *call, struct err *err) {
    int rc = api_ask(o, call, &(struct request){.timeout_ms = 15000}, NULL, err);
    if (rc == 0) masters_await(o);
    return rc;
}

int user_add(const struct options *o, const char *name, const char *kind, const char *rights, const char *secret,
             uint64_t lifetime_ms, struct err *err) {
    uint8_t hash[16];
    credential_hash(name, secret, hash);
    return SEND(o, err, add_user, principal_add, .name = (char *)name, .kind = (char *)kind, .rights = (char *)rights,
                .secret_hash = {sizeof hash, hash}, .has_lifetime_ms = lifetime_ms > 0, .lifetime_ms = lifetime_ms);
}

int user_create(const struct options *o, const char *name, const char *kind, const char *rights,
                char ret_secret[CREDENTIAL_SECRET_BYTES], struct err *err) {
    credential_generate(name, ret_secret);
    return user_add(o, name, kind, rights, ret_secret, 0, err);
}

int users_confirm(const struct options *o, uint32_t incarnation, struct err *err) {
    return SEND(o, err, confirm_users, principals_confirm, .incarnation = incarnation);
}

int user_rights_join(int argc, char **argv, char ret[RIGHTS_BYTES], struct err *err) {
    size_t len = 0;
    *ret = '\0';
    for (int i = 0; i < argc && len < RIGHTS_BYTES; i++)
        len += (size_t)snprintf(ret + len, RIGHTS_BYTES - len, "%s%s", i ? "; " : "", argv[i]);
    return len < RIGHTS_BYTES ? 0 : err_set(err, ERR_INVALID, "the permission list exceeds %d bytes", RIGHTS_BYTES - 1);
}

void user_secret_print(const struct options *o, const char *name, const char *secret) {
    if (o->output != OUTPUT_TABLE) {
        printf("{\"name\":\"%s\",\"secret\":\"%s\"}\n", name, secret);
        return;
    }
    fprintf(stderr,
            "This is the API token for %s. It will not be shown again. Use it to log in with conclave login or in the "
            "web UI.\n",
            name);
    printf("%s\n", secret);
    (void)fflush(stdout);
}

/* Such a task can open the admin socket, if its agent shares the host with a master. */
static void power_warn(const char *list) {
    char rights[RIGHTS_BYTES + 1] = "";
    if (rights_grant(rights, list, NULL)) return;
    rights[strlen(rights)] = ';';
    if (strstr(rights, " as root;") || strstr(rights, " as conclave;"))
        fprintf(
            stderr,
            "conclave: note: a task that runs as root or conclave on a master's host can act as an administrator\n");
}

/* Prints the command with which the holder of a secret logs in from any host, if the masters give out their CA. */
static void login_tell(const struct options *o) {
    struct answer answer;
    struct err err;
    uint8_t hash[16];
    char digits[33];
    if (o->output != OUTPUT_TABLE || api_read(o, API(get_ca_bundle, &answer), 3000, NULL, &err)) return;
    if (buf_append_byte(&answer.body, '\0') == 0) {
        join_hash((const char *)answer.body.data, hash);
        hex16_text(hash, digits);
        fprintf(stderr, "To log in: conclave login %s --ca-hash %s\n", o->masters[0], digits);
    }
    answer_done(&answer);
}

CLI_COMMAND("user", "add", user_add_main, "NAME [RIGHT...]",
            .help = "create a user for a person or framework, and print its API token",
            .about = RIGHTS "\nOnce the first user is created, all requests require authentication.",
            .examples = "conclave user add alice view 'run web in images'\n");
int user_add_main(int argc, char **argv) {
    struct options o = {0};
    const char *kind = "person";
    uint64_t lifetime_ms = 0;
    const struct flag table[] = {
        OPTION_FLAGS(o),
        {"kind", FLAG_STRING, &kind, 0, 16, false, "KIND",
         "user type: person, framework or agent; does not affect permissions (default: person)"},
        EXPIRES_FLAG(lifetime_ms),
        {0}};
    char rights[RIGHTS_BYTES], secret[CREDENTIAL_SECRET_BYTES];
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    const char *name = argv[rest++];
    credential_generate(name, secret);
    if (user_rights_join(argc - rest, argv + rest, rights, &err) ||
        user_add(&o, name, kind, rights, secret, lifetime_ms, &err))
        return fail(&err);
    if (!*rights)
        fprintf(stderr, "conclave: note: %s has no permissions yet; add them with conclave user grant\n", name);
    power_warn(rights);
    user_secret_print(&o, name, secret);
    login_tell(&o);
    return 0;
}

CLI_COMMAND(
    "user", "token", user_token_main, "NAME", .help = "rotate a user's API token and print the new token",
    .about = "Without --keep-old, this also revokes the credentials of the batches that the user has submitted.");
int user_token_main(int argc, char **argv) {
    struct options o = {0};
    uint64_t lifetime_ms = 0, keep_ms = 0;
    const struct flag table[] = {OPTION_FLAGS(o),
                                 EXPIRES_FLAG(lifetime_ms),
                                 {"keep-old", FLAG_TIME, &keep_ms, 0, SECRET_LIFETIME_MS_MAX, false, "TIME",
                                  "how long the old API token remains valid (default: revoked immediately)"},
                                 {0}};
    char secret[CREDENTIAL_SECRET_BYTES];
    uint8_t hash[16];
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    credential_generate(argv[rest], secret);
    credential_hash(argv[rest], secret, hash);
    if (SEND(&o, &err, rotate_token, principal_secret, .name = argv[rest], .secret_hash = {sizeof hash, hash},
             .has_lifetime_ms = lifetime_ms > 0, .lifetime_ms = lifetime_ms, .has_keep_old_ms = keep_ms > 0,
             .keep_old_ms = keep_ms))
        return fail(&err);
    user_secret_print(&o, argv[rest], secret);
    login_tell(&o);
    return 0;
}

static int done_tell(const struct options *o, const char *name, const char *what, const char *rights) {
    if (o->output == OUTPUT_TABLE)
        printf("%s %s%s\n", name, what, rights);
    else
        printf("{\"name\":\"%s\"}\n", name);
    return 0;
}

static int rights_main(bool grant, int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    char rights[RIGHTS_BYTES];
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    char *name = argv[rest++];
    if (user_rights_join(argc - rest, argv + rest, rights, &err) ||
        SEND(&o, &err, change_permissions, principal_rights, .name = name, .grant = grant ? rights : NULL,
             .revoke = grant ? NULL : rights))
        return fail(&err);
    if (grant) power_warn(rights);
    return done_tell(&o, name, grant ? "now has: " : "no longer has: ", rights);
}

CLI_COMMAND("user", "grant", user_grant_main, "NAME RIGHT [RIGHT...]", .help = "grant permissions to a user",
            .about = RIGHTS);
int user_grant_main(int argc, char **argv) {
    return rights_main(true, argc, argv);
}

CLI_COMMAND("user", "revoke", user_revoke_main, "NAME RIGHT [RIGHT...]", .help = "revoke permissions from a user",
            .about = "'run ROLE' revokes the permission to run as any Unix user in that role. The user's open streams "
                     "are closed,\nincluding framework subscriptions.");
int user_revoke_main(int argc, char **argv) {
    return rights_main(false, argc, argv);
}

CLI_COMMAND("user", "rm", user_rm_main, "NAME", .help = "remove a user");
int user_rm_main(int argc, char **argv) {
    struct options o = {0};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (SEND(&o, &err, remove_user, principal_remove, .name = argv[rest])) return fail(&err);
    return done_tell(&o, argv[rest], "is removed; its services run on, and its frameworks are disconnected", "");
}

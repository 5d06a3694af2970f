/* SPDX-License-Identifier: Apache-2.0
 * conclave login checks a secret and keeps it for later commands. conclave logout forgets it. */
#include <stdio.h>
#include <unistd.h>

#include "base/hex.h"
#include "cli/client/ca_fetch.h"
#include "cli/client/api.h"
#include "cli/access/commands.h"
#include "cli/client/connection.h"
#include "cli/client/contexts.h"
#include "cli/term/print.h"

/* A secret is never an argument, because every user of the host can read those. */
static int secret_read(struct login *login, struct err *err) {
    char line[sizeof login->token];
    const char *text = isatty(STDIN_FILENO) ? getpass("Secret: ") : fgets(line, sizeof line, stdin);
    if (text && sscanf(text, "%383s", login->token) == 1) return 0;
    return err_set(
        err, ERR_INVALID,
        "no API token provided: enter it at the prompt or pipe it to stdin; to get a token, run conclave user add");
}

static void master_add(struct options *o, const char *address) {
    for (size_t i = 0; i < o->master_count; i++)
        if (!strcmp(o->masters[i], address)) return;
    if (o->master_count < MASTERS_MAX) (void)snprintf(o->masters[o->master_count++], HOST_PORT_MAX, "%s", address);
}

/* Lists all masters, so that commands go on when the one that was named is down. Behind a proxy it stays at that. */
static void masters_list(struct options *o, struct arena *arena, char *ret, size_t size) {
    const Conclave__Admin__Status *status = NULL;
    struct err err;
    if (*connection_get()->ca && api_read(o, API(get_status, &status), 5000, arena, &err) == 0) {
        for (size_t i = 0; i < status->n_members; i++)
            if (status->members[i]->http) master_add(o, status->members[i]->http);
    }
    for (size_t i = 0, len = 0; i < o->master_count && len < size; i++)
        len += (size_t)snprintf(ret + len, size - len, "%s%s", i ? "," : "", o->masters[i]);
}

static int ca_by_hash(const struct options *o, const char *digits, struct err *err) {
    char bundle[TLS_PEM_MAX];
    uint8_t hash[16];
    if (!hex16_parse(digits, hash))
        return err_set(err, ERR_INVALID, "--ca-hash must be the 32-digit hash printed by conclave user add");
    return ca_fetch(ca_source_choose(o), hash, bundle, err);
}

static int login_store(const struct options *o, struct login *login, struct err *err) {
    char name[CONTEXT_NAME_BYTES];
    struct context_list contexts;
    (void)snprintf(name, sizeof name, "%s", o->context ? o->context : "");
    (void)snprintf(login->path, sizeof login->path, "%s", connection_get()->ca);
    login->has_ca = *login->path != '\0';
    (void)snprintf(login->cluster, sizeof login->cluster, "%s", connection_get()->cluster);
    login_host_record(login);
    int rc = context_save(name, login, err);
    contexts_list(&contexts);
    if (rc == 0 && contexts.count > 1) fprintf(stderr, "conclave: the current context is now %s\n", name);
    if (rc == 0) context_overrides_warn(name);
    return rc;
}

/* A new token for an existing context is sent only to that context's cluster. */
static void connection_prepare(const struct options *o, const char *token) {
    struct connection c = {.ca = connection_get()->ca, .token = token, .learns_cluster = true};
    struct login saved;
    if (o->context && context_load(o->context, &saved, NULL) == 0)
        c.cluster = saved.cluster;
    else if (o->masters_by == MASTERS_BY_LOGIN && !o->ca)
        c.cluster = connection_get()->cluster;
    connection_set(&c);
}

static int log_in(struct options *o, struct arena *arena, struct err *err) {
    const Conclave__Admin__Principal *self = NULL;
    struct login login;
    int rc = o->context ? context_name_check(o->context, err) : 0;
    if (rc == 0) rc = secret_read(&login, err);
    if (rc) return rc;
    connection_prepare(o, login.token);
    rc = api_read(o, API(get_current_user, &self), 5000, arena, err);
    if (rc) return rc;
    if (!*self->name) return err_set(err, ERR_EXISTS, "no login is required because this cluster has no users");
    masters_list(o, arena, login.masters, sizeof login.masters);
    rc = login_store(o, &login, err);
    if (rc == 0 && o->output == OUTPUT_TABLE)
        printf("You are logged in at %s as %s, with the rights: %s\n", o->masters[0], self->name, self->rights);
    if (rc == 0 && o->output != OUTPUT_TABLE) print_row(&self->base);
    return rc;
}

CLI_COMMAND("login", NULL, login_main, "[HOST]", .help = "log in to a cluster",
            .about = "Prompts for an API token, or reads it from standard input, and saves it for later "
                     "commands.\nScripts can set CONCLAVE_TOKEN instead.\nThe login becomes the current context. It is "
                     "named after HOST unless you pass --context.",
            .like = "auth signin context-create");
int login_main(int argc, char **argv) {
    struct options o = {.manages_contexts = true};
    const char *ca_hash = NULL;
    const struct flag table[] = {OPTION_FLAGS(o),
                                 {"ca-hash", FLAG_STRING, &ca_hash, 0, 64, false, "HEX",
                                  "download the CA certificate and verify it against this hash, instead of using --ca"},
                                 {"token", FLAG_ABSENT,
                                  .help = "command-line arguments are visible to other users: enter the API token at "
                                          "the prompt or pipe it to stdin"},
                                 {0}};
    struct err err = {0};
    struct arena arena;
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    if (rest < argc) o.masters_text = argv[rest];
    arena_init(&arena, CLIENT_ANSWER_MAX);
    int rc = options_masters_read(&o, &err);
    if (rc == 0 && ca_hash) rc = ca_by_hash(&o, ca_hash, &err);
    if (rc == 0) rc = log_in(&o, &arena, &err);
    arena_done(&arena);
    return rc ? fail(&err) : 0;
}

CLI_COMMAND("logout", NULL, logout_main, .help = "log out and remove the saved API token",
            .about = "Removes the context in use. No other context becomes current.");
int logout_main(int argc, char **argv) {
    struct options o = {.manages_contexts = true};
    const struct flag table[] = {OPTION_FLAGS(o), {0}};
    struct err err = {0};
    int rest, code;
    if (options_parse(table, &o, argc, argv, &rest, &code)) return code;
    struct context_list contexts;
    contexts_list(&contexts);
    const char *name = *options_context() ? options_context() : o.context ? o.context : contexts.current;
    if (!*name) return 0;
    bool names_masters = o.masters_by == MASTERS_BY_FLAG || o.masters_by == MASTERS_BY_ENVIRONMENT;
    if (names_masters && !*options_context() && !o.context && contexts.count > 1) {
        (void)err_set(&err, ERR_NOT_FOUND,
                      "cannot tell which context belongs to %.100s: pass --context NAME (see conclave context ls)",
                      o.masters[0]);
        return fail(&err);
    }
    if (context_remove(name, &err)) return fail(&err);
    if (contexts.count > 1) fprintf(stderr, "conclave: logged out of context %s\n", name);
    return 0;
}

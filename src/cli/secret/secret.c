/* SPDX-License-Identifier: Apache-2.0
 * conclave secret ls|set|show|rm. No flag takes a value, because every account of a host can read command lines. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/check.h"
#include "cli/service/project.h"
#include "cli/service/secret_client.h"
#include "cli/service/wait.h"
#include "cli/term/list.h"
#include "cli/term/plain.h"
#include "cli/term/print.h"
#include "wire/secrets/tree.h"
#include "services/spec/spec_secrets.h"

#define ROLE_FLAG(role, help)                                                                                          \
    { "role", FLAG_STRING, &(role), 0, 255, false, "ROLE", help }

static int name_check(struct service_client *c, const char *name) {
    return secret_name_valid(name) ? 0 : err_set(&c->err, ERR_INVALID, "a secret name " SECRET_NAME_RULE);
}

/* ---- ls ---- */

static bool is_outdated(const SecretRow *secret, const char *service) {
    for (size_t i = 0; i < secret->n_outdated; i++)
        if (!strcmp(secret->outdated[i]->service, service)) return true;
    return false;
}

/* Users of older versions come first, because a long cell is truncated. */
static const char *users_cell(const void *row, char ret[CELL_BYTES]) {
    const SecretRow *secret = row;
    size_t len = 0;
    for (size_t i = 0; i < secret->n_outdated && len < CELL_BYTES; i++)
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s (version %" PRIu64 ")", len ? "," : "",
                                secret->outdated[i]->service, secret->outdated[i]->version);
    for (size_t i = 0; i < secret->n_services && len < CELL_BYTES; i++)
        if (!is_outdated(secret, secret->services[i]))
            len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%s%s", len ? "," : "", secret->services[i]);
    for (size_t i = 0; i < secret->n_batches && len < CELL_BYTES; i++)
        len += (size_t)snprintf(ret + len, CELL_BYTES - len, "%sbatch %" PRIu64, len ? "," : "", secret->batches[i]);
    return len ? ret : NULL;
}

static int row_compare(const void *a, const void *b) {
    const SecretRow *x = *(SecretRow *const *)a, *y = *(SecretRow *const *)b;
    return strcmp(x->name, y->name) ? strcmp(x->name, y->name) : strcmp(x->role, y->role);
}

CLI_COMMAND("secret", "ls", secret_ls_main, .help = "list secrets and configs, and where they are used",
            .like = "secrets configs");
int secret_ls_main(int argc, char **argv) {
    static const struct column columns[] = {{"NAME", .field = "name"},
                                            {"ROLE", .field = "role"},
                                            {"KIND", .field = "kind"},
                                            {"VERSION", .field = "version"},
                                            {"STATE", .field = "state"},
                                            {"BYTES", .field = "bytes"},
                                            {"SET", .field = "created_wall_ms", .format = wall_text},
                                            {"USED BY", .cell = users_cell},
                                            {0}};
    static struct service_client c;
    const char *role = NULL;
    const struct flag table[] = {OPTION_FLAGS(c.o), ROLE_FLAG(role, "filter by role"), {0}};
    Conclave__Secrets__Secrets *all = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    int rc = secrets_get(&c, role, NULL, &all);
    if (rc == 0 && all->n_secrets) qsort(all->secrets, all->n_secrets, sizeof *all->secrets, row_compare);
    if (rc == 0) list_print(c.o.output, columns, all->secrets, all->n_secrets, NULL);
    return service_client_end(&c, rc);
}

/* ---- set ---- */

struct setting {
    struct service_client client;
    struct waiting waiting;
    const char *role;
    bool config, no_update;
};

/* What is typed ends with its line. All else is taken byte for byte. */
static int value_read(struct service_client *c, const char *name, const char *path, struct buf *ret) {
    if (strcmp(path, "-") != 0 || !isatty(STDIN_FILENO)) return project_bytes_append(path, ret, &c->err);
    char prompt[160];
    (void)snprintf(prompt, sizeof prompt, "Enter value for %.128s: ", name);
    char *typed = getpass(prompt);
    if (!typed || !*typed) return err_set(&c->err, ERR_INVALID, "no value was entered");
    (void)buf_append_str(ret, typed);
    explicit_bzero(typed, strlen(typed));
    return 0;
}

static int updates_wait(struct setting *s, const Conclave__Secrets__Changed *changed) {
    struct awaited *awaited = arena_alloc(&s->client.arena, (changed->n_services + 1) * sizeof *awaited);
    size_t count = 0;
    CHECK(awaited);
    for (size_t i = 0; i < changed->n_services; i++)
        if (changed->services[i]->version)
            awaited[count++] =
                (struct awaited){.name = changed->services[i]->name, .version = changed->services[i]->version};
    return count ? service_wait(&s->client, &s->waiting, awaited, count) : 0;
}

/* A stack's secrets begin with its name, so the name that its file has makes another secret. */
static void namesake_note(struct setting *s, const char *name) {
    Conclave__Secrets__Secrets *all = NULL;
    size_t len = strlen(name);
    if (secrets_get(&s->client, s->role ? s->role : "*", NULL, &all)) return;
    for (size_t i = 0; i < all->n_secrets; i++) {
        const char *other = all->secrets[i]->name;
        size_t at = strlen(other);
        if (at <= len + 1 || other[at - len - 1] != '_' || strcmp(other + at - len, name) != 0) continue;
        fprintf(stderr, "conclave: note: %s is new and not used by any service; did you mean %s?\n", name, other);
        return;
    }
}

static int set(struct setting *s, const char *name, const char *path) {
    struct service_client *c = &s->client;
    Conclave__Secrets__Put put = CONCLAVE__SECRETS__PUT__INIT;
    Conclave__Secrets__Changed *changed = NULL;
    struct buf value;
    buf_init(&value, SECRET_BYTES_MAX);
    int rc = value_read(c, name, path, &value);
    if (rc == 0 && value.len == 0 && !strcmp(path, "-")) /* the command before the pipe has failed, most likely */
        rc = err_set(
            &c->err, ERR_PARSE,
            "standard input is empty, so nothing was set; to set an empty value, specify /dev/null as the file");
    put.has_value = put.has_update = true;
    put.value = (ProtobufCBinaryData){value.len, value.data};
    put.update = !s->no_update;
    put.kind = s->config ? (char *)SECRET_KIND_CONFIG : NULL;
    if (rc == 0) rc = secret_send(c, s->role, name, &put, false, &changed);
    if (value.len) explicit_bzero(value.data, value.len);
    buf_done(&value);
    if (rc) return rc;
    bool under_way = !changed->changed && changed->n_services;
    service_say(c, "%s: %s version %" PRIu64 "%s", name, changed->changed ? "set to" : "unchanged at", changed->version,
                under_way ? ", which not all services have yet" : "");
    if (c->o.output != OUTPUT_TABLE) print_row(&changed->base);
    if (changed->changed && changed->version == 1 && changed->n_services == 0) namesake_note(s, name);
    return updates_wait(s, changed);
}

CLI_COMMAND(
    "secret", "set", secret_set_main, "NAME [FILE]", .help = "store a secret, and update the services that mount it",
    .about = "The value is read verbatim from FILE or standard input. On a terminal, you are prompted for the value.",
    .like = "secret-create", .examples = "conclave secret set db_password password.txt\n");
int secret_set_main(int argc, char **argv) {
    static struct setting s;
    const struct flag table[] = {
        OPTION_FLAGS(s.client.o),
        WAITING_FLAGS(s.waiting),
        ROLE_FLAG(s.role, "role whose services and tasks can use the secret (default: *)"),
        {"config", FLAG_BOOL, &s.config, 0, 0, false, "",
         "create a config instead of a secret; configs are readable with conclave secret show"},
        {"no-update", FLAG_BOOL, &s.no_update, 0, 0, false, "", "do not update services that mount the secret"},
        {"value", FLAG_ABSENT,
         .help = "command-line arguments are visible to other users: pass the value in a file or on standard input"},
        {0}};
    int rest, code;
    if (service_client_begin(&s.client, table, argc, argv, &rest, &code)) return code;
    if (name_check(&s.client, argv[rest])) return usage_error(&s.client.err);
    return service_client_end(&s.client, set(&s, argv[rest], rest + 1 < argc ? argv[rest + 1] : "-"));
}

/* ---- show, rm ---- */

static int value_print(struct service_client *c, const SecretRow *row) {
    if (!strcmp(row->kind, SECRET_KIND_SECRET))
        return err_set(&c->err, ERR_FORBIDDEN, "%s is a secret; only tasks can read its value", row->name);
    if (!row->has_value)
        return err_set(&c->err, ERR_FORBIDDEN, "%s: %s", row->name,
                       strcmp(row->state, "lost") ? "reading the value requires the run permission for its role"
                                                  : "the encryption key has been lost");
    if (!strcmp(row->kind, SECRET_KIND_CONFIG)) {
        if (row->value.len) (void)fwrite(row->value.data, 1, row->value.len, stdout);
        return 0;
    }
    const Conclave__Secrets__Tree *tree = secret_tree_read(row->value.data, row->value.len, &c->arena.allocator);
    for (size_t i = 0; tree && i < tree->n_entries; i++) {
        printf("%04o %7zu ", tree->entries[i]->mode, tree->entries[i]->content.len);
        print_plain(tree->entries[i]->path);
        printf("%s\n", tree->entries[i]->has_content ? "" : "/");
    }
    return tree ? 0 : err_set(&c->err, ERR_PARSE, "%s: malformed file list", row->name);
}

CLI_COMMAND("secret", "show", secret_show_main, "NAME", .help = "print a config (secret values cannot be displayed)",
            .like = "secret-inspect");
int secret_show_main(int argc, char **argv) {
    static struct service_client c;
    const char *role = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), ROLE_FLAG(role, "role that owns the secret or config (default: *)"), {0}};
    Conclave__Secrets__Secrets *found = NULL;
    int rest, code;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    if (name_check(&c, argv[rest])) return usage_error(&c.err);
    int rc = secrets_get(&c, role, argv[rest], &found);
    if (rc || !found->n_secrets) return service_client_end(&c, rc);
    if (c.o.output == OUTPUT_TABLE) return service_client_end(&c, value_print(&c, found->secrets[0]));
    print_row(&found->secrets[0]->base);
    return service_client_end(&c, 0);
}

CLI_COMMAND("secret", "rm", secret_rm_main, "NAME [NAME...]", .help = "remove an unused secret or config");
int secret_rm_main(int argc, char **argv) {
    static struct service_client c;
    const char *role = NULL;
    const struct flag table[] = {
        OPTION_FLAGS(c.o), ROLE_FLAG(role, "role that owns the secrets or configs (default: *)"), {0}};
    int rest, code, rc = 0;
    if (service_client_begin(&c, table, argc, argv, &rest, &code)) return code;
    for (int i = rest; i < argc; i++)
        if (name_check(&c, argv[i])) return usage_error(&c.err);
    for (int i = rest; i < argc && rc == 0; i++) {
        rc = secret_remove(&c, role, argv[i]) ? err_wrap(&c.err, "%s", argv[i]) : 0;
        if (rc == 0) service_say(&c, "%s: removed", argv[i]);
    }
    return service_client_end(&c, rc);
}

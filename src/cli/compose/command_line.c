/* SPDX-License-Identifier: Apache-2.0
 * Parses the command line of `conclave compose`, and maps results to Compose's exit statuses. */
#include <stdlib.h>
#include <strings.h>
#include <unistd.h>

#include "base/array.h"
#include "base/check.h"
#include "cli/compose/commands.h"
#include "cli/compose/compose.h"
#include "cli/term/confirm.h"

static struct compose global; /* what the flags before the subcommand have set */

static const struct {
    const char *name, *alternative;
} unsupported[] = {
    {"alpha", "experimental Compose commands have no equivalent"},
    {"attach", "use conclave task attach, or conclave compose logs -f"},
    {"bridge", "Conclave runs Compose files without conversion"},
    {"commit", "build the image from a Dockerfile with conclave compose build"},
    {"events", "use conclave events"},
    {"export", "copy files out of a container with conclave compose cp"},
    {"pause", "a frozen copy would fail its health checks and be replaced; use conclave compose stop"},
    {"publish", "use docker compose publish, which needs no cluster"},
    {"push", "conclave compose build already stores images in the cluster; for a registry, use docker compose push"},
    {"unpause", "copies cannot be paused; use conclave compose start"},
    {"volumes", "use conclave volume ls"},
    {"watch", "local files are uploaded at deployment; run conclave compose up --build after a change"},
};

/* Appends the rows whose names the table does not have yet. */
static void rows_append(struct flag table[FLAGS_MAX], const struct flag *rows) {
    for (; rows->name; rows++) {
        size_t i = 0;
        while (table[i].name && strcmp(table[i].name, rows->name) != 0)
            i++;
        CHECK(i + 1 < FLAGS_MAX);
        if (!table[i].name) table[i] = *rows;
    }
}

/* These flags may precede or follow the subcommand. Output formats are chosen with Compose's --format. */
static void shared_rows_append(struct flag table[FLAGS_MAX], struct compose *c) {
    const struct flag rows[] = {COMPOSE_SWITCH("dry-run", c->dry_run, "show what would change without changing it"),
                                OPTION_FLAGS(c->client.o), STACK_ROLE_FLAG(c->client)};
    for (size_t i = 0; i < ARRAY_SIZE(rows); i++)
        if (rows[i].target != &c->client.o.output_text && rows[i].target != &c->client.o.json)
            rows_append(table, (const struct flag[]){rows[i], {0}});
}

int compose_choice_check(struct compose *c, const char *flag, const char *value, const char *choices) {
    if (!value) return 0;
    for (const char *at = choices; *at; at += strspn(at, "|")) {
        size_t len = strcspn(at, "|");
        if (strlen(value) == len && !strncmp(at, value, len)) return 0;
        at += len;
    }
    return err_set(&c->client.err, ERR_INVALID, "%s: invalid value '%.40s'; expected %s", flag, value, choices);
}

static const char *variable(const char *name) {
    const char *value = getenv(name);
    return value && *value ? value : NULL;
}

bool compose_variable_is_true(const char *name) {
    const char *value = variable(name);
    return value &&
           (!strcmp(value, "1") || !strcasecmp(value, "true") || !strcasecmp(value, "t") || !strcasecmp(value, "y"));
}

static void env_files_default(struct compose *c) {
    struct flag_list *files = &c->project.env_files;
    const char *listed = variable("COMPOSE_ENV_FILES");
    if (files->count) return;
    char *rest = listed ? arena_strndup(&c->client.arena, listed, strlen(listed)) : NULL;
    for (const char *path; files->count < FLAG_LIST_MAX && (path = strsep(&rest, ","));)
        if (*path) files->items[files->count++] = path;
    if (!files->count && compose_variable_is_true("COMPOSE_DISABLE_ENV_FILE"))
        files->items[files->count++] = "/dev/null";
}

/* Compose exits with 1 for every error, including usage errors. */
static int parse_exit_status(int rc, const struct err *err) {
    if (rc < 0) (void)usage_error(err);
    return rc < 0;
}

int compose_begin(struct compose *c, const struct flag *table, int argc, char **argv, int *ret_exit) {
    struct flag all[FLAGS_MAX] = {0};
    bool shows_only = c->client.shows_only;
    int rest = argc;
    *c = global;
    c->client.shows_only = shows_only;
    c->client.says_on_stderr = c->project.as_compose = true;
    c->project.client = &c->client;
    rows_append(all, table);
    shared_rows_append(all, c);
    int rc = usage_parse_docker(all, argc, argv, &rest, &c->client.err);
    if (rc == 0) rc = options_masters_read(&c->client.o, &c->client.err);
    *ret_exit = parse_exit_status(rc, &c->client.err);
    if (rc) return rc;
    arena_init(&c->client.arena, CLIENT_ANSWER_MAX);
    c->operands = (struct stack_texts){(const char *const *)argv + rest, (size_t)(argc - rest)};
    env_files_default(c);
    return 0;
}

int compose_end(struct compose *c, int rc) {
    project_done(&c->project);
    int code = service_client_end(&c->client, rc);
    return rc > 0 ? rc : code != 0;
}

bool compose_confirm(const char *question) {
    options_announce_cluster();
    return confirm(question);
}

/* ---- before the subcommand ---- */

#define ANSI_CHOICES     "auto|never|always"
#define PROGRESS_CHOICES "auto|tty|plain|json|quiet"

static int globals_parse(int argc, char **argv, int *ret_rest, bool *ret_version) {
    struct compose *c = &global;
    const char *ansi = variable("COMPOSE_ANSI"), *parallel = NULL;
    bool no_ansi = false;
    const struct flag own[] = {
        COMPOSE_LIST("file,f", c->project.files, "FILE", "Compose file, or - for standard input; may be repeated"),
        COMPOSE_TEXT("project-name,p", c->client.stack, "NAME", "stack name"),
        COMPOSE_LIST("profile", c->project.profiles, "NAME", "enable the services in this profile"),
        COMPOSE_LIST("env-file", c->project.env_files, "FILE", "read variables from this file instead of .env"),
        COMPOSE_TEXT("project-directory", c->project.directory, "DIR",
                     "base for relative paths (default: the directory of the first file)"),
        COMPOSE_TEXT("workdir", c->project.directory, "DIR", NULL),
        COMPOSE_TEXT("ansi", ansi, ANSI_CHOICES, "when to use colors"),
        COMPOSE_SWITCH("no-ansi", no_ansi, NULL),
        COMPOSE_TEXT("progress", c->progress, "MODE", "quiet hides progress messages; other modes print plain lines"),
        COMPOSE_TEXT("parallel", parallel, "N", NULL),
        COMPOSE_IMPLIED("compatibility", NULL),
        COMPOSE_IMPLIED("all-resources", NULL),
        COMPOSE_IMPLIED("verbose", NULL),
        COMPOSE_SWITCH("version,v", *ret_version, NULL),
        COMPOSE_REJECTED("insecure-registry", "Compose files cannot be loaded from a registry; use a local file"),
        {0}};
    struct flag shared[FLAGS_MAX] = {0}, all[FLAGS_MAX] = {0};
    /* This takes precedence, as in other commands. Unlike -p, it does not make a command ignore the file. */
    const char *name = variable("CONCLAVE_PROJECT_NAME");
    if (name) CHECK(setenv("COMPOSE_PROJECT_NAME", name, 1) == 0);
    c->progress = variable("COMPOSE_PROGRESS");
    shared_rows_append(shared, c);
    rows_append(all, own);
    rows_append(all, shared);
    int rc = flags_parse(shared, 1, argv, ret_rest, &c->client.err); /* reads CONCLAVE_ROLE and the like */
    if (rc == 0) rc = usage_parse_docker(all, argc, argv, ret_rest, &c->client.err);
    if (rc == 0) rc = compose_choice_check(c, "--ansi", ansi, ANSI_CHOICES);
    if (rc == 0) rc = compose_choice_check(c, "--progress", c->progress, PROGRESS_CHOICES "|none");
    if (c->client.stack && !*c->client.stack) c->client.stack = NULL;
    c->client.quiet = c->progress && (!strcmp(c->progress, "quiet") || !strcmp(c->progress, "none"));
    bool automatic = !ansi || !strcmp(ansi, "auto");
    c->color = !no_ansi && (automatic ? isatty(STDOUT_FILENO) && !variable("NO_COLOR") : !strcmp(ansi, "always"));
    return rc;
}

static bool is_subcommand(const struct verb *row) {
    return row->verb && !strcmp(row->noun, "compose");
}

static int subcommand_run(const struct verbs *all, int argc, char **argv) {
    const char *name = strcmp(*argv, "convert") ? *argv : "config";
    struct err err;
    for (const struct verb *row = all->rows; row < all->rows + all->count; row++) {
        if (!is_subcommand(row) || strcmp(row->verb, name) != 0) continue;
        usage_begin(row);
        return row->run(argc, argv);
    }
    (void)err_set(&err, ERR_INVALID, "no such command: %.60s", name);
    for (size_t i = 0; i < ARRAY_SIZE(unsupported); i++)
        if (!strcmp(unsupported[i].name, name))
            (void)err_set(&err, ERR_INVALID, "%s is not supported: %s", name, unsupported[i].alternative);
    return parse_exit_status(ERR_INVALID, &err);
}

int compose_dispatch(const struct verbs *all, int argc, char **argv) {
    char *help[] = {argv[0], (char[]){"--help"}, NULL};
    bool version = false;
    int rest = argc, rc = globals_parse(argc, argv, &rest, &version);
    if (rc == FLAGS_HELP) usage_verbs_print(all);
    if (rc) return parse_exit_status(rc, &global.client.err);
    if (version) return subcommand_run(all, 1, (char *[]){(char[]){"version"}, NULL});
    if (rest < argc && strcmp(argv[rest], "help") != 0) return subcommand_run(all, argc - rest, argv + rest);
    if (rest + 1 >= argc) return compose_dispatch(all, 2, help);
    help[0] = argv[rest + 1];
    return subcommand_run(all, 2, help);
}

/* SPDX-License-Identifier: Apache-2.0
 * What the subcommands of `conclave compose` share: the command line, the project and the exit status.
 *
 *     int compose_top_main(int argc, char **argv) {
 *         struct compose c = {.client.shows_only = true};
 *         const struct flag table[] = {COMPOSE_SWITCH("quiet,q", quiet, "..."), {0}};
 *         int code;
 *         if (compose_begin(&c, table, argc, argv, &code)) return code;
 *         return compose_end(&c, top(&c));
 *     } */
#ifndef CONCLAVE_CLI_COMPOSE_COMPOSE_H
#define CONCLAVE_CLI_COMPOSE_COMPOSE_H

#include "cli/service/project.h"

struct compose {
    struct service_client client; /* Functions that take a struct compose set client.err. */
    struct project project;
    struct stack_texts operands; /* in argv, so a NULL follows them */
    bool dry_run;                /* --dry-run: change nothing */
    bool color;                  /* for stdout, from --ansi, COMPOSE_ANSI, NO_COLOR and the terminal */
    const char *progress;        /* --progress, or NULL */
    bool has_file;               /* project.stack and project.file have been read */
};

/* Rows of a flag table. A NULL `help` hides the flag. */
#define COMPOSE_SWITCH(name, target, help)                                                                             \
    { name, FLAG_BOOL, &(target), 0, 0, false, "", help }
#define COMPOSE_TEXT(name, target, value, help)                                                                        \
    { name, FLAG_STRING, &(target), 0, 0, false, value, help }
#define COMPOSE_LIST(name, target, value, help)                                                                        \
    { name, FLAG_LIST, &(target), 0, COMPOSE_FILE_MAX, false, value, help }
#define COMPOSE_NUMBER(name, target, help)                                                                             \
    { name, FLAG_U64, &(target), 0, INT32_MAX, false, "N", help }
/* A switch that asks for what happens anyway. */
#define COMPOSE_IMPLIED(name, help)                                                                                    \
    { name, FLAG_BOOL, &(bool){false}, 0, 0, false, "", help }
#define COMPOSE_REJECTED(name, reason)                                                                                 \
    { name, FLAG_ABSENT, .help = "not supported: " reason }

/* Parses the subcommand's flags, together with --dry-run and the connection flags. If its operands in commands.h
 * contain COMMAND, the flags end at the first operand. Returns nonzero after printing help or an error. */
int compose_begin(struct compose *c, const struct flag *table, int argc, char **argv, int *ret_exit);
/* Frees everything and returns the exit status. A negative `rc` is printed and gives 1. A positive one is returned. */
int compose_end(struct compose *c, int rc);

/* Reads the files as a stack, prints their errors and applies --role. The `services` enable their profiles, and must be
 * defined. project.stack.chosen marks them and their dependencies, or every enabled service if there are none. It sets
 * client.stack, so service_need and task_name_lookup accept the names in the file. It may be called again. */
int compose_load(struct compose *c, struct stack_texts services);
/* The same without contacting the cluster. */
int compose_load_offline(struct compose *c, struct stack_texts services);
/* Checks the git repository of the loaded stack (cli/service/git_origin.h). compose_deployed does this too. */
int compose_repository_check(struct compose *c);

struct deployed_service {
    const char *key;   /* its name in the file */
    ServiceView *view; /* view->services[0]->name is its name in the cluster */
    bool is_orphan;    /* the files do not define it */
    bool is_disabled;  /* they do, but no profile enables it */
};

struct deployed_services { /* in the client's arena; dependencies come first */
    struct deployed_service *items;
    size_t count;
};

enum { DEPLOYED_ORPHANS = 1, DEPLOYED_DISABLED = 2, DEPLOYED_ONE_OFFS = 4 };

/* Finds those of the `services` that exist in the cluster. Without any, it finds every enabled service, and the kinds
 * in `also`. It loads the project, but with -p or COMPOSE_PROJECT_NAME no file is needed. It sets client.stack.
 * ERR_NOT_FOUND: a name is neither in the file nor deployed. */
int compose_deployed(struct compose *c, struct stack_texts services, unsigned also, struct deployed_services *ret);

bool compose_texts_have(struct stack_texts texts, const char *text);
/* Returns the value at a NULL-terminated path of keys under `services`, or NULL. */
const struct tree *compose_value(const struct compose *c, const char *const *path);
/* Checks a flag's value, which may be NULL, against choices such as "local|all". */
int compose_choice_check(struct compose *c, const char *flag, const char *value, const char *choices);
bool compose_variable_is_true(const char *name);
/* Asks a yes-or-no question on stderr. The default is no. */
bool compose_confirm(const char *question);

#endif

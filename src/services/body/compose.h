/* SPDX-License-Identifier: Apache-2.0
 * One service as JSON or YAML: a strict subset of Compose (docs/reference/SERVICE-KEYS.md), in which keys that Compose
 * lacks begin with x-. This is the form of HTTP bodies, of the task of a batch, and of each service in a plain file.
 * Files themselves are read by services/compose/stack.h. No I/O.
 *
 * The readers return ERR_PARSE, or ERR_LIMIT and ERR_NOMEM, with a text such as "line 7: deploy.replicas: ...". What
 * they return has passed compose_finish, and lives as long as the arena. */
#ifndef CONCLAVE_SERVICES_BODY_COMPOSE_H
#define CONCLAVE_SERVICES_BODY_COMPOSE_H

#include "base/buf.h"
#include "services/spec/spec.h"
#include "wire/arena.h"
#include "wire/json_write.h"

#define COMPOSE_FILE_MAX      (1u << 20)
#define COMPOSE_FILE_ARENA    (64u << 20)  /* a limit for the arena of one file */
#define COMPOSE_BODY_MAX      (160u << 10) /* the largest Spec fits, even if JSON escapes each of its bytes */
#define COMPOSE_BODY_ARENA    (2u << 20)
#define COMPOSE_FILE_SERVICES 1000
#define COMPOSE_MISTAKES_MAX  50
#define COMPOSE_PORT_NAME     "port%zu" /* of a port that nobody has named, by its index */
#define COMPOSE_MARATHON                                                                                               \
    "this is a Marathon app definition; post it to /v2/apps, or pass the JSON file to conclave up without -p or "      \
    "other files"

struct compose_file;

enum pull_policy {
    PULL_POLICY_UNSET,
    PULL_POLICY_MISSING,
    PULL_POLICY_ALWAYS,
    PULL_POLICY_NEVER,
    PULL_POLICY_BUILD,
    PULL_POLICY_PERIODIC
};

struct compose_service {
    const char *name; /* NULL for a body, because the path names the service */
    const char *role; /* x-role; NULL: not given */
    bool has_count;
    uint32_t count; /* deploy.replicas */
    Conclave__Services__Spec *spec;
    unsigned line;     /* where it begins */
    bool has_revision; /* these three come from compose_bodies_read, and `pull` also from a stack */
    uint64_t revision, pull;
    const char *digest; /* the build of its image that a new version runs, or NULL */
    enum pull_policy pull_policy;
    uint64_t pull_every_ms;              /* for PULL_POLICY_PERIODIC */
    bool restart_implied;                /* its stack has no restart policy for it, and `spec` has that of Swarm */
    bool run_write;                      /* x-run-write, which only conclave compose run reads */
    const struct compose_file *stack;    /* the enabled services of the stack that it was read with, or NULL */
    struct compose_service *uncorrected; /* the result of stack_request.uncorrected, or NULL */
    const struct stack_build *build;     /* how its stack builds its image, or NULL */
};

struct compose_file {
    const char *name; /* its top-level key `name`, or NULL */
    struct compose_service *services;
    size_t count;
};

/* Reads one service as JSON or YAML: what a file has below the service's name. Dollars stay as they are, and env_file
 * is refused. Its size, depth and number of values are bounded, so that the state thread may call it. */
int compose_body_read(const void *text, size_t len, struct arena *arena, struct compose_service *ret, struct err *err);

/* Reads such a body from a part of a larger document, as the task of a batch. That may have the key `secrets`. */
struct tree_item;
int compose_task_read(const struct tree_item *item, struct arena *arena, struct compose_service *ret, struct err *err);

typedef int compose_variable_put(void *to, const char *name, const char *value); /* `value` is NULL for a name alone */

/* What a service in a plain file may refer to, and a body may not. */
struct compose_context {
    void *arg;
    /* Replaces the variables of a text. *ret_placeholder: the result has a placeholder for one that is not set. */
    int (*interpolate)(void *arg, const char *text, const char **ret, bool *ret_placeholder, struct err *err);
    const char *(*variable)(void *arg, const char *name); /* NULL: it is not set */
    /* Calls `put` for each variable of an env_file, until that fails. */
    int (*env_file)(void *arg, const char *path, compose_variable_put *put, void *to, struct err *err);
    /* Is offered each mistake. If it takes it, the reader goes on to find more, and otherwise it fails. */
    bool (*mistake)(void *arg, unsigned line, const char *key, const char *text);
    bool trial; /* a variable or an env_file that is missing is no mistake */
};

/* Reads a service of a plain file. If the context has taken a mistake, it returns 0 and the service is incomplete. */
int compose_service_read(const struct tree_item *item, const struct compose_context *context, struct arena *arena,
                         struct compose_service *ret, struct err *err);

/* Reads several bodies: {"services": {NAME: BODY}, "if_revision": {NAME: N}, "pull": {NAME: 1}, "digest": {NAME:
 * DIGEST}}. Only the first key is required. */
int compose_bodies_read(const void *text, size_t len, struct arena *arena, struct compose_file *ret, struct err *err);

/* Writes one JSON object, from which compose_body_read makes the same service again. The name is not part of it. */
void compose_print(struct json_writer *w, const struct compose_service *service);

/* Appends a plain file in YAML that means the same service. `name` is that of the file, or NULL. ERR_LIMIT. */
int compose_file_print(const struct compose_service *service, const char *name, struct buf *ret);

/* Appends one line for each key that differs: "~ command: a -> b", "+ environment.A: 1" or "- user: www". `before` may
 * be NULL. Variables often hold secrets, so their values appear only with `values`, and so do the credentials
 * that conceal.h finds. Returns the number of lines. */
unsigned compose_diff(const struct compose_service *before, const struct compose_service *after, bool values,
                      struct buf *ret);

/* Sets one key, such as "deploy.placement.constraints", as if a body had these values for it. So flags need no rules of
 * their own. Variables and labels are added to those that exist. Without values the key is removed, and then it may
 * also name one variable or label: "environment.LANG". The service must be empty or come from a reader above.
 * Call compose_finish after the last change. */
int compose_set(struct compose_service *service, const char *path, const char *const *values, size_t count,
                struct arena *arena, struct err *err);

/* Adds an option of docker run, and borrows both texts. False: the service has too many, or the arena is full. */
bool compose_option_add(Conclave__Services__Spec *spec, const char *option, const char *value, struct arena *arena);

/* Adds the ports that the command or the health check uses without asking for them, and then checks the service by
 * spec_read. A list of arguments with $PORT or $PORTn becomes a line for the shell, which puts the port in.
 * ERR_INVALID: the text begins with the key. */
int compose_finish(struct compose_service *service, struct arena *arena, struct err *err);

#endif

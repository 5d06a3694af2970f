/* SPDX-License-Identifier: Apache-2.0
 * Services in the form that people write: a strict subset of Compose (docs/reference/SERVICE-KEYS.md). Plain files and
 * the HTTP API have the same schema, into which services/compose/stack.h turns the files of a stack. Keys that Compose
 * lacks begin with x-. No I/O: variables and files come through callbacks.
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
    "this is an app of Marathon; post it to /v2/apps, or give its JSON to conclave up, without -p and other files"

struct compose_service {
    const char *name; /* NULL for a body, because the path names the service */
    const char *role; /* x-role; NULL: not given */
    bool has_count;
    uint32_t count; /* deploy.replicas */
    Conclave__Services__Spec *spec;
    unsigned line;     /* where it begins */
    bool has_revision; /* these three come from compose_bodies_read, and `pull` also from a stack */
    uint64_t revision, pull;
};

struct compose_file {
    const char *name; /* its top-level key `name`, or NULL */
    struct compose_service *services;
    size_t count;
};

/* What a file may refer to. */
struct compose_host {
    void *arg;
    const char *(*variable)(void *arg, const char *name); /* NULL: it is not set */
    /* Appends the content of an env_file. */
    int (*file)(void *arg, const char *path, struct buf *ret, struct err *err);
    /* Gets each mistake, and the reader goes on to find up to COMPOSE_MISTAKES_MAX. NULL: it stops at the first. */
    void (*mistake)(void *arg, const char *text);
};

int compose_file_read(const void *text, size_t len, const struct compose_host *host, struct arena *arena,
                      struct compose_file *ret, struct err *err);
/* Tells whether compose_file_read would take the file if no variable and no env_file were missing. */
bool compose_file_is_plain(const void *text, size_t len, const struct compose_host *host);
/* Reads the names only, so that services can be removed without the variables that started them. */
int compose_file_names(const void *text, size_t len, struct arena *arena, struct compose_file *ret, struct err *err);

/* Reads one service as JSON or YAML: what a file has below the service's name. Dollars stay as they are, and env_file
 * is refused. Its size, depth and number of values are bounded, so that the state thread may call it. */
int compose_body_read(const void *text, size_t len, struct arena *arena, struct compose_service *ret, struct err *err);

/* Reads such a body from a part of a larger document, as the task of a batch. That may have the key `secrets`. */
struct tree_item;
int compose_task_read(const struct tree_item *item, struct arena *arena, struct compose_service *ret, struct err *err);

/* Reads several such bodies: {"services": {NAME: BODY}, "if_revision": {NAME: N}, "pull": {NAME: 1}}. Only the first
 * key is required. */
int compose_bodies_read(const void *text, size_t len, struct arena *arena, struct compose_file *ret, struct err *err);

/* Writes one JSON object, from which compose_body_read makes the same service again. The name is not part of it. */
void compose_print(struct json_writer *w, const struct compose_service *service);

/* Appends a file in YAML, from which compose_file_read makes the same service again. `name` is that of the
 * file, or NULL. ERR_LIMIT. */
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

/* SPDX-License-Identifier: Apache-2.0
 * What the readers of a stack's keys share. A reader sees the files merged, with their variables replaced. It reports
 * each mistake and goes on, so that one run names them all. Nothing here returns NULL for want of memory, because the
 * loader bounds its input. */
#ifndef CONCLAVE_SERVICES_COMPOSE_READER_H
#define CONCLAVE_SERVICES_COMPOSE_READER_H

#include "services/body/tree.h"
#include "services/compose/stack.h"

struct scope { /* variables; those of `outer` go before its own, and the host's before all */
    const struct scope *outer;
    struct tree own;
};

struct tree_origin {       /* of each item */
    const char *file;      /* for messages */
    const char *directory; /* where its relative paths begin; absolute */
    const struct scope *variables;
};

struct stack_reader {
    const struct stack_request *request;
    const struct stack_host *host;
    struct stack *stack;
    struct arena *arena;
    const struct tree *top;        /* has services, volumes, networks, secrets and configs; see stack_declared */
    const struct tree_item *whole; /* the same as an item, for messages */
    const char *directory;         /* of the first file */
    /* These three are NULL outside of a service. */
    struct compose_service *service;
    Conclave__Services__Spec *spec;
    const struct tree_item *definition;     /* its key is the service's name in the file */
    char path[160];                         /* of the key that is being read, which begins each message */
    unsigned faults;                        /* mistakes so far, also those that repeat an earlier one */
    size_t spent;                           /* see stack_spend */
    struct relative_mount *relative_mounts; /* those so far; private to relative.c */
    struct nesting *nesting;                /* private to nesting.c */
    const char *failover_size;              /* the volume size of x-failover; NULL: the stack does not have it */
    bool plain;                             /* the mode is not STACK_MODE_STACK */
    bool placeholder;         /* in a trial, stack_interpolate has put one for a variable that is not set */
    const char *unset_source; /* from the last stack_interpolate; see struct tree */
};

/* ---- the table of keys ---- */

enum stack_rule {
    STACK_SUPPORTED,
    STACK_NOTED,  /* it cannot matter here, and gets one note */
    STACK_REFUSED /* unless its value is harmless */
};

struct stack_key {
    const char *name; /* NULL ends a table */
    enum stack_rule rule;
    /* Is called unless the value is null. SUPPORTED without `read` and `keys`: another reader looks the key up. */
    void (*read)(struct stack_reader *r, const struct tree_item *item);
    const struct stack_key *keys; /* of a mapping; they are read before `read` is called */
    const char *text;             /* NOTED: what applies instead. REFUSED: what to do */
    const char *harmless;         /* NOTED and REFUSED: values that pass in silence, each between two '|' */
};

/* Checks the keys of a mapping, and reads them in the order of the table. A service also inherits the x- keys of
 * services/body/keys.c that the table lacks. Those that are derived or nested get a note instead. Other keys that begin
 * with x- are ignored. Returns false after a mistake. */
bool stack_keys_read(struct stack_reader *r, const struct stack_key *keys, const struct tree_item *item);

/* ---- messages ---- */

/* Both put the item's file and line, and r->path, before the text. Equal notes are made only once. In a plain
 * file a mistake only sets stack->err, because plain.c decides whether the reading goes on. */
void stack_mistake(struct stack_reader *r, const struct tree_item *item, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void stack_note(struct stack_reader *r, const struct tree_item *item, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
void stack_note_scoped(struct stack_reader *r, const struct tree_item *item, enum stack_note_scope scope,
                       const char *text);
/* Appends a key to r->path, and returns what stack_leave takes. */
size_t stack_enter(struct stack_reader *r, const char *key);
void stack_leave(struct stack_reader *r, size_t entered);

/* ---- values. Each reports its own mistake, and then returns NULL or false. ---- */

/* `list` has each of its words between two '|', or is NULL. Case does not matter. */
bool stack_is_among(const char *word, const char *list);
/* Returns the key of a mapping, or NULL if that is missing or null. `item` may be NULL. */
const struct tree_item *stack_find(const struct tree_item *item, const char *key);
const char *stack_text(struct stack_reader *r, const struct tree_item *item);
bool stack_switch(struct stack_reader *r, const struct tree_item *item, bool *ret);
bool stack_number(struct stack_reader *r, const struct tree_item *item, uint32_t max, uint32_t *ret);
/* Returns the first item of a list, or a single text as a list of one. NULL: the list is empty, or it is none. */
const struct tree_item *stack_list(struct stack_reader *r, const struct tree_item *item);
/* Sets a key of the service in the form that the HTTP API takes (services/body/keys.c), such as "deploy.replicas". */
bool stack_set(struct stack_reader *r, const struct tree_item *item, const char *path, const char *value);
/* These read a key that the HTTP API has under the same path. */
void stack_same_read(struct stack_reader *r, const struct tree_item *item);
void stack_same_switch_read(struct stack_reader *r, const struct tree_item *item);
/* Tells whether the service is meant to have an image, also if that has had a mistake. */
bool stack_has_image(const struct stack_reader *r);
/* Adds an option of docker run, such as "dns" or "add-host", to the service's container. services/body/keys.c needs a
 * row KEY_OPTIONS for it. */
void stack_option(struct stack_reader *r, const struct tree_item *item, const char *option, const char *value);

/* ---- the stack ---- */

/* Call this where release 0.3.0 gave the input another meaning, and use the old meaning if it returns false. `up`
 * compares both results, so that an unchanged file does not update a service that was stored by that release. */
bool stack_corrects(struct stack_reader *r);
/* Returns request->cluster, and records that the result depends on it. */
const struct stack_cluster *stack_cluster(struct stack_reader *r);
/* Returns the entry of a top-level section, such as "networks" and "inner", or NULL. Its value may be null. */
const struct tree_item *stack_declared(const struct stack_reader *r, const char *section, const char *key);
/* Returns what the cluster calls such an entry: its `name`, or else its key, after the stack's unless external. */
const char *stack_object_name(struct stack_reader *r, const struct tree_item *declared, bool *ret_external);
/* Whether the driver_opts of a network, which may be NULL, ask for encryption. */
bool stack_options_encrypt(const struct tree_item *options);
/* Returns the service with this name in the file, or NULL if there is none or no profile enables it. All services have
 * their names from the start, but their other keys only in the steps that follow the last one (keys.c). */
struct compose_service *stack_service(const struct stack_reader *r, const char *key);
/* Makes that the service which is being read, for those steps. NULL leaves it. */
void stack_service_enter(struct stack_reader *r, struct compose_service *service);
/* Mounts a named volume that the file does not declare. Returns its name, which begins with the stack's. */
const char *stack_volume_mount(struct stack_reader *r, const struct tree_item *item, const char *key,
                               const char *target, bool read_only);
/* Returns an absolute path without "." and "..". `path` may begin with ~, or be relative to the item's file. */
const char *stack_path(struct stack_reader *r, const struct tree_item *item, const char *path);
/* The same for a path that is relative to an absolute directory. */
char *stack_path_join(struct stack_reader *r, const char *directory, const char *path);
/* Returns a variable of the caller or of .env, or NULL. */
const char *stack_variable(const struct stack_reader *r, const struct scope *scope, const char *name);

/* ---- memory ---- */

void *stack_alloc(struct stack_reader *r, size_t size); /* zeroed */
char *stack_format(struct stack_reader *r, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Appends to a repeated field of pointers: STACK_APPEND(r, r->spec, volumes, text). */
#define STACK_APPEND(r, message, field, value)                                                                         \
    ((message)->field = stack_grow((r), (message)->field, (message)->n_##field),                                       \
     (message)->field[(message)->n_##field++] = (value))
/* Returns the list with space for one more pointer. It must be empty, or come from here. */
void *stack_grow(struct stack_reader *r, void *list, size_t count);
/* Counts bytes that aliases, variables or extends have multiplied. False, with a mistake: the stack is too large.
 * A plain file has a limit for each service instead. */
bool stack_spend(struct stack_reader *r, const struct tree_item *item, size_t bytes);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The keys of a service, and the fields of services.proto that they stand for. Reading, printing, comparing and the
 * OpenAPI schema follow from this table, so they need only one row for a new key. docs/internals/RECIPES.md lists the
 * other steps. */
#ifndef CONCLAVE_SERVICES_BODY_KEYS_H
#define CONCLAVE_SERVICES_BODY_KEYS_H

#include <stdbool.h>

#include <protobuf-c/protobuf-c.h>

enum key_kind {
    KEY_TEXT,
    KEY_NUMBER,
    KEY_TIME,
    KEY_SWITCH,
    KEY_LIST,
    KEY_PORTS,
    KEY_WORDS, /* a list, or a line that is split at its spaces */
    KEY_VARIABLES,
    KEY_LABELS,
    KEY_COMMAND,   /* the field `command` or `arguments` */
    KEY_TEST,      /* the same, but a list begins with CMD, CMD-SHELL or NONE */
    KEY_MESSAGE,   /* its keys are fields of another message */
    KEY_RECORDS,   /* the same, for a list of such messages */
    KEY_GROUP,     /* its keys are fields of the same message */
    KEY_RESOURCES, /* all of them as one text */
    KEY_AMOUNT,    /* one of them; `field` is the resource */
    KEY_LIMIT,     /* a text that is a number or a size */
    KEY_OPTION,    /* one value of an option of docker run, which `field` names */
    KEY_OPTIONS,   /* a list of them */
    KEY_MODE,      /* replicated or global */
    KEY_COUNT,
    KEY_ROLE,
    KEY_ENV_FILE,
    KEY_DISABLE,
    KEY_RESTART, /* the short form of deploy.restart_policy */
    KEY_REFUSED  /* `field` says why, and what to do */
};

struct compose_key {
    const char *name; /* NULL ends a table */
    enum key_kind kind;
    const char *field;
    const struct compose_key *keys;
    bool of_stack; /* only a service with x-stack has it */
    bool of_app;   /* or one with x-marathon */
    bool derived;  /* a stack computes it from other keys, so its files cannot set it */
};

/* The keys are read in this order, whatever their order in the document is. */
extern const struct compose_key compose_keys[];
/* Returns the row of a table with this name, or NULL. */
const struct compose_key *compose_key_find(const struct compose_key *table, const char *name);
/* Returns the keys inside a mapping such as "deploy.placement", or NULL. The path "" is the service itself. */
const struct compose_key *compose_keys_below(const char *path);

/* Where a field lies in its message. */
struct key_place {
    void *value;
    void *quantifier; /* a size_t for a repeated field, and a protobuf_c_boolean for an optional number */
    const ProtobufCFieldDescriptor *field;
};
struct key_place key_place(ProtobufCMessage *message, const char *field);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The labels traefik.* of one service as routers, services and middlewares, with all faults that show without a look at
 * other services. Pure. */
#ifndef CONCLAVE_SERVICES_PROXY_LABEL_SET_H
#define CONCLAVE_SERVICES_PROXY_LABEL_SET_H

#include "services/proxy/rule.h"
#include "services/proxy/values.h"

#define PROXY_OTHER_ROLES "traefik.conclave.otherroles"
#define PROXY_NOTES_MAX   3
#define PROXY_NOTE_BYTES  400

enum proxy_cost {
    COSTS_NOTHING, /* Traefik too would ignore the label. */
    COSTS_TROUBLE, /* The service is in trouble, but its other labels count. */
    COSTS_ROUTES,  /* None of its routers is served, because one of them might lack a middleware. */
    COSTS_ALL,     /* Nor is anything else, because the label might belong to any of its middlewares. */
};

struct proxy_setting {
    const char *key;
    struct proxy_label label;
    const struct proxy_field *field;
    struct proxy_setting *next; /* of its object */
};

struct proxy_object {         /* a router, a service or a middleware */
    const char *key;          /* of its first label */
    struct proxy_label label; /* the same label */
    struct proxy_setting *settings;
    const struct proxy_object *service; /* of a router that names none */
    struct proxy_rule rule;
    bool v2, has_tls; /* of a router */
    bool faulty;      /* It must not be served. */
};

struct proxy_note {
    enum proxy_cost cost;
    char text[PROXY_NOTE_BYTES];
};

struct proxy_set { /* borrows from the specification */
    struct proxy_object *objects;
    struct proxy_setting *settings;
    size_t object_count, setting_count;
    bool other_roles;         /* It has the label PROXY_OTHER_ROLES. */
    bool is_meant_off;        /* A misspelling of traefik.enable is false. */
    struct proxy_note *notes; /* the costliest first */
    unsigned note_count, guesses;
};

void proxy_set_read(const Conclave__Services__Spec *spec, struct proxy_set *ret);
void proxy_set_done(struct proxy_set *set);
/* Adds the note "the label KEY ...". */
__attribute__((format(printf, 4, 5))) void proxy_set_note(struct proxy_set *set, enum proxy_cost cost, const char *key,
                                                          const char *fmt, ...);
enum proxy_cost proxy_set_cost(const struct proxy_set *set);
/* Says whether another search for a nearest name is worth its time. Only the first few faults are told. */
bool proxy_set_may_guess(struct proxy_set *set);

/* Compares the protocol, the kind and the name. Case does not count, here and in settings. */
bool proxy_labels_meet(const struct proxy_label *a, const struct proxy_label *b);
struct proxy_object *proxy_object_find(const struct proxy_set *set, const struct proxy_label *wanted);
const char *proxy_object_value(const struct proxy_object *object, const char *setting); /* or NULL */
bool proxy_setting_begins(const struct proxy_setting *setting, const char *start);
/* Whether it is a service that leads to servers, and not to other services. */
bool proxy_object_balances(const struct proxy_object *object);

enum proxy_provider {
    PROVIDER_OWN,   /* NAME, NAME@docker or NAME@swarm */
    PROVIDER_HTTP,  /* SERVICE:NAME@http or SERVICE:NAME, as the masters serve it */
    PROVIDER_OTHER, /* api@internal, NAME@file */
};

/* Reads an item that names an object. *ret is that object's protocol, kind and name, which for PROVIDER_HTTP still has
 * the service before it. */
enum proxy_provider proxy_reference_read(const struct proxy_setting *setting, struct proxy_span item,
                                         struct proxy_label *ret);
bool proxy_is_reference(const struct proxy_field *field);
bool proxy_is_address(const struct proxy_field *field);
/* Whether the host of an address has the form of a service's name. */
bool proxy_host_is_short(struct proxy_span host);

#endif

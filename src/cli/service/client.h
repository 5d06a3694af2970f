/* SPDX-License-Identifier: Apache-2.0
 * Reads and changes services over HTTP, also while the leader changes. Reads are linearizable. A change names the
 * revision that it expects, so it can be sent again when its answer is lost, and is still made only once. */
#ifndef CONCLAVE_CLI_SERVICE_CLIENT_H
#define CONCLAVE_CLI_SERVICE_CLIENT_H

#include "cli/client/api.h"
#include "cli/service/prefetch.h"
#include "services/body/compose.h"

#define SERVICE_ROWS_MAX 10000 /* services or slots that one command reads */

typedef Conclave__Catalog__Service ServiceRow;
typedef Conclave__Catalog__Copy CopyRow;
typedef Conclave__Catalog__Version VersionRow;
typedef Conclave__Catalog__Services ServiceView; /* of one service: services[0], with its copies and versions */

struct stack_roles { /* stack_roles.h */
    const char **items;
    size_t count;        /* 0: they are not known, so all count */
    const char *assumed; /* one of them, or NULL */
};

struct service_client {
    struct options o;
    const char *stack;          /* -p: the names of services are those of this stack */
    const char *role;           /* --role: only services of this role are meant */
    struct stack_roles roles;   /* of the stack that is meant */
    bool shows_only;            /* so one master's word will do without a quorum, and a name may be any stack's */
    bool show_values;           /* differences include the values of variables */
    bool says_on_stderr, quiet; /* for service_say */
    bool omits_rows;            /* service_wait prints no JSON or table, because the command has another result */
    bool adopts;                /* puts have the argument `adopt` */
    bool stale;                 /* that has happened */
    bool answered;              /* so the cluster exists, and is worth waiting for */
    bool meant_a_stack;         /* service_need has refused a name that only a stack's file has */
    bool sent;                  /* a change was made, or may have been */
    bool submits;               /* the masters are known to run deployments themselves (intent.h) */
    const char *undone;         /* what is not done if the command is interrupted now, or NULL */
    uint64_t round_trip_ms;     /* 1 more than the shortest request has taken; 0 before the first */
    struct prefetch prefetch;
    bool repository_confirmed;         /* another git repository causes only a warning */
    bool repository_checked;           /* git_origin.h: a command warns and asks only once */
    struct note_filter *notes;         /* note_filter.h; NULL: every note is printed */
    const struct api_args *deployment; /* arguments of puts and removals (deployment.h), or NULL */
    uint64_t ticket;    /* for uploads, pulls, rollbacks and removals (deployment.h); 0 below feature level 5 */
    struct arena arena; /* for what lives as long as the command */
    struct err err;     /* of each function that takes a client */
};

#define SHOW_VALUES_FLAG(c)                                                                                            \
    { "show-values", FLAG_BOOL, &(c).show_values, 0, 0, false, "", "print the values of environment variables" }

/* `name` is "project-name,p", as in Compose, unless the letter is taken. */
#define STACK_FLAG(c, name)                                                                                            \
    { name, FLAG_STRING, &(c).stack, 1, STACK_NAME_MAX, false, "NAME", "stack name" }

#define STACK_ROLE_FLAG(c)                                                                                             \
    { "role", FLAG_STRING, &(c).role, 1, 255, false, "ROLE", "role that owns the stack or service" }

bool stack_roles_have(const struct stack_roles *roles, const char *role);
/* Tells whether the command is about this role, by `role` and `roles`. */
bool service_role_meant(const struct service_client *c, const char *role);

/* Reads the flags as options_parse does, and prepares the client. */
int service_client_begin(struct service_client *c, const struct flag *table, int argc, char **argv, int *ret_rest,
                         int *ret_exit);
/* Frees the client and returns the exit status. A negative `rc` is an error, which is printed. A positive one is the
 * exit status of a failure that was explained already. */
int service_client_end(struct service_client *c, int rc);
/* Prints a line for people. It goes to stderr if stdout is for JSON. */
void service_say(const struct service_client *c, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
/* Prints each line of a text in the same way, indented. */
void service_say_lines(const struct service_client *c, const struct buf *text);

/* Reads the response into the client's arena, or into another one. */
int service_get(struct service_client *c, const struct api_call *call);
int service_get_in(struct service_client *c, const struct api_call *call, struct arena *arena);
/* Sends a change that may be repeated, and reads its response into the client's arena. Sets *ret_unsure, which may be
 * NULL, if an earlier attempt may have been applied. */
int service_post(struct service_client *c, const struct api_call *call, bool *ret_unsure);
/* Lists the services of all roles. */
int services_all(struct service_client *c, ServiceView **ret);
/* Sets *ret to NULL if there is no such service. */
int service_look(struct service_client *c, const char *name, struct arena *arena, ServiceView **ret);
/* Announce calls that follow soon, in their order (prefetch.h). Call prefetch_clear after the last one. */
void service_call_ahead(struct service_client *c, const struct api_call *call);
void service_look_ahead(struct service_client *c, const char *name);
/* Reads the rows of the services that a file or a stack has applied in the roles that are meant, into the client's
 * arena. */
int services_of_source(struct service_client *c, const char *source, ServiceView **ret);
/* Reads a service into the client's arena. A stack's service may have the name from its file (names.c), so take the
 * name from the result. Unless the client shows only, that needs the file in this directory, or the stack's name.
 * ERR_NOT_FOUND names the one that may be meant. */
int service_need(struct service_client *c, const char *name, ServiceView **ret);
/* The same, but a copy such as web.2 names its service too. */
int service_need_of(struct service_client *c, const char *copy, ServiceView **ret);
/* Calls `each` for all services or for the jobs. It asks once, and says nothing if that fails. */
void service_each(const struct options *o, bool jobs, void (*each)(void *ctx, const char *name, const char *status),
                  void *ctx);
/* Tells whether the row shows the slot's last task, because the slot has no copy now. */
bool service_copy_ended(const CopyRow *copy);
/* Returns NULL if the version is not kept. */
const VersionRow *service_version(const ServiceView *view, uint64_t version);
/* Returns what is wanted of the service now. It borrows from the view. */
struct compose_service service_wanted(const ServiceView *view);
/* Tells whether a change of the service can look this image up anew. It prints a note if only the cluster's feature
 * level prevents that. `before` and `image` may be NULL. */
bool service_can_pull(const ServiceView *before, const char *image);
/* Tells whether a plan would show a difference. */
bool specs_differ(Conclave__Services__Spec *a, Conclave__Services__Spec *b);
/* Returns the service as JSON in the client's arena. */
const char *service_json(struct service_client *c, const struct compose_service *service);

enum change_kind { /* the operations that change one service */
                   CHANGE_PUT = API_put_service,
                   CHANGE_SCALE = API_scale_service,
                   CHANGE_RESTART = API_restart_service,
                   CHANGE_ROLLBACK = API_roll_back_service,
                   CHANGE_STOP = API_stop_service,
                   CHANGE_RUN = API_run_job,
                   CHANGE_REMOVE = API_delete_service,
                   CHANGE_RETRY = API_retry_service,
                   CHANGE_KILL_REPLACED = API_kill_replaced_copies,
};

struct service_change {
    enum change_kind kind;
    const ServiceView *before;         /* NULL: there is no such service yet */
    const struct compose_service *put; /* of CHANGE_PUT */
    const char *source;                /* names the file that `put` comes from, or NULL */
    bool dry_run;                      /* the masters only check `put` */
    bool checked;                      /* they have, so their notes were printed */
    bool pull;                         /* CHANGE_PUT looks the image's tag up anew */
    bool keep_build;                   /* CHANGE_RESTART does not */
    bool rebalance;                    /* the history is to call a CHANGE_RESTART so */
    uint64_t number;                   /* the count of CHANGE_SCALE; the version of CHANGE_ROLLBACK, or 0 */
    bool take_route;                   /* CHANGE_PUT takes routes from other stacks of its role */
    bool has_grace; /* CHANGE_STOP and CHANGE_KILL_REPLACED signal the copies at once, with grace_ms */
    uint64_t grace_ms;
    bool no_deps, no_start, no_fallback; /* of CHANGE_PUT; see ServicePut in log.proto */
    const char *shown_notes;             /* for CHANGE_PUT to store (note_filter.h), or NULL */
    bool keep_secrets;                   /* of CHANGE_ROLLBACK */
    bool *ret_reverts_secrets;           /* unless NULL: whether CHANGE_ROLLBACK reverts a rotated external secret */
    bool *ret_port_unoffered;            /* unless NULL: whether no agent offers the fixed ports of `put` */
};
/* Returns the version that is wanted after the change. ERR_EXISTS: it was refused, or somebody else came first. */
int service_send(struct service_client *c, const struct service_change *change, uint64_t *ret_version);
/* Announces the dry run of a put, as service_call_ahead does. */
void service_send_ahead(struct service_client *c, const struct service_change *change);
/* Sends several CHANGE_PUT in one request, so that all are made or none. They share `source` and `dry_run`. After a dry
 * run, *ret_together is false if these masters take them only one by one. */
int service_send_all(struct service_client *c, const struct service_change *changes, size_t count,
                     uint64_t *ret_versions, bool *ret_together);

#endif

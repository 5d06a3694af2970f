/* SPDX-License-Identifier: Apache-2.0
 * Submits a change of a stack to the leader, and watches it (scheduler/api/deployments/deployer.h). The change
 * completes or fails without this client. Use it only if the client's `submits` is set. */
#ifndef CONCLAVE_CLI_SERVICE_INTENT_H
#define CONCLAVE_CLI_SERVICE_INTENT_H

#include "cli/service/client.h"
#include "conclave/deployments.pb-c.h"
#include "scheduler/state/services/deployments.h"

typedef Conclave__Deployments__Service IntentService;
typedef Conclave__Deployments__Progress ServiceProgress;

struct intent {
    struct service_client *client;
    Conclave__Deployments__Intent message; /* borrows what the caller puts into it */
    const char *unchanged;                 /* begins an error if nothing has changed, such as "nothing was removed" */
    bool reports_stops;                    /* prints a line when a service with `stop` has stopped */
    bool ends_with_client;                 /* an interruption cancels it in any phase before the switch */
    const Conclave__Deployments__Deployment *status; /* valid until the next call; NULL before the first poll */

    /* private */
    struct arena arena;
    uint64_t polled_ms, phase_ms;
    enum deployment_phase phase;
    size_t snapshots, errors, warnings; /* of the report, that were printed */
    bool *was_reported;                 /* for each service */
    bool has_explained;
    char progress[512];
};

/* `source` may be NULL. intent_done frees the status. */
void intent_init(struct intent *i, struct service_client *c, const char *source);
void intent_done(struct intent *i);
/* Adds a service, after those that it depends on. If `before` is given, the service must not have changed since. */
IntentService *intent_add(struct intent *i, const char *name, const ServiceView *before);
IntentService *intent_find(const struct intent *i, const char *name); /* or NULL */
/* Returns an array with room for one more item, which is in the client's arena. */
void *intent_list_grow(struct intent *i, void *items, size_t count, size_t item_size);

/* Opens the deployment before its secrets are uploaded, so that the leader drops them if the rest never arrives. */
int intent_open(struct intent *i);
int intent_submit(struct intent *i);

/* Prints the progress until the deployment has reached the phase, and has taken the actions that wait for no other
 * service. Returns 0, the deployment's failure once it has released what it stopped, or EXIT_INTERRUPTED. */
int intent_await(struct intent *i, enum deployment_phase phase);
/* Refreshes the status, unless it is very recent, and returns that of one service. */
int intent_poll(struct intent *i, const char *name, const ServiceProgress **ret);
/* Returns the service's version after the deployment's last change to it, or else `otherwise`. */
uint64_t intent_version(const struct intent *i, const char *name, uint64_t otherwise);
/* Returns the failure in the status as the client's error. */
int intent_failure(struct intent *i);
/* Cancels the action of one service, or all remaining steps if `name` is NULL, and refreshes the status. It keeps the
 * client's error. */
void intent_cancel(struct intent *i, const char *name);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Ties the requests of one `up` together. Its ticket orders it among overlapping deployments, and makes its changes one
 * stack revision. Below feature level 4 there is no ticket, and these functions do nothing. */
#ifndef CONCLAVE_CLI_SERVICE_DEPLOYMENT_H
#define CONCLAVE_CLI_SERVICE_DEPLOYMENT_H

#include "cli/service/git_origin.h"
#include "cli/service/project.h"
#include "cli/service/wait.h"

#define DEPLOYMENT_MESSAGE_MAX 255

struct deployment {
    struct project *project;
    const char *message;
    bool atomic;
    bool confirmed;     /* a change of the git repository only causes a warning */
    bool is_incidental; /* it does not protect unchanged services from older deployments */
    bool is_rejected;   /* its copies run, but the proxy has rejected a router */
    /* private */
    uint64_t ticket;
    struct git_origin origin;
};

#define ORDER_ATTEMPTS 4 /* of a change that earlier ones keep getting ahead of */

/* Gives any other ordered command its ticket, unless the client has one or the cluster is below feature level 5. */
int order_begin(struct service_client *c);
/* After a conflict: whether the service was changed since `before` (may be NULL) by a command that began earlier
 * than this one, or by an automatic rollback. If so, this command should try again with *ret_now. Preserves the
 * client's error. */
bool order_permits_retry(struct service_client *c, const char *name, const ServiceView *before, ServiceView **ret_now);

/* Call this before anything slow, such as a build. It also warns if the git repository has changed. */
int deployment_begin(struct deployment *d, bool plan_only);
/* Describes the client's next requests: whether more changes follow them, and which services the masters remove once
 * the revision is deployed. */
void deployment_announce(const struct deployment *d, bool more, const char *const *replaced, size_t count);
/* Takes the result of `up`, reports the state of the stack after a failure, and returns the final result. */
int deployment_end(const struct deployment *d, const struct waiting *how, int rc);

#endif

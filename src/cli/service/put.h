/* SPDX-License-Identifier: Apache-2.0
 * Makes and updates services and jobs from flags: conclave run --name, run -d, job run and update. */
#ifndef CONCLAVE_CLI_SERVICE_PUT_H
#define CONCLAVE_CLI_SERVICE_PUT_H

#include "cli/service/flags.h"
#include "cli/service/wait.h"

#define PULL_LINE "image: %s is looked up anew\n" /* among the changes of an update */

struct service_put {
    struct service_client client;
    struct service_flags flags;
    struct waiting waiting;
    const char *name; /* NULL: a job that runs once, under a generated name */
};

/* Makes the service or job. Returns what service_client_end takes. */
int service_make(struct service_put *put, bool job);

/* Takes the user, the role and the count from the existing service, unless they are given. So the same file changes
 * nothing when another operator applies it. `before` is NULL for a new service, which runs as the caller. Appends what
 * differs, and returns whether anything does. */
bool service_compare(struct service_client *c, struct compose_service *service, const ServiceView *before,
                     struct buf *ret);

#endif

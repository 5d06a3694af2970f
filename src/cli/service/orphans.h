/* SPDX-License-Identifier: Apache-2.0
 * Handles the services of a stack that its file no longer defines. --remove-orphans normally removes them before the
 * deployment. If a service in the file takes over an orphan's public port or route, the orphans keep serving until the
 * deployment has succeeded. */
#ifndef CONCLAVE_CLI_SERVICE_ORPHANS_H
#define CONCLAVE_CLI_SERVICE_ORPHANS_H

#include "cli/service/project.h"
#include "cli/service/wait.h"

struct orphan_names {
    const char *items[COMPOSE_FILE_SERVICES];
    const ServiceView *views[COMPOSE_FILE_SERVICES]; /* NULL if another service takes over its volume */
    size_t count;
};

struct orphans {                       /* all zeros is empty */
    struct orphan_names before, after; /* removed before and after the deployment */
};

/* Finds and prints the orphans. `changes` are the planned puts. Without `remove` it only prints a note for each. */
int orphans_plan(const struct project *p, const struct service_change *changes, size_t count, bool remove,
                 struct orphans *ret);
/* Removes the services, and waits for their end even with --detach. Some of them may be gone already. */
int orphans_remove(const struct project *p, const struct waiting *how, struct orphan_names *names);
/* Like service_wait, but also removes orphans->after. It ignores --detach if there are any. */
int orphans_wait(const struct project *p, const struct waiting *how, const struct awaited *services, size_t count,
                 struct orphans *orphans);

#endif

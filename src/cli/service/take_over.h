/* SPDX-License-Identifier: Apache-2.0
 * Makes a stack of a file that has run as a plain one. Its services get new names, and its volumes keep theirs. */
#ifndef CONCLAVE_CLI_SERVICE_TAKE_OVER_H
#define CONCLAVE_CLI_SERVICE_TAKE_OVER_H

#include "cli/service/project.h"

struct take_over {
    const char *services[COMPOSE_FILE_SERVICES]; /* of the plain file, which have to end first */
    size_t count;
};

/* Finds what the plain file has left. ERR_EXISTS: there is something, and `permitted` is false; or a service could
 * start on another machine than the one that has its host paths. While plain services exist they write the volumes, so
 * the plan cannot be checked with those, and take_over_volumes gives them to the stack's services afterward. */
int take_over_prepare(struct project *p, bool permitted, struct take_over *ret);
int take_over_volumes(struct project *p);

#endif

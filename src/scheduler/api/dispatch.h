/* SPDX-License-Identifier: Apache-2.0
 * Applies the rules that hold for every operation of /conclave/v1, so that no handler has to remember them. */
#ifndef CONCLAVE_SCHEDULER_API_DISPATCH_H
#define CONCLAVE_SCHEDULER_API_DISPATCH_H

#include "scheduler/api/routes.h"

/* Rejects an unsupported method or dry run, and returns false then. It runs on the master that receives the request,
 * because the leader may have an older version that would apply the change. */
bool dispatch_admits(const struct http_request *request, const struct route *route);
/* Parses the arguments, checks the feature level, and calls the route's handler. */
void dispatch(struct call *call, const struct route *route);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Who may do what. Each route names the right that it needs (routes.c), and one function decides. */
#ifndef CONCLAVE_SCHEDULER_API_ACCESS_H
#define CONCLAVE_SCHEDULER_API_ACCESS_H

#include "scheduler/api/call.h"

enum right {
    RIGHT_NONE,    /* a route that changes nothing has this for changes */
    RIGHT_ANYBODY, /* what load balancers and clients ask before they know the cluster */
    RIGHT_VIEW,    /* what runs where, and how the cluster is */
    RIGHT_RUN,     /* run tasks: the calls of frameworks */
    RIGHT_OPERATE, /* the cluster's configuration, and the commands of operators */
    RIGHT_ADMIN    /* log, snapshots and membership: each gives access to every task's environment */
};

/* Whether the call's principal has the right. For now everybody has every right, because requests prove no identity. */
bool authorise(const struct call *call, enum right right);

#endif

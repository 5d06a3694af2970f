/* SPDX-License-Identifier: Apache-2.0
 * Who may do what. Each route names the right that it needs (routes.c), and it is checked before the handler runs.
 *
 * A request is that of a user of the admin socket, of a master, of a principal with a secret, or of nobody. A master
 * may name the principal that it acts for. The caller is noted on the exchange, so that its stream can be cut later. */
#ifndef CONCLAVE_SCHEDULER_API_ACCESS_H
#define CONCLAVE_SCHEDULER_API_ACCESS_H

#include "scheduler/api/call.h"
#include "scheduler/node/authenticate.h"

/* Whether this master knows enough to let anybody in. After its start its state may be of any age. */
bool access_ready(const struct master_parts *parts);
/* Finds out whose request this is. False: it is nobody's, and *ret_refusal says why. Call it once. */
bool access_identify(const struct master_parts *parts, const struct http_request *request, bool mesos_api,
                     struct refusal *ret_refusal);
/* Returns the caller of a request that was let in. It lives as long as the exchange. */
const struct caller *access_caller(const struct http_request *request);
/* Cuts the streams whose secret is no longer valid, or whose principal has lost a right. A master that is `cut_off`
 * cannot know that, and cuts those of all principals. */
void access_review(const struct master_parts *parts, struct http_server *server, bool cut_off);

/* Whether the caller has the right. */
bool authorise(const struct call *call, enum right right);
/* The same, but it answers the call with 403 if not. */
bool call_require(const struct call *call, enum right right);

#endif

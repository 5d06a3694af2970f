/* SPDX-License-Identifier: Apache-2.0
 * Who may do what. Each route names the right that it needs (routes.c), and it is checked before the handler runs.
 *
 * A request is that of a user of the admin socket, of a master, of a principal with a secret, of a job
 * (job_access.h), or of nobody. A master may name the principal or the job that it acts for. The caller is noted on the
 * exchange, so that its stream can be cut later. */
#ifndef CONCLAVE_SCHEDULER_API_ACCESS_H
#define CONCLAVE_SCHEDULER_API_ACCESS_H

#include "net/http_share.h"
#include "scheduler/api/call.h"
#include "scheduler/node/authenticate.h"

/* Whether this master knows enough to let anybody in. After its start its state may be of any age. */
bool access_ready(const struct master_parts *parts);
/* Finds out whose request this is. False: it is nobody's, and *ret_refusal says why. Call it once. */
bool access_identify(const struct master_parts *parts, const struct http_request *request, bool mesos_api,
                     struct refusal *ret_refusal);
/* Finds the current permissions of a user who was authenticated earlier, or by another master. */
void access_user_find(const struct leader *lead, const char *name, struct caller *ret);
/* Returns the caller of a request that was let in. It lives as long as the exchange. */
const struct caller *access_caller(const struct http_request *request);
/* Cuts the streams whose secret is no longer valid, or whose principal has lost a right. A master that is `cut_off`
 * cannot know that, and cuts those of all principals. */
void access_review(const struct master_parts *parts, struct http_server *server, bool cut_off);

/* The resources that the API divides among users, in addition to those of net/http_share.h. */
enum api_share {
    SHARE_EVENT_STREAMS = HTTP_SHARE_CUSTOM,
    SHARE_APP_STREAMS,
    SHARE_SUBSCRIBERS,
    SHARE_SESSIONS,
    SHARE_QUERY_BYTES,
    SHARE_RELAYS, /* the first of one for each kind of relay */
};
/* Returns whether shares apply to the caller: a user without the `operate` permission. */
bool access_is_limited(const struct caller *caller);
/* Returns the owner of a request body that is still being received. All unauthenticated clients are one owner. */
uint64_t access_body_owner(const struct leader *lead, const struct http_request *head);
/* Assigns the connection to the request's caller. Returns false if that exceeds the caller's share. */
bool access_connection_take(const struct http_request *request);
/* Takes `amount` of a resource until the exchange ends. Returns false if that would exceed the caller's share. */
bool call_share_take(const struct call *call, unsigned kind, size_t amount, size_t used, size_t limit);
/* Returns the limit for one kind of stream: `max`, but no more than a quarter of the HTTP connections. */
unsigned call_streams_max(const struct call *call, unsigned max);

/* Whether the caller has the right. */
bool authorise(const struct call *call, enum right right);
/* The same, but it answers the call with 403 if not. */
bool call_require(const struct call *call, enum right right);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Pipelined requests that overlap. A request that waits for a commit would hold up all those behind it, so a connection
 * would carry one request a commit. Instead the application may let the next request begin before it has answered.
 * Answers are still sent in the order of the requests. Nothing changes for a client that waits for each answer. */
#ifndef CONCLAVE_NET_HTTP_OVERLAP_H
#define CONCLAVE_NET_HTTP_OVERLAP_H

#include "net/http.h"

#define HTTP_OVERLAP_MAX       256  /* requests of one connection whose answers are not queued */
#define HTTP_OVERLAP_TOTAL_MAX 8192 /* of all connections; beyond either, a request waits for the one before it */

/* Says which requests may be handed out while earlier ones lack their answers. All others wait. */
void http_server_overlap(struct http_server *server, bool (*may)(const struct http_request *request));
/* Lets the next request begin. The application needs this one's body no more, and will give it a short answer with
 * http_reply. */
void http_overlap(struct http_exchange *x);

/* Whether earlier requests of its connection lack their answers. It must then get a short answer or be postponed. */
bool http_request_overlaps(const struct http_request *request);
/* Gives the request back as if it had not been handed out. It is handed out again when the earlier ones are answered.
 */
void http_postpone(struct http_exchange *x);

#endif

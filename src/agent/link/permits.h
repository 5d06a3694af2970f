/* SPDX-License-Identifier: Apache-2.0
 * Decides whether an agent may answer an HTTP request. An agent keeps no principals, so it asks the leader.
 *
 * A request waits for that answer, and is then handled again from its beginning. A master is believed by its
 * certificate, because it has checked the principal itself. */
#ifndef CONCLAVE_AGENT_LINK_PERMITS_H
#define CONCLAVE_AGENT_LINK_PERMITS_H

#include "agent/link/master_link.h"
#include "net/http.h"
#include "wire/rights.h"

struct permits; /* Without TLS a cluster has no principals. Then this is NULL, which allows every request. */

struct permit_need {
    enum right right;
    const char *framework_id; /* which the caller must own; NULL: none */
    bool own_api;             /* it is not part of the API of Mesos, so plain_http does not open it */
    bool output_only;         /* the `logs` permission is enough */
    bool foreign_host;        /* see PermitWanted in link.proto */
};

struct permits *permits_new(uv_loop_t *loop, struct master_link *masters,
                            void (*handle)(void *ctx, const struct http_request *request), void *ctx);
/* Refuses what waits, and frees it from the loop. */
void permits_close(struct permits *p);
/* Whether the request may be answered now. If not, it was refused or it waits. */
bool permits_allow(struct permits *p, const struct http_request *request, struct permit_need need);
/* The same for the owner of a framework. It also tells who that is, so that the agent can check further rights. */
bool permits_identify(struct permits *p, const struct http_request *request, const char *framework_id,
                      struct caller *ret);
/* Takes a PERMIT frame. */
int permits_take(struct permits *p, const uint8_t *payload, size_t len, struct err *err);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The handlers that api.c and operator.c lead to. No file outside this directory includes this header. */
#ifndef CONCLAVE_AGENT_API_ROUTES_H
#define CONCLAVE_AGENT_API_ROUTES_H

#include "agent/api/api.h"
#include "agent/api/listings.h"
#include "agent/api/pace.h"
#include "agent/history/sampler.h"
#include "agent/task/slot_pool.h"
#include "net/http_guard.h"
#include "net/operator/call.h"

struct agent_api {
    struct agent_api_options options;
    struct listings *listings;
    struct sampler *sampler;
    struct pace *executor_pace;
    struct slot_pool lines;              /* calls that are connected to switchboards */
    struct http_guard_list http_masters; /* See agent_api_masters_set. */
    uint16_t http_masters_port;
    struct pruning *pruning; /* NULL: none is under way */
    bool closing;
};

/* operator.c */
void operator_handle(struct agent_api *a, const struct http_request *request);

/* nested.c: serves the calls of wire/nested_call.h. */
void nested_handle(struct agent_api *a, const struct http_request *request, const struct operator_call *call);

/* prune.c: the second function answers a call that is under way with 503, and lets its work go on. */
void prune_handle(struct agent_api *a, const struct operator_call *call);
void prune_close(struct agent_api *a);

/* executor.c: the first function queues a call, and the second serves it when its rate limit lets it pass. */
void executor_handle(struct agent_api *a, const struct http_request *request);
void executor_serve(void *api, const struct http_request *request);

/* usage_history.c */
void history_handle(struct agent_api *a, const struct http_request *request);
void last_hour_handle(struct agent_api *a, const struct http_request *request);

/* legacy.c */
void state_handle(struct agent_api *a, const struct http_request *request);
void containers_handle(struct agent_api *a, const struct http_request *request);
void statistics_handle(struct agent_api *a, const struct http_request *request);
void usage_handle(struct agent_api *a, const struct http_request *request);
void real_paths_handle(struct agent_api *a, const struct http_request *request);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * GET /monitor/history and /monitor/service: queries of the usage history (agent/history/sampler.h). */
#include <stdio.h>
#include <string.h>

#include "agent/api/routes.h"
#include "base/clock.h"
#include "base/number.h"

#define TIME_MAX_MS (UINT64_C(1) << 48)
#define STEP_MAX_MS (UINT64_C(31) * 24 * 3600 * 1000)

static void on_response(void *exchange, struct buf *response) {
    if (response)
        http_reply_buffer(exchange, "application/json", response);
    else
        http_reply_text(exchange, 503, "The agent is stopping or low on memory: try again later");
}

static void query_submit(struct agent_api *a, const struct http_request *request, const struct history_query *query) {
    if (!sampler_ask(a->sampler, query, on_response, request->exchange))
        http_reply_text(request->exchange, 503, "Too many usage queries are pending on this agent: try again later");
}

/* Leaves *ret alone if the parameter is absent. */
static bool number_read(const struct http_request *request, const char *name, uint64_t max, uint64_t *ret) {
    char text[24];
    const int rc = http_query_get(request->query, name, text, sizeof text);
    return rc == ERR_NOT_FOUND || (rc == 0 && number_parse(text, strlen(text), max, ret));
}

static bool range_read(const struct http_request *request, struct history_query *ret) {
    uint64_t since_ms = 0, until_ms = 0, step_ms = 0;
    if (!number_read(request, "since_wall_ms", TIME_MAX_MS, &since_ms) ||
        !number_read(request, "until_wall_ms", TIME_MAX_MS, &until_ms) ||
        !number_read(request, "step_ms", STEP_MAX_MS, &step_ms))
        return false;
    if (since_ms >= until_ms || step_ms == 0 || step_ms % USAGE_INTERVAL_MS != 0) return false;
    since_ms -= since_ms % USAGE_INTERVAL_MS;
    ret->since_s = since_ms / 1000;
    ret->step_s = step_ms / 1000;
    ret->steps = (until_ms - since_ms + step_ms - 1) / step_ms;
    return ret->steps <= USAGE_STEPS_MAX;
}

/* The route requires the permission to view everything. A master passes the permissions of a user who lacks that. */
static bool viewer_read(const struct http_request *request, struct caller *ret) {
    char permissions[RIGHTS_BYTES];
    const int rc = http_query_get(request->query, "permissions", permissions, sizeof permissions);
    if (rc == ERR_NOT_FOUND) {
        *ret = caller_unchecked;
        return true;
    }
    if (rc || (*permissions && !rights_valid(permissions))) return false;
    caller_init(ret, "", permissions);
    return true;
}

void history_handle(struct agent_api *a, const struct http_request *request) {
    struct history_query query = {.format = HISTORY_COLUMNS};
    uint64_t limit = UINT64_MAX;
    const int rc = http_query_get(request->query, "service", query.service, sizeof query.service);
    if (!range_read(request, &query)) {
        http_reply_text(request->exchange, 400,
                        "Invalid time range: since_wall_ms must be before until_wall_ms, and step_ms must be a "
                        "multiple of 10000 that divides the range into at most 1000 steps");
    } else if ((rc && rc != ERR_NOT_FOUND) || !number_read(request, "limit", UINT64_MAX, &limit) ||
               !viewer_read(request, &query.viewer)) {
        http_reply_text(request->exchange, 400, "Invalid 'service', 'limit' or 'permissions' in the query");
    } else {
        query.limit = limit;
        query_submit(a, request, &query);
    }
}

void last_hour_handle(struct agent_api *a, const struct http_request *request) {
    struct history_query query = {.format = HISTORY_POINTS,
                                  .step_s = HISTORY_INTERVAL_S,
                                  .steps = HISTORY_HOUR_S / HISTORY_INTERVAL_S,
                                  .viewer = caller_unchecked};
    char framework[ID_BYTES_MAX + 1];
    if (http_query_get(request->query, "framework_id", framework, sizeof framework) != 0 ||
        http_query_get(request->query, "service", query.service, sizeof query.service) != 0) {
        http_reply_text(request->exchange, 400, "Expecting 'framework_id' and 'service' in the query");
        return;
    }
    /* The master has checked the framework, so a service of any other one has no points. */
    const char *role = service_totals_role(sampler_totals(a->sampler), framework, query.service);
    const uint64_t now_s = clock_wall_ms() / USAGE_INTERVAL_MS * HISTORY_INTERVAL_S;
    if (role) {
        (void)snprintf(query.role, sizeof query.role, "%s", role);
        query.limit = 1;
    }
    query.since_s = now_s > HISTORY_HOUR_S ? now_s - HISTORY_HOUR_S : 0;
    query_submit(a, request, &query);
}

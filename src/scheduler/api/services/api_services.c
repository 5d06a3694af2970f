/* SPDX-License-Identifier: Apache-2.0
 * /conclave/v1/services, and the other routes that read services: overview, http_sd, traefik and /metrics/services. */
#include "net/ports.h"
#include "scheduler/reader/proxy/profile.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/services/service_writes.h"

/* A master that may have missed the service's creation must not deny it, because resolvers remember a denial. */
static void services_answer(struct call *call, enum question_kind kind) {
    struct question question, *q = call_question(call, kind, &question);
    if (call->args->has_name && !call_service_name(call, q->service)) return;
    q->stale = call->stale;
    question_restrict(q, call->caller);
    if (!*q->service || question_service_after(q, call->lead->state, NULL))
        call_answer(call, q);
    else if (call->stale)
        reply_unavailable(call->x,
                          "Service not found on this master, whose state may be out of date: try another master");
    else
        call_reply_format(call, 404, "Service or job '%s' not found: see conclave ps", q->service);
}

void serve_list_services(struct call *call) {
    services_answer(call, QUESTION_SERVICES);
}

void serve_get_service(struct call *call) {
    services_answer(call, QUESTION_SERVICE);
}

void serve_explain_service(struct call *call) {
    services_answer(call, QUESTION_WHY);
}

void serve_list_endpoints(struct call *call) {
    services_answer(call, QUESTION_ENDPOINTS);
}

void serve_list_stacks(struct call *call) {
    services_answer(call, QUESTION_STACKS);
}

void serve_get_overview(struct call *call) {
    services_answer(call, QUESTION_OVERVIEW);
}

void serve_list_prometheus_targets(struct call *call) {
    struct question q;
    call_question(call, QUESTION_TARGETS, &q);
    q.limit = UINT64_MAX;
    call_answer(call, &q);
}

/* Every release has deployed its polling proxy with this user and this host name. */
static bool is_own_proxy(const struct call *call) {
    const char *host = http_request_header(call->request, "Host");
    return call->principal && !strcmp(call->principal, PROXY_USER) && host &&
           !strncmp(host, MASTERS_NAME ":", strlen(MASTERS_NAME ":"));
}

/* Traefik keeps what it has when it gets an error, and that is newer than what a stale master could give. */
void serve_get_traefik_configuration(struct call *call) {
    if (call->stale)
        reply_unavailable(call->x, "This master's state may be out of date: try another master");
    else
        call_answer(call, &(struct question){
                              .kind = QUESTION_TRAEFIK, .for_own_proxy = is_own_proxy(call), .limit = UINT64_MAX});
}

void api_metrics_services(struct call *call) {
    call_answer(call, &(struct question){.kind = QUESTION_SERVICE_METRICS, .limit = UINT64_MAX});
}

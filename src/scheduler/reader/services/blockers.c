/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/blockers.h"

#include <string.h>

#include "base/reason_codes.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/reader/services/port_reasons.h"
#include "scheduler/reader/services/pull_reasons.h"
#include "scheduler/reader/survival/risks.h"
#include "services/proxy/backends.h"
#include "services/spec/spec_failover.h"

#define STATUS_ARENA (4u << 20)

static bool reason_is(const struct diagnosis *d, const char *code) {
    return d->reason_code && !strcmp(d->reason_code, code);
}

static bool lacks_capacity(const struct diagnosis *d) {
    return reason_is(d, SERVICE_REASON_UNPLACEABLE) || reason_is(d, SERVICE_REASON_QUOTA_EXCEEDED) ||
           reason_is(d, SERVICE_REASON_CLUSTER_FULL) || reason_is(d, SERVICE_REASON_MAKING_ROOM);
}

/* Whether the reason so far says nothing about why the existing copies do not work. */
static bool is_secondary(const struct diagnosis *d) {
    return !d->reason.len || lacks_capacity(d) || reason_is(d, SERVICE_REASON_UNBALANCED) ||
           reason_is(d, SERVICE_REASON_CONSTRAINT_VIOLATED) || reason_is(d, SERVICE_REASON_MAINTENANCE_PENDING) ||
           reason_is(d, SERVICE_REASON_AVOIDING_MACHINES) || reason_is(d, SERVICE_REASON_ROLLED_BACK);
}

static void sentence_join(struct diagnosis *d, const struct buf *sentence, const char *code, bool leads) {
    const struct buf *first = leads ? sentence : &d->reason, *second = leads ? &d->reason : sentence;
    struct buf joined;
    buf_init(&joined, d->reason.max);
    (void)buf_append(&joined, first->data, first->len);
    if (second->len) {
        (void)buf_append_str(&joined, first->data[first->len - 1] == '?' ? " " : ". ");
        (void)buf_append(&joined, second->data, second->len);
    }
    buf_done(&d->reason);
    d->reason = joined;
    if (leads) d->reason_code = code;
}

static void sentence_add(struct diagnosis *d, const struct buf *sentence, const char *code) {
    sentence_join(d, sentence, code, is_secondary(d));
}

static bool has_failed(const struct task *copy) {
    return task_state_terminal(copy->state) || (copy->has_healthy && !copy->healthy);
}

/* Returns the copy that holds up a replacement, or a failed copy of a service that is down. Failed copies go first. */
static const struct task *blocking_copy(const struct view *view, const struct diagnosis *d) {
    const struct state *state = view->state;
    const struct task *starting = NULL;
    if (!d->service->replacing && (d->ready || !lacks_capacity(d))) return NULL;
    for (const struct slot *slot = NULL; (slot = service_slot_after(d->service, slot));) {
        if (slot->ready_ms || slot->stop_ms || (d->service->replacing && !slot->replace_ms)) continue;
        const struct task *copy = state_task(state, slot->task);
        if (!copy && slot->not_before_ms > view->soft->cluster_ms) copy = slot_end(state, slot, 0);
        if (copy && has_failed(copy)) return copy;
        if (copy && slot->replace_ms && (copy->state == TASK_RUNNING || copy->state == TASK_STARTING)) starting = copy;
    }
    return starting;
}

static const char *condition_of(const struct task *copy) {
    if (task_state_terminal(copy->state)) return "has exited";
    if (has_failed(copy)) return "is failing its health check";
    if (copy->state == TASK_STARTING) return "is starting";
    return copy->healthy ? "has not passed its readiness check yet" : "has not passed its health check yet";
}

static void copy_say(const struct view *view, const struct diagnosis *d, const struct task *copy, struct buf *ret) {
    const struct agent *agent = state_agent(view->state, copy->agent);
    struct arena arena;
    arena_init(&arena, STATUS_ARENA);
    bool has_detail = has_failed(copy) || copy->state == TASK_STARTING;
    const char *detail = has_detail ? view_task_message(view, copy, &arena) : NULL;
    (void)buf_printf(ret, "A %scopy %s", d->service->replacing ? "new " : "", condition_of(copy));
    if (agent) (void)buf_printf(ret, " on %.64s", agent->hostname);
    if (detail && *detail) (void)buf_printf(ret, " (%.300s)", detail);
    arena_done(&arena);
}

void blocker_say(const struct view *view, struct diagnosis *d) {
    if (d->service->stopped || d->service->job) return;
    bool unexplained = is_secondary(d) || reason_is(d, SERVICE_REASON_UPDATING);
    const struct task *copy = unexplained ? blocking_copy(view, d) : NULL;
    struct buf sentence;
    buf_init(&sentence, d->reason.max);
    if (copy) {
        copy_say(view, d, copy, &sentence);
        sentence_add(d, &sentence, has_failed(copy) ? SERVICE_REASON_COPIES_FAILING : SERVICE_REASON_STARTING);
        d->witness = copy;
        buf_clear(&sentence);
    }
    if (prepull_say(view, d->service, PREPULL_PULLING, &sentence) ||
        (d->ready < d->count && prepull_say(view, d->service, PREPULL_SKIPPED, &sentence)))
        sentence_add(d, &sentence, SERVICE_REASON_PULLING_IMAGE);
    else if (unexplained && prepull_say(view, d->service, PREPULL_FAILED, &sentence))
        sentence_add(d, &sentence, SERVICE_REASON_UPDATING);
    buf_done(&sentence);
}

static void labels_say(const struct view *view, struct diagnosis *d) {
    const struct site *site = routing_site(view->routing, d->service);
    if (proxy_set_cost(&site->set) == COSTS_NOTHING) return;
    (void)buf_printf(&d->reason, "%s%s, because %s", d->reason.len ? "; " : "",
                     site_has_routes(site) ? "Some Traefik labels are not applied"
                                           : "No routes are published to Traefik",
                     site->set.notes->text);
    if (!d->reason_code) d->reason_code = SERVICE_REASON_INVALID_LABELS;
    d->facts.invalid_labels = true;
}

/* Losing a route is not a problem, because it is the normal state of the idle stack in a blue-green deployment. */
static void lost_route_say(const struct view *view, struct diagnosis *d) {
    const char *owner = routing_site(view->routing, d->service)->yields_to;
    if (!owner) return;
    (void)buf_printf(
        &d->reason,
        "%sStack %s has the same route and receives its requests; to take the route, run conclave up --take-route",
        d->reason.len ? "; " : "", owner);
    if (!d->reason_code) d->reason_code = SERVICE_REASON_ROUTE_TAKEN;
}

static void routed_port_say(const struct view *view, struct diagnosis *d) {
    d->port_pending = routed_port_examine(view, d->service, &d->port_problem);
    if (!d->port_problem.len) return;
    sentence_add(d, &d->port_problem, SERVICE_REASON_PORT_NOT_LISTENING);
    uint32_t routed[ROUTED_PORTS_MAX];
    d->facts.route_closed = proxy_routed_ports(state_version(view->state, d->service->version)->parsed, routed) > 0;
}

void routes_say(const struct view *view, struct diagnosis *d) {
    const struct version *wanted = state_version(view->state, d->service->version);
    bool is_routed = view->routing && !d->service->stopped;
    if (is_routed && wanted->parsed->n_networks) labels_say(view, d);
    routed_port_say(view, d);
    if (is_routed && !d->service->takes_routes && wanted->ingress.route_count) lost_route_say(view, d);
}

void failover_say(const struct view *view, struct diagnosis *d) {
    const struct service *s = d->service;
    if (s->stopped || !spec_has_failover(state_version(view->state, s->version)->parsed)) return;
    const struct service_health so_far = service_health_of(&d->facts);
    struct buf sentence;
    buf_init(&sentence, d->reason.max);
    enum risk_level risk = service_is_in_transition(&d->facts) ? RISK_EXPECTED : risk_of(view, s, &sentence);
    if (risk == RISK_PROBLEM)
        sentence_join(d, &sentence, SERVICE_REASON_FAILOVER_AT_RISK, !so_far.trouble);
    else if (sentence.len)
        sentence_join(d, &sentence, SERVICE_REASON_FAILOVER_NOT_READY, !d->reason.len);
    buf_done(&sentence);
    d->facts.failover_at_risk = risk == RISK_PROBLEM;
    d->facts.failover_pending = risk != RISK_NONE;
    d->failover_ready = risk == RISK_NONE && so_far.severity <= SEVERITY_WARNING;
}

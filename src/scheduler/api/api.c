/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/api.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "base/log.h"
#include "base/released_text.h"
#include "net/http_guard.h"
#include "net/http_overlap.h"
#include "net/master_headers.h"
#include "net/ports.h"
#include "scheduler/api/alarms.h"
#include "scheduler/api/answer.h"
#include "scheduler/api/aside.h"
#include "scheduler/api/api_diff.h"
#include "scheduler/api/api_masters.h"
#include "scheduler/api/deployments/deployer.h"
#include "scheduler/api/dispatch.h"
#include "scheduler/api/event_streams.h"
#include "scheduler/api/file_reads.h"
#include "scheduler/api/job_access.h"
#include "scheduler/api/marathon.h"
#include "scheduler/api/relay.h"
#include "scheduler/api/routes.h"
#include "scheduler/api/series.h"
#include "scheduler/api/services/shown_revisions.h"
#include "scheduler/api/subscribers.h"
#include "scheduler/api/webui.h"
#include "scheduler/api/write_gate.h"
#include "scheduler/node/write_window.h"

#define READ_BODY_BYTES 1024 /* a request with a larger body is admitted like a write */
#define RETRIES_MAX     50   /* held requests that one turn of the loop serves */

#define REVIEW_MS      400   /* so a revoked right ends its streams within a second */
#define CUT_OFF_MS     10000 /* without a leader; then this master may have missed a revocation */
#define REFUSAL_LOG_MS 10000 /* between lines in the log, so that strangers cannot fill it */
#define ADMIN_GROUP    "conclave"

struct held {
    struct queue on_list;
    struct api *api;
    const struct http_request *request;
    uint64_t since_ms;
};

struct api {
    struct master_parts *parts;
    struct leader *lead; /* of `parts` */
    struct http_server *server;
    struct api_modules modules;
    struct file_source log_files;
    struct queue held;
    unsigned held_count;
    bool stopped; /* the parts of the master are closing */
    uint64_t review_due_ms, leader_heard_ms, refusal_log_due_ms;
    uv_timer_t again; /* when more are held than one turn of the loop serves */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

/* The files of --webui-dir belong to the route "/". */
static const struct route *route_of(const struct api *api, const struct http_request *r) {
    const struct route *route = route_find(r->method, r->path);
    return !route && webui_has(api->lead->config->webui, r->path) ? route_find(r->method, "/") : route;
}

enum gate { GATE_OPEN, GATE_REDIRECT, GATE_WAIT };

static enum gate leader_gate(const struct leader *lead, const char **ret_leader) {
    if (lead->current) return replica_handing_over(lead->replica) ? GATE_WAIT : GATE_OPEN;
    return leader_known(lead, ret_leader, NULL) ? GATE_REDIRECT : GATE_WAIT;
}

static void held_forget(struct held *held) {
    queue_remove(&held->on_list);
    held->api->held_count--;
    free(held);
}

static void held_on_closed(void *ctx) {
    held_forget(ctx);
}

static void request_hold(struct api *api, const struct http_request *r) {
    struct held *held = api->held_count < API_HELD_MAX ? malloc(sizeof *held) : NULL;
    if (!held) {
        reply_no_leader(r->exchange);
        return;
    }
    *held = (struct held){.api = api, .request = r, .since_ms = clock_mono_ms()};
    queue_push(&api->held, &held->on_list);
    api->held_count++;
    http_exchange_on_closed(r->exchange, held_on_closed, held);
}

/* ---- answering ---- */

struct serving {
    uint64_t index; /* not 0 for a read of this master's own state */
    bool stale;
    const char *leader; /* not NULL: the request is forwarded to it */
    const char *member; /* not NULL: the client asks that master */
};

static void request_answer(struct api *api, const struct http_request *r, const struct route *route,
                           struct serving how) {
    struct arena arena;
    struct call call = {.parts = api->parts,
                        .lead = api->lead,
                        .request = r,
                        .x = r->exchange,
                        .caller = access_caller(r),
                        .principal = access_caller(r)->name,
                        .arena = &arena,
                        .index = how.index,
                        .stale = how.stale,
                        .server = api->server,
                        .modules = &api->modules,
                        .operation = route_operation(route, r->method)};
    arena_init(&arena, CALL_ANSWER_MAX);
    if (how.member && r->local)
        relay_local(&call, how.member);
    else if (how.member)
        relay_targeted(&call, how.member);
    else if (how.leader)
        relay_change(&call, how.leader);
    else
        dispatch(&call, route);
    arena_done(&arena);
}

static void read_now(struct api *api, const struct http_request *r, const struct route *route, bool stale) {
    uint64_t index = api->parts->applied.entry; /* of an entry that is half applied the answer may lack commands */
    if (index == 0)
        reply_unavailable(r->exchange, "This master has not applied any log entries yet");
    else
        request_answer(api, r, route, (struct serving){.index = index, .stale = stale});
}

struct reading { /* waits until this master has applied what was committed before */
    struct api *api;
    const struct http_request *request; /* NULL once its connection is gone */
    const struct route *route;
    bool lasts; /* ROUTE_LASTS */
};

static void reading_closed(void *ctx) {
    ((struct reading *)ctx)->request = NULL;
}

static void reading_done(void *ctx, int status) {
    struct reading reading = *(struct reading *)ctx;
    free(ctx);
    if (!reading.request) return;
    http_exchange_on_closed(reading.request->exchange, NULL, NULL);
    if (status && !reading.lasts)
        reply_unavailable(reading.request->exchange, "Cannot reach the leader");
    else
        read_now(reading.api, reading.request, reading.route, status != 0);
}

/* Returns the address in the request's MASTER_TARGET_HEADER, or NULL if it has none or names this master. */
static const char *other_target(const struct leader *lead, const struct http_request *r) {
    const char *target = http_request_header(r, MASTER_TARGET_HEADER);
    return target && strcmp(target, lead->config->http_advertise) != 0 ? target : NULL;
}

/* Serves a read from this master's own state. False: the request is for the leader.
 * A master that stands in for another one catches up first, so that it knows every task that the client has seen. */
static bool read_serve(struct api *api, const struct http_request *r, const struct route *route) {
    const char *how = strcmp(r->method, "GET") ? NULL : http_request_header(r, "Conclave-Read");
    const struct freshness *freshness = &api->parts->freshness;
    unsigned flags = route->flags | (other_target(api->lead, r) ? ROUTE_FRESH | ROUTE_LASTS : 0);
    bool lasts = !how && (flags & ROUTE_LASTS) && freshness->ever;
    bool fresh = (flags & ROUTE_FRESH) && (!lasts || freshness_holds(freshness, api->lead, clock_mono_ms()));
    if (!how && (route->flags & ROUTE_ANY) && !route_changes(route, r->method))
        how = freshness->ever && !fresh ? "local"
                                        : "linearizable"; /* right after its start the state may be of any age */
    if (!how) return false;
    if (!strcmp(how, "local")) {
        read_now(api, r, route, !freshness_holds(freshness, api->lead, clock_mono_ms()));
        return true;
    }
    if (strcmp(how, "linearizable")) {
        http_reply_text(r->exchange, 400, "Conclave-Read: must be local or linearizable");
        return true;
    }
    struct reading *reading = malloc(sizeof *reading);
    if (!reading) {
        reply_unavailable(r->exchange, "Out of memory");
        return true;
    }
    *reading = (struct reading){.api = api, .request = r, .route = route, .lasts = lasts};
    http_exchange_on_closed(r->exchange, reading_closed, reading);
    replica_read(api->lead->replica, reading_done, reading);
    return true;
}

/* A page cannot follow a redirect, because its browser may then send "Origin: null". Other clients drop their
 * credentials at a redirect. */
static bool is_forwarded(const struct http_request *r, const struct route *route) {
    if (route->flags & ROUTE_LEADER) return false;
    return (route->flags & ROUTE_ANY) || http_request_header(r, "Origin") || relay_brought(r) ||
           *access_caller(r)->name;
}

/* The Mesos operator API has reads and writes on one route. Only its writes have large bodies. */
static bool needs_admission(const struct http_request *r, const struct route *route) {
    if (route->flags & ROUTE_URGENT) return false;
    return route_changes(route, r->method) || ((route->flags & ROUTE_LEADER) && r->body_len > READ_BODY_BYTES);
}

/* Serves or refuses a request; true if it is still without an answer because no leader is known. */
static bool request_serve(struct api *api, const struct http_request *r, const struct route *route) {
    const char *leader = NULL;
    if ((route->flags & (ROUTE_LEADER | ROUTE_ANY)) && read_serve(api, r, route)) return false;
    bool leads = (route->flags & ROUTE_LEADER) || route_changes(route, r->method);
    enum gate gate = leads ? leader_gate(api->lead, &leader) : GATE_OPEN;
    if (gate == GATE_WAIT) return true;
    if (gate == GATE_REDIRECT && !is_forwarded(r, route))
        reply_redirect(r, leader);
    else if (gate == GATE_OPEN && needs_admission(r, route))
        write_gate_submit(api->modules.write_gate, r, route);
    else
        request_answer(api, r, route, (struct serving){.leader = leader});
    return false;
}

static void reply_stopping(const struct http_request *r) {
    reply_unavailable(r->exchange, "This master is stopping: try another master");
}

/* Leadership may have changed while the request was waiting for admission. */
static void on_admitted(void *ctx, const struct http_request *r, const struct route *route) {
    struct api *api = ctx;
    if (api->stopped)
        reply_stopping(r);
    else if (api->lead->current && !replica_handing_over(api->lead->replica))
        request_answer(api, r, route, (struct serving){0});
    else if (http_request_overlaps(r))
        http_postpone(r->exchange);
    else if (request_serve(api, r, route))
        request_hold(api, r);
}

struct arrival {
    const struct leader *lead;
    bool authenticated;
};

static void guard_fill(void *ctx, struct http_guard_ours *ret) {
    const struct arrival *arrival = ctx;
    const struct leader *lead = arrival->lead;
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
    http_guard_add_machine(&ret->machine);
    http_guard_add(&ret->machine, lead->config->hostname);
    http_guard_add(&ret->machine, MASTERS_NAME);
    http_guard_add(&ret->named, state_config(lead->state)->http_names);
    replica_status(lead->replica, &status);
    for (unsigned i = 0, n = members_view(lead, &status, views); i < n; i++)
        http_guard_add(&ret->servers, views[i].http);
    ret->any_host = arrival->authenticated;
    ret->takes = route_takes;
    ret->port = lead->config->http_listen.port;
}

static void request_refuse(struct api *api, const struct http_request *r, const struct route *route,
                           const struct refusal *refusal) {
    api->parts->tallies.requests_refused += refusal->status != 503;
    if (refusal->status != 503 && clock_mono_ms() >= api->refusal_log_due_ms) {
        api->refusal_log_due_ms = clock_mono_ms() + REFUSAL_LOG_MS;
        log_event(LOG_WARN, "request_refused", "status=%d peer=%s route=%s principal=%s total=%" PRIu64,
                  refusal->status, r->peer, route->path, access_caller(r)->name, api->parts->tallies.requests_refused);
    }
    http_set_error_cause(r->exchange, refusal->cause);
    credential_refuse(r, refusal->status, refusal->why);
}

/* This is the one place where a request is let in. Returns its route, or NULL if it has been answered. */
static const struct route *request_admit(struct api *api, const struct http_request *r) {
    const struct route *route = route_of(api, r);
    struct refusal refusal;
    bool known = access_identify(api->parts, r, route && route_is_of_mesos(route), &refusal);
    /* The guard rejects this too, but does not know the methods for the Allow header. */
    if (route && !strcmp(r->method, "OPTIONS") && !http_request_header(r, "Origin") && !dispatch_admits(r, route))
        return NULL;
    if (!http_guard_admits(r, guard_fill, &(struct arrival){api->lead, *access_caller(r)->name != '\0'})) return NULL;
    if (!route) {
        http_set_error_cause(r->exchange, ERR_CAUSE_UNKNOWN_ROUTE);
        http_reply_text(r->exchange, 404, RELEASED_UNKNOWN_ROUTE);
        return NULL;
    }
    enum right right = route_right(route, r->method);
    if (known && caller_is_job(access_caller(r)) && right != RIGHT_ANYBODY)
        known = job_may_use(access_caller(r), route_operation(route, r->method), &refusal);
    if (known && caller_require(access_caller(r), right, &refusal)) return route;
    if (refusal.status == 401 && right == RIGHT_ANYBODY) return route;
    if (route->flags & ROUTE_PROBE) return route;
    request_refuse(api, r, route, &refusal);
    return NULL;
}

/* Returns the address of the master to which the request is relayed, or NULL. A user of the admin socket names it as
 * the Host. Public routes are not relayed for other clients, because their callers may be anonymous. */
static const char *member_named(const struct leader *lead, const struct http_request *r, const struct route *route) {
    if (!r->local) {
        bool is_public = route_right(route, r->method) == RIGHT_ANYBODY;
        return is_public || (route->flags & ROUTE_AGENT) ? NULL : other_target(lead, r);
    }
    const char *host = http_request_header(r, "Host");
    return host && strcmp(host, lead->config->http_advertise) != 0 && relay_is_member(lead, host) ? host : NULL;
}

/* Only calls of frameworks do, and api_scheduler.c says which. */
static bool may_overlap(const struct http_request *r) {
    return !r->local && !strcmp(r->path, "/api/v1/scheduler") && !strcmp(r->method, "POST") &&
           !http_request_header(r, "Conclave-Read") && !http_request_header(r, MASTER_TARGET_HEADER);
}

static void on_request(void *ctx, const struct http_request *r) {
    struct api *api = ctx;
    if (api->stopped) {
        reply_stopping(r);
        return;
    }
    if (http_request_overlaps(r) && (!api->lead->current || replica_handing_over(api->lead->replica))) {
        http_postpone(r->exchange); /* it would be held or handed on */
        return;
    }
    const struct route *route = request_admit(api, r);
    if (!route || !dispatch_admits(r, route)) return;
    if (!access_connection_take(r)) {
        reply_overloaded(r->exchange, "You have too many open connections to this master: close some, and try again");
        return;
    }
    const char *member = member_named(api->lead, r, route);
    if (member)
        request_answer(api, r, route, (struct serving){.member = member});
    else if (request_serve(api, r, route))
        request_hold(api, r);
}

void api_tick(struct api *api, uint64_t now_ms) {
    write_gate_wake(api->modules.write_gate);
    deployer_wake(api->modules.deployer);
    if (api->modules.series) series_tick(api->modules.series, now_ms);
    if (api->modules.relays) relays_tick(api->modules.relays, api->lead->leader_id, now_ms);
    if (freshness_holds(&api->parts->freshness, api->lead, now_ms)) api->leader_heard_ms = now_ms;
    if (now_ms < api->review_due_ms) return;
    api->review_due_ms = now_ms + REVIEW_MS;
    access_review(api->parts, api->server, now_ms - api->leader_heard_ms >= CUT_OFF_MS);
    if (now_ms - api->leader_heard_ms >= CUT_OFF_MS) app_streams_end(api->modules.app_streams);
    app_streams_tick(api->modules.app_streams, now_ms);
}

void api_alarms_of(const struct api *api, struct alarms *ret) {
    api_alarms_collect(&(struct call){.parts = api->parts, .lead = api->lead, .server = api->server}, ret);
}

void api_masters_poll(const struct api *api, void (*done)(void *ctx, const struct views *views), void *ctx) {
    if (!api->stopped) surveys_poll(api->modules.surveys, api->parts, done, ctx);
}

void api_applied(struct api *api) {
    deployer_wake(api->modules.deployer);
    write_gate_wake(api->modules.write_gate);
    app_streams_follow(api->modules.app_streams, api->lead->state);
}

static void on_again(uv_timer_t *timer) {
    api_retry_held(timer->data, clock_mono_ms());
}

void api_retry_held(struct api *api, uint64_t now_ms) {
    const char *leader;
    bool decided = leader_gate(api->lead, &leader) != GATE_WAIT;
    for (unsigned n = 0; !queue_empty(&api->held); n++) {
        struct held *held = QUEUE_ENTRY(api->held.next, struct held, on_list);
        const struct http_request *r = held->request;
        if (!decided && now_ms < held->since_ms + API_HOLD_MS) return; /* and those behind it came later */
        if (n == RETRIES_MAX) {
            CHECK(uv_timer_start(&api->again, on_again, 1, 0) == 0);
            return;
        }
        http_exchange_on_closed(r->exchange, NULL, NULL);
        held_forget(held);
        if (!decided || request_serve(api, r, route_of(api, r))) reply_no_leader(r->exchange);
    }
}

static uint64_t body_owner(void *ctx, const struct http_request *head) {
    const struct api *api = ctx;
    return access_body_owner(api->lead, head);
}

/* ---- life ---- */

/* Makes the modules that need no server. */
static bool modules_open(struct api *api) {
    struct api_modules *m = &api->modules;
    uv_loop_t *loop = api->parts->loop;
    api->log_files = (struct file_source){.loop = loop, .log_dir = "/master"};
    *m = (struct api_modules){.app_streams = app_streams_new(),
                              .diffs = diffs_new(),
                              .file_reads = file_reads_new(),
                              .log_files = &api->log_files,
                              .large_calls = large_calls_new(loop),
                              .relays = relays_new(),
                              .series = series_new(api->parts),
                              .shown_revisions = shown_revisions_new(),
                              .surveys = surveys_new()};
    return m->app_streams && m->diffs && m->file_reads && m->large_calls && m->relays && m->series && m->surveys &&
           m->shown_revisions && answers_new(loop, &m->answers) == 0;
}

void api_free(struct api *api) {
    const struct api_modules *m = &api->modules;
    app_streams_free(m->app_streams);
    deployer_free(m->deployer);
    diffs_free(m->diffs);
    file_reads_free(m->file_reads);
    large_calls_free(m->large_calls);
    relays_free(m->relays);
    if (m->series) series_free(m->series);
    shown_revisions_free(m->shown_revisions);
    surveys_free(m->surveys);
    write_gate_free(m->write_gate);
    free(api);
}

int api_open(struct master_parts *parts, struct api **ret, struct err *err) {
    struct api *api = calloc(1, sizeof *api);
    if (!api) return err_set(err, ERR_NOMEM, "out of memory");
    api->parts = parts;
    api->lead = parts->lead;
    queue_init(&api->held);
    if (!modules_open(api)) {
        api_free(api);
        return err_set(err, ERR_NOMEM, "out of memory");
    }
    struct http_limits limits;
    http_limits_default(&limits);
    limits.connections_max = parts->shares.http;
    if (parts->shares.bodies) limits.body_bytes_total_max = parts->shares.bodies;
    if (parts->shares.answers) limits.answer_bytes_total_max = parts->shares.answers;
    limits.body_bytes_exempt = WRITE_SMALL_MAX;
    limits.body_owner = body_owner;
    limits.kept_path = "/conclave/v1/";
    limits.stream_backlog_bytes_max = 8u << 20; /* the largest event, and what ends its stream */
    limits.stream_timeout_ms = SESSIONS_STALLED_MS;
    int rc = http_server_open(parts->net, &api->lead->config->http_listen, &limits, on_request, api, &api->server, err);
    if (rc) {
        answers_close(api->modules.answers);
        api_free(api);
        return err_wrap(err, "HTTP");
    }
    http_server_overlap(api->server, may_overlap);
    if (parts->tls) http_server_use_tls(api->server, parts->tls);
    CHECK(uv_timer_init(parts->loop, &api->again) == 0);
    api->again.data = api;
    uv_unref((uv_handle_t *)&api->again);
    api->modules.event_streams = event_streams_new(parts, api->server);
    api->modules.subscribers = subscribers_new(parts);
    api->modules.write_gate = write_gate_new(parts, on_admitted, api);
    api->modules.deployer = deployer_new(
        &(struct call){.parts = parts, .lead = api->lead, .server = api->server, .modules = &api->modules});
    *ret = api;
    return 0;
}

void api_stop(struct api *api) {
    api->stopped = true;
    surveys_stop(api->modules.surveys);
    event_streams_stop(api->modules.event_streams);
    app_streams_end(api->modules.app_streams);
    series_free(api->modules.series);
    api->modules.series = NULL;
}

void api_term_ended(struct api *api) {
    write_gate_wake(api->modules.write_gate);
    subscribers_end(api->modules.subscribers);
    deployer_reset(api->modules.deployer);
}

int api_listen_also(struct api *api, const struct address *address, struct err *err) {
    return http_server_listen_also(api->server, address, err);
}

int api_listen_local(struct api *api, const char *path, struct err *err) {
    int rc = http_server_listen_local(api->server, path, ADMIN_GROUP, err);
    if (rc == 0) diffs_use_socket(api->modules.diffs, path);
    return rc;
}

static void on_timer_closed(uv_handle_t *handle) {
    struct api *api = handle->data;
    api->closed(api->closed_ctx);
}

static void on_server_closed(void *ctx) {
    struct api *api = ctx;
    answers_close(api->modules.answers);
    event_streams_close(api->modules.event_streams);
    subscribers_close(api->modules.subscribers);
    write_gate_close(api->modules.write_gate);
    deployer_close(api->modules.deployer);
    uv_close((uv_handle_t *)&api->again, on_timer_closed);
}

void api_close(struct api *api, void (*closed)(void *ctx), void *ctx) {
    api->closed = closed;
    api->closed_ctx = ctx;
    http_server_close(api->server, on_server_closed, api);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/client/client.h"

#include <curl/curl.h>
#include <stdio.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "base/rng.h"
#include "cli/client/api.h"
#include "cli/client/connection.h"
#include "cli/client/discovery.h"
#include "cli/client/master_routes.h"
#include "cli/client/resend.h"
#include "cli/client/transfer.h"
#include "cli/term/interrupt.h"
#include "net/master_headers.h"
#include "wire/json.h"

#define LEADER_MS         2000         /* for an answer that needs no work */
#define SUCCESSOR_MS      50           /* between two looks for a leader */
#define LONG_READ_MS      65000        /* a master answers a long list within a minute, or says why not */
#define SINK_BYTES        (256L << 10) /* that are read from the socket at a time */
#define WATCH_MS          900          /* without an answer, until other masters are asked who leads */
#define CONTACT_MS        1400  /* less than DISCOVERY_SILENCE_MS, so the contact was made during the discovery */
#define RESEND_MS         10000 /* for a leader, after the response to a change was lost */
#define OVERLOAD_MS       60000u
#define OVERLOAD_TIMEOUTS 6u
#define LINE_BYTES        (1u << 20)

void answer_done(struct answer *a) {
    buf_done(&a->body);
}

static bool is_change(const struct request *r) {
    return strcmp(r->method, "GET") != 0;
}

static bool is_dry_run(const struct request *r) {
    const char *query = strchr(r->path, '?');
    char value[2];
    return query && http_query_get(query + 1, "dry_run", value, sizeof value) == 0 && *value == '1';
}

struct leader_watch {
    const struct request *request;
    const struct transfer *transfer;
    uint64_t started_ms, next_ms;
};

static uint64_t watch_due_ms(void) {
    return clock_mono_ms() + WATCH_MS + master_routes()->latency_ms;
}

/* The request stalls during a discovery, which therefore gets at most half of the time until the request fails. */
static unsigned watch_budget_ms(const struct leader_watch *w) {
    uint64_t limit_ms = w->request->timeout_ms, used_ms = clock_mono_ms() - w->started_ms;
    if (!transfer_was_sent(w->transfer) && limit_ms > TRANSFER_CONNECT_MS) limit_ms = TRANSFER_CONNECT_MS;
    uint64_t budget_ms = used_ms < limit_ms ? (limit_ms - used_ms) / 2 : 0;
    return budget_ms < DISCOVERY_MS ? (unsigned)budget_ms : DISCOVERY_MS;
}

/* Gives up a request whose master is no longer the leader. A change is given up only before it is sent. */
static int on_watch_progress(void *ctx, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent) {
    struct leader_watch *w = ctx;
    const struct transfer *t = w->transfer;
    (void)to_get, (void)to_send, (void)sent;
    if (got || clock_mono_ms() < w->next_ms || (is_change(w->request) && transfer_was_sent(t))) return 0;
    struct options known = {0}; /* Discovery also probes the addresses that it has learned. */
    unsigned budget_ms = watch_budget_ms(w);
    bool found = w->request->watched ? client_leader_first(w->request->watched)
                                     : budget_ms > WATCH_MS / 2 + master_routes()->latency_ms &&
                                           discover_leader(&known, budget_ms, NULL) == 0;
    w->next_ms = watch_due_ms();
    return found && leader_replaces(t->address);
}

struct sinking {
    CURL *easy;
    const struct body_sink *sink;
    struct answer *answer;
    uint64_t at;
};

static size_t on_sink_body(char *data, size_t size, size_t n, void *ctx) {
    struct sinking *s = ctx;
    long status = 0;
    curl_easy_getinfo(s->easy, CURLINFO_RESPONSE_CODE, &status);
    if (status != 200) return buf_append(&s->answer->body, data, size * n) == 0 ? size * n : 0;
    if (!s->sink->take(s->sink->ctx, s->answer, s->at, (const uint8_t *)data, size * n)) return 0;
    s->at += size * n;
    return size * n;
}

/* Fills in the failure of a read if the master was just found to be down. */
static bool fails_immediately(const char *host_port, const struct request *r, struct answer *ret) {
    const struct endpoint *e = r->direct || r->anonymous || is_change(r) ? NULL : endpoint_find(host_port);
    if (!e || !endpoint_is_down(e)) return false;
    *ret = (struct answer){.size = UINT64_MAX, .err = e->down_reason};
    buf_init(&ret->body, CLIENT_ANSWER_MAX);
    return true;
}

static int request_once(const char *host_port, const struct request *r, struct answer *ret) {
    if (fails_immediately(host_port, r, ret)) return ret->err.code;
    struct transfer transfer = transfer_open(host_port, r, ret);
    struct leader_watch watch = {r, &transfer, clock_mono_ms(), watch_due_ms()};
    CURL *easy = transfer.easy;
    struct sinking sinking = {.easy = easy, .sink = r->sink, .answer = ret};
    if (r->sink) {
        curl_easy_setopt(easy, CURLOPT_BUFFERSIZE, SINK_BYTES);
        curl_easy_setopt(easy, CURLOPT_WRITEFUNCTION, on_sink_body);
        curl_easy_setopt(easy, CURLOPT_WRITEDATA, &sinking);
    }
    /* The leader may have frozen since it was discovered. */
    if (r->watched || (transfer.is_routed && !connection_get()->direct && master_rank(host_port) == RANK_LEADER)) {
        curl_easy_setopt(easy, CURLOPT_XFERINFOFUNCTION, on_watch_progress);
        curl_easy_setopt(easy, CURLOPT_XFERINFODATA, &watch);
        curl_easy_setopt(easy, CURLOPT_NOPROGRESS, 0L);
    }
    CURLcode code = curl_easy_perform(easy);
    transfer_finish(&transfer, code == CURLE_ABORTED_BY_CALLBACK ? CURLE_OPERATION_TIMEDOUT : code);
    transfer_close(&transfer);
    return ret->status ? 0 : ret->err.code;
}

/* curl would follow a redirect to the leader's own address, so this follows it instead if the leader has a route. */
static int request_following(const char *host_port, const struct request *r, struct answer *ret) {
    const struct endpoint *leader = master_routes()->leader;
    if (!r->follow || !leader || !master_is_indirect(leader->address)) return request_once(host_port, r, ret);
    char location[HOST_PORT_MAX];
    struct request single = *r;
    single.follow = false;
    int rc = request_once(host_port, &single, ret);
    if (rc || ret->status != 307 || !*ret->location) return rc;
    memcpy(location, ret->location, sizeof location);
    answer_done(ret);
    return request_once(location, &single, ret);
}

int client_request(const char *host_port, const struct request *r, struct answer *ret) {
    if (is_change(r) && !is_dry_run(r)) options_announce_cluster();
    uint64_t patience_ms = (uint64_t)r->timeout_ms * OVERLOAD_TIMEOUTS;
    const uint64_t end_ms = clock_mono_ms() + (patience_ms < OVERLOAD_MS ? patience_ms : OVERLOAD_MS);
    for (bool first = true;; first = false) {
        int rc = request_following(host_port, r, ret);
        if (rc || ret->cause != ERR_CAUSE_OVERLOADED) return rc;
        uint8_t jitter_ms; /* keeps rejected clients from returning together */
        random_bytes(&jitter_ms, sizeof jitter_ms);
        uint64_t pause_ms = (uint64_t)ret->retry_after_s * 1000 + jitter_ms;
        if (clock_mono_ms() + pause_ms >= end_ms) return 0;
        if (first) (void)fprintf(stderr, "conclave: %s is overloaded; retrying\n", host_port);
        interrupt_sleep_ms((unsigned)pause_ms);
        if (interrupted()) return 0;
        answer_done(ret);
    }
}

/* Completes the transfers that have ended. Returns whether any of them got a response. */
static bool transfers_finish(CURLM *multi, const struct transfer *transfers, size_t count) {
    int left;
    bool responded = false;
    for (const CURLMsg *m; (m = curl_multi_info_read(multi, &left));)
        for (size_t i = 0; i < count; i++) {
            if (!transfers[i].easy || m->easy_handle != transfers[i].easy) continue;
            transfer_finish(&transfers[i], m->data.result);
            responded |= transfers[i].answer->status != 0;
        }
    return responded;
}

/* Runs and closes the transfers. With `first_only`, those slower than the first have neither status nor error. */
static void transfers_run(struct transfer *transfers, size_t count, bool first_only) {
    CURLM *multi = curl_multi_init();
    int running = 1;
    CHECK(multi);
    for (size_t i = 0; i < count; i++)
        if (transfers[i].easy) curl_multi_add_handle(multi, transfers[i].easy);
    while (running && curl_multi_perform(multi, &running) == CURLM_OK) { /* Every transfer has a timeout. */
        if (transfers_finish(multi, transfers, count) && first_only) break;
        if (running) (void)curl_multi_poll(multi, NULL, 0, 100, NULL);
    }
    for (size_t i = 0; i < count; i++) {
        if (transfers[i].easy) curl_multi_remove_handle(multi, transfers[i].easy);
        transfer_close(&transfers[i]);
    }
    curl_multi_cleanup(multi);
}

/* Asks all masters at once. */
static void request_all(const struct options *o, const struct request *r, struct answer *ret, bool first_only) {
    struct transfer transfers[MASTERS_MAX] = {0};
    for (size_t i = 0; i < o->master_count; i++)
        if (!fails_immediately(o->masters[i], r, &ret[i])) transfers[i] = transfer_open(o->masters[i], r, &ret[i]);
    transfers_run(transfers, o->master_count, first_only);
}

void client_request_batch(const char *host_port, const struct request *requests, size_t count, struct answer *ret) {
    struct transfer transfers[CLIENT_BATCH_MAX] = {0};
    CHECK(count <= CLIENT_BATCH_MAX);
    for (size_t i = 0; i < count; i++) {
        CHECK(!is_change(&requests[i]) || is_dry_run(&requests[i]));
        if (!fails_immediately(host_port, &requests[i], &ret[i]))
            transfers[i] = transfer_open(host_port, &requests[i], &ret[i]);
    }
    transfers_run(transfers, count, false);
}

/* Discovery probes only direct routes. This marks the followers that are silent behind the gateway as down too. */
static void relayed_members_probe(void) {
    struct master_routes *routes = master_routes();
    const struct request request = {.method = "GET",
                                    .path = "/redirect",
                                    .timeout_ms = DISCOVERY_SILENCE_MS - DISCOVERY_CONNECT_MS + routes->latency_ms};
    struct options relayed = {0};
    struct answer answers[MASTERS_MAX];
    for (const struct endpoint *e = routes->endpoints; e < routes->endpoints + routes->count; e++)
        if (e != routes->leader && !endpoint_is_down(e) && master_is_relayed(e->address) &&
            relayed.master_count < MASTERS_MAX)
            memcpy(relayed.masters[relayed.master_count++], e->address, HOST_PORT_MAX);
    request_all(&relayed, &request, answers, false);
    for (size_t i = 0; i < relayed.master_count; i++) {
        if (answers[i].err.code == ERR_TIMEOUT) {
            (void)err_set(&answers[i].err, ERR_TIMEOUT, "%s: the master is not responding", relayed.masters[i]);
            endpoint_mark_down(endpoint_find(relayed.masters[i]), &answers[i].err);
        }
        answer_done(&answers[i]);
    }
}

/* An address that is not a member's own may be an alias of any member, so all of them must be in contact. */
static bool leader_has_contact(const Conclave__Admin__Status *status, const char *address) {
    bool with_all = true;
    for (size_t i = 0; i < status->n_members; i++) {
        const Conclave__Admin__Member *m = status->members[i];
        bool has_contact =
            m->id == status->node || (m->has_contact_ms && m->contact_ms >= 0 && m->contact_ms < CONTACT_MS);
        if (m->http && !strcmp(m->http, address)) return has_contact;
        with_all &= has_contact;
    }
    return with_all && endpoint_find(address)->state == ENDPOINT_SILENT;
}

/* A silent master that is in contact with the leader is only slow, so requests to it get their full timeout. */
static void slow_members_restore(void) {
    struct master_routes *routes = master_routes();
    struct endpoint *silent[ENDPOINTS_MAX];
    size_t count = 0;
    for (struct endpoint *e = routes->endpoints; e < routes->endpoints + routes->count; e++)
        if (endpoint_is_down(e) && e->down_reason.code == ERR_TIMEOUT) silent[count++] = e;
    if (!count || !routes->leader || endpoint_is_down(routes->leader)) return;
    const Conclave__Admin__Status *status = NULL;
    const struct api_call *call = API(get_status, &status);
    struct api_encoded encoded = api_encode(call, &(struct request){.timeout_ms = LEADER_MS});
    struct answer answer;
    struct arena arena;
    struct err err;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    bool leader_is_slow = request_once(routes->leader->address, &encoded.request, &answer) == ERR_TIMEOUT;
    api_encoded_done(&encoded);
    bool has_status = api_parse(call, &answer, &arena, &err) == 0;
    for (size_t i = 0; i < count; i++) {
        bool has_contact = has_status && leader_has_contact(status, silent[i]->address);
        if (!has_contact && !leader_is_slow) continue;
        silent[i]->down_until_ms = 0;
        if (silent[i]->state == ENDPOINT_SILENT) silent[i]->state = ENDPOINT_UNKNOWN; /* It needs no relay. */
    }
    answer_done(&answer);
    arena_done(&arena);
}

/* Finds the masters that are not worth waiting for. A short request needs no such care. */
static void members_check(const struct options *o, unsigned timeout_ms) {
    if (!discover_members(o, timeout_ms) || timeout_ms < DISCOVERY_SILENCE_MS) return;
    relayed_members_probe();
    slow_members_restore();
}

void client_request_all(const struct options *o, const struct request *r, struct answer *ret) {
    members_check(o, r->timeout_ms);
    request_all(o, r, ret, false);
}

size_t client_first_responding(const struct options *o, const struct request *r) {
    struct answer answers[MASTERS_MAX];
    size_t first = o->master_count;
    request_all(o, r, answers, true);
    for (size_t i = 0; i < o->master_count; i++) {
        if (first == o->master_count && answers[i].status) first = i;
        answer_done(&answers[i]);
    }
    return first;
}

bool client_any_answers(const struct options *o) {
    const struct request request = {.method = "GET", .path = "/health", .timeout_ms = LEADER_MS, .direct = true};
    return client_first_responding(o, &request) < o->master_count;
}

void client_members_use(struct options *o) {
    const struct master_routes *routes = master_routes();
    members_check(o, LEADER_MS);
    if (o->masters_by != MASTERS_BY_LOGIN || !routes->gateway) return;
    o->master_count = 0;
    for (size_t i = 0; i < routes->count && o->master_count < MASTERS_MAX; i++)
        if (routes->endpoints[i].is_member)
            memcpy(o->masters[o->master_count++], routes->endpoints[i].address, HOST_PORT_MAX);
}

bool answer_refused(const struct answer *a, struct err *err) {
    const char *text = a->body.len ? (const char *)a->body.data : "";
    if (a->err.code == ERR_FORBIDDEN) return err_set(err, ERR_FORBIDDEN, "%s", a->err.text) != 0;
    if (a->status != 401 && a->status != 403) return false;
    if (!*connection_get()->token && (a->status == 401 || a->cause == ERR_CAUSE_HTTPS_REQUIRED))
        (void)err_set(err, ERR_FORBIDDEN,
                      "this cluster requires authentication: run conclave login, or run the command as root on a host "
                      "with a running master");
    else if (a->status == 401 && connection_get()->by_login)
        (void)err_set(err, ERR_FORBIDDEN,
                      "the cluster rejected your saved API token: run conclave login again. If you are root on a "
                      "master host, run conclave logout instead");
    else
        (void)err_set(err, ERR_FORBIDDEN, "%.*s", (int)a->body.len, text);
    return true;
}

static int answer_error(const struct answer *a, const char *host_port, struct err *err) {
    int len = (int)(a->body.len < 240 ? a->body.len : 240);
    const char *text = len ? (const char *)a->body.data : "";
    if (answer_refused(a, err)) return ERR_FORBIDDEN;
    if (a->status >= 300 && a->status < 400)
        return err_set(err, ERR_NO_QUORUM, "%s: the cluster has no leader; check the masters with conclave status",
                       host_port);
    if (a->cause == ERR_CAUSE_NO_QUORUM)
        return err_set(err, ERR_NO_QUORUM,
                       "%s: the cluster has no leader with a quorum; check the masters with conclave status",
                       host_port);
    if (a->cause == ERR_CAUSE_NO_LEADER)
        return err_set(err, ERR_NO_QUORUM,
                       "the cluster has no leader; a majority of the masters must be running (see conclave status)");
    if (a->cause == ERR_CAUSE_OVERLOADED) return err_set(err, ERR_BUSY, "%.*s", len, text);
    if (a->cause == ERR_CAUSE_IDEMPOTENCY_KEY_EXPIRED) return err_set(err, ERR_IO, "%.*s", len, text);
    if (a->status == 503)
        return err_set(err, a->cause == ERR_CAUSE_OUTCOME_UNKNOWN ? ERR_UNKNOWN_OUTCOME : ERR_NO_QUORUM, "%.*s", len,
                       text);
    int code = a->status == 404                       ? ERR_NOT_FOUND
               : a->status == 409 || a->status == 412 ? ERR_EXISTS
               : a->status == 400                     ? ERR_INVALID
                                                      : ERR_IO;
    if ((code != ERR_IO || a->status == 413) && len) return err_set(err, code, "%.*s", len, text);
    return err_set(err, code, "%s: HTTP %d: %.*s", host_port, a->status, len, text);
}

int answer_judge(const struct answer *a, const char *host_port, struct err *err) {
    if (a->status >= 200 && a->status < 300) return 0;
    return err_with_cause(err, a->cause, answer_error(a, host_port, err));
}

int client_status_error(int status, int cause, const char *text, struct err *err) {
    const struct answer a = {
        .status = status, .cause = cause, .body = {.data = (uint8_t *)(uintptr_t)text, .len = strlen(text)}};
    CHECK(status >= 400);
    return answer_judge(&a, "the leader", err);
}

struct lines {
    CURL *easy;
    struct answer answer; /* its body is a line that is not whole yet, or the text of a refusal */
    bool (*on_line)(void *ctx, const char *line, size_t len);
    bool (*on_bytes)(void *ctx, const uint8_t *data, size_t len); /* instead, for a stream that has no lines */
    void *ctx;
    uint64_t heard_ms, silence_ms;
};

static size_t on_lines(char *data, size_t size, size_t n, void *ctx) {
    struct lines *l = ctx;
    struct buf *body = &l->answer.body;
    long status = 0;
    size_t at = 0;
    curl_easy_getinfo(l->easy, CURLINFO_RESPONSE_CODE, &status);
    if (status == 200 && l->on_bytes) {
        bool taken = l->on_bytes(l->ctx, (const uint8_t *)data, size * n);
        l->heard_ms = clock_mono_ms();
        return taken ? size * n : 0;
    }
    if (n == 0 || buf_append(body, data, size * n) != 0) return 0;
    for (const uint8_t *end; status == 200 && (end = memchr(body->data + at, '\n', body->len - at));) {
        size_t len = (size_t)(end - body->data) - at;
        if (!l->on_line(l->ctx, (const char *)body->data + at, len)) return 0;
        at += len + 1;
    }
    buf_consume(body, at);
    l->heard_ms = clock_mono_ms();
    return size * n;
}

static int on_lines_progress(void *ctx, curl_off_t to_get, curl_off_t got, curl_off_t to_send, curl_off_t sent) {
    const struct lines *l = ctx;
    (void)to_get, (void)got, (void)to_send, (void)sent;
    return interrupted() || ferror(stdout) || clock_mono_ms() - l->heard_ms > l->silence_ms;
}

static int stream_read(const char *host_port, const struct request *r, struct lines l, struct err *err) {
    struct transfer transfer = transfer_open(host_port, r, &l.answer);
    l.heard_ms = clock_mono_ms();
    l.silence_ms = r->timeout_ms;
    l.easy = transfer.easy;
    buf_init(&l.answer.body, LINE_BYTES);
    curl_easy_setopt(l.easy, CURLOPT_TIMEOUT_MS, 0L);
    curl_easy_setopt(l.easy, CURLOPT_WRITEFUNCTION, on_lines);
    curl_easy_setopt(l.easy, CURLOPT_WRITEDATA, &l);
    curl_easy_setopt(l.easy, CURLOPT_XFERINFOFUNCTION, on_lines_progress);
    curl_easy_setopt(l.easy, CURLOPT_XFERINFODATA, &l);
    curl_easy_setopt(l.easy, CURLOPT_NOPROGRESS, 0L);
    CURLcode code = curl_easy_perform(l.easy);
    transfer_finish(&transfer, code == CURLE_ABORTED_BY_CALLBACK ? CURLE_OPERATION_TIMEDOUT : code);
    int rc = l.answer.status ? answer_judge(&l.answer, host_port, err)
                             : err_set(err, l.answer.err.code, "%s", l.answer.err.text);
    transfer_close(&transfer);
    answer_done(&l.answer);
    return rc;
}

int client_lines(const char *host_port, const struct request *r,
                 bool (*on_line)(void *ctx, const char *line, size_t len), void *ctx, struct err *err) {
    return stream_read(host_port, r, (struct lines){.on_line = on_line, .ctx = ctx}, err);
}

int client_bytes(const char *host_port, const struct request *r,
                 bool (*on_bytes)(void *ctx, const uint8_t *data, size_t len), void *ctx, struct err *err) {
    return stream_read(host_port, r, (struct lines){.on_bytes = on_bytes, .ctx = ctx}, err);
}

/* Returns the index of the best master that was not tried yet. */
static size_t master_next(const struct options *o, const bool tried[MASTERS_MAX]) {
    size_t best = 0;
    for (size_t i = 1; i < o->master_count; i++)
        if (!tried[i] && (tried[best] || master_rank(o->masters[i]) < master_rank(o->masters[best]))) best = i;
    return best;
}

static int masters_ask(const struct options *o, const struct request *r, struct answer *ret, struct err *err) {
    struct err distrust = {0};
    bool changes = is_change(r), answered = false, tried[MASTERS_MAX] = {0};
    bool discovers = o->master_count > 1 || r->follow || o->masters_by == MASTERS_BY_LOGIN;
    (void)masters_silent(o, "", err);
    for (size_t n = 0; n < o->master_count && err->code == ERR_NO_QUORUM; n++) {
        if (discovers && (n == 0 || master_routes()->leader)) discover_leader_if_due(o);
        size_t i = master_next(o, tried);
        if (answered && master_rank(o->masters[i]) == RANK_FAILED) break;
        tried[i] = true;
        int rc = client_request(o->masters[i], r, ret);
        if (ret->status == 307 || ret->cause == ERR_CAUSE_NO_LEADER || ret->cause == ERR_CAUSE_NO_QUORUM)
            master_routes()->stale = true;
        if (rc == 0 && answer_judge(ret, o->masters[i], err) == 0) return 0;
        if (rc && changes && ret->sent) /* another request could make the change twice */
            (void)err_set(err, ERR_UNKNOWN_OUTCOME, "%s; the change may have been applied, so check before retrying",
                          ret->err.text);
        else if (rc && !answered) /* an answer says more than the silence of another master */
            (void)masters_silent(o, ret->err.text, err);
        if (rc == ERR_FORBIDDEN) distrust = ret->err;
        answered |= rc == 0;
        answer_done(ret);
    }
    if (distrust.code && !answered && err->code == ERR_NO_QUORUM) *err = distrust;
    return err->code;
}

struct question {
    const struct options *o;
    const struct request *request;
    struct answer *answer;
    struct resend *resend; /* NULL unless the request has an idempotency key */
};

static int question_attempt(void *ctx, struct err *err) {
    const struct question *q = ctx;
    struct request request = *q->request;
    request.resend = q->resend;
    if (q->resend) resend_attempt(q->resend);
    int rc = masters_ask(q->o, &request, q->answer, err);
    if (q->resend && rc == ERR_UNKNOWN_OUTCOME) q->resend->unsure = true;
    return rc;
}

/* Tells whether the last attempt failed only because the masters are replacing their leader. */
static bool is_electing(const struct err *err) {
    struct endpoint *leader = master_routes()->leader;
    return err->cause == ERR_CAUSE_NO_LEADER || (leader && !endpoint_responding(leader));
}

static int question_ask(struct question *q, struct err *err) {
    if (q->request->wait) return leader_wait_run(q->request->wait, question_attempt, q, err);
    int rc = question_attempt(q, err);
    if (rc != ERR_NO_QUORUM || !is_change(q->request) || !is_electing(err)) return rc;
    return leader_wait_run(&(struct leader_wait){.limit_ms = LEADER_MS}, question_attempt, q, err);
}

/* The feature level never decreases, so any master can confirm it. */
static bool cluster_remembers_keys(const struct options *o) {
    const Conclave__Admin__Status *status = NULL;
    const struct api_call *call = API(get_status, &status);
    struct api_encoded encoded = api_encode(call, &(struct request){.timeout_ms = LEADER_MS});
    struct answer answer;
    struct arena arena;
    struct err err;
    int rc = masters_ask(o, &encoded.request, &answer, &err);
    api_encoded_done(&encoded);
    if (rc) return false;
    arena_init(&arena, CLIENT_ANSWER_MAX);
    bool remembers = api_parse(call, &answer, &arena, &err) == 0 && status->level >= IDEMPOTENCY_HEADERS_LEVEL;
    answer_done(&answer);
    arena_done(&arena);
    return remembers;
}

/* Other errors occur before a leader looks up the key, so they say nothing about an earlier attempt. */
static bool is_rejection(int rc) {
    return rc == ERR_EXISTS || rc == ERR_NOT_FOUND || rc == ERR_INVALID;
}

/* Resends a change whose outcome is unknown. Unless that reveals the outcome, the error in *err stands. */
static int outcome_fetch(struct question *q, struct err *err) {
    const struct err unknown = *err;
    int rc =
        leader_wait_run(&(struct leader_wait){.limit_ms = RESEND_MS, .repeatable = true}, question_attempt, q, err);
    if (rc == 0 || is_rejection(rc)) return rc;
    *err = unknown;
    return ERR_UNKNOWN_OUTCOME;
}

int client_ask(const struct options *o, const struct request *r, struct answer *ret, struct err *err) {
    struct resend resend;
    bool keyed = is_change(r) && !is_dry_run(r) && resend_begin(r->method, r->path, &resend);
    *ret = (struct answer){0};
    struct question question = {o, r, ret, keyed ? &resend : NULL};
    int rc = question_ask(&question, err);
    if (rc == 0 || !keyed || !resend.unsure) return rc;
    bool was_resent = r->wait && r->wait->repeatable;
    if (!was_resent && !interrupted() && cluster_remembers_keys(o)) return outcome_fetch(&question, err);
    return rc;
}

static int client_ask_message(const struct options *o, const struct request *r, const ProtobufCMessageDescriptor *type,
                              struct arena *arena, ProtobufCMessage **ret, struct err *err) {
    struct answer answer = {0};
    int rc = client_ask(o, r, &answer, err);
    if (rc) return rc;
    rc = answer_message(&answer, type, arena, ret, err);
    answer_done(&answer);
    return rc;
}

int client_leader(const struct options *o, unsigned timeout_ms, char ret[HOST_PORT_MAX], struct err *err) {
    int rc = discover_leader(o, timeout_ms, err);
    if (rc == 0) memcpy(ret, master_routes()->leader->address, HOST_PORT_MAX);
    return rc;
}

bool client_leader_first(struct options *o) {
    char first[HOST_PORT_MAX];
    bool found = client_leader(o, DISCOVERY_MS, first, NULL) == 0;
    size_t at = 0, best = master_next(o, (bool[MASTERS_MAX]){0});
    if (!found && best == 0) return false;
    if (!found) memcpy(first, o->masters[best], sizeof first);
    while (at < o->master_count && strcmp(o->masters[at], first) != 0)
        at++;
    if (at == o->master_count) at = o->master_count < MASTERS_MAX ? o->master_count++ : MASTERS_MAX - 1;
    memmove(o->masters[1], o->masters[0], at * sizeof o->masters[0]);
    memcpy(o->masters[0], first, sizeof first);
    return found;
}

struct leader_read {
    const struct options *o;
    struct request request;
    const ProtobufCMessageDescriptor *type;
    struct arena *arena;
    ProtobufCMessage **message;
    struct options asked; /* the leader alone if it was found, and otherwise all masters */
    bool found;           /* The last attempt has found a leader. */
    bool died;            /* A leader was found, but did not answer as one. */
};

/* A follower may name a leader that has just died. Only then is a successor worth waiting for. */
static int leader_read_attempt(void *ctx, struct err *err) {
    struct leader_read *r = ctx;
    r->asked = *r->o;
    r->found = client_leader_first(&r->asked);
    if (!r->found) return r->died ? ERR_NO_QUORUM : 0;
    r->asked.master_count = 1;
    int rc = client_ask_message(&r->asked, &r->request, r->type, r->arena, r->message, err);
    r->died = rc == ERR_NO_QUORUM;
    return rc;
}

int client_ask_leader(const struct options *o, const char *path, const ProtobufCMessageDescriptor *type,
                      struct arena *arena, ProtobufCMessage **ret, struct err *err) {
    const struct request request = {.method = "GET", .path = path, .timeout_ms = LONG_READ_MS};
    struct leader_read read = {.o = o, .request = request, .type = type, .arena = arena, .message = ret};
    struct leader_wait wait = {.limit_ms = LEADER_MS, .pause_ms = SUCCESSOR_MS};
    int rc = leader_wait_run(&wait, leader_read_attempt, &read, err);
    if (!read.found) rc = client_ask_message(&read.asked, &request, type, arena, ret, err);
    if (rc || read.found) return rc;
    return err_set(
        err, ERR_NO_QUORUM,
        "cannot retrieve the full list because the cluster has no leader; check the masters with conclave status");
}

int answer_message(const struct answer *a, const ProtobufCMessageDescriptor *type, struct arena *arena,
                   ProtobufCMessage **ret, struct err *err) {
    if (answer_refused(a, err)) return ERR_FORBIDDEN;
    if (a->status != 200)
        return err_set(err, ERR_IO, "unexpected HTTP status %d (expected 200): %.*s", a->status, (int)a->body.len,
                       a->body.len ? (const char *)a->body.data : "");
    return json_parse(type, a->body.data ? a->body.data : (const uint8_t *)"", a->body.len, arena, ret, err);
}

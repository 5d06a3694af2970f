/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/link/permits.h"

#include <stdio.h>
#include <stdlib.h>

#include "agent/link/permit_cache.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "base/hash.h"
#include "base/hex.h"
#include "base/queue.h"
#include "base/released_text.h"
#include "net/credential.h"
#include "net/http_share.h"
#include "wire/nested_call.h"
#include "wire/protobuf.h"

#define WAITING_MAX 512
#define HOST_MIN    8    /* requests of each client address that may wait even beyond WAITING_MAX */
#define ANSWER_MS   3000 /* a leader that takes longer counts as absent */
#define ARENA_BYTES (1u << 20)

struct waiter {
    struct queue on_list;
    const struct http_request *request; /* it stays valid until it is answered */
    uint8_t key[16];
    uint64_t asked_ms, host;
};

struct permits {
    struct master_link *masters;
    void (*handle)(void *ctx, const struct http_request *request);
    void *ctx;
    struct permit_cache cache;
    struct queue waiters; /* the oldest first */
    unsigned waiting;
    bool overdue; /* while a request is handled that has waited in vain */
    uv_timer_t timer;
};

static const struct http_request *waiter_end(struct permits *p, struct waiter *w) {
    const struct http_request *request = w->request;
    queue_remove(&w->on_list);
    p->waiting--;
    free(w);
    return request;
}

static struct waiter *waiter_oldest(const struct permits *p) {
    return p->waiting ? QUEUE_ENTRY(p->waiters.next, struct waiter, on_list) : NULL;
}

static void on_timer(uv_timer_t *timer) {
    struct permits *p = timer->data;
    p->overdue = true;
    for (struct waiter *w; (w = waiter_oldest(p)) && clock_mono_ms() - w->asked_ms >= ANSWER_MS;)
        p->handle(p->ctx, waiter_end(p, w));
    p->overdue = false;
    if (!p->waiting) (void)uv_timer_stop(timer);
}

/* A client chooses most of a question, so its key must be a cryptographic hash. */
static void key_make(const Conclave__Link__PermitWanted *q, uint8_t ret[16]) {
    char text[1024], digits[33];
    hex16_text(q->secret_hash.data, digits);
    (void)snprintf(text, sizeof text, "%s %u %u %d %d %d %s %zu %s %d%s", digits, q->scheme, q->right, q->mesos_api,
                   q->foreign_host, q->output_only, q->plain_from ? q->plain_from : "", strlen(q->principal),
                   q->principal, q->has_framework_id, q->has_framework_id ? (const char *)q->framework_id.data : "");
    credential_hash("permit", text, ret);
}

static uint64_t host_hash(const char *peer) {
    const char *port = strrchr(peer, ':');
    return hash64_of(peer, port ? (size_t)(port - peer) : strlen(peer));
}

/* The user is not authenticated yet, so clients are identified by address. */
static bool may_wait(const struct permits *p, uint64_t host) {
    if (p->waiting < WAITING_MAX) return true;
    if (p->waiting >= 2 * WAITING_MAX) return false;
    unsigned count = 0;
    for (const struct queue *at = p->waiters.next; at != &p->waiters && count < HOST_MIN; at = at->next)
        count += QUEUE_ENTRY(at, struct waiter, on_list)->host == host;
    return count < HOST_MIN;
}

static bool leader_ask(struct permits *p, const struct http_request *request, const Conclave__Link__PermitWanted *q) {
    uint64_t host = host_hash(request->peer);
    struct waiter *w = may_wait(p, host) ? malloc(sizeof *w) : NULL;
    if (!w || master_link_send(p->masters, LINK_BULK, CONCLAVE__LINK__FRAME_TYPE__PERMIT_WANTED, &q->base)) {
        free(w);
        return false;
    }
    *w = (struct waiter){.request = request, .asked_ms = clock_mono_ms(), .host = host};
    memcpy(w->key, q->key.data, sizeof w->key);
    queue_push(&p->waiters, &w->on_list);
    if (p->waiting++ == 0) (void)uv_timer_start(&p->timer, on_timer, ANSWER_MS, ANSWER_MS / 10);
    return true;
}

/* The leader's Permit frame has a status and a message, but no error code. */
static void denial_send(const struct http_request *request, const struct permit *permit) {
    http_set_error_cause(request->exchange, released_error_cause(permit->status, permit->why, strlen(permit->why)));
    credential_refuse(request, permit->status, permit->why);
}

static const struct permit *decide(struct permits *p, const struct http_request *request,
                                   const Conclave__Link__PermitWanted *q) {
    bool has_leader = master_link_is_welcome(p->masters) && !p->overdue;
    const struct permit *permit = permit_cache_find(&p->cache, q->key.data, clock_mono_ms(), has_leader);
    if (permit && permit->status == 200) return permit;
    if (permit)
        denial_send(request, permit);
    else if (!has_leader || !leader_ask(p, request, q))
        credential_refuse(request, 503, "This agent cannot reach a leader to authorize the request: try again later");
    return NULL;
}

/* A user who connects directly must leave connections and output buffers for masters, agents and other users. */
static bool share_take(const struct http_request *request, const char *user) {
    http_share_assign(request->exchange, *user ? hash64_of(user, strlen(user)) | 1 : 0);
    if (http_share_connection_fits(request->exchange)) return true;
    http_set_error_cause(request->exchange, ERR_CAUSE_OVERLOADED);
    http_reply_text(request->exchange, 503, "You have too many connections to this agent: close some, and try again");
    return false;
}

/* Returns NULL if the request was refused or waits. */
static const struct permit *permit_get(struct permits *p, const struct http_request *request, struct permit_need need) {
    Conclave__Link__PermitWanted q = CONCLAVE__LINK__PERMIT_WANTED__INIT;
    struct credential credential = credential_of(request);
    char host[64];
    uint8_t key[16];
    (void)snprintf(host, sizeof host, "%s", request->peer);
    char *port = strrchr(host, ':');
    if (port) *port = '\0';
    q.key = (ProtobufCBinaryData){sizeof key, key};
    q.scheme = credential.scheme;
    q.principal = principal_name_valid(credential.name) ? credential.name : (char *)"";
    q.secret_hash = (ProtobufCBinaryData){sizeof credential.hash, credential.hash};
    q.right = need.right;
    q.has_framework_id = need.framework_id != NULL;
    if (need.framework_id)
        q.framework_id = (ProtobufCBinaryData){strlen(need.framework_id), (uint8_t *)need.framework_id};
    q.plain_from = request->secure || request->loopback ? NULL : host;
    q.mesos_api = !need.own_api;
    q.foreign_host = need.foreign_host;
    q.has_output_only = q.output_only = need.output_only;
    key_make(&q, key);
    const struct permit *permit = decide(p, request, &q);
    return permit && share_take(request, q.principal) ? permit : NULL;
}

bool permits_allow(struct permits *p, const struct http_request *request, struct permit_need need) {
    return !p || need.right == RIGHT_ANYBODY || request->identity.role == TLS_MASTER || permit_get(p, request, need);
}

bool permits_identify(struct permits *p, const struct http_request *request, const char *framework_id,
                      struct caller *ret) {
    if (!p) {
        *ret = caller_unchecked;
    } else if (request->identity.role == TLS_MASTER) {
        const char *name = http_request_header(request, CREDENTIAL_ACTING_FOR);
        const char *rights = http_request_header(request, NESTED_RIGHTS_HEADER);
        caller_init(ret, name ? name : "", rights ? rights : "");
    } else {
        const struct credential credential = credential_of(request);
        const struct permit *permit =
            permit_get(p, request, (struct permit_need){.right = RIGHT_RUN, .framework_id = framework_id});
        if (!permit) return false;
        caller_init(ret, principal_name_valid(credential.name) ? credential.name : "", permit->why);
    }
    return true;
}

/* Each waiter has asked for itself, so an answer serves the oldest one with its key. */
static void answer_take(struct permits *p, const Conclave__Link__Permit *answer) {
    for (struct queue *at = p->waiters.next; at != &p->waiters; at = at->next) {
        struct waiter *w = QUEUE_ENTRY(at, struct waiter, on_list);
        if (memcmp(w->key, answer->key.data, sizeof w->key) != 0) continue;
        struct permit permit = {.asked_ms = w->asked_ms, .status = (int)answer->status};
        memcpy(permit.key, w->key, sizeof permit.key);
        (void)snprintf(permit.why, sizeof permit.why, "%s", answer->why);
        permit_cache_put(&p->cache, &permit);
        p->handle(p->ctx, waiter_end(p, w));
        return;
    }
}

int permits_take(struct permits *p, const uint8_t *payload, size_t len, struct err *err) {
    ProtobufCMessage *message = NULL;
    struct arena arena;
    arena_init(&arena, ARENA_BYTES);
    int rc = protobuf_parse(&conclave__link__permit__descriptor, payload, len, 0, &arena, &message, err);
    const Conclave__Link__Permit *answer = (const Conclave__Link__Permit *)message;
    if (rc == 0 && (answer->key.len != 16 || answer->status < 200 || answer->status > 599))
        rc = err_set(err, ERR_PARSE, "invalid key or status in an authorization response");
    if (rc == 0 && p) answer_take(p, answer);
    arena_done(&arena);
    return rc;
}

struct permits *permits_new(uv_loop_t *loop, struct master_link *masters,
                            void (*handle)(void *ctx, const struct http_request *request), void *ctx) {
    struct permits *p = calloc(1, sizeof *p);
    CHECK(p && uv_timer_init(loop, &p->timer) == 0);
    p->masters = masters;
    p->handle = handle;
    p->ctx = ctx;
    p->timer.data = p;
    queue_init(&p->waiters);
    return p;
}

static void on_closed(uv_handle_t *timer) {
    free(timer->data);
}

void permits_close(struct permits *p) {
    if (!p) return;
    for (struct waiter *w; (w = waiter_oldest(p));)
        credential_refuse(waiter_end(p, w), 503, "This agent is stopping");
    uv_close((uv_handle_t *)&p->timer, on_closed);
}

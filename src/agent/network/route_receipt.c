/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/network/route_receipt.h"

#include <stdio.h>
#include <string.h>

#include "agent/network/private.h"
#include "base/number.h"
#include "conclave/route_link.pb-c.h"
#include "wire/protobuf.h"

#define RETRY_MS         100
#define PROBE_TIMEOUT_MS 5000
#define STATUS_NOT_FOUND 404

static void proxies_ask(struct fabric *f);

uint16_t proxy_check_port(const struct launch_task *proxy) {
    const Mesos__V1__Environment *environment = proxy->info->command ? proxy->info->command->environment : NULL;
    for (size_t i = 0; environment && i < environment->n_variables; i++) {
        const Mesos__V1__Environment__Variable *v = environment->variables[i];
        const char *colon = v->value && !strcmp(v->name, PROXY_CHECK_VARIABLE) ? strrchr(v->value, ':') : NULL;
        uint64_t port;
        if (colon && number_parse(colon + 1, strcspn(colon + 1, "/"), UINT16_MAX, &port)) return (uint16_t)port;
    }
    return 0;
}

static void query_forget(struct fabric *f) {
    struct route_receipt *r = &f->receipt;
    if (r->probe) probe_stop(r->probe);
    (void)uv_timer_stop(&r->retry);
    proxy_writer_pin(&f->proxy, false);
    r->probe = NULL;
    r->phase = RECEIPT_IDLE;
    r->passed = 0;
}

static void receipt_send(struct fabric *f, uint64_t mark) {
    Conclave__RouteLink__Mark receipt = CONCLAVE__ROUTE_LINK__MARK__INIT;
    receipt.mark = mark;
    query_forget(f);
    (void)f->options.send(f->options.ctx, CONCLAVE__ROUTE_LINK__FRAME_TYPE__RECEIPT, &receipt.base);
}

static void on_retry(uv_timer_t *timer) {
    proxies_ask(timer->data);
}

/* A proxy that does not listen yet reads the current file when it starts. */
static void on_answer(void *ctx, const struct probe_answer *answer) {
    struct fabric *f = ctx;
    struct route_receipt *r = &f->receipt;
    const bool has_passed = answer->refused || (answer->code == 0 && answer->status != STATUS_NOT_FOUND);
    r->probe = NULL;
    if (has_passed) r->passed = r->probed;
    (void)uv_timer_start(&r->retry, on_retry, has_passed ? 0 : RETRY_MS, 0);
}

static const struct attached_copy *proxy_after(const struct fabric *f, uint32_t address) {
    const struct attached_copy *next = NULL;
    for (const struct queue *q = f->topology.copies.next; q != &f->topology.copies; q = q->next) {
        const struct attached_copy *a = QUEUE_ENTRY(q, struct attached_copy, copy.in_topology);
        if (!a->check_port || a->copy.attachment->address <= address || f->options.shim_fd(a->task) < 0) continue;
        if (!next || a->copy.attachment->address < next->copy.attachment->address) next = a;
    }
    return next;
}

static void proxies_ask(struct fabric *f) {
    struct route_receipt *r = &f->receipt;
    const struct attached_copy *proxy = f->proxy.version ? proxy_after(f, r->passed) : NULL;
    char path[sizeof PROXY_VERSION_PATH_BLANK];
    if (!proxy) {
        receipt_send(f, r->mark);
        return;
    }
    (void)snprintf(path, sizeof path, PROXY_VERSION_PATH_FORMAT, f->proxy.version);
    const struct probe_target target = {.port = proxy->check_port,
                                        .path = path,
                                        .process_fd = f->options.shim_fd(proxy->task),
                                        .timeout_ms = PROBE_TIMEOUT_MS};
    r->probed = proxy->copy.attachment->address;
    r->probe = probe_start(f->options.net, &target, on_answer, f);
    if (!r->probe) (void)uv_timer_start(&r->retry, on_retry, RETRY_MS, 0);
}

void route_receipt_follow(struct fabric *f) {
    if (f->receipt.phase != RECEIPT_AWAITS_RULES || f->proxy.is_behind) return;
    f->receipt.phase = RECEIPT_AWAITS_PROXIES;
    proxy_writer_pin(&f->proxy, true);
    proxies_ask(f);
}

int route_receipt_query_take(struct fabric *f, const uint8_t *payload, size_t len, struct err *err) {
    struct arena arena;
    arena_init(&arena, 65536);
    const Conclave__RouteLink__Mark *query =
        protobuf_load(&conclave__route_link__mark__descriptor, payload, len, &arena);
    const int rc = query ? 0 : err_set(err, ERR_PARSE, "invalid route query");
    if (query && !f->closing) {
        query_forget(f);
        f->receipt.phase = RECEIPT_AWAITS_RULES;
        f->receipt.mark = query->mark;
    }
    arena_done(&arena);
    return rc;
}

void route_receipt_welcome(struct fabric *f) {
    receipt_send(f, 0);
}

void route_receipt_open(struct fabric *f) {
    (void)uv_timer_init(f->options.loop, &f->receipt.retry);
    f->receipt.retry.data = f;
}

void route_receipt_close(struct fabric *f) {
    query_forget(f);
    uv_close((uv_handle_t *)&f->receipt.retry, NULL);
}

/* SPDX-License-Identifier: Apache-2.0
 * Plans and starts rolls, their schedules, and upgrades. */
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/operations/op_start.h"
#include "scheduler/operations/roll/plan.h"

#define NAME_BYTES_MAX 100

static void draft_start(const struct call *call, enum op_kind kind, const struct roll_draft *draft) {
    op_start(call, (struct op_request){kind, draft->target, &draft->plan->base, draft->refusal, draft->question});
}

/* A schedule finds its hosts again for each roll, so only a dry run shows the present ones. */
static void roll_start(const struct call *call, RollRequest *request, const RollForecast *forecast) {
    struct roll_draft draft = roll_draft_make(call->parts, request, NULL, call->arena);
    if (forecast) roll_forecast_add(call->lead->state, forecast, call->arena, draft.plan);
    if (request->schedule)
        draft.target = builder_text(call->arena, "roll at %.200s %.100s", request->schedule,
                                    request->time_zone ? request->time_zone : "UTC");
    if (request->schedule && !forecast) draft.plan->n_hosts = draft.plan->n_notes = 0;
    draft_start(call, request->schedule ? OP_SCHEDULE : OP_ROLL, &draft);
}

struct dry_run { /* waits for the reader's forecast */
    struct call call;
    struct arena arena;
    RollRequest *request;
    struct reader_request *forecast;
};

static void dry_run_free(void *ctx) {
    struct dry_run *d = ctx;
    if (d->forecast) reader_forget(d->forecast);
    arena_done(&d->arena);
    free(d);
}

static void on_forecast(void *ctx, int rc, const char *why, struct reader_answer *answer) {
    struct dry_run *d = ctx;
    const RollForecast *forecast = rc ? NULL : roll_forecast_take(answer, &d->arena);
    d->forecast = NULL;
    http_exchange_on_closed(d->call.x, NULL, NULL);
    if (!d->call.lead->current)
        call_reply_elsewhere(&d->call);
    else if (!forecast)
        reply_unavailable(d->call.x, rc ? why : "Out of memory");
    else
        roll_start(&d->call, d->request, forecast);
    dry_run_free(d);
}

/* Returns NULL after sending the error response. */
static RollRequest *request_read(const struct call *call) {
    RollRequest *request = (RollRequest *)call_body_or_reply(call);
    struct err err = {0};
    if (!request || roll_request_complete(call->parts, request, false, &err) == 0) return request;
    call_reply_text(call, 400, err.text);
    return NULL;
}

static void dry_run_begin(const struct call *call) {
    struct dry_run *d = malloc(sizeof *d);
    CHECK(d);
    *d = (struct dry_run){.call = *call};
    arena_init(&d->arena, OP_ARENA_BYTES);
    d->call.arena = &d->arena;
    d->request = request_read(&d->call);
    if (d->request) d->forecast = roll_forecast_ask(call->parts, on_forecast, d);
    if (d->forecast) {
        http_exchange_on_closed(call->x, dry_run_free, d);
        return;
    }
    if (d->request) reply_unavailable(call->x, "Out of memory");
    dry_run_free(d);
}

void serve_start_roll(struct call *call) {
    if (call->args->dry_run) {
        dry_run_begin(call);
        return;
    }
    RollRequest *request = request_read(call);
    if (request) roll_start(call, request, NULL);
}

/* Returns false after a 400 response. */
static bool package_make(const struct call *call, const char *sha256, uint64_t size, HostPackage *ret) {
    conclave__host_step__package__init(ret);
    ret->sha256 = (char *)sha256;
    ret->size = size;
    if (package_is_valid(sha256, size)) return true;
    call_reply_format(call, 400,
                      "The package needs a SHA-256 digest in lowercase hexadecimal, and a size of 1 byte to %u MiB",
                      PACKAGE_BYTES_MAX >> 20);
    return false;
}

void serve_start_upgrade(struct call *call) {
    const Conclave__RollApi__UpgradeRequest *u = call_body_or_reply(call);
    RollRequest request = CONCLAVE__ROLL_API__ROLL_REQUEST__INIT;
    HostPackage package;
    struct err err = {0};
    if (!u || !package_make(call, u->sha256, u->size, &package)) return;
    request.hosts = u->hosts;
    request.n_hosts = u->n_hosts;
    if (u->has_parallel) FIELD_SET(&request, parallel, u->parallel);
    if (u->has_timeout_ms) FIELD_SET(&request, timeout_ms, u->timeout_ms);
    if (roll_request_complete(call->parts, &request, true, &err)) {
        call_reply_text(call, 400, err.text);
        return;
    }
    struct roll_draft draft = roll_draft_make(call->parts, &request, &package, call->arena);
    draft.plan->has_raise_level = draft.plan->raise_level = u->raise_level;
    if (u->name) draft.target = builder_text(call->arena, "%.*s on %s", NAME_BYTES_MAX, u->name, draft.target);
    if (!call->args->dry_run && package_received(host_channel_inbox(call->parts->hosts)->dir, &package) < package.size)
        draft.refusal = "the leader does not have the package; upload it again";
    draft_start(call, OP_UPGRADE, &draft);
}

void serve_upload_package(struct call *call) {
    const struct cluster_op *upgrade = state_op_unfinished(call->lead->state, OP_UPGRADE);
    Conclave__RollApi__Uploaded uploaded = CONCLAVE__ROLL_API__UPLOADED__INIT;
    HostOrder order = CONCLAVE__HOST_STEP__ORDER__INIT;
    HostPackage package;
    if (!op_caller_check(call) || !package_make(call, call->args->hash, call->args->length, &package)) return;
    if (upgrade) {
        call_reply_text(call, 409,
                        "An upgrade has not finished; resume or cancel it first (see conclave operation show)");
        return;
    }
    order.id = (char *)"0";
    order.work = HOST_WORK(STORE);
    order.package = &package;
    order.offset = call->args->offset;
    FIELD_SET(&order, chunk, ((ProtobufCBinaryData){call->request->body_len, (uint8_t *)call->request->body}));
    const HostStatus status = inbox_take(host_channel_inbox(call->parts->hosts), &order);
    uploaded.received = status.received;
    if (status.error)
        call_reply_format(call, 409, "The leader cannot store the package: %s", status.error);
    else
        reply_message(call->x, &uploaded.base);
}

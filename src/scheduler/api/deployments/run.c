/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/deployments/run.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "base/hash.h"
#include "net/http_internal.h"
#include "scheduler/api/dispatch.h"
#include "wire/json.h"
#include "wire/utf8.h"

#define RETRY_MS    250   /* after the leader could not take a step */
#define REJECTED_MS 30000 /* for which a step is repeated after 503, as a client would repeat it */

/* A step that has no result yet. It outlives its run if the term ends. */
struct flight {
    struct run *run; /* or NULL */
    struct arena arena;
    struct caller caller;
    struct call_step step;
    Conclave__Log__DeploymentStep progress;
    step_handler *on_response;
    bool is_sent, is_done;
    struct step_response response;
};

/* ---- steps in flight ---- */

static struct flight *flight_of(struct run *r) {
    if (r->flight) return r->flight;
    struct flight *f = r->flight = calloc(1, sizeof *f);
    CHECK(f);
    f->run = r;
    arena_init(&f->arena, CALL_ANSWER_MAX);
    conclave__log__deployment_step__init(&f->progress);
    f->progress.deployment = r->record->number;
    return f;
}

static void flight_free(struct flight *f) {
    arena_done(&f->arena);
    free(f);
}

static struct flight *flight_send(struct run *r) {
    struct flight *f = flight_of(r);
    CHECK(!f->is_sent);
    f->is_sent = true;
    f->progress.phase = r->phase;
    return f;
}

void *run_step_memory(struct run *r, size_t size) {
    void *ret = arena_alloc(&flight_of(r)->arena, size);
    CHECK(ret); /* The limits of an intent are far below that of the arena. */
    return ret;
}

static void on_responded(void *ctx, int status, int cause, const void *body, size_t len) {
    struct flight *f = ctx;
    if (!f->run) {
        flight_free(f);
        return;
    }
    f->response = (struct step_response){status, cause ? cause : err_cause_of_status(status),
                                         arena_strndup(&f->arena, len ? body : "", len)};
    CHECK(f->response.text);
    f->is_done = true;
    f->run->wake(f->run->deployer);
}

/* A refusal means that the deployment was canceled, which its next turn sees in the record. */
static void on_applied(void *ctx, int status, const struct outcome *outcome) {
    struct flight *f = ctx;
    if (f->run && (status || !outcome || outcome->code != OUTCOME_OK)) run_delay(f->run, RETRY_MS);
    on_responded(f, 200, 0, "", 0);
}

static void progress_propose(struct run *r, const Report *report) {
    struct flight *f = flight_send(r);
    if (report) {
        f->progress.has_report = true;
        f->progress.report.data = run_step_memory(r, conclave__deployments__report__get_packed_size(report));
        f->progress.report.len = conclave__deployments__report__pack(report, f->progress.report.data);
    }
    int rc = leader_propose(r->base->lead, NULL, COMMAND_OF(deployment_step, &f->progress), on_applied, f);
    if (rc) on_applied(f, rc, NULL);
}

static void entries_set(struct run *r, const uint32_t *entries, size_t count, unsigned marks) {
    Conclave__Log__DeploymentStep *progress = &flight_of(r)->progress;
    progress->entries = run_step_memory(r, count * sizeof *entries);
    if (count) memcpy(progress->entries, entries, count * sizeof *entries);
    progress->n_entries = count;
    progress->has_marks = marks != 0;
    progress->marks = marks;
}

static void cursor_set(struct run *r, bool advances) {
    flight_of(r)->progress.has_cursor = advances;
    flight_of(r)->progress.cursor = r->record->cursor + 1;
}

void run_mark(struct run *r, const uint32_t *entries, size_t count, unsigned marks, const Report *report) {
    entries_set(r, entries, count, marks);
    progress_propose(r, report);
}

void run_report(struct run *r, const Report *report, bool advances) {
    cursor_set(r, advances);
    progress_propose(r, report);
}

void run_fail(struct run *r, int status, const Report *report, const char *format, ...) {
    Conclave__Log__DeploymentStep *progress = &flight_of(r)->progress;
    va_list ap;
    progress->failure = run_step_memory(r, DEPLOYMENT_TEXT_MAX + 1);
    va_start(ap, format);
    (void)vsnprintf(progress->failure, DEPLOYMENT_TEXT_MAX + 1, format, ap);
    va_end(ap);
    (void)utf8_repair(progress->failure);
    progress->has_failure_status = status != 0;
    progress->failure_status = (uint32_t)status;
    if (!progress->failure_code) progress->failure_code = (char *)err_cause_name(err_cause_of_status(status));
    progress_propose(r, report);
}

void run_reject(struct run *r, const struct step_response *response) {
    flight_of(r)->progress.failure_code = (char *)err_cause_name(response->cause);
    run_fail(r, response->status, NULL, "%s", response->text);
}

static void request_dispatch(const struct run *r, struct flight *f, const struct http_request *request) {
    const struct route *route = route_find(request->method, request->path);
    struct call call = *r->base;
    struct refusal refusal;
    struct arena arena;
    arena_init(&arena, CALL_ANSWER_MAX);
    call.request = request;
    call.x = request->exchange;
    call.caller = &f->caller;
    call.principal = f->caller.name;
    call.arena = &arena;
    call.operation = route_operation(route, request->method);
    call.step = &f->step;
    if (caller_require(call.caller, route_right(route, request->method), &refusal))
        dispatch(&call, route);
    else
        call_reply_text(&call, refusal.status, refusal.why);
    arena_done(&arena);
}

void run_call(struct run *r, const struct run_step *step) {
    static const struct http_field as_cli = {"Accept", "*/*"}; /* call_is_from_cli */
    const struct api_operation *operation = &api_operations[step->operation];
    struct flight *f = flight_send(r);
    struct buf target, body;
    entries_set(r, step->entries, step->entry_count, step->marks);
    cursor_set(r, step->advances);
    f->on_response = step->on_response;
    f->step = step->extras;
    f->step.progress = step->is_trial ? NULL : &f->progress;
    if (step->is_privileged)
        caller_init(&f->caller, r->record->user, "admin");
    else
        access_user_find(r->base->lead, r->record->user, &f->caller);
    buf_init(&target, CALL_ANSWER_MAX);
    buf_init(&body, CALL_ANSWER_MAX);
    CHECK(api_target(operation, &step->args, &target));
    if (step->message) CHECK(json_print(step->message, JSON_ONLY_SET, &body) == 0);
    request_dispatch(r, f,
                     http_internal_request(operation->method, (const char *)target.data,
                                           r->intent->from_cli ? &as_cli : NULL, step->json ? step->json : &body,
                                           on_responded, f));
    buf_done(&target);
}

/* A rejection for lack of disk space or memory lasts, so the user is told at once. */
static bool is_repeated(struct run *r, const struct step_response *response) {
    bool is_releasing = r->phase == DEPLOY_RELEASING;
    bool lasts = response->cause == ERR_CAUSE_DISK_FULL || response->cause == ERR_CAUSE_OUT_OF_MEMORY;
    if (response->status != 503 || (lasts && !is_releasing)) return false;
    if (!r->rejected_ms) r->rejected_ms = r->now_ms;
    return is_releasing || r->now_ms < r->rejected_ms + REJECTED_MS;
}

bool run_has_stepped(const struct run *r) {
    return r->flight && r->flight->is_sent;
}

bool run_awaits_response(const struct run *r) {
    return run_has_stepped(r) && !r->flight->is_done;
}

void run_step_drop(struct run *r) {
    if (run_awaits_response(r))
        r->flight->run = NULL;
    else if (r->flight)
        flight_free(r->flight);
    r->flight = NULL;
}

void run_response_take(struct run *r) {
    struct flight *f = r->flight;
    if (!f || !f->is_done) return;
    r->flight = NULL;
    bool was_canceled = r->record->phase >= DEPLOY_RELEASING && f->progress.phase < DEPLOY_RELEASING;
    for (size_t i = 0; i < f->progress.n_entries && f->progress.phase != DEPLOY_SWITCHING; i++)
        was_canceled |= (run_marks(r, f->progress.entries[i]) & MARK_SKIPPED) != 0;
    if (!was_canceled && is_repeated(r, &f->response)) {
        run_delay(r, RETRY_MS);
    } else if (!was_canceled) {
        r->rejected_ms = 0;
        if (f->on_response)
            f->on_response(r, &f->response);
        else if (f->response.status != 200)
            run_reject(r, &f->response);
    }
    flight_free(f);
}

/* ---- what the phases share ---- */

uint64_t run_wait(struct run *r, uint64_t progress) {
    if (progress != r->progress || !r->since_ms) r->since_ms = r->now_ms;
    r->progress = progress;
    r->has_waited = true;
    return r->now_ms - r->since_ms;
}

void run_delay(struct run *r, uint64_t ms) {
    r->due_ms = clock_mono_ms() + ms;
}

bool run_agent_is_connected(const struct run *r, const struct agent *agent) {
    return agent && agents_here(r->base->parts->agents, agent->number);
}

struct agents *run_agents(const struct run *r) {
    return r->base->parts->agents;
}

static bool has_name(const void *intent, const void *name, uint64_t value) {
    return !strcmp(((const Intent *)intent)->services[value - 1]->name, name);
}

uint32_t run_entry_find(const struct run *r, const char *name) {
    uint64_t found = map_get(&r->entries, hash64_of(name, strlen(name)), has_name, r->intent, name);
    return found ? (uint32_t)found - 1 : NO_ENTRY;
}

unsigned run_marks(const struct run *r, uint32_t entry) {
    return deployment_entry(r->record, entry).marks;
}

const struct service *run_service(const struct run *r, uint32_t entry) {
    const struct service *service = state_service_by_name(r->state, r->intent->services[entry]->name);
    return service && !service->removed ? service : NULL;
}

struct api_args run_conditional(const struct run *r, uint32_t entry) {
    const IntentService *wanted = r->intent->services[entry];
    const struct service *service = run_service(r, entry);
    const struct version *version = service ? state_version(r->state, service->version) : NULL;
    uint64_t recorded = deployment_entry(r->record, entry).revision;
    struct api_args args = {.name = wanted->name,
                            .has_if_revision = recorded || wanted->has_if_revision,
                            .if_revision = recorded ? recorded : wanted->if_revision};
    if (!recorded && version && version->parsed->global && !service->stopped && version->ordinal == wanted->if_version)
        args.if_revision = service->revision;
    return args;
}

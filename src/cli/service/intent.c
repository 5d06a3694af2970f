/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/service/intent.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "base/err_cause.h"
#include "cli/service/notes/note_filter.h"
#include "cli/service/points/client.h"
#include "cli/service/stack_client.h"
#include "cli/term/interrupt.h"

#define REQUEST_BYTES (600u << 10) /* of the definitions in one request, which leaves room for the rest of a command */
#define POLL_FIRST_MS 5
#define POLL_MAX_MS   100
#define EXPLAIN_MS    1000
#define PROGRESS_MS   3000

typedef Conclave__Deployments__Intent Intent;
typedef Conclave__Deployments__Report Report;

void intent_init(struct intent *i, struct service_client *c, const char *source) {
    *i = (struct intent){.client = c, .message = CONCLAVE__DEPLOYMENTS__INTENT__INIT};
    i->unchanged = "nothing was changed";
    i->message.source = (char *)source;
    i->message.has_ticket = c->ticket != 0;
    i->message.ticket = c->ticket;
    arena_init(&i->arena, CLIENT_ANSWER_MAX);
}

void intent_done(struct intent *i) {
    if (i->client) arena_done(&i->arena);
    i->status = NULL;
}

void *intent_list_grow(struct intent *i, void *items, size_t count, size_t item_size) {
    if (count & (count - 1)) return items;
    void *grown = arena_grow(&i->client->arena, items, count * item_size, (count ? 2 * count : 1) * item_size);
    CHECK(grown);
    return grown;
}

IntentService *intent_add(struct intent *i, const char *name, const ServiceView *before) {
    Intent *m = &i->message;
    IntentService *service = ARENA_MESSAGE(&i->client->arena, IntentService, CONCLAVE__DEPLOYMENTS__SERVICE__INIT);
    CHECK(service);
    service->name = (char *)name;
    service->has_if_revision = before != NULL;
    service->if_revision = before ? before->services[0]->revision : 0;
    service->has_if_version = before && before->services[0]->global;
    service->if_version = before ? before->services[0]->version : 0;
    m->services = intent_list_grow(i, m->services, m->n_services, sizeof(IntentService *));
    return m->services[m->n_services++] = service;
}

static size_t index_of(const struct intent *i, const char *name) {
    size_t index = 0;
    while (index < i->message.n_services && strcmp(i->message.services[index]->name, name) != 0)
        index++;
    return index;
}

IntentService *intent_find(const struct intent *i, const char *name) {
    size_t index = index_of(i, name);
    return index < i->message.n_services ? i->message.services[index] : NULL;
}

/* ---- submitting ---- */

static int request_send(struct intent *i, Intent *request) {
    const Conclave__Deployments__Started *started = NULL;
    bool unsure = false;
    request->has_number = i->message.has_number;
    request->number = i->message.number;
    int rc = service_post(i->client, API_BODY(submit_deployment, request, &started), &unsure);
    if (!request->more) i->client->sent |= rc == 0 || unsure;
    if (rc && unsure && !request->more)
        return err_wrap(&i->client->err, "the deployment may have begun (see conclave ps)");
    if (rc) return err_wrap(&i->client->err, "%s", i->unchanged);
    i->message.has_number = true;
    i->message.number = started->number;
    return 0;
}

static int part_send(struct intent *i, size_t first, size_t count) {
    Intent part = CONCLAVE__DEPLOYMENTS__INTENT__INIT;
    part.source = i->message.source;
    part.has_ticket = i->message.has_ticket;
    part.ticket = i->message.ticket;
    part.has_no_snapshot = part.no_snapshot = i->message.no_snapshot;
    part.has_more = part.more = true;
    part.services = count ? i->message.services + first : NULL;
    part.n_services = count;
    return request_send(i, &part);
}

int intent_open(struct intent *i) {
    return part_send(i, 0, 0);
}

int intent_submit(struct intent *i) {
    Intent last = i->message;
    size_t first = 0, bytes = 0;
    for (size_t k = 0; k < i->message.n_services; k++) {
        size_t size = conclave__deployments__service__get_packed_size(i->message.services[k]);
        if (bytes + size > REQUEST_BYTES && k > first) {
            if (part_send(i, first, k - first)) return i->client->err.code;
            first = k;
            bytes = 0;
        }
        bytes += size;
    }
    if (first) last.services += first;
    last.n_services -= first;
    i->was_reported = arena_alloc(&i->client->arena, i->message.n_services);
    CHECK(i->was_reported);
    memset(i->was_reported, 0, i->message.n_services);
    return request_send(i, &last);
}

/* ---- watching ---- */

static enum deployment_phase phase_of(const Conclave__Deployments__Deployment *status) {
    enum deployment_phase phase = DEPLOY_STAGING;
    if (status->finished) return status->failed_phase ? DEPLOY_FAILED : DEPLOY_DONE;
    while (phase < DEPLOY_RELEASING && strcmp(status->phase, deployment_phase_name(phase)) != 0)
        phase++;
    return phase == DEPLOY_RELEASING && !status->failed_phase ? DEPLOY_CHECKING : phase; /* one of a later release */
}

static void report_print(struct intent *i, const Report *report) {
    for (; i->snapshots < report->n_snapshots; i->snapshots++)
        snapshot_result_print(i->client, report->snapshots[i->snapshots]);
    for (; i->errors < report->n_errors; i->errors++)
        stack_report("%s", report->errors[i->errors]);
    for (; i->warnings < report->n_warnings; i->warnings++)
        service_warn("%s", report->warnings[i->warnings]);
}

static void progress_print(struct intent *i) {
    const Conclave__Deployments__Deployment *status = i->status;
    if (status->report) report_print(i, status->report);
    for (size_t k = 0; i->reports_stops && k < status->n_services; k++) {
        if (!status->services[k]->stopped || !i->message.services[k]->stop || i->was_reported[k]) continue;
        i->was_reported[k] = true;
        service_say(i->client, "%s: stopped", status->services[k]->name);
    }
    if (status->job && i->polled_ms >= i->phase_ms + PROGRESS_MS) {
        volume_job_progress_print(i->client, status->job, i->progress, sizeof i->progress);
        i->phase_ms = i->polled_ms;
    }
    if (i->phase != DEPLOY_STOPPING || i->has_explained || i->polled_ms < i->phase_ms + EXPLAIN_MS) return;
    i->has_explained = true;
    service_say(i->client, "waiting for copies to stop; to force a stop, run conclave task kill --grace 0 COPY");
}

static int status_read(struct intent *i) {
    struct service_client *c = i->client;
    arena_done(&i->arena);
    int rc = service_get_in(c, API(get_deployment, &i->status, .number = i->message.number), &i->arena);
    if (rc) return err_wrap(&c->err, "the change was accepted, but its result is unknown (see conclave ps)");
    if (i->status->n_services != i->message.n_services && i->was_reported)
        return err_set(&c->err, ERR_PARSE, "the master returned an incomplete status of the deployment");
    i->polled_ms = clock_mono_ms();
    if (phase_of(i->status) != i->phase) i->phase_ms = i->polled_ms;
    i->phase = phase_of(i->status);
    if (i->was_reported) progress_print(i);
    return 0;
}

int intent_poll(struct intent *i, const char *name, const ServiceProgress **ret) {
    int rc = i->status && clock_mono_ms() < i->polled_ms + POLL_MAX_MS ? 0 : status_read(i);
    size_t index = index_of(i, name);
    CHECK(index < i->message.n_services);
    *ret = rc ? NULL : i->status->services[index];
    return rc;
}

uint64_t intent_version(const struct intent *i, const char *name, uint64_t otherwise) {
    size_t index = index_of(i, name);
    bool is_known = i->status && index < i->status->n_services && i->status->services[index]->has_version;
    return is_known ? i->status->services[index]->version : otherwise;
}

int intent_failure(struct intent *i) {
    const Conclave__Deployments__Deployment *status = i->status;
    struct service_client *c = i->client;
    bool has_stopped = false, has_acted = status->switched;
    for (size_t k = 0; k < status->n_services; k++) {
        has_stopped |= status->services[k]->has_version;
        has_acted |= status->services[k]->acted;
    }
    const char *phase = status->failed_phase, *text = status->failure;
    bool has_deleted = status->report && status->report->n_volumes;
    if (status->failure_status)
        (void)client_status_error((int)status->failure_status,
                                  err_cause_parse(status->failure_code ? status->failure_code : ""), text, &c->err);
    else
        (void)err_set(&c->err, ERR_IO, "%s", text);
    c->sent = has_acted || has_stopped || has_deleted;
    if (c->sent && !status->switched && i->message.has_no_snapshot)
        stack_report("this command has changed no definition%s%s",
                     has_stopped ? "; the services that it has stopped are being started again, unless a later command "
                                   "has changed them (see conclave ps)"
                                 : "",
                     has_deleted ? "; to restore its deleted volumes, see conclave volume history" : "");
    if (c->sent || c->err.code == ERR_NO_QUORUM) return c->err.code;
    if (status->failure_status) return err_wrap(&c->err, "%s", i->unchanged);
    if (!strcmp(phase, deployment_phase_name(DEPLOY_SNAPSHOTTING)) && status->report && status->report->n_errors)
        return err_set(&c->err, ERR_IO,
                       "nothing was changed, because %s; to deploy without one, run up with --no-snapshot", text);
    return err_set(&c->err, ERR_IO, "no service was changed, because %s", text);
}

static int cancel_send(struct intent *i, const char *name, bool if_unchanged) {
    Conclave__Deployments__Cancel body = CONCLAVE__DEPLOYMENTS__CANCEL__INIT;
    body.n_services = name != NULL;
    body.services = (char **)(uintptr_t)&name;
    body.has_if_unchanged = body.if_unchanged = if_unchanged;
    int rc = service_post(i->client, API_BODY(cancel_deployment, &body, NULL, .number = i->message.number), NULL);
    return rc && rc != ERR_EXISTS ? rc : status_read(i);
}

void intent_cancel(struct intent *i, const char *name) {
    const struct err cause = i->client->err;
    if (i->message.has_number && cause.code != ERR_NO_QUORUM && cancel_send(i, name, false))
        service_warn("the deployment could not be canceled: %s", i->client->err.text);
    i->client->err = cause;
}

/* As long as nothing has changed, an interruption means that the user no longer wants the change. */
static int interruption_report(struct intent *i) {
    bool is_early = i->phase <= (i->ends_with_client ? DEPLOY_PREPARING : DEPLOY_SNAPSHOTTING);
    int rc = is_early ? cancel_send(i, NULL, !i->ends_with_client) : 0;
    bool has_failed = rc == 0 && i->status && i->status->failed_phase;
    if (has_failed && !i->ends_with_client)
        i->client->sent &= i->status->switched; /* There is no revision to report. */
    if (has_failed)
        stack_report("%s; %s", i->status->failure,
                     i->phase == DEPLOY_RELEASING ? "the stopped services are being started again"
                     : i->status->switched        ? "see conclave ps"
                                                  : "no definition was changed");
    else
        stack_report("the change was accepted and continues in the background; check progress with conclave ps");
    return EXIT_INTERRUPTED;
}

static bool has_reached(const struct intent *i, enum deployment_phase phase) {
    if (i->phase < phase || i->phase == DEPLOY_RELEASING) return false;
    for (size_t k = 0; i->phase == DEPLOY_DEPLOYING && k < i->message.n_services; k++) {
        const IntentService *wanted = i->message.services[k];
        const ServiceProgress *progress = i->status->services[k];
        bool is_watched = wanted->condition != NULL; /* by the caller, in the order of the dependencies */
        if (wanted->action && !is_watched && !progress->acted && !progress->skipped) return false;
    }
    return true;
}

int intent_await(struct intent *i, enum deployment_phase phase) {
    interrupt_catch();
    for (unsigned pause_ms = POLL_FIRST_MS; !i->status || !has_reached(i, phase);) {
        if (interrupted()) return interruption_report(i);
        interrupt_sleep_ms(pause_ms);
        if (pause_ms < POLL_MAX_MS) pause_ms += pause_ms / 2;
        if (status_read(i)) return i->client->err.code;
    }
    /* A failure in a later phase is reported by whoever watches that phase. */
    for (enum deployment_phase later = phase; i->status->failed_phase && later < DEPLOY_RELEASING; later++)
        if (!strcmp(i->status->failed_phase, deployment_phase_name(later)) && !i->status->failure_status) return 0;
    return i->status->failed_phase ? intent_failure(i) : 0;
}

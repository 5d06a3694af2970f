/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/offsite/test_run.h"

#include <string.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/service/intent.h"
#include "cli/service/logs.h"
#include "cli/term/interrupt.h"
#include "wire/health/services.h"

#define POLL_MS 200

struct test_run {
    struct service_client *client;
    const struct test_stack *stack;
    struct intent intent;
    uint64_t healthy_ms; /* since when all services have been healthy */
};

/* `why` may be NULL. */
static int failure_report(struct service_client *c, const struct test_service *service, const ServiceView *view,
                          const char *why) {
    if (!view) return err_set(&c->err, ERR_IO, "%s was removed during the test", service->put.name);
    const ServiceRow *row = view->services[0];
    service_last_output(c, row, row->reason_task, stderr);
    if (*row->reason || !why) why = *row->reason ? row->reason : row->status;
    return err_set(&c->err, ERR_IO, "%s did not become healthy on the restored data: %s", service->original->name, why);
}

/* ---- from feature level 6 on. A poll returns 0 for success, 1 if there is no verdict yet, or an error. ---- */

static int intent_send(struct test_run *r) {
    r->intent.message.has_no_snapshot = r->intent.message.no_snapshot = true;
    for (size_t i = 0; i < r->stack->count; i++) {
        const struct compose_service *put = &r->stack->services[i].put;
        IntentService *s = intent_add(&r->intent, put->name, NULL);
        s->definition = (char *)service_json(r->client, put);
        s->digest = (char *)put->digest;
    }
    return intent_submit(&r->intent);
}

/* The verdict begins with the name of the failed service. Without a verdict, one that is not ready is named. */
static int verdict_report(struct test_run *r, const char *failure) {
    struct service_client *c = r->client;
    for (size_t i = 0; i < r->stack->count; i++) {
        const struct test_service *service = &r->stack->services[i];
        const size_t len = strlen(service->put.name);
        ServiceView *view = NULL;
        if (failure && (strncmp(failure, service->put.name, len) != 0 || strncmp(failure + len, ": ", 2) != 0))
            continue;
        if (service_look(c, service->put.name, &c->arena, &view)) return c->err.code;
        if (failure || !view || (!view->services[0]->ready && strcmp(view->services[0]->status, "finished") != 0))
            return failure_report(c, service, view, failure ? failure + len + 2 : NULL);
    }
    return failure ? err_set(&c->err, ERR_IO, "%s", failure) : 1;
}

static int verdict_poll(struct test_run *r, bool is_overdue) {
    const ServiceProgress *progress;
    if (intent_poll(&r->intent, r->stack->services[0].put.name, &progress)) return r->client->err.code;
    const Conclave__Deployments__Deployment *status = r->intent.status;
    if (status->failed_phase) return intent_failure(&r->intent);
    if (!strcmp(status->status, "running")) return is_overdue && status->switched ? verdict_report(r, NULL) : 1;
    if (!strcmp(status->status, "succeeded") && status->has_revision) return 0;
    return verdict_report(r, status->failure ? status->failure : "the temporary stack was changed during the test");
}

/* ---- below that level, the client judges the services itself ---- */

static int services_send(struct test_run *r) {
    const struct test_stack *stack = r->stack;
    struct service_change *changes = arena_alloc(stack->arena, stack->count * sizeof *changes);
    uint64_t *versions = arena_alloc(stack->arena, stack->count * sizeof *versions);
    bool together;
    CHECK(changes && versions);
    for (size_t i = 0; i < stack->count; i++)
        changes[i] = (struct service_change){CHANGE_PUT, .put = &stack->services[i].put, .source = stack->name};
    return service_send_all(r->client, changes, stack->count, versions, &together);
}

static int service_judge(struct service_client *c, const struct test_service *service, const ServiceView *view,
                         bool is_overdue) {
    if (!view) return failure_report(c, service, NULL, NULL);
    const ServiceRow *row = view->services[0];
    bool has_failed = view->n_copies && !strcmp(view->copies[0]->status, "failed");
    bool has_finished = !strcmp(row->status, "finished");
    if (row->ready || (has_finished && !strcmp(service->original->status, "finished"))) return 0;
    return is_overdue || has_finished || has_failed ? failure_report(c, service, view, NULL) : 1;
}

static int services_poll(struct test_run *r, bool is_overdue) {
    for (size_t i = 0; i < r->stack->count; i++) {
        ServiceView *view = NULL;
        struct arena arena;
        arena_init(&arena, CLIENT_ANSWER_MAX);
        int rc = service_look(r->client, r->stack->services[i].put.name, &arena, &view);
        if (rc == 0) rc = service_judge(r->client, &r->stack->services[i], view, is_overdue);
        arena_done(&arena);
        if (rc < 0) return rc;
        if (rc) r->healthy_ms = clock_mono_ms();
    }
    return clock_mono_ms() - r->healthy_ms < deployment_rules_restored(true).ready_ms;
}

int test_stack_run(struct service_client *c, const struct test_stack *stack, void (*on_poll)(void *ctx), void *ctx) {
    struct test_run r = {.client = c, .stack = stack};
    intent_init(&r.intent, c, stack->name);
    int rc = stack->leader_judges ? intent_send(&r) : services_send(&r);
    const uint64_t begun_ms = r.healthy_ms = clock_mono_ms();
    for (rc = rc ? rc : 1; rc == 1;) {
        interrupt_sleep_ms(POLL_MS);
        on_poll(ctx);
        bool is_overdue = clock_mono_ms() - begun_ms >= stack->wait_ms;
        if (interrupted())
            rc = EXIT_INTERRUPTED;
        else
            rc = stack->leader_judges ? verdict_poll(&r, is_overdue) : services_poll(&r, is_overdue);
    }
    if (rc) intent_cancel(&r.intent, NULL); /* It must not create its services after the cleanup. */
    intent_done(&r.intent);
    return rc;
}

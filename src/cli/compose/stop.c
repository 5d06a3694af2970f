/* SPDX-License-Identifier: Apache-2.0
 * conclave compose stop and kill. */
#include "cli/compose/stop.h"

#include <signal.h>

#include "base/check.h"
#include "base/clock.h"
#include "cli/compose/copies.h"
#include "cli/service/stray_copies.h"
#include "cli/service/wait.h"
#include "cli/task/exec.h"
#include "cli/term/interrupt.h"
#include "wire/container_values.h"

#define GRACE_MIN_MS 50

struct stopping {
    struct service_client *client;
    uint64_t kill_ms; /* when --timeout expires, or 0 */
};

/* A copy that had exited before can start again only after the planner has marked it as stopped. */
static int stop_judge(void *ctx, struct awaited *service, const ServiceView *view) {
    const struct stopping *stopping = ctx;
    const ServiceRow *s = view->services[0];
    if (strcmp(s->status, "stopped") != 0) return clock_mono_ms() < stopping->kill_ms ? WAIT_LONGER : WAIT_AS_USUAL;
    for (size_t i = 0; !s->job && i < view->n_copies; i++)
        if (strcmp(view->copies[i]->status, "stopped") != 0) return WAIT_LONGER;
    service_say(stopping->client, "%s: stopped", service->name);
    return WAIT_SUCCEEDED;
}

/* Docker sends the stop signal even with -t 0, but an agent omits it if there is no grace period. */
uint64_t compose_grace_ms(uint64_t timeout_s) {
    if (timeout_s == NO_TIMEOUT) return NO_TIMEOUT;
    return timeout_s ? timeout_s * 1000 : GRACE_MIN_MS;
}

void compose_grace_describe(struct intent *intent, uint64_t timeout_s) {
    intent->message.has_grace_ms = timeout_s != NO_TIMEOUT;
    intent->message.grace_ms = intent->message.has_grace_ms ? compose_grace_ms(timeout_s) : 0;
}

static bool is_removing(const ServiceView *view) {
    return !strcmp(view->services[0]->status, "removing");
}

static bool leader_stops(const struct compose *c, struct deployed_services services) {
    return c->client.submits && !c->dry_run && services.count > 1;
}

/* Only `kill` has no grace period at all, and it keeps no order. */
static int stops_submit(struct compose *c, struct deployed_services group, uint64_t grace_ms) {
    struct intent intent;
    intent_init(&intent, &c->client, c->client.stack);
    intent.message.has_grace_ms = grace_ms != NO_TIMEOUT;
    intent.message.grace_ms = intent.message.has_grace_ms ? grace_ms : 0;
    intent.message.has_unordered = intent.message.unordered = grace_ms == 0;
    for (size_t i = 0; i < group.count; i++) {
        if (is_removing(group.items[i].view)) continue;
        IntentService *s = intent_add(&intent, group.items[i].view->services[0]->name, group.items[i].view);
        s->has_stop = s->stop = true;
    }
    int rc = intent.message.n_services ? intent_submit(&intent) : 0;
    if (rc == 0 && intent.message.n_services) rc = intent_await(&intent, DEPLOY_DONE);
    for (size_t i = 0; rc == 0 && i < group.count; i++)
        stray_copies_note(&c->client.o, group.items[i].view);
    intent_done(&intent);
    return rc;
}

static int group_stop(struct compose *c, struct deployed_services group, uint64_t grace_ms) {
    struct service_client *client = &c->client;
    struct awaited *awaited = arena_alloc(&client->arena, group.count * sizeof *awaited);
    struct service_change change = {CHANGE_STOP, .has_grace = grace_ms != NO_TIMEOUT};
    uint64_t version;
    int rc = leader_stops(c, group) ? stops_submit(c, group, grace_ms) : 0;
    CHECK(awaited);
    if (change.has_grace) change.grace_ms = grace_ms;
    if (!c->dry_run) interrupt_catch(); /* All requests are sent before the command reacts to an interruption. */
    for (size_t i = 0; i < group.count && rc == 0; i++) {
        change.before = group.items[group.count - 1 - i].view;
        awaited[i] = (struct awaited){.name = change.before->services[0]->name};
        if (c->dry_run)
            service_say(client, "%s: would be stopped", awaited[i].name);
        else if (!leader_stops(c, group) && !is_removing(change.before))
            rc = service_send(client, &change, &version);
    }
    if (rc || c->dry_run) return rc;
    struct stopping stopping = {client, clock_mono_ms() + change.grace_ms};
    rc = service_wait(client, &(struct waiting){.hooks = {stop_judge, .ctx = &stopping}}, awaited, group.count);
    for (size_t i = 0; i < group.count && rc == 0; i++) {
        ServiceView *view = NULL;
        rc = service_look(client, group.items[i].view->services[0]->name, &client->arena, &view);
        if (view) group.items[i].view = view;
    }
    return rc;
}

static bool is_needed_by(const struct deployed_service *service, struct deployed_services group) {
    for (size_t i = 0; i < group.count; i++)
        if (service_dependency(service_wanted(group.items[i].view).spec, service->view->services[0]->name)) return true;
    return false;
}

/* Below feature level 6, a stop with a timeout signals at once, so the client keeps the order. */
int compose_stop(struct compose *c, struct deployed_services services, uint64_t timeout_s) {
    const char *undone = c->client.undone;
    int rc = 0;
    if (leader_stops(c, services)) return group_stop(c, services, compose_grace_ms(timeout_s));
    while (services.count && rc == 0) {
        struct deployed_services group = {services.items + services.count, 0};
        while (group.count < services.count && (timeout_s == NO_TIMEOUT || !is_needed_by(group.items - 1, group))) {
            group.items--;
            group.count++;
        }
        services.count -= group.count;
        c->client.undone = services.count && !undone ? "the remaining services were not stopped" : undone;
        rc = group_stop(c, group, compose_grace_ms(timeout_s));
        c->client.undone = undone;
    }
    return rc;
}

CLI_COMMAND("compose", "stop", compose_stop_main, "[SERVICE...]", .help = "stop services without removing them");
int compose_stop_main(int argc, char **argv) {
    struct compose c = {0};
    struct deployed_services services;
    uint64_t timeout_s = NO_TIMEOUT;
    const struct flag table[] = {TIMEOUT_FLAG(timeout_s), {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    int rc = compose_deployed(&c, c.operands, 0, &services);
    return compose_end(&c, rc ? rc : compose_stop(&c, services, timeout_s));
}

static int copies_signal(struct compose *c, const ServiceView *view, int number) {
    for (size_t i = 0; i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (!copy_is_running(copy)) continue;
        if (!c->dry_run && exec_enter(&c->client.o, copy->task, view->services[0]->framework,
                                      (struct exec_wish){.signal = number}, exec_session_signal, &c->client.err))
            return err_wrap(&c->client.err, "cannot signal %s", copy->task);
        service_say(&c->client, "%s: %s signal %d", copy->task, c->dry_run ? "would be sent" : "sent", number);
    }
    return 0;
}

/* Docker does not restart a container after `kill`, so SIGKILL also stops the service. */
static int services_kill(struct compose *c, const char *name, bool with_orphans) {
    struct deployed_services services;
    int number = signal_number(name);
    if (!number) return err_set(&c->client.err, ERR_INVALID, "--signal: '%.40s' " SIGNAL_RULE, name);
    int rc = compose_deployed(c, c->operands, DEPLOYED_ONE_OFFS | (with_orphans ? DEPLOYED_ORPHANS : 0), &services);
    if (rc == 0 && number == SIGKILL) return group_stop(c, services, 0);
    for (size_t i = 0; rc == 0 && i < services.count; i++)
        rc = copies_signal(c, services.items[i].view, number);
    return rc;
}

CLI_COMMAND("compose", "kill", compose_kill_main, "[SERVICE...]", .help = "kill services, or send them a signal");
int compose_kill_main(int argc, char **argv) {
    struct compose c = {0};
    const char *name = "SIGKILL";
    bool with_orphans = compose_variable_is_true("COMPOSE_REMOVE_ORPHANS");
    const struct flag table[] = {
        COMPOSE_TEXT("signal,s", name, "SIGNAL", "signal to send (default: SIGKILL)"),
        COMPOSE_SWITCH("remove-orphans", with_orphans, "include services that the file no longer defines"),
        {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code)) return code;
    return compose_end(&c, services_kill(&c, name, with_orphans));
}

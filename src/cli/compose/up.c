/* SPDX-License-Identifier: Apache-2.0
 * conclave compose up, create and scale: cli/service/up.c with Docker's defaults. */
#include "cli/compose/up.h"

#include <stdlib.h>

#include "base/array.h"
#include "base/check.h"
#include "base/clock.h"
#include "base/number.h"
#include "cli/compose/copies.h"
#include "cli/compose/foreground.h"
#include "cli/compose/image_policy.h"
#include "cli/compose/stop.h"
#include "cli/compose/volumes.h"
#include "cli/service/stack_client.h"
#include "cli/service/up.h"

struct compose_up {
    struct compose *compose;
    struct up up;
    struct startup startup;
    struct foreground foreground;
    struct flag_list scales;                    /* SERVICE=COUNT */
    VolumeList *renewed[COMPOSE_FILE_SERVICES]; /* the anonymous volumes to delete, or NULL */
    bool stops[COMPOSE_FILE_SERVICES];          /* before the switch */
    bool is_early[COMPOSE_FILE_SERVICES];       /* it is started and awaited before the switch */
    struct volume_removal *removals;
    const char *pull;
    bool detach, build, no_build, quiet_build, force_recreate, recreate_deps, renew_volumes;
};

static struct compose_up *up_new(struct compose *c) {
    struct compose_up *u = calloc(1, sizeof *u);
    CHECK(u);
    u->compose = u->startup.compose = c;
    u->startup.timeout_s = NO_TIMEOUT;
    u->up.client = &c->client;
    u->up.project = u->up.deployment.project = &c->project;
    return u;
}

static void up_free(struct compose_up *u) {
    up_done(&u->up);
    free(u);
}

/* ---- the services ---- */

static int flags_check(struct compose_up *u) {
    const struct foreground *f = &u->foreground;
    bool attaches = f->abort_on_exit || f->abort_on_failure || f->attach.count || f->attach_dependencies;
    const struct {
        bool conflicts;
        const char *first, *second;
    } rules[] = {
        {u->build && u->no_build, "--build", "--no-build"},
        {u->up.no_recreate && (u->force_recreate || u->recreate_deps || u->renew_volumes), "--no-recreate",
         "--force-recreate, --always-recreate-deps or --renew-anon-volumes"},
        {u->detach && attaches, u->startup.wait ? "--wait" : "--detach",
         "--abort-on-container-exit, --abort-on-container-failure, --exit-code-from or the --attach flags"},
        {f->abort_on_exit && f->abort_on_failure, "--abort-on-container-exit", "--abort-on-container-failure"},
        {f->attach.count && f->attach_dependencies, "--attach", "--attach-dependencies"},
        {u->up.deployment.atomic && u->renew_volumes, "--atomic",
         "--renew-anon-volumes, because an automatic rollback does not restore volumes"},
        {u->up.deployment.atomic && u->up.no_start, "--atomic",
         "--no-start, because only running services show whether a deployment has succeeded"},
    };
    for (size_t i = 0; i < ARRAY_SIZE(rules); i++)
        if (rules[i].conflicts)
            return err_set(&u->up.client->err, ERR_INVALID, "%s cannot be combined with %s", rules[i].first,
                           rules[i].second);
    return 0;
}

/* Finds a service that this command deploys. Returns NULL after setting the error. */
static struct compose_service *chosen_find(struct compose *c, const char *key, size_t len) {
    for (size_t i = 0; i < c->project.file.count; i++) {
        const char *own = c->project.file.services[i].spec->stack_service;
        if (c->project.stack.chosen[i] && strlen(own) == len && !strncmp(own, key, len))
            return &c->project.file.services[i];
    }
    (void)err_set(&c->client.err, ERR_NOT_FOUND, "no such service among those selected: %.*s", (int)len, key);
    return NULL;
}

static int scale_apply(struct compose *c, const char *text) {
    const char *equals = strchr(text, '=');
    uint64_t count;
    if (!equals || !number_parse(equals + 1, strlen(equals + 1), SERVICE_COUNT_MAX, &count))
        return err_set(&c->client.err, ERR_INVALID, "invalid scale '%.80s'; expected SERVICE=COUNT, from 0 to %d", text,
                       SERVICE_COUNT_MAX);
    struct compose_service *service = chosen_find(c, text, (size_t)(equals - text));
    if (!service) return c->client.err.code;
    Conclave__Services__Schedule *job = service->spec->schedule;
    if (service->spec->global || (job && (job->cron || count > 1)))
        return err_set(&c->client.err, ERR_INVALID, "cannot scale %s, because it is a %s", service->name,
                       job ? "job" : "global service");
    if (job) job->has_off = job->off = count == 0;
    service->has_count = !job;
    service->count = (uint32_t)count;
    return 0;
}

static bool is_scaled(const struct compose_up *u, const struct compose_service *service) {
    for (size_t i = 0; service->has_count && i < u->scales.count; i++)
        if (chosen_find(u->compose, u->scales.items[i], strcspn(u->scales.items[i], "=")) == service) return true;
    return false;
}

static int services_select(struct compose_up *u) {
    struct compose *c = u->compose;
    const struct foreground *f = &u->foreground;
    int rc = 0;
    if (c->project.file.count == 0)
        return err_set(&c->client.err, ERR_NOT_FOUND, "no service is enabled; select a profile with --profile");
    u->up.no_deps &= u->up.names.count > 0;
    for (struct compose_service *s = c->project.file.services; s < c->project.file.services + c->project.file.count;
         s++) {
        if (s->has_count || s->spec->schedule || s->spec->global) continue;
        s->has_count = true; /* Compose undoes an earlier `scale`. */
        s->count = 1;
    }
    for (size_t i = 0; rc == 0 && i < u->scales.count; i++)
        rc = scale_apply(c, u->scales.items[i]);
    for (size_t i = 0; u->up.no_deps && i < c->project.file.count; i++)
        c->project.stack.chosen[i] = compose_texts_have(u->up.names, c->project.file.services[i].spec->stack_service);
    for (size_t i = 0; rc == 0 && i <= f->attach.count; i++) {
        const char *key = i < f->attach.count ? f->attach.items[i] : f->exit_code_from;
        if (key && !chosen_find(c, key, strlen(key))) rc = c->client.err.code;
    }
    return rc;
}

/* ---- between the plan and the puts ---- */

static bool is_forced(const struct compose_up *u, size_t i) {
    const char *key = u->up.services[i]->spec->stack_service;
    bool is_named = !u->up.names.count || compose_texts_have(u->up.names, key);
    if (is_named ? u->force_recreate || u->renew_volumes : u->recreate_deps) return true;
    for (size_t k = 0; k < i; k++) {
        const struct startup_member *other = &u->startup.members[k];
        bool is_replaced = u->up.changes[k].before && (!u->up.keeps_version[k] || other->action == STARTUP_RESTART);
        if (is_replaced && startup_restarts_with(u->compose, key, other->spec->stack_service)) return true;
    }
    return false;
}

/* Decides what an existing service needs besides its put. */
static int member_prepare(struct compose_up *u, size_t i) {
    struct compose *c = u->compose;
    struct up *up = &u->up;
    struct startup_member *m = &u->startup.members[i];
    struct deployed_service service = {m->spec->stack_service, .view = (ServiceView *)up->changes[i].before};
    const struct deployed_services alone = {&service, 1};
    const ServiceRow *row = service.view->services[0];
    bool forced = is_forced(u, i), recreated = forced || !up->keeps_version[i];
    int rc = recreated && u->renew_volumes ? compose_volumes_select(c, alone, VOLUMES_ANONYMOUS, &u->renewed[i]) : 0;
    if (rc) return rc;
    const VolumeList *volumes = u->renewed[i];
    m->was_active = !row->stopped && service_is_active(service.view) && !service_is_backing_off(service.view);
    /* A rolling update of a service that has exited would rerun the old command if the new one fails. */
    bool has_exited = !m->was_active && !row->stopped && !row->job && !up->deployment.atomic;
    bool stops = u->stops[i] = recreated && (has_exited || up->no_start || (volumes && volumes->n_volumes));
    m->known_end_ms = service_last_end_ms(service.view);
    if (!up->keeps_version[i]) return 0;
    if (forced && m->was_active && !stops) m->action = STARTUP_RESTART;
    if (m->action && c->dry_run) service_say(&c->client, "%s: would be recreated", m->name);
    /* A put neither reruns a job that has succeeded, nor makes a stopped service wait for that run. */
    bool is_idle = stops || row->stopped || (row->job && !m->was_active) || service_is_backing_off(service.view);
    if (is_idle && !up->is_changed[i] && !(up->no_deps && !service.view->n_copies) && !up->take_route) {
        up->is_skipped[i] = true;
        m->action = STARTUP_START;
    }
    return 0;
}

/* Returns when the logs of this command begin. The client's clock is used only if a copy is already running. */
static uint64_t start_time_ms(const struct up *up) {
    uint64_t since_ms = 0;
    for (size_t i = 0; i < up->count; i++) {
        const ServiceView *view = up->changes[i].before;
        for (size_t k = 0; view && k < view->n_copies; k++) {
            const CopyRow *copy = view->copies[k];
            uint64_t ms = service_copy_ended(copy) ? copy->ends[0]->ended_wall_ms + 1 : clock_wall_ms();
            if (ms > since_ms) since_ms = ms;
        }
    }
    return since_ms;
}

/* The masters judge depends_on by a dependency's earlier run if it is unchanged. So such dependencies are started again
 * before the puts, unless they wait for a put themselves. */
static void early_dependencies_find(struct compose_up *u) {
    const struct up *up = &u->up;
    bool is_needed = false;
    for (size_t i = 0; i < up->count; i++) {
        const struct startup_member *m = &u->startup.members[i];
        u->is_early[i] = up->is_skipped[i] || (m->was_active && !up->is_changed[i] && !m->action);
        for (size_t k = 0; k < i; k++) {
            if (!service_dependency(m->spec, up->services[k]->name)) continue;
            u->is_early[i] &= u->is_early[k];
            is_needed |= u->is_early[k] && up->is_skipped[k] && !up->keeps_version[i];
        }
    }
    if (!is_needed || up->no_start || up->orphans.before.count) memset(u->is_early, 0, sizeof u->is_early);
}

static int members_prepare(void *ctx) {
    struct compose_up *u = ctx;
    struct up *up = &u->up;
    u->startup.count = 0;
    for (size_t i = 0; i < up->count; i++) {
        u->startup.members[u->startup.count++] =
            (struct startup_member){up->services[i]->name, .spec = up->services[i]->spec};
        u->stops[i] = up->is_skipped[i] = false;
        u->renewed[i] = NULL;
        if (up->changes[i].before && member_prepare(u, i)) return up->client->err.code;
    }
    early_dependencies_find(u);
    u->foreground.follow.since_ms = start_time_ms(up);
    return 0;
}

/* The time limit of --wait begins here. */
static int early_dependencies_await(struct compose_up *u) {
    struct up *up = &u->up;
    struct awaited awaited[COMPOSE_FILE_SERVICES];
    size_t count = 0;
    up->waiting = startup_waiting(&u->startup);
    for (size_t i = 0; i < up->count; i++)
        if (u->is_early[i])
            awaited[count++] =
                (struct awaited){up->services[i]->name, .version = up->changes[i].before->services[0]->version};
    return count ? service_wait(up->client, &up->waiting, awaited, count) : 0;
}

static void members_describe(void *ctx, struct intent *intent) {
    struct compose_up *u = ctx;
    u->startup.intent = intent;
    u->removals = NULL;
    intent->reports_stops = true;
    intent->ends_with_client = !u->detach && !u->up.no_start;
    for (size_t i = 0; i < u->up.count; i++) {
        IntentService *s = intent->message.services[i];
        s->has_stop = s->stop = u->stops[i];
        s->has_early = s->early = u->is_early[i];
        if (u->up.no_start) u->startup.members[i].action = STARTUP_NONE;
        compose_volumes_describe(intent, u->renewed[i], &u->removals);
    }
    startup_describe(&u->startup, intent);
}

/* The exits of the copies that the deployment has stopped are not news. */
static int members_watch(void *ctx, struct intent *intent) {
    struct compose_up *u = ctx;
    int rc = intent_await(intent, DEPLOY_PREPARING);
    if (rc) return rc;
    const uint64_t stopped_ms = intent->status->report ? intent->status->report->stopped_wall_ms : 0;
    for (size_t i = 0; i < u->up.count; i++) {
        if (!u->stops[i]) continue;
        u->startup.members[i].known_end_ms = stopped_ms;
        if (u->foreground.follow.since_ms <= stopped_ms) u->foreground.follow.since_ms = stopped_ms + 1;
    }
    rc = compose_volumes_report(intent, u->removals, NULL);
    if (rc == 0) rc = early_dependencies_await(u);
    if (rc != 1 && !(rc == EXIT_INTERRUPTED && intent->ends_with_client)) return rc;
    intent_cancel(intent, NULL);
    if (intent->status && !intent->status->switched) stack_report("this command has changed no definition");
    return rc;
}

static int members_run(void *ctx) {
    struct compose_up *u = ctx;
    struct up *up = &u->up;
    int rc = 0;
    for (size_t i = 0; rc == 0 && i < up->count; i++) {
        struct deployed_service service = {.view = (ServiceView *)up->changes[i].before};
        if (!u->stops[i]) continue;
        rc = compose_stop(u->compose, (struct deployed_services){&service, 1}, u->startup.timeout_s);
        up->changes[i].before = service.view;
        u->startup.members[i].known_end_ms = service_last_end_ms(service.view);
    }
    for (size_t i = 0; rc == 0 && i < up->count; i++)
        rc = compose_volumes_delete(u->compose, u->renewed[i], NULL);
    u->foreground.follow.since_ms = start_time_ms(up);
    return rc || up->plan_only ? rc : early_dependencies_await(u);
}

static int deploy(struct compose_up *u) {
    struct up *up = &u->up;
    up->plan_only = u->compose->dry_run;
    up->ignore_orphans = !up->remove_orphans && compose_variable_is_true("COMPOSE_IGNORE_ORPHANS");
    up->checks_starts = u->renew_volumes;
    up->hooks = (struct up_hooks){members_prepare, members_describe, members_watch, members_run, u};
    int rc = up_plan(up);
    if (rc) return rc;
    rc = up_apply(up);
    if (up->plan_only || (rc && !up->client->sent)) return rc;
    for (size_t i = 0; i < up->count; i++)
        if (is_scaled(u, up->services[i])) up->awaited[i].count = &up->services[i]->count;
    bool awaits = !up->no_start && (u->detach || up->deployment.atomic || up->orphans.after.count);
    if (rc == 0 && awaits) rc = up_await(up);
    /* Only --atomic depends on the masters' verdict, which requires copies to stay up. A failed `run` is no
     * reason to advise a rollback. */
    if (!u->startup.dependent)
        rc = deployment_end(&up->deployment, &(struct waiting){.detach = !up->deployment.atomic}, rc);
    if (rc == EXIT_INTERRUPTED && !u->detach && !up->no_start) return foreground_run(&u->foreground, &u->startup, NULL);
    if (rc) return rc < 0 || rc == EXIT_INTERRUPTED ? rc : 1;
    return u->detach || up->no_start ? 0 : foreground_run(&u->foreground, &u->startup, awaits ? NULL : up->awaited);
}

int compose_dependencies_up(struct compose *c, const char *key, const struct image_builds *images) {
    const struct compose_service *service = chosen_find(c, key, strlen(key));
    if (!service) return c->client.err.code;
    if (!service->spec->n_depends_on) return 0;
    struct compose_up *u = up_new(c);
    bool *chosen = &c->project.stack.chosen[service - c->project.file.services];
    u->detach = true;
    u->up.deployment.is_incidental = true;
    u->up.images = *images;
    u->up.names = (struct stack_texts){&key, 1};
    u->startup.dependent = service->spec;
    *chosen = false;
    int rc = deploy(u);
    *chosen = true;
    c->client.notes = NULL;
    c->client.deployment = NULL;
    c->client.ticket = 0;
    up_free(u);
    return rc;
}

/* ---- the commands ---- */

static int project_up(struct compose_up *u) {
    struct compose *c = u->compose;
    const char *builder = u->up.images.builder;
    u->detach |= u->startup.wait;
    u->foreground.abort_on_exit |= u->foreground.exit_code_from && !u->foreground.abort_on_failure;
    u->up.names = c->operands;
    c->client.repository_confirmed = u->up.deployment.confirmed;
    int rc = flags_check(u);
    if (rc == 0) rc = compose_image_policy(c, u->build, u->no_build, u->pull, u->quiet_build, &u->up.images);
    if (builder) u->up.images.builder = builder;
    if (rc == 0) rc = compose_load(c, c->operands);
    if (rc == 0) rc = services_select(u);
    return rc ? rc : deploy(u);
}

#define CREATE_FLAGS(u)                                                                                                \
    COMPOSE_SWITCH("build", (u)->build, "build images even if they exist"),                                            \
        COMPOSE_SWITCH("no-build", (u)->no_build, "do not build missing images"),                                      \
        COMPOSE_TEXT("pull", (u)->pull, "always|missing|never", "when to pull images (default: pull_policy)"),         \
        COMPOSE_SWITCH("quiet-pull", (u)->quiet_build, "hide the progress of pulls and builds"),                       \
        COMPOSE_SWITCH("force-recreate", (u)->force_recreate, "replace the copies of unchanged services too"),         \
        COMPOSE_SWITCH("no-recreate", (u)->up.no_recreate, "keep the definitions of existing services"),               \
        COMPOSE_LIST("scale", (u)->scales, "SERVICE=COUNT", "override the number of replicas"),                        \
        COMPOSE_SWITCH("yes,y", (u)->up.deployment.confirmed, "do not ask for confirmation"), UP_FLAGS((u)->up)

CLI_COMMAND("compose", "up", compose_up_main, "[SERVICE...]", .help = "create, update and start services",
            .about = "Without -d, follows the logs. Ctrl-C then stops only the services that this command started.",
            .examples = "conclave compose up -d --build\n"
                        "conclave compose up --exit-code-from tests\n");
int compose_up_main(int argc, char **argv) {
    struct compose c = {0};
    struct compose_up *u = up_new(&c);
    struct foreground *f = &u->foreground;
    const struct flag table[] = {
        COMPOSE_SWITCH("detach,d", u->detach, "return once the services have started"),
        STARTUP_WAIT_FLAGS(u->startup),
        COMPOSE_SWITCH("no-deps", u->up.no_deps, "do not start or wait for dependencies"),
        COMPOSE_SWITCH("no-start", u->up.no_start, "create the services without starting them"),
        CREATE_FLAGS(u),
        COMPOSE_SWITCH("quiet-build", u->quiet_build, "hide the build output"),
        COMPOSE_SWITCH("always-recreate-deps", u->recreate_deps, "replace the copies of dependencies too"),
        COMPOSE_SWITCH("renew-anon-volumes,V", u->renew_volumes, "delete anonymous volumes and recreate the services"),
        TIMEOUT_FLAG(u->startup.timeout_s),
        COMPOSE_SWITCH("abort-on-container-exit", f->abort_on_exit, "stop the services when any copy exits"),
        COMPOSE_SWITCH("abort-on-container-failure", f->abort_on_failure, "stop the services when any copy fails"),
        COMPOSE_TEXT("exit-code-from", f->exit_code_from, "SERVICE",
                     "return this service's exit status; implies --abort-on-container-exit"),
        COMPOSE_LIST("attach", f->attach, "SERVICE", "show only the logs of this service"),
        COMPOSE_LIST("no-attach", f->no_attach, "SERVICE", "hide the logs of this service"),
        COMPOSE_SWITCH("attach-dependencies", f->attach_dependencies, "also show the logs of dependencies"),
        COMPOSE_SWITCH("no-color", f->follow.no_color, "do not use colors"),
        COMPOSE_SWITCH("no-log-prefix", f->follow.no_prefix, "do not prefix log lines with the service name"),
        COMPOSE_SWITCH("timestamps", f->follow.timestamps, "show timestamps in logs"),
        COMPOSE_IMPLIED("menu", NULL),
        COMPOSE_REJECTED("watch,w", "local files are uploaded at deployment; run up --build again after a change"),
        {0}};
    int code;
    u->up.remove_orphans = compose_variable_is_true("COMPOSE_REMOVE_ORPHANS");
    if (compose_begin(&c, table, argc, argv, &code) == 0) code = compose_end(&c, project_up(u));
    up_free(u);
    return code;
}

CLI_COMMAND("compose", "create", compose_create_main, "[SERVICE...]", .help = "create services without starting them");
int compose_create_main(int argc, char **argv) {
    struct compose c = {0};
    struct compose_up *u = up_new(&c);
    const struct flag table[] = {CREATE_FLAGS(u), {0}};
    int code;
    u->up.no_start = true;
    if (compose_begin(&c, table, argc, argv, &code) == 0) code = compose_end(&c, project_up(u));
    up_free(u);
    return code;
}

static int project_scale(struct compose_up *u) {
    struct compose *c = u->compose;
    if (c->operands.count > FLAG_LIST_MAX)
        return err_set(&c->client.err, ERR_INVALID, "too many services (maximum %d)", FLAG_LIST_MAX);
    const char **keys = arena_alloc(&c->client.arena, (c->operands.count + 1) * sizeof *keys);
    CHECK(keys);
    for (size_t i = 0; i < c->operands.count; i++) {
        const char *text = c->operands.items[i];
        u->scales.items[u->scales.count++] = text;
        keys[i] = arena_strndup(&c->client.arena, text, strcspn(text, "="));
        CHECK(keys[i]);
    }
    c->operands.items = keys;
    u->up.deployment.is_incidental = true;
    u->detach = true;
    return project_up(u);
}

CLI_COMMAND("compose", "scale", compose_scale_main, "SERVICE=COUNT...", .help = "set the number of replicas");
int compose_scale_main(int argc, char **argv) {
    struct compose c = {0};
    struct compose_up *u = up_new(&c);
    const struct flag table[] = {COMPOSE_SWITCH("no-deps", u->up.no_deps, "do not start dependencies"), {0}};
    int code;
    if (compose_begin(&c, table, argc, argv, &code) == 0) code = compose_end(&c, project_scale(u));
    up_free(u);
    return code;
}

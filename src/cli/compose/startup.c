/* SPDX-License-Identifier: Apache-2.0 */
#include "cli/compose/startup.h"

#include <inttypes.h>
#include <strings.h>

#include "base/clock.h"
#include "cli/compose/copies.h"
#include "cli/compose/stop.h"
#include "cli/service/logs.h"
#include "cli/service/restarts.h"
#include "cli/service/stack_client.h"
#include "services/body/tree.h"
#include "services/spec/exposed_ports.h"
#include "services/spec/spec_order.h"
#include "wire/health/service_start.h"
#include "wire/health/services.h"

typedef Conclave__Services__Dependency Dependency;

/* ---- dependencies ---- */

static bool links_to(const struct compose *c, const char *key, const char *dependency) {
    const struct tree *links = compose_value(c, (const char *[]){key, "links", NULL});
    size_t len = strlen(dependency);
    for (const struct tree_item *link = links ? links->first : NULL; link; link = link->next) {
        const char *text = link->value->text;
        if (text && strcspn(text, ":") == len && !strncmp(text, dependency, len)) return true;
    }
    return false;
}

static bool lists_dependency(const struct compose *c, const char *key, const char *dependency) {
    const struct tree *needs = compose_value(c, (const char *[]){key, "depends_on", NULL});
    for (const struct tree_item *need = needs ? needs->first : NULL; need; need = need->next) {
        const char *name = needs->kind == TREE_MAP ? need->key : need->value->text;
        if (name && !strcmp(name, dependency)) return true;
    }
    return false;
}

/* As in Compose, a link implies restart: true unless depends_on has an entry of its own. */
bool startup_restarts_with(const struct compose *c, const char *key, const char *dependency) {
    if (!lists_dependency(c, key, dependency)) return links_to(c, key, dependency);
    const struct tree *value = compose_value(c, (const char *[]){key, "depends_on", dependency, "restart", NULL});
    return value && value->kind == TREE_TEXT && !strcasecmp(value->text, "true");
}

static struct startup_member *member_find(struct startup *s, const char *name) {
    for (size_t i = 0; i < s->count; i++)
        if (!strcmp(s->members[i].name, name)) return &s->members[i];
    return NULL;
}

/* `spec` may be NULL. */
static const Dependency *need_of(const struct startup *s, const Conclave__Services__Spec *spec,
                                 const struct startup_member *on) {
    const Dependency *need = spec ? service_dependency(spec, on->name) : NULL;
    if (!need || !s->unordered || spec_is_awaited(spec)) return need;
    return startup_restarts_with(s->compose, spec->stack_service, on->spec->stack_service) ? need : NULL;
}

struct goal {
    enum condition condition; /* the strongest one that any dependent has */
    bool is_required;
    bool is_needed_healthy; /* by a dependent, and not only by --wait */
};

static struct goal goal_of(const struct startup *s, const struct startup_member *m) {
    struct goal goal = {.condition = CONDITION_STARTED, .is_required = s->wait};
    if (s->wait) goal.condition = m->spec->schedule ? CONDITION_COMPLETED : CONDITION_HEALTHY;
    for (size_t i = 0; i <= s->count; i++) {
        const Dependency *need = need_of(s, i < s->count ? s->members[i].spec : s->dependent, m);
        if (!need || dependency_condition(need) == CONDITION_STARTED) continue;
        if (dependency_condition(need) > goal.condition) goal.condition = dependency_condition(need);
        goal.is_required |= !need->has_required || need->required;
        goal.is_needed_healthy |= dependency_condition(need) == CONDITION_HEALTHY;
    }
    return goal;
}

/* ---- actions ---- */

void startup_describe(const struct startup *s, struct intent *intent) {
    compose_grace_describe(intent, s->timeout_s);
    for (const struct startup_member *m = s->members; m < s->members + s->count; m++) {
        IntentService *entry = intent_find(intent, m->name);
        const struct goal goal = goal_of(s, m);
        entry->has_required = entry->required = goal.is_required;
        entry->has_has_restart_policy = entry->has_restart_policy = startup_has_restart_policy(s, m);
        if (m->action || !entry->action || goal.condition != CONDITION_STARTED)
            entry->condition = (char *)condition_name(goal.condition);
        if (!m->action) continue;
        entry->action = (char *)(m->action == STARTUP_START ? "start" : "recreate");
        entry->has_count = false;
        for (const struct startup_member *other = s->members; other < s->members + s->count; other++) {
            if (!need_of(s, m->spec, other)) continue;
            entry->after = intent_list_grow(intent, entry->after, entry->n_after, sizeof *entry->after);
            entry->after[entry->n_after++] = (char *)other->name;
        }
    }
}

/* Below feature level 6, the client takes the steps of an action. */
static int action_send(struct startup *s, const struct startup_member *m, const ServiceView *view, uint64_t *version) {
    struct service_client *client = &s->compose->client;
    struct deployed_service service = {.view = (ServiceView *)view};
    const ServiceRow *row = view->services[0];
    const struct start_facts facts = {.is_stopped = row->stopped,
                                      .is_job = row->job,
                                      .runs_once = row->job && !row->cron && !spec_is_off(m->spec),
                                      .is_active = service_is_active(view),
                                      .is_running = row->running > 0,
                                      .is_backing_off = service_is_backing_off(view),
                                      .has_unsuccessful = restarts_count_ended(view).unsuccessful > 0};
    const struct start_steps steps = start_steps_of(&facts, m->action == STARTUP_RESTART);
    if (steps.retries) return service_send(client, &(struct service_change){CHANGE_RETRY, .before = view}, version);
    client->undone = "some services were not started again";
    int rc = steps.stops ? compose_stop(s->compose, (struct deployed_services){&service, 1}, s->timeout_s) : 0;
    client->undone = NULL;
    if (rc == 0 && steps.restarts)
        rc = service_send(client, &(struct service_change){CHANGE_RESTART, service.view, .keep_build = true}, version);
    if (rc || !steps.runs) return rc;
    rc = service_look(client, m->name, &client->arena, &service.view);
    if (rc || !service.view) return rc;
    return service_send(client, &(struct service_change){CHANGE_RUN, .before = service.view}, version);
}

/* Returns a dependency that has failed, or else one that has not settled, or NULL. */
static const struct startup_member *obstacle_of(const struct startup *s, const struct startup_member *m) {
    const struct startup_member *pending = NULL;
    for (const struct startup_member *other = s->members; other < s->members + s->count; other++) {
        if (!need_of(s, m->spec, other)) continue;
        if (other->has_failed) return other;
        if (!other->has_settled) pending = other;
    }
    return pending;
}

static int dependency_failure_report(const struct startup_member *m, const struct startup_member *dependency) {
    stack_report("%s: not started, because its dependency %s has failed", m->name, dependency->name);
    return WAIT_FAILED;
}

static int action_take(struct startup *s, struct startup_member *m, const ServiceView *view, uint64_t *version) {
    const struct startup_member *obstacle = obstacle_of(s, m);
    if (obstacle) return obstacle->has_failed ? dependency_failure_report(m, obstacle) : WAIT_LONGER;
    int rc = action_send(s, m, view, version);
    m->action = STARTUP_NONE;
    if (rc < 0) return rc;
    return rc ? WAIT_FAILED : WAIT_LONGER;
}

/* The leader waits longer for a dependency than this command does, so the command cancels what it gives up on. */
static int action_watch(struct startup *s, struct startup_member *m, uint64_t *version) {
    const struct startup_member *obstacle = obstacle_of(s, m);
    const ServiceProgress *progress;
    int rc = intent_poll(s->intent, m->name, &progress);
    bool gives_up = rc == 0 && !progress->acted && !progress->skipped && obstacle && obstacle->has_failed;
    if (gives_up) intent_cancel(s->intent, m->name);
    if (gives_up) rc = intent_poll(s->intent, m->name, &progress);
    if (rc || (!progress->acted && !progress->skipped)) return rc ? rc : WAIT_LONGER;
    m->action = STARTUP_NONE;
    if (progress->has_version) *version = progress->version;
    if (progress->acted) return WAIT_LONGER;
    if (gives_up) return dependency_failure_report(m, obstacle);
    const Conclave__Deployments__Deployment *status = s->intent->status;
    bool is_explained = status->report && status->report->n_errors && !status->failure_status;
    return status->failed_phase && !is_explained ? intent_failure(s->intent) : WAIT_FAILED;
}

static int replaced_copies_kill(const struct startup *s, const ServiceView *view) {
    for (size_t i = 0; s->timeout_s != NO_TIMEOUT && i < view->n_copies; i++) {
        if (!view->copies[i]->old || strcmp(view->copies[i]->status, "stopping") != 0) continue;
        const struct service_change change = {CHANGE_KILL_REPLACED, view, .has_grace = true,
                                              .grace_ms = compose_grace_ms(s->timeout_s)};
        return service_send(&s->compose->client, &change, &(uint64_t){0});
    }
    return 0;
}

/* ---- verdicts ---- */

bool startup_has_restart_policy(const struct startup *s, const struct startup_member *m) {
    const char *key = m->spec->stack_service;
    return compose_value(s->compose, (const char *[]){key, "restart", NULL}) ||
           compose_value(s->compose, (const char *[]){key, "deploy", "restart_policy", NULL});
}

/* Returns how the copy has ended since the service was started, or NULL. */
static const Conclave__Catalog__End *recent_end(const struct startup_member *m, const CopyRow *copy) {
    if (!copy->n_ends) return NULL;
    bool ended = copy_has_exited(copy) || !strcmp(copy->status, "restarting");
    bool was_replaced = copy->failures && !copy->ready && copy->ends[0]->ended_wall_ms > m->known_end_ms;
    return ended || was_replaced ? copy->ends[0] : NULL;
}

/* `end` is the result of recent_end. */
static struct copy_facts copy_facts_of(const CopyRow *copy, const Conclave__Catalog__End *end) {
    struct copy_facts facts = {.failures = copy->failures};
    if (copy_is_running(copy)) facts.conditions |= COPY_IS_RUNNING;
    if (copy->ready) facts.conditions |= COPY_IS_READY;
    if (!end) return facts;
    facts.conditions |= COPY_HAS_ENDED;
    if (end->never_ran) facts.conditions |= COPY_NEVER_STARTED;
    if (copy_has_exited(copy))
        facts.conditions |= COPY_STAYS_ENDED | (copy_exit_status(end) ? COPY_HAS_FAILED : COPY_HAS_FINISHED);
    return facts;
}

static struct deployment_rules rules_of(const struct startup *s, const struct startup_member *m, struct goal goal) {
    if (goal.condition == CONDITION_STARTED) return deployment_rules_started();
    if (goal.condition == CONDITION_HEALTHY) return deployment_rules_healthy(startup_has_restart_policy(s, m), s->wait);
    return deployment_rules_completed();
}

/* Of the services that have an implied restart policy or are needed healthy, only a setup step finishes without a
 * problem. */
static bool is_completed_step(const ServiceView *view, struct goal goal) {
    const Conclave__Services__Restart *restart = service_wanted(view).spec->restart;
    bool must_run = goal.is_needed_healthy || (restart && restart->implied);
    return must_run && !view->services[0]->trouble && !strcmp(view->services[0]->status, "finished");
}

static bool has_health_check(const ServiceView *view) {
    const Conclave__Services__Health *health = service_wanted(view).spec->health;
    bool found = health && !health->of_image;
    for (size_t i = 0; i < view->n_copies; i++)
        found |= view->copies[i]->image_check;
    return found;
}

static bool needs_healthy(const struct startup *s, const Conclave__Services__Spec *spec,
                          const struct startup_member *on) {
    const Dependency *need = need_of(s, spec, on);
    return need && dependency_condition(need) == CONDITION_HEALTHY;
}

/* The leader delays only new versions. This command waits for the port on behalf of a one-off container, and of a job
 * that it runs again, because neither gets a second attempt. */
static bool port_holds(const struct startup *s, struct startup_member *m, const ServiceView *view) {
    bool is_awaited = needs_healthy(s, s->dependent, m);
    for (const struct startup_member *job = s->members; job < s->members + s->count; job++)
        is_awaited |=
            job->action && job->spec->schedule && !job->spec->schedule->cron && needs_healthy(s, job->spec, m);
    for (size_t i = 0; is_awaited && i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        if (!copy->unopened_port) continue;
        bool is_recent = !m->was_active || clock_wall_ms() < copy->started_wall_ms + PORT_WAIT_MS;
        if (is_recent && !m->port_wait_ms) {
            m->port_wait_ms = clock_mono_ms();
            service_say(&s->compose->client, "%s: no health check; waiting up to %d s for port %u", m->name,
                        PORT_WAIT_MS / 1000, copy->unopened_port);
        }
        if (is_recent && clock_mono_ms() < m->port_wait_ms + PORT_WAIT_MS) return true;
        fprintf(stderr, "conclave: note: %s is not listening on port %u; continuing anyway\n", m->name,
                copy->unopened_port);
        break;
    }
    return false;
}

static int copies_judge(const struct startup *s, struct startup_member *m, const ServiceView *view) {
    struct service_client *client = &s->compose->client;
    const ServiceRow *row = view->services[0];
    const struct goal goal = goal_of(s, m);
    const struct deployment_rules rules = rules_of(s, m, goal);
    struct deployment_facts facts = {.wanted = !row->count && (row->job || row->global) ? 1 : row->count};
    if (is_completed_step(view, goal)) return WAIT_AS_USUAL;
    for (size_t i = 0; i < view->n_copies; i++) {
        const CopyRow *copy = view->copies[i];
        const Conclave__Catalog__End *end = recent_end(m, copy);
        if (!copy_is_current(view, copy) && copy_is_running(copy) && !copy->silent && !row->job)
            return copy->ready ? WAIT_AS_USUAL : WAIT_LONGER; /* It was scaled away. */
        if (!copy_is_current(view, copy) || copy->version != row->version) continue;
        const struct copy_facts observed = copy_facts_of(copy, end);
        if (deployment_count(&rules, &observed, &facts) == DEPLOYMENT_FAILED && end) {
            stack_report("%s %s: %s", end->task, end->never_ran ? "could not be started" : "has exited", end->message);
            if (!end->never_ran) service_last_output(client, row, end->task, stderr);
            return end->never_ran || goal.is_required ? WAIT_FAILED : WAIT_SUCCEEDED;
        }
    }
    if (deployment_verdict_of(&rules, &facts) != DEPLOYMENT_SUCCEEDED) return WAIT_AS_USUAL;
    service_doubt_warn(row);
    const char *state = m->was_active ? "running" : "started";
    if (goal.condition == CONDITION_HEALTHY) state = has_health_check(view) ? "healthy" : "running (no health check)";
    if (facts.accepted) service_say(client, "%s: %s", m->name, state);
    return port_holds(s, m, view) ? WAIT_FOR_PORT : WAIT_SUCCEEDED;
}

static int member_judge(void *ctx, struct awaited *service, const ServiceView *view) {
    struct startup *s = ctx;
    struct startup_member *m = member_find(s, service->name);
    const ServiceRow *row = view->services[0];
    if (s->wait && s->wait_timeout_s && clock_mono_ms() - s->begun_ms > s->wait_timeout_s * 1000) {
        stack_report("%s: not healthy after %" PRIu64 " s; see conclave why %s", m->name, s->wait_timeout_s, m->name);
        if (m->action && s->intent) intent_cancel(s->intent, m->name);
        return WAIT_FAILED;
    }
    if (m->port_wait_ms) return port_holds(s, m, view) ? WAIT_FOR_PORT : WAIT_SUCCEEDED;
    if (m->action)
        return s->intent ? action_watch(s, m, &service->version) : action_take(s, m, view, &service->version);
    if (replaced_copies_kill(s, view)) return s->compose->client.err.code;
    bool is_steady = !row->stopped && !row->deployment && !row->waits_for && row->version == service->version;
    return is_steady && !row->cron ? copies_judge(s, m, view) : WAIT_AS_USUAL;
}

static void member_settled(void *ctx, const char *name, bool succeeded) {
    struct startup_member *m = member_find(ctx, name);
    m->has_settled = true;
    m->has_failed = !succeeded;
}

static void time_limit_pause(void *ctx, uint64_t ms) {
    struct startup *s = ctx;
    s->begun_ms += ms;
}

static const char *actions_undone(void *ctx) {
    const struct startup *s = ctx;
    for (size_t i = 0; !s->intent && i < s->count; i++)
        if (s->members[i].action && !s->members[i].has_settled) return "some services were not started";
    return NULL;
}

struct waiting startup_waiting(struct startup *s) {
    s->begun_ms = clock_mono_ms();
    return (struct waiting){.ms = s->wait ? s->wait_timeout_s * 1000 : 0,
                            .hooks = {member_judge, member_settled, s, time_limit_pause, actions_undone}};
}

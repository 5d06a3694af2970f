/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/deployments.h"

#include <stdlib.h>

#include "base/check.h"
#include "scheduler/reader/services/app_tasks.h"
#include "scheduler/state/services/order.h"

static void member_add(const struct state *state, struct deployment *d, const struct service *service) {
    struct desired_state all[DESIRED_STATES_MAX];
    (void)service_desired_states(state, service, all);
    d->services[d->count++] = service;
    d->pending |= service->pending;
    if (all->wall_ms > d->wall_ms) d->wall_ms = all->wall_ms;
}

void deployment_find(const struct state *state, const struct caller *caller, uint64_t number, struct deployment *ret) {
    *ret = (struct deployment){.services = calloc(state_service_count(state) + 1, sizeof(struct service *))};
    CHECK(ret->services);
    for (const struct service *s = NULL; number && (s = state_service_next(state, s ? s->number : 0));)
        if (s->wish == number && caller_sees_framework(caller, state_framework(state, s->framework)))
            member_add(state, ret, s);
}

void deployment_done(struct deployment *d) {
    free(d->services);
}

bool app_is_new(const struct state *state, const struct service *service) {
    struct desired_state all[DESIRED_STATES_MAX];
    return service_desired_states(state, service, all) == 1;
}

static const char *action_of(const struct state *state, const struct service *service) {
    struct desired_state all[DESIRED_STATES_MAX];
    if (service->removed) return "StopApplication";
    return service_desired_states(state, service, all) > 1 && all[0].version != all[1].version ? "RestartApplication"
                                                                                               : "ScaleApplication";
}

void app_action_write(struct json_writer *w, const char *action, const char *id) {
    json_begin_object(w);
    member_string(w, "action", action);
    member_string(w, "app", id);
    json_end_object(w);
}

static bool starts_apps(const struct state *state, const struct deployment *d) {
    for (size_t i = 0; i < d->count; i++)
        if (app_is_new(state, d->services[i])) return true;
    return false;
}

/* As in Marathon, a new app is started without tasks, and then scaled. All else is one step, within which each app
 * waits for its dependencies. */
void deployment_plan_write(struct json_writer *w, const struct state *state, const struct deployment *d) {
    char id[APP_ID_BYTES], own[DEPLOYMENT_ID_BYTES];
    member_string(w, "id", deployment_id(state, d->services[0]->wish, own));
    member_app_time(w, "version", d->wall_ms);
    member_array(w, "steps");
    for (int step = starts_apps(state, d) ? 0 : 1; step < 2; step++) {
        json_begin_object(w);
        member_array(w, "actions");
        for (size_t i = 0; i < d->count; i++)
            if (step || app_is_new(state, d->services[i]))
                app_action_write(w, step ? action_of(state, d->services[i]) : "StartApplication",
                                 app_id(state, d->services[i], id));
        json_end_array(w);
        json_end_object(w);
    }
    json_end_array(w);
}

void deployment_actions_write(struct json_writer *w, const char *key, const struct state *state,
                              const struct deployment *d) {
    char id[APP_ID_BYTES];
    member_array(w, key);
    for (size_t i = 0; i < d->count; i++) {
        const struct service *s = d->services[i];
        if (d->pending && (!s->pending || (!s->stopped && version_held(state_version(state, s->version))))) continue;
        json_begin_object(w);
        member_string(w, "action", action_of(state, s));
        member_string(w, "app", app_id(state, s, id));
        app_readiness_write(w, state, s);
        json_end_object(w);
    }
    json_end_array(w);
}

static void deployment_write(struct json_writer *w, const struct state *state, const struct deployment *d) {
    char id[APP_ID_BYTES];
    json_begin_object(w);
    deployment_plan_write(w, state, d);
    member_array(w, "affectedApps");
    for (size_t i = 0; i < d->count; i++)
        json_string(w, app_id(state, d->services[i], id));
    json_end_array(w);
    member_array(w, "affectedPods");
    json_end_array(w);
    deployment_actions_write(w, "currentActions", state, d);
    member_u64(w, "currentStep", 1 + starts_apps(state, d));
    member_u64(w, "totalSteps", 1 + starts_apps(state, d));
    json_end_object(w);
}

static int deployment_order(const void *left, const void *right) {
    const struct service *a = *(const struct service *const *)left, *b = *(const struct service *const *)right;
    return a->wish != b->wish ? (a->wish > b->wish) - (a->wish < b->wish)
                              : (a->number > b->number) - (a->number < b->number);
}

void deployments_write(struct json_writer *w, const struct view *view) {
    const struct state *state = view->state;
    const struct service **all = calloc(state_service_count(state) + 1, sizeof(struct service *));
    size_t count = 0;
    CHECK(all);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (s->wish && caller_sees_framework(view->caller, state_framework(state, s->framework))) all[count++] = s;
    qsort(all, count, sizeof(struct service *), deployment_order);
    json_begin_array(w);
    for (size_t i = 0; i < count && view_goes_on(view, w);) {
        struct deployment d = {.services = all + i};
        for (uint64_t number = all[i]->wish; i < count && all[i]->wish == number; i++)
            member_add(state, &d, all[i]);
        if (d.pending) deployment_write(w, state, &d);
    }
    json_end_array(w);
    free(all);
}

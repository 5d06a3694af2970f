/* SPDX-License-Identifier: Apache-2.0
 * /v2/apps */
#include <stdio.h>
#include <string.h>

#include "scheduler/marathon/submission.h"

#define ALWAYS_EMBEDDED (EMBED_COUNTS | EMBED_DEPLOYMENTS | EMBED_TASKS)

/* ---- reading ---- */

static void list_serve(struct call *call) {
    struct app_question q = {.answer = APPS_ALL, .embed = query_embed(call) | ALWAYS_EMBEDDED};
    if (!call_query_text(call, "id", q.id_part, sizeof q.id_part) ||
        !call_query_text(call, "cmd", q.cmd_part, sizeof q.cmd_part) ||
        !call_query_text(call, "label", q.selector, sizeof q.selector))
        return;
    if (*q.selector && selector_judge(q.selector, NULL, 0) == SELECTION_MALFORMED)
        reply_error(
            call->x, 422,
            "Can not parse label selector %s: write KEY, KEY==VALUE, KEY!=VALUE, KEY in (A,B) or KEY notin (A,B)",
            q.selector);
    else
        apps_answer(call, NULL, &q);
}

static void read_serve(struct call *call, char *path) {
    struct app_question q = {.answer = APPS_ONE, .embed = query_embed(call) | ALWAYS_EMBEDDED | EMBED_FAILURE};
    const struct service *service;
    struct desired_state desired;
    char id[APP_ID_BYTES];
    if (path_cut(path, "*")) {
        q.answer = APPS_BELOW;
        if (id_take(call, path, q.group) && group_take(call, q.group)) apps_answer(call, NULL, &q);
        return;
    }
    const char *version = strchr(path + 1, '/') ? path_cut_with_rest(path, "versions") : NULL;
    if (version) q.answer = APPS_VERSION;
    if (!version && strchr(path + 1, '/') && path_cut(path, "versions")) q.answer = APPS_VERSIONS;
    if (!id_take(call, path, id) || !(service = app_take(call, id))) return;
    q.wall_ms = version_read(version);
    if (version && !app_desired_at(call->lead->state, service, q.wall_ms, true, &desired))
        reply_error(call->x, 404, "App '%s' does not exist in version %.40s", id, version);
    else
        apps_answer(call, service, &q);
}

/* ---- changing ---- */

/* Returns how many fields an update sets, beside its id. */
static size_t fields_set(json_t *update) {
    const char *key;
    json_t *member;
    size_t count = 0;
    json_object_foreach(update, key, member) {
        count += !json_is_null(member) && strcmp(key, "id") != 0;
    }
    return count;
}

static void version_restore(struct deploy *d, const struct service *known, const char *id, json_t *update) {
    const char *version = text_at(update, "version");
    struct desired_state desired;
    if (fields_set(update) > 1)
        report_fault(&d->report, "", "The 'version' field may only be combined with the 'id' field.");
    else if (!version_read(version))
        report_fault(&d->report, "/version", "error.expected.date.isoformat");
    else if (!app_desired_at(d->call->lead->state, known, version_read(version), true, &desired))
        deploy_refuse(d, 404, "App '%s' does not exist in version %.40s", id, version);
    else
        deploy_desired(d, known, desired);
}

/* Returns whether the app exists. Any service can be scaled, also one that no definition could describe. */
static bool update_add(struct deploy *d, const char *id, json_t *update) {
    const struct state *state = d->call->lead->state;
    bool patches = method_is(d->call, "PATCH");
    const struct service *known = deploy_find(d, id, patches);
    bool partial = known && (patches || query_flag(d->call, "partialUpdate", true));
    json_t *instances = value_at(update, "instances");
    if (deploy_is_refused(d)) return known;
    if (!json_is_object(update)) {
        d->report.mistyped = true;
        report_fault(&d->report, "", "error.expected.jsobject");
    } else if (partial && value_at(update, "version")) {
        version_restore(d, known, id, update);
    } else if (partial && !app_spec(state, known)->app && fields_set(update) == 1 && json_is_integer(instances) &&
               json_integer_value(instances) >= 0 && json_integer_value(instances) <= SERVICE_COUNT_MAX) {
        deploy_scale(d, known, (uint32_t)json_integer_value(instances));
    } else {
        deploy_definition(d, known, (struct given_app){partial ? GIVEN_PARTIAL : GIVEN_WHOLE, update, id});
    }
    return known;
}

static void updates_add(struct deploy *d, json_t *updates) {
    json_t *update;
    char id[APP_ID_BYTES];
    if (!json_is_array(updates)) {
        d->report.mistyped = true;
        report_fault(&d->report, "", "error.expected.jsarray");
    }
    VALUE_EACH(update, updates, i) {
        if (deploy_is_refused(d)) return;
        (void)snprintf(d->report.within, sizeof d->report.within, "(%zu)", i);
        if (text_at(update, "id") && app_id_resolve("/", text_at(update, "id"), id))
            (void)update_add(d, id, update);
        else
            report_fault(&d->report, "/id", "App Update must have app id set: " APP_ID_RULE);
    }
}

/* s->id is "" for /v2/apps itself. */
static void body_collect(struct submission *s) {
    struct deploy *d = &s->d;
    if (method_is(d->call, "POST")) {
        d->status = 201;
        d->answer = ANSWER_APP;
        deploy_definition(d, NULL, (struct given_app){.how = GIVEN_NEW, .value = s->body});
    } else if (!*s->id) {
        updates_add(d, s->body);
    } else if (!update_add(d, s->id, s->body)) {
        d->status = 201;
        (void)snprintf(d->location, sizeof d->location, "%s", s->id);
    }
}

static void verb_serve(struct call *call, const char *id, bool restarts) {
    struct deploy d;
    deploy_init(&d, call);
    d.force = query_flag(call, "force", !restarts);
    const struct service *service = deploy_find(&d, id, true);
    if (service && restarts) deploy_restart(&d, service);
    if (service && !restarts) deploy_edit(&d, service, EDIT(REMOVE));
    deploy_end(&d);
}

/* Marathon keeps the words tasks and versions behind an id for itself. */
void apps_serve(struct call *call, char *path) {
    bool inner = *path && strchr(path + 1, '/'), updates = method_is(call, "PUT") || method_is(call, "PATCH");
    const char *task = inner && method_is(call, "DELETE") ? path_cut_with_rest(path, "tasks") : NULL;
    char id[APP_ID_BYTES];
    if (task || (inner && !updates && path_cut(path, "tasks"))) {
        app_tasks_serve(call, path, task);
    } else if (method_is(call, "GET")) {
        if (*path)
            read_serve(call, path);
        else
            list_serve(call);
    } else if (!*path && (updates || method_is(call, "POST"))) {
        submission_begin(call, "", NULL, body_collect);
    } else if (updates) {
        if (id_take(call, path, id)) submission_begin(call, id, NULL, body_collect);
    } else if (*path &&
               (method_is(call, "DELETE") || (method_is(call, "POST") && inner && path_cut(path, "restart")))) {
        if (id_take(call, path, id)) verb_serve(call, id, method_is(call, "POST"));
    } else {
        reply_method_refused(call);
    }
}

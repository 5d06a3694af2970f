/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/services/app_rows.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"
#include "services/marathon/app.h"
#include "scheduler/reader/services/app_tasks.h"
#include "scheduler/reader/services/deployments.h"
#include "scheduler/reader/services/diagnosis.h"

/* ---- one app ---- */

/* Keeps what this route has answered for a service that is no app since before there were apps. */
static void service_members_keep(const struct view *view, const struct service *service, json_t *definition) {
    const Conclave__Services__Spec *spec = app_spec(view->state, service);
    json_t *ports = value_at(definition, "portDefinitions"), *port;
    if (!value_at(definition, "cmd")) value_set(definition, "cmd", json_pack("n"));
    if (!value_at(definition, "args")) value_set(definition, "args", json_array());
    VALUE_EACH(port, ports, i) {
        if (i < spec->n_port_names) value_set(port, "name", value_text(spec_port(spec, i).name));
    }
    if (!spec->global || service->stopped || !view->soft) return;
    struct diagnosis d;
    diagnose(view, service, &(int64_t){0}, &d);
    value_set(definition, "instances", json_integer(d.count));
    diagnosis_done(&d);
}

void app_write(struct json_writer *w, const struct view *view, const struct service *service,
               struct desired_state desired, uint32_t embed) {
    const struct compose_service stored = app_stored(view->state, service, desired);
    json_auto_t *definition = app_of_service(&stored);
    char id[DEPLOYMENT_ID_BYTES];
    if (!caller_owns_framework(view->caller, state_framework(view->state, service->framework)))
        (void)json_object_del(definition, "env");
    if (!stored.spec->app && desired.version == service->version) service_members_keep(view, service, definition);
    json_begin_object(w);
    value_members_write(w, definition);
    member_app_time(w, "version", desired.wall_ms);
    member_object(w, "versionInfo");
    member_app_time(w, "lastScalingAt", desired.wall_ms);
    member_app_time(w, "lastConfigChangeAt", state_version(view->state, desired.version)->created_wall_ms);
    json_end_object(w);
    app_tasks_embed(w, view, service, embed);
    if (embed & EMBED_DEPLOYMENTS) {
        member_array(w, "deployments");
        if (service->pending) {
            json_begin_object(w);
            member_string(w, "id", deployment_id(view->state, service->wish, id));
            json_end_object(w);
        }
        json_end_array(w);
    }
    json_end_object(w);
}

/* ---- lists ---- */

static bool app_asked(const struct app_question *q, const struct state *state, const struct service *service) {
    const Conclave__Services__Spec *spec = app_spec(state, service);
    char id[APP_ID_BYTES];
    (void)app_id(state, service, id);
    return (!*q->group || app_id_within(id, q->group)) && strcasestr(id, q->id_part) &&
           (!*q->cmd_part || (spec->command && strcasestr(spec->command, q->cmd_part))) &&
           (!*q->selector || selector_judge(q->selector, spec->labels, spec->n_labels) == SELECTION_YES);
}

/* The tasks of an app that is being removed are listed until they have ended. */
static const struct service *asked_after(const struct question *q, const struct state *state, const struct service *s) {
    while ((s = question_service_after(q, state, s)))
        if ((!s->removed || q->apps.answer == APPS_TASKS) && app_asked(&q->apps, state, s)) break;
    return s;
}

static void list_write(struct json_writer *w, const struct question *q, const struct view *view) {
    json_begin_array(w);
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = asked_after(q, view->state, s));)
        app_write(w, view, s, app_desired(view->state, s), q->apps.embed);
    json_end_array(w);
}

static void tasks_write(struct json_writer *w, const struct question *q, const struct view *view) {
    uint32_t only = q->apps.embed & (ONLY_RUNNING | ONLY_STAGING);
    member_array(w, "tasks");
    for (const struct service *s = NULL; (s = asked_after(q, view->state, s));)
        for (struct app_task t = {0}; view_goes_on(view, w) && app_task_next(view->state, s, &t);)
            if (!only || (t.state == TASK_RUNNING && (only & ONLY_RUNNING)) ||
                (t.state == TASK_STAGING && (only & ONLY_STAGING)))
                app_task_write(w, view->state, &t);
    json_end_array(w);
}

static int newest_first(const void *a, const void *b) {
    uint64_t x = *(const uint64_t *)a, y = *(const uint64_t *)b;
    return (x < y) - (x > y);
}

/* Lists the times of those desired states whose versions are still kept, of one app or of all in a group. */
static void versions_write(struct json_writer *w, const struct question *q, const struct view *view) {
    uint64_t *times =
        calloc((*q->service ? 1 : state_service_count(view->state) + 1) * (DESIRED_STATES_MAX + 1), sizeof *times);
    struct desired_state all[DESIRED_STATES_MAX];
    char text[APP_TIME_BYTES];
    size_t count = 0;
    CHECK(times);
    for (const struct service *s = NULL; (s = asked_after(q, view->state, s));) {
        times[count++] = app_desired(view->state, s).wall_ms;
        for (size_t i = service_desired_states(view->state, s, all); i-- > 0;)
            if (state_version(view->state, all[i].version)) times[count++] = all[i].wall_ms;
    }
    qsort(times, count, sizeof *times, newest_first);
    json_begin_array(w);
    for (size_t i = 0; i < count; i++)
        if (i == 0 || times[i] != times[i - 1]) json_string(w, app_time_text(times[i], text));
    json_end_array(w);
    free(times);
}

/* ---- the queue ---- */

/* Marathon lists each of its reasons, also if no offer was declined for it. */
static void declines_write(struct json_writer *w, const char *key) {
    static const char *const reasons[] = {
        "UnfulfilledRole",        "UnfulfilledConstraint", "NoCorrespondingReservationFound",
        "AgentMaintenance",       "InsufficientCpus",      "InsufficientMemory",
        "InsufficientDisk",       "InsufficientGpus",      "InsufficientPorts",
        "DeclinedScarceResources"};
    member_array(w, key);
    for (size_t i = 0; i < sizeof reasons / sizeof *reasons; i++) {
        json_begin_object(w);
        member_string(w, "reason", reasons[i]);
        member_u64(w, "declined", 0);
        member_u64(w, "processed", 0);
        json_end_object(w);
    }
    json_end_array(w);
}

/* The planner gets no offers, so there are none to count. */
static void queued_write(struct json_writer *w, const struct view *view, const struct service *service,
                         uint32_t embed) {
    uint64_t count = service->count > service->slot_count ? service->count - service->slot_count : 0, due_ms = 0;
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        if (slot->task || slot->result != SLOT_OPEN || !slot_wanted(service, slot)) continue;
        count++;
        if (slot->not_before_ms > due_ms) due_ms = slot->not_before_ms;
    }
    if (count == 0 || service->stopped || app_spec(view->state, service)->global) return;
    json_begin_object(w);
    member_u64(w, "count", count);
    member_object(w, "delay");
    member_u64(w, "timeLeftSeconds", view_ms_until(view, due_ms) / 1000);
    member_bool(w, "overdue", view_ms_until(view, due_ms) == 0);
    json_end_object(w);
    member_app_time(w, "since", service->changed_wall_ms);
    member_object(w, "processedOffersSummary");
    member_u64(w, "processedOffersCount", 0);
    member_u64(w, "unusedOffersCount", 0);
    declines_write(w, "rejectSummaryLastOffers");
    declines_write(w, "rejectSummaryLaunchAttempt");
    json_end_object(w);
    if (embed & EMBED_UNUSED_OFFERS) member_array(w, "lastUnusedOffers"), json_end_array(w);
    json_key(w, "app");
    app_write(w, view, service, app_desired(view->state, service), 0);
    json_end_object(w);
}

/* ---- groups ---- */

struct group_member {
    char id[APP_ID_BYTES];
    const struct service *service;
    struct desired_state desired;
};

static int member_order(const void *a, const void *b) {
    return strcmp(((const struct group_member *)a)->id, ((const struct group_member *)b)->id);
}

static void group_dependencies_write(struct json_writer *w, const struct state *state, const char *group,
                                     const struct group_member *members, size_t count) {
    json_auto_t *found = json_object();
    size_t len = strlen(group);
    for (size_t i = 0; i < count; i++) {
        const Conclave__Services__App *app = state_version(state, members[i].desired.version)->parsed->app;
        for (size_t k = 0; app && k < app->n_group_dependencies; k++)
            if (!strncmp(app->group_dependencies[k], group, len) && app->group_dependencies[k][len] == ' ')
                (void)json_object_set_new(found, app->group_dependencies[k] + len + 1, json_true());
    }
    member_array(w, "dependencies");
    for (void *at = json_object_iter(found); at; at = json_object_iter_next(found, at))
        json_string(w, json_object_iter_key(at));
    json_end_array(w);
}

/* `members` are the apps within the group, sorted by id, so those of an inner group stand together. */
static void group_write(struct json_writer *w, const struct view *view, uint32_t embed, const char *group,
                        const struct group_member *members, size_t count) {
    size_t skip = group[1] ? strlen(group) + 1 : 1;
    uint64_t wall_ms = 0;
    json_begin_object(w);
    member_string(w, "id", group);
    for (size_t i = 0; i < count; i++)
        if (members[i].desired.wall_ms > wall_ms) wall_ms = members[i].desired.wall_ms;
    member_app_time(w, "version", wall_ms);
    group_dependencies_write(w, view->state, group, members, count);
    if (embed & EMBED_PODS) member_array(w, "pods"), json_end_array(w);
    if (embed & EMBED_APPS) member_array(w, "apps");
    for (size_t i = 0; (embed & EMBED_APPS) && i < count && view_goes_on(view, w); i++)
        if (!strchr(members[i].id + skip, '/')) app_write(w, view, members[i].service, members[i].desired, embed);
    if (embed & EMBED_APPS) json_end_array(w);
    if (embed & EMBED_GROUPS) member_array(w, "groups");
    for (size_t i = 0, end = 1; (embed & EMBED_GROUPS) && i < count; i = end++) {
        char inner[APP_ID_BYTES];
        memcpy(inner, members[i].id, sizeof inner);
        char *slash = strchr(inner + skip, '/');
        if (!slash) continue;
        *slash = '\0';
        while (end < count && app_id_within(members[end].id, inner))
            end++;
        group_write(w, view, embed, inner, members + i, end - i);
    }
    if (embed & EMBED_GROUPS) json_end_array(w);
    json_end_object(w);
}

static void groups_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct group_member *members = calloc(state_service_count(view->state) + 1, sizeof *members);
    size_t count = 0;
    CHECK(members);
    for (const struct service *s = NULL; (s = asked_after(q, view->state, s));) {
        struct group_member *m = &members[count];
        m->service = s;
        m->desired = app_desired(view->state, s);
        (void)app_id(view->state, s, m->id);
        count += !q->apps.wall_ms || app_desired_at(view->state, s, q->apps.wall_ms, false, &m->desired);
    }
    qsort(members, count, sizeof *members, member_order);
    group_write(w, view, q->apps.embed, q->apps.group, members, count);
    free(members);
}

/* ---- all answers ---- */

static void members_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct service *s = asked_after(q, view->state, NULL);
    if (q->apps.answer == APPS_TASKS) {
        tasks_write(w, q, view);
    } else if (q->apps.answer == APPS_VERSIONS) {
        json_key(w, "versions");
        versions_write(w, q, view);
    } else if (q->apps.answer == APPS_QUEUE) {
        member_array(w, "queue");
        for (; s && view_goes_on(view, w); s = asked_after(q, view->state, s))
            queued_write(w, view, s, q->apps.embed);
        json_end_array(w);
    } else if (q->apps.answer == APPS_ALL || q->apps.answer == APPS_BELOW) {
        json_key(w, q->apps.answer == APPS_ALL ? "apps" : "*");
        list_write(w, q, view);
    } else if (s && q->apps.answer == APPS_ONE) {
        json_key(w, "app");
        app_write(w, view, s, app_desired(view->state, s), q->apps.embed);
    }
}

/* An app that has gone since the request was checked gives an empty object. */
void apps_write(struct json_writer *w, const struct question *q, const struct view *view) {
    const struct service *s = q->apps.answer == APPS_VERSION ? asked_after(q, view->state, NULL) : NULL;
    struct desired_state desired;
    if (s && app_desired_at(view->state, s, q->apps.wall_ms, true, &desired)) {
        app_write(w, view, s, desired, 0);
    } else if (q->apps.answer == APPS_GROUP) {
        groups_write(w, q, view);
    } else if (q->apps.answer == APPS_GROUP_APPS) {
        list_write(w, q, view);
    } else if (q->apps.answer == APPS_GROUP_VERSIONS) {
        versions_write(w, q, view);
    } else if (q->apps.answer == APPS_DEPLOYMENTS) {
        deployments_write(w, view);
    } else {
        json_begin_object(w);
        members_write(w, q, view);
        json_end_object(w);
    }
}

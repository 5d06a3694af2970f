/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/troubles.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/state/notices.h"

struct listing {
    struct json_writer *w;
    const struct state *state;
    unsigned room; /* for troubles without a notice */
    uint64_t left_out;
};

static unsigned room_of(const struct state *state) {
    unsigned room = TROUBLES_MAX;
    for (const struct notice *n = NULL; room && (n = state_notice_after(state, n));)
        room -= !n->end && (!strcmp(n->kind, "machine") || !strcmp(n->kind, "service") || !strcmp(n->kind, "job"));
    return room;
}

static void trouble_write(struct json_writer *w, const char *kind, const char *name, const char *text) {
    json_begin_object(w);
    member_string(w, "kind", kind);
    member_string(w, "name", name);
    member_string(w, "text", text);
    json_end_object(w);
}

static void trouble_list(struct listing *l, const char *kind, const char *name, const char *text) {
    bool known = state_notice_open(l->state, kind, name) != NULL;
    if (!known && l->room == 0) {
        l->left_out++;
        return;
    }
    l->room -= !known;
    trouble_write(l->w, kind, name, text);
}

/* A machine that is down for maintenance, or that an autoscaler has taken away, is not missed. */
static void machine_list(struct listing *l, const struct view *view, const struct agent *agent) {
    char name[NOTICE_NAME_MAX + 1];
    if (agent_given_up(agent) || agent->down || agent->ephemeral) return;
    if (agent->status == AGENT_ACTIVE && !agent->silent && !view_agent_silent(view, agent->number)) return;
    (void)snprintf(name, sizeof name, "%s", agent->hostname);
    trouble_list(l, "machine", name,
                 agent->shutdown_wall_ms ? "its host has shut down" : "the leader does not hear its agent");
}

/* The client of a one-off job sees its end. */
static void service_list(struct listing *l, const struct view *view, const struct service *service, int64_t *budget) {
    char text[NOTICE_TEXT_MAX + 1];
    struct diagnosis d;
    if (state_version(view->state, service->version)->parsed->one_off) return;
    diagnose(view, service, budget, &d);
    if (d.trouble) {
        (void)snprintf(text, sizeof text, "%.*s", (int)d.reason.len, d.reason.len ? (const char *)d.reason.data : "");
        trouble_list(l, service->job ? "job" : "service", service->name, *text ? text : d.status);
    }
    diagnosis_done(&d);
}

void troubles_write(struct json_writer *w, const struct question *q, const struct view *view) {
    struct listing l = {.w = w, .state = view->state, .room = room_of(view->state)};
    int64_t budget = DIAGNOSIS_BUDGET;
    char text[100];
    member_array(w, "begun");
    for (const struct agent *a = NULL; view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));)
        machine_list(&l, view, a);
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = question_service_after(q, view->state, s));)
        service_list(&l, view, s, &budget);
    (void)snprintf(text, sizeof text, "%" PRIu64 " more machines, services and jobs are in trouble", l.left_out);
    if (l.left_out) trouble_write(w, "cluster", "", text);
    json_end_array(w);
}

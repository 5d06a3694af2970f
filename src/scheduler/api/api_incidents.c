/* SPDX-License-Identifier: Apache-2.0
 * Lists the incident history. The history is small and bounded, so the state thread serves it. */
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "scheduler/api/handlers.h"
#include "scheduler/notify/impact.h"
#include "wire/json_write.h"

struct listed {
    size_t position;
    bool active;
    uint64_t begun_wall_ms;
};

static void cause_write(struct json_writer *w, const struct incident_entry *e) {
    member_string(w, "kind", incident_kind_name(e->kind));
    member_string(w, "name", e->name);
    member_string(w, "cause", e->cause);
    if (*e->machine) member_string(w, "machine", e->machine);
}

static void times_write(struct json_writer *w, uint64_t begun_wall_ms, uint64_t ended_wall_ms, bool active) {
    uint64_t end_ms = active ? clock_wall_ms() : ended_wall_ms;
    member_u64(w, "begun_wall_ms", begun_wall_ms);
    if (!active) member_u64(w, "ended_wall_ms", ended_wall_ms);
    member_u64(w, "duration_ms", end_ms > begun_wall_ms ? end_ms - begun_wall_ms : 0);
}

static void entry_write(struct json_writer *w, const struct incident_entry *e) {
    json_begin_object(w);
    cause_write(w, e);
    member_string(w, "text", e->text);
    if (e->master) member_u64(w, "master", e->master);
    if (*e->role) member_string(w, "role", e->role);
    times_write(w, e->begun_wall_ms, e->ended_wall_ms, e->active);
    member_u64(w, "count", e->count);
    if (entry_severity(e)) member_string(w, "severity", severity_name(entry_severity(e)));
    json_end_object(w);
}

static void incident_write(struct json_writer *w, const struct incident *incident) {
    struct buf summary;
    buf_init(&summary, INCIDENT_SUMMARY_BYTES);
    incident_summary_write(incident, &summary);
    json_begin_object(w);
    member_u64(w, "id", incident->id);
    member_string(w, "state", incident->active ? "active" : "resolved");
    cause_write(w, incident->root);
    member_text(w, "summary", &summary);
    times_write(w, incident->begun_wall_ms, incident->ended_wall_ms, incident->active);
    if (incident->drill) member_string(w, "drill", incident->drill->name);
    member_array(w, "timeline");
    for (size_t i = 0; i < incident->count; i++)
        entry_write(w, incident->entries[i]);
    json_end_array(w);
    json_end_object(w);
    buf_done(&summary);
}

static bool is_wanted(const struct incident *incident, const struct api_args *args) {
    if (!incident->active && incident->ended_wall_ms < args->since_wall_ms) return false;
    if (!args->has_search) return true;
    for (size_t i = 0; i < incident->count; i++) {
        const struct incident_entry *e = incident->entries[i];
        if (strcasestr(e->name, args->search) || strcasestr(e->machine, args->search) ||
            strcasestr(e->cause, args->search) || !strcmp(incident_kind_name(e->kind), args->search))
            return true;
    }
    return false;
}

static int list_order(const void *left, const void *right) {
    const struct listed *a = left, *b = right;
    if (a->active != b->active) return a->active ? -1 : 1;
    if (a->begun_wall_ms != b->begun_wall_ms) return a->begun_wall_ms > b->begun_wall_ms ? -1 : 1;
    return (a->position < b->position) - (a->position > b->position);
}

void serve_list_incidents(struct call *call) {
    struct listed list[INCIDENT_ENTRIES_MAX];
    struct grouping groups;
    struct incident incident;
    struct json_writer w;
    struct buf body;
    size_t count = 0;
    incidents_group(call->lead->state, &groups);
    for (size_t i = 0; i < groups.count; i++)
        if (groups.items[i].first == i && incident_collect(&groups, i, call->caller, &incident) &&
            is_wanted(&incident, call->args))
            list[count++] = (struct listed){i, incident.active, incident.begun_wall_ms};
    qsort(list, count, sizeof *list, list_order);
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    json_begin_object(&w);
    member_array(&w, "incidents");
    for (uint64_t i = call->args->offset; i < count && i - call->args->offset < call->args->limit; i++)
        if (incident_collect(&groups, list[i].position, call->caller, &incident)) incident_write(&w, &incident);
    json_end_array(&w);
    member_u64(&w, "total", count);
    json_end_object(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

/* The number of any entry finds its incident, so an ID stays valid when two incidents turn out to be one. */
void serve_get_incident(struct call *call) {
    struct grouping groups;
    struct incident incident;
    struct json_writer w;
    struct buf body;
    incidents_group(call->lead->state, &groups);
    size_t position = grouping_find(&groups, call->args->incident);
    if (position == GROUPING_END || !incident_collect(&groups, position, call->caller, &incident)) {
        call_reply_format(call, 404, "Incident %" PRIu64 " not found: list the incidents with conclave incidents",
                          call->args->incident);
        return;
    }
    buf_init(&body, CALL_ANSWER_MAX);
    json_writer_init(&w, &body);
    incident_write(&w, &incident);
    call_reply_json(call, &body);
    buf_done(&body);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/incidents/history.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/state/state_private.h"
#include "wire/utf8.h"

bool state_keeps_incidents(const struct state *state) {
    return state_config(state)->level >= INCIDENTS_LEVEL;
}

const char *incident_kind_name(enum incident_kind kind) {
    static const char *const names[INCIDENT_KINDS] = {
        [INCIDENT_MACHINE] = "machine", [INCIDENT_MACHINES] = "machines", [INCIDENT_MASTER] = "master",
        [INCIDENT_QUORUM] = "quorum",   [INCIDENT_ELECTION] = "election", [INCIDENT_ALARM] = "alarm",
        [INCIDENT_SERVICE] = "service", [INCIDENT_JOB] = "job",           [INCIDENT_VOLUME] = "volume",
        [INCIDENT_REPAIR] = "repair",   [INCIDENT_DRILL] = "drill"};
    return names[kind];
}

bool incident_kind_is_of_role(enum incident_kind kind) {
    return kind == INCIDENT_SERVICE || kind == INCIDENT_JOB || kind == INCIDENT_VOLUME;
}

bool incident_kind_is_problem(enum incident_kind kind) {
    return kind == INCIDENT_MACHINE || kind == INCIDENT_MACHINES || kind == INCIDENT_MASTER || kind == INCIDENT_ALARM ||
           kind == INCIDENT_SERVICE || kind == INCIDENT_JOB;
}

uint64_t incident_entry_duration(const struct incident_entry *entry, uint64_t wall_ms) {
    uint64_t end_ms = entry->active ? wall_ms : entry->ended_wall_ms;
    return end_ms > entry->begun_wall_ms ? end_ms - entry->begun_wall_ms : 0;
}

const char *incident_duration_text(uint64_t ms, char ret[32]) {
    uint64_t s = ms / 1000;
    if (s == 0)
        (void)snprintf(ret, 32, "%" PRIu64 " ms", ms);
    else if (s < 120)
        (void)snprintf(ret, 32, "%" PRIu64 " s", s);
    else if (s < 7200)
        (void)snprintf(ret, 32, "%" PRIu64 " min", s / 60);
    else
        (void)snprintf(ret, 32, "%" PRIu64 " h", s / 3600);
    return ret;
}

static char *or_empty(const char *text) {
    return (char *)(text ? text : "");
}

Conclave__Log__IncidentEntry incident_row(const struct incident_facts *facts, uint64_t begun_ago_ms) {
    Conclave__Log__IncidentEntry row = CONCLAVE__LOG__INCIDENT_ENTRY__INIT;
    row.kind = facts->kind;
    row.name = or_empty(facts->name);
    row.subject = or_empty(facts->subject);
    row.cause = or_empty(facts->cause);
    row.text = or_empty(facts->text);
    row.machine = or_empty(facts->machine);
    row.role = or_empty(facts->role);
    row.master = facts->master;
    row.count = 1;
    row.begun_ago_ms = begun_ago_ms;
    return row;
}

const struct incident_entry *state_incident_entry(const struct state *state, uint64_t number) {
    return slab_get(&state->incident_entries, number);
}

const struct incident_entry *incident_entry_after(const struct state *state, const struct incident_entry *entry) {
    uint64_t number;
    return slab_next(&state->incident_entries, entry ? entry->number + 1 : 0, &number);
}

const struct incident_entry *incident_entry_find(const struct state *state, enum incident_kind kind, const char *name,
                                                 const char *subject) {
    const struct incident_entry *found = NULL;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));)
        if (e->kind == kind && !strcmp(e->name, name) && (!subject || !strcmp(e->subject, subject))) found = e;
    return found;
}

const struct incident_entry *incident_drill_at(const struct state *state, uint64_t wall_ms) {
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));)
        if (e->kind == INCIDENT_DRILL && e->begun_wall_ms <= wall_ms && (e->active || wall_ms < e->ended_wall_ms))
            return e;
    return NULL;
}

/* ---- changes ---- */

enum entry_class { CLASS_ROLE, CLASS_ELECTION, CLASS_CLUSTER, CLASSES };

static const unsigned class_limits[CLASSES] = {INCIDENT_ROLE_ENTRIES, INCIDENT_ELECTIONS, INCIDENT_CLUSTER_ENTRIES};

static enum entry_class class_of(enum incident_kind kind) {
    if (incident_kind_is_of_role(kind)) return CLASS_ROLE;
    return kind == INCIDENT_ELECTION ? CLASS_ELECTION : CLASS_CLUSTER;
}

/* A record that the current command has changed cannot be dropped by it. */
static bool room_make(struct state *state, enum entry_class wanted) {
    const struct incident_entry *oldest = NULL;
    unsigned count = 0;
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        if (class_of(e->kind) != wanted) continue;
        count++;
        if (!oldest && !e->active && !e->tally.touched) oldest = e;
    }
    if (count < class_limits[wanted]) return true;
    if (!oldest) return false;
    record_drop(state, RECORD_INCIDENT_ENTRY, oldest->number);
    return true;
}

const char *incident_string_fit(const char *text, size_t max, char *ret) {
    (void)snprintf(ret, max + 1, "%s", text ? text : "");
    return utf8_repair(ret);
}

struct incident_entry *incident_entry_update(struct state *state, uint64_t number, const struct incident_facts *facts) {
    char fitted[INCIDENT_TEXT_MAX + 1];
    struct incident_entry *e = tally_touch(state, RECORD_INCIDENT_ENTRY, number);
    text_set(&e->cause, incident_string_fit(facts->cause, INCIDENT_NAME_MAX, fitted));
    text_set(&e->text, incident_string_fit(facts->text, INCIDENT_TEXT_MAX, fitted));
    text_set(&e->machine, incident_string_fit(facts->machine, INCIDENT_NAME_MAX, fitted));
    e->active = true;
    e->ended_wall_ms = 0;
    return e;
}

uint64_t incident_entry_add(struct state *state, const struct incident_facts *facts, uint64_t wall_ms) {
    char fitted[INCIDENT_NAME_MAX + 1];
    if (!state_keeps_incidents(state) || !room_make(state, class_of(facts->kind))) return 0;
    struct incident_entry *e = record_put(state, RECORD_INCIDENT_ENTRY, ++state->incident_entry_last);
    e->kind = facts->kind;
    text_set(&e->name, incident_string_fit(facts->name, INCIDENT_NAME_MAX, fitted));
    text_set(&e->subject, incident_string_fit(facts->subject, INCIDENT_NAME_MAX, fitted));
    text_set(&e->role, incident_string_fit(facts->role, INCIDENT_NAME_MAX, fitted));
    e->master = facts->master;
    e->begun_wall_ms = wall_ms;
    e->count = 1;
    return incident_entry_update(state, e->number, facts)->number;
}

void incident_entry_end(struct state *state, uint64_t number, uint64_t wall_ms) {
    const struct incident_entry *known = state_incident_entry(state, number);
    if (!known || !known->active) return;
    struct incident_entry *e = tally_touch(state, RECORD_INCIDENT_ENTRY, number);
    e->active = false;
    e->ended_wall_ms = wall_ms;
    if (e->begun_wall_ms > wall_ms) e->begun_wall_ms = wall_ms; /* The clock was ahead at the start. */
}

const char *incident_entries_fault(const struct state *state) {
    unsigned counts[CLASSES] = {0};
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(state, e));) {
        if (e->kind == 0 || e->kind >= INCIDENT_KINDS) return "the kind of an incident entry";
        if (++counts[class_of(e->kind)] > class_limits[class_of(e->kind)]) return "too many incident entries";
        if (!e->active && e->ended_wall_ms < e->begun_wall_ms) return "the end of an incident entry";
    }
    return NULL;
}

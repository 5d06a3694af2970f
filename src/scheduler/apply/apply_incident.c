/* SPDX-License-Identifier: Apache-2.0
 * Adds and updates the entries of the incident history (state/incidents/history.h). */
#include "scheduler/apply/apply_notice.h"

#include "base/alarm_table/table.h"
#include "scheduler/state/incidents/history.h"
#include "scheduler/state/wall_time.h"

#define QUORUM_ALERT_MS 10000 /* as for every other alert */

static uint64_t wall_before(const struct apply *a, uint64_t ago_ms) {
    return ago_ms < a->wall_ms ? a->wall_ms - ago_ms : 0;
}

/* Returns whether the state has changed. A master repeats the report of a repair until it sees the entry. */
static bool entry_apply(struct apply *a, const Conclave__Log__IncidentEntry *c) {
    const struct incident_facts facts = {.kind = c->kind,
                                         .name = c->name,
                                         .subject = c->subject,
                                         .cause = c->cause,
                                         .text = c->text,
                                         .machine = c->machine,
                                         .role = c->role,
                                         .master = c->master};
    if (c->kind == INCIDENT_REPAIR && incident_entry_find(a->state, INCIDENT_REPAIR, c->name, c->subject)) return false;
    uint64_t number = c->number ? c->number : incident_entry_add(a->state, &facts, wall_before(a, c->begun_ago_ms));
    const struct incident_entry *entry = state_incident_entry(a->state, number);
    if (!entry || entry->kind != c->kind) return false;
    struct incident_entry *updated = incident_entry_update(a->state, number, &facts);
    uint64_t begun_wall_ms = wall_before(a, c->begun_ago_ms);
    updated->count = c->count;
    if (wall_is_in_future(begun_wall_ms, entry->begun_wall_ms) ||
        wall_is_in_future(entry->begun_wall_ms, begun_wall_ms))
        updated->begun_wall_ms = begun_wall_ms; /* The clock has jumped. */
    if (!c->has_ended_ago_ms) return true;
    incident_entry_end(a->state, number, wall_before(a, c->ended_ago_ms));
    if (c->kind == INCIDENT_QUORUM && incident_entry_duration(entry, a->wall_ms) >= QUORUM_ALERT_MS)
        notices_add_past_alarm(a, ALARM_NO_QUORUM, entry->text, entry->begun_wall_ms, entry->ended_wall_ms);
    return true;
}

enum outcome_code apply_incident_change(struct apply *a, const Conclave__Log__IncidentChange *c) {
    unsigned quorum_losses = 0;
    bool changed = false;
    for (size_t i = 0; i < c->n_entries; i++) {
        if (c->entries[i]->kind == 0 || c->entries[i]->kind >= INCIDENT_DRILL)
            return apply_refuse(a, "Invalid kind of incident entry");
        quorum_losses += c->entries[i]->kind == INCIDENT_QUORUM;
    }
    /* The notice of a second loss could have to displace that of the first, which one command cannot do. */
    if (c->n_entries > INCIDENT_CHANGES_MAX || quorum_losses > 1)
        return apply_refuse(a, "A command can change at most %d incident entries and one quorum loss",
                            INCIDENT_CHANGES_MAX);
    for (size_t i = 0; i < c->n_entries; i++)
        changed |= entry_apply(a, c->entries[i]);
    return changed ? OUTCOME_OK : OUTCOME_NO_CHANGE;
}

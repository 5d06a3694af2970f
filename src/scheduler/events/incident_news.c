/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/events/incident_news.h"

#include <stdio.h>
#include <string.h>

#include "wire/utf8.h"

_Static_assert(INCIDENT_CHANGES_MAX <= 64, "one bit for each row");

uint64_t incident_rows_active(const struct state *state, const Conclave__Log__IncidentChange *change) {
    uint64_t mask = 0;
    for (size_t i = 0; i < change->n_entries && i < INCIDENT_CHANGES_MAX; i++) {
        const struct incident_entry *entry = state_incident_entry(state, change->entries[i]->number);
        if (entry && entry->active) mask |= UINT64_C(1) << i;
    }
    return mask;
}

bool incident_start_news(const Conclave__Log__IncidentEntry *row, bool was_active, struct incident_news *ret) {
    if (was_active) return false;
    ret->type = EVENT_problem_began;
    if (row->kind == INCIDENT_ELECTION) ret->type = EVENT_election_completed;
    if (row->kind == INCIDENT_QUORUM) ret->type = EVENT_quorum_lost;
    if (row->kind == INCIDENT_REPAIR) ret->type = EVENT_master_repaired;
    int len = 0;
    if (incident_kind_is_problem(row->kind))
        len = snprintf(ret->detail, sizeof ret->detail,
                       "%s with %s%s%.64s: ", row->number ? "Recurring problem" : "Problem",
                       incident_kind_name(row->kind), *row->name ? " " : "", row->name);
    len += snprintf(ret->detail + len, sizeof ret->detail - (size_t)len, "%s", row->text);
    if (len > EVENT_TEXT_MAX) memcpy(ret->detail + sizeof ret->detail - sizeof "...", "...", sizeof "...");
    (void)utf8_repair(ret->detail);
    return true;
}

bool incident_end_news(const struct state *state, const Conclave__Log__IncidentEntry *row, struct incident_news *ret) {
    char duration[32], cause[64] = "";
    if (!row->has_ended_ago_ms || !incident_kind_is_problem(row->kind)) return false;
    const struct incident_entry *entry = incident_entry_find(state, row->kind, row->name, row->subject);
    if (!entry) return false;
    ret->type = EVENT_problem_ended;
    if (row->kind != INCIDENT_ALARM) (void)snprintf(cause, sizeof cause, " (%.48s)", row->cause);
    (void)snprintf(ret->detail, sizeof ret->detail, "The problem with %s%s%.64s%s ended after %s",
                   incident_kind_name(row->kind), *row->name ? " " : "", row->name, cause,
                   incident_duration_text(incident_entry_duration(entry, 0), duration));
    (void)utf8_repair(ret->detail);
    return true;
}

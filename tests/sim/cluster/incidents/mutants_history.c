/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs in the incident history. The linker puts these functions in front of the real ones (mutants.c). */
#include "../../../mutants/mutant.h"
#include "../cluster.h"
#include "scheduler/notify/grouped_alerts.h"
#include "scheduler/notify/quorum_loss.h"
#include "scheduler/notify/recorder.h"

__typeof__(tracker_observe) __real_tracker_observe, __wrap_tracker_observe;
__typeof__(tracker_changes) __real_tracker_changes, __wrap_tracker_changes;
__typeof__(leader_gap_report) __real_leader_gap_report, __wrap_leader_gap_report;
__typeof__(incidents_group) __real_incidents_group, __wrap_incidents_group;
__typeof__(quorum_loss_view_add) __real_quorum_loss_view_add, __wrap_quorum_loss_view_add;

bool __wrap_tracker_observe(struct tracker *t, const struct observation *o, uint64_t now_ms) {
    struct observation seen = *o;
    if (MUTANT(FIRST_SYMPTOM_KEPT)) seen.weight = 0;
    if (MUTANT(OBSERVER_BLAMED) && seen.facts.kind == INCIDENT_MASTER) seen.facts.master = shim_host->id;
    return __real_tracker_observe(t, &seen, now_ms);
}

void __wrap_tracker_changes(struct tracker *t, const struct state *state, uint64_t now_ms, uint64_t wall_ms,
                            struct tracker_changes *ret) {
    __real_tracker_changes(t, state, now_ms, wall_ms, ret);
    for (Conclave__Log__IncidentEntry *row = ret->rows; row < ret->rows + ret->count; row++) {
        if (MUTANT(DATED_WHEN_RECORDED)) row->begun_ago_ms = row->ended_ago_ms = 0;
        if (MUTANT(FLAPPING_REPEATED) && row->number && !state_incident_entry(state, row->number)->active)
            row->number = 0;
        if (MUTANT(LOSSES_MERGED) && row->kind == INCIDENT_MASTER && !row->number) {
            const struct incident_entry *last = incident_entry_find(state, INCIDENT_MASTER, row->name, NULL);
            if (last && last->ended_wall_ms + 60000 > wall_ms - row->begun_ago_ms) row->number = last->number;
        }
    }
}

void __wrap_leader_gap_report(const struct leader_gap *gap, const struct leader *lead, struct gap_report *ret) {
    __real_leader_gap_report(gap, lead, ret);
    if (MUTANT(QUORUM_LOSS_FORGOTTEN)) ret->quorum_cause = NULL;
}

void __wrap_quorum_loss_view_add(struct quorum_loss *loss, uint64_t sender, const struct gap_view *view) {
    struct gap_view seen = *view;
    if (MUTANT(GAP_VIEWS_IGNORED)) return;
    for (struct gap_row *row = seen.rows; MUTANT(ISOLATED_BELIEVED) && row < seen.rows + seen.count; row++)
        if (row->kind == GAP_OBSERVED) row->id = 0;
    __real_quorum_loss_view_add(loss, sender, &seen);
}

void __wrap_incidents_group(const struct state *state, struct grouping *ret) {
    __real_incidents_group(state, ret);
    for (size_t i = 0; MUTANT(SYMPTOMS_UNGROUPED) && i < ret->count; i++)
        ret->items[i] = (struct grouped_entry){ret->items[i].entry, (uint16_t)i, GROUPING_END};
}

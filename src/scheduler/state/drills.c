/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/drills.h"

#include <inttypes.h>
#include <stdio.h>

#include "scheduler/state/state_private.h"
#include "wire/utf8.h"

const struct drill *state_drill(const struct state *state, uint64_t number) {
    return number <= state->drill_last ? slab_get(&state->drills, number) : NULL;
}

const struct drill *state_drill_latest(const struct state *state) {
    return state_drill(state, state->drill_last);
}

const struct drill *state_drill_active(const struct state *state) {
    const struct drill *drill = state_drill_latest(state);
    return drill && drill->phase != DRILL_FINISHED ? drill : NULL;
}

size_t drill_agent_count(const struct drill *drill) {
    return drill->agents.len / sizeof(uint32_t);
}

uint32_t drill_agent(const struct drill *drill, size_t index) {
    return load_u32(drill->agents.data + index * sizeof(uint32_t));
}

bool drill_cuts_agent(const struct drill *drill, uint32_t agent) {
    for (size_t low = 0, high = drill_agent_count(drill); low < high;) {
        size_t middle = (low + high) / 2;
        if (drill_agent(drill, middle) == agent) return true;
        if (drill_agent(drill, middle) < agent)
            low = middle + 1;
        else
            high = middle;
    }
    return false;
}

const struct drill *state_drill_cutting(const struct state *state, uint32_t agent, uint64_t cluster_ms) {
    const struct drill *d = state_drill_active(state);
    if (!d || !drill_cuts_agent(d, agent)) return NULL;
    return d->phase < DRILL_RECOVERING || cluster_ms < d->fault_ms + d->duration_ms + DRILL_RECONNECT_MS ? d : NULL;
}

const char *drill_kind_name(uint32_t kind) {
    static const char names[][8] = {"", "leader", "machine", "zone"};
    return names[kind];
}

const char *drill_phase_name(uint32_t phase) {
    static const char names[][12] = {"", "preparing", "starting", "fault", "recovering", "finished"};
    return names[phase];
}

const char *drill_result_name(uint32_t result) {
    static const char names[][8] = {"", "passed", "failed", "aborted"};
    return names[result];
}

void drill_describe(const struct drill *d, char *ret, size_t size) {
    if (d->phase == DRILL_FINISHED)
        (void)snprintf(ret, size, "%" PRIu64 " %s%s%s%s", d->number, d->result == DRILL_ABORTED ? "was " : "",
                       drill_result_name(d->result), *d->summary ? ": " : "", d->summary);
    else if (d->kind == DRILL_LEADER)
        (void)snprintf(ret, size, "%" PRIu64 " kills the leader, %s", d->number, d->target);
    else
        (void)snprintf(ret, size, "%" PRIu64 " cuts off %s %s for %" PRIu64 " s", d->number, drill_kind_name(d->kind),
                       d->target, d->duration_ms / 1000);
    (void)utf8_repair(ret);
}

bool drill_fault_valid(uint32_t kind, size_t agent_count, uint64_t duration_ms) {
    if (kind == DRILL_LEADER) return agent_count == 0 && duration_ms == 0;
    return (kind == DRILL_MACHINE || kind == DRILL_ZONE) && agent_count > 0 && agent_count <= DRILL_AGENTS_MAX &&
           duration_ms >= DRILL_DURATION_MIN_MS && duration_ms <= DRILL_DURATION_MAX_MS;
}

void drills_begin_incarnation(struct state *state) {
    if (!state_drill_active(state)) return;
    struct drill *d = tally_touch(state, RECORD_DRILL, state->drill_last);
    d->phase = DRILL_FINISHED;
    d->result = DRILL_ABORTED;
    d->finished_wall_ms = d->fault_wall_ms ? time_add(d->fault_wall_ms, d->duration_ms) : d->created_wall_ms;
    text_set(&d->summary, "the cluster was restored");
    incident_entry_end(state, d->incident_entry, d->finished_wall_ms);
}

const char *drills_fault(const struct state *state) {
    const struct drill *d;
    if (slab_count(&state->drills) > DRILLS_MAX) return "there are too many drills";
    for (uint64_t number = 0; (d = slab_next(&state->drills, number, &number)); number++) {
        bool finished = d->phase == DRILL_FINISHED;
        if (!drill_fault_valid(d->kind, drill_agent_count(d), d->duration_ms) || d->phase < DRILL_PREPARING ||
            d->phase > DRILL_FINISHED || d->result > DRILL_ABORTED || finished == (d->result == DRILL_UNDECIDED))
            return "a drill is malformed";
        if (!finished && number != state->drill_last) return "an earlier drill is still active";
    }
    return NULL;
}

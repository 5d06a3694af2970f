/* SPDX-License-Identifier: Apache-2.0
 * The commands of drills (state/drills.h). */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/apply/apply.h"
#include "scheduler/apply/apply_notice.h"
#include "scheduler/apply/operations/apply_cluster_op.h"

enum outcome_code apply_drill_begin(struct apply *a, const Conclave__Log__DrillBegin *c) {
    struct state *state = a->state;
    uint8_t agents[DRILL_AGENTS_MAX * sizeof(uint32_t)];
    char why[OP_TEXT_MAX];
    if (state_drill_active(state))
        return apply_refuse(a, "Drill %" PRIu64 " is still active; see conclave drill show", state->drill_last);
    if (op_run_is_blocked(state, OP_DRILL, why, sizeof why)) return apply_refuse(a, "Cannot start the drill: %s", why);
    if (!drill_fault_valid(c->kind, c->n_agents, c->duration_ms) || strlen(c->target) > DRILL_TEXT_MAX ||
        strlen(c->user) > DRILL_TEXT_MAX || c->plan.len > DRILL_BYTES_MAX)
        return apply_refuse(a, "The drill is malformed or too large");
    for (size_t i = 0; i < c->n_agents; i++) {
        const struct agent *agent = state_agent(state, c->agents[i]);
        if (i > 0 && c->agents[i] <= c->agents[i - 1]) return apply_refuse(a, "The drill's agents are not sorted");
        if (!agent || agent->status != AGENT_ACTIVE)
            return apply_refuse(a, "An agent of the target is not active; see conclave agent ls");
        store_u32(agents + i * sizeof(uint32_t), agent->number);
    }

    uint64_t oldest;
    if (slab_count(&state->drills) == DRILLS_MAX && slab_next(&state->drills, 0, &oldest))
        record_drop(state, RECORD_DRILL, oldest);
    struct drill *drill = record_put(state, RECORD_DRILL, ++state->drill_last);
    drill->kind = c->kind;
    drill->phase = DRILL_PREPARING;
    drill->duration_ms = c->duration_ms;
    drill->term = state_leader(state)->term;
    drill->first_task = state->task_next;
    drill->created_wall_ms = a->wall_ms;
    text_set(&drill->target, c->target);
    text_set(&drill->user, c->user);
    if (c->n_agents) bytes_set(&drill->agents, agents, c->n_agents * sizeof(uint32_t));
    bytes_set(&drill->plan, c->plan.data, c->plan.len);
    apply_op_of_drill_begin(a, drill);
    return OUTCOME_OK;
}

static uint64_t history_add(struct apply *a, const struct drill *drill, const char *cause) {
    char name[24], text[INCIDENT_TEXT_MAX + 1] = "Drill ";
    (void)snprintf(name, sizeof name, "%" PRIu64, drill->number);
    drill_describe(drill, text + strlen(text), sizeof text - strlen(text));
    const struct incident_facts facts = {INCIDENT_DRILL, .name = name, .cause = cause, .text = text,
                                         .machine = drill->kind == DRILL_MACHINE ? drill->target : NULL};
    return incident_entry_add(a->state, &facts, a->wall_ms);
}

static void failure_alert(struct apply *a, const struct drill *drill) {
    char text[INCIDENT_TEXT_MAX + 1] = "Drill ";
    drill_describe(drill, text + strlen(text), sizeof text - strlen(text));
    notices_add_past_alarm(a, "DRILL_FAILED", text, a->wall_ms, a->wall_ms);
}

/* Nothing can cancel a scheduled fault, so the drill stays active, and blocks other drills, until that has ended. */
static bool step_is_allowed(const struct state *state, const struct drill *d, const Conclave__Log__DrillStep *c) {
    if (c->phase == d->phase) return true;
    if (c->phase == DRILL_FINISHED && d->phase == DRILL_PREPARING) return c->result == DRILL_ABORTED;
    if (c->phase != d->phase + 1) return false;
    if (c->phase == DRILL_STARTING) return d->term == state_leader(state)->term;
    if (c->phase != DRILL_FINISHED) return true;
    return c->result >= DRILL_PASSED && c->result <= DRILL_ABORTED &&
           state_cluster_ms(state) >= time_add(d->fault_ms, d->duration_ms);
}

enum outcome_code apply_drill_step(struct apply *a, const Conclave__Log__DrillStep *c) {
    const struct drill *active = state_drill_active(a->state);
    const char *summary = c->summary ? c->summary : "";
    if (!active || active->number != c->drill) return OUTCOME_NO_CHANGE;
    if (c->progress.len > DRILL_BYTES_MAX || strlen(summary) > DRILL_TEXT_MAX || !step_is_allowed(a->state, active, c))
        return apply_refuse(a, "The step is not valid in the drill's current phase");

    struct drill *drill = tally_touch(a->state, RECORD_DRILL, c->drill);
    bytes_set(&drill->progress, c->progress.data, c->progress.len);
    if (drill->phase == DRILL_PREPARING && c->phase == DRILL_STARTING) {
        drill->fault_wall_ms = time_add(a->wall_ms, DRILL_LEAD_MS);
        drill->fault_ms = time_add(state_cluster_ms(a->state), DRILL_LEAD_MS);
        drill->incident_entry = history_add(a, drill, drill_kind_name(drill->kind));
    }
    drill->phase = c->phase;
    if (c->phase == DRILL_FINISHED) {
        drill->result = c->result;
        text_set(&drill->summary, summary);
    }
    apply_op_of_drill_follow(a, drill);
    if (c->phase != DRILL_FINISHED) return OUTCOME_OK;
    if (drill->incident_entry) incident_entry_end(a->state, history_add(a, drill, "step"), a->wall_ms);
    incident_entry_end(a->state, drill->incident_entry, a->wall_ms);
    drill->finished_wall_ms = a->wall_ms;
    if (drill->result == DRILL_FAILED) failure_alert(a, drill);
    return OUTCOME_OK;
}

/* SPDX-License-Identifier: Apache-2.0
 * GET /conclave/v1/maintenance, and POST to its verbs schedule, cancel, down and up. */
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "conclave/maintenance.pb-c.h"
#include "scheduler/api/handlers.h"
#include "scheduler/api/maintenance.h"
#include "scheduler/frameworks/inverse_offers.h"
#include "scheduler/planner/placement.h"
#include "scheduler/reader/volumes/replica_reasons.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/maintenance.h"
#include "scheduler/state/sight.h"

static int machine_order(const void *left, const void *right) {
    const struct scheduled_agent *a = left, *b = right;
    if (a->machine != b->machine) return a->machine > b->machine ? 1 : -1;
    return (a->agent->number > b->agent->number) - (a->agent->number < b->agent->number);
}

const struct scheduled_agent *scheduled_agents(const struct state *state, struct arena *arena) {
    size_t count = 0, n = 0;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        count += a->scheduled;
    struct scheduled_agent *list = arena_alloc(arena, (count + 1) * sizeof *list);
    if (!list) return NULL;
    for (const struct agent *a = NULL; count && (a = state_agent_next(state, a ? a->number : 0));) {
        const struct maintenance *machine = a->scheduled && !agent_given_up(a) ? maintenance_of_agent(state, a) : NULL;
        if (machine) list[n++] = (struct scheduled_agent){machine->number, a};
    }
    qsort(list, n, sizeof *list, machine_order);
    list[n] = (struct scheduled_agent){0};
    return list;
}

static uint32_t staying_count(const struct state *state, const struct agent *agent) {
    uint32_t count = 0;
    for (const struct task *t = agent_task_first(agent); t; t = agent_task_after(agent, t)) {
        const struct slot *slot = t->in_slot && t->holds ? state_slot_of_task(state, t->number) : NULL;
        if (!slot || state_service(state, slot->service)->job) continue;
        const struct home home = placement_home(state, slot);
        if (home.agent == agent && replica_hands_over(state, home.volume)) continue;
        count += home.kind > HOME_AT || home.agent == agent || state_version(state, slot->version)->parsed->global;
    }
    return count;
}

static void answers_write(struct message_writer *w, const struct call *call, const struct agent *agent) {
    static const char *const words[] = {
        [INVERSE_NONE] = "none", [INVERSE_ACCEPT] = "accept", [INVERSE_DECLINE] = "decline"};
    const struct inverse_status *status;
    for (uint32_t at = 0; (status = inverse_offers_status(call->parts->inverse_offers, agent, &at));) {
        const struct framework *f = state_framework(call->lead->state, status->framework);
        if (!caller_sees_framework(call->caller, f)) continue;
        field_open(w, "answers");
        field_string(w, "framework", f->id);
        field_string(w, "name", f->name);
        field_string(w, "answer", words[status->answer]);
        field_close(w);
    }
}

/* `agents` begins with those of the machine, if it has any. Returns the rest. */
static const struct scheduled_agent *machine_write(struct message_writer *w, const struct call *call,
                                                   const struct maintenance *machine,
                                                   const struct scheduled_agent *agents) {
    const struct scheduled_agent *end = agents;
    uint32_t running = 0, staying = 0;
    bool near = window_is_near(machine->start_ns, machine->lead_ms, clock_wall_ms());
    field_open(w, "machines");
    if (*machine->hostname) field_string(w, "hostname", machine->hostname);
    if (*machine->ip) field_string(w, "ip", machine->ip);
    field_string(w, "phase", machine->down ? "down" : near ? "vacating" : "scheduled");
    field_number(w, "start_wall_ms", window_wall_ms(machine->start_ns));
    if (machine->has_duration) field_number(w, "duration_ms", machine->duration_ns / 1000000);
    field_number(w, "lead_ms", machine->lead_ms);
    for (; end->agent && end->machine == machine->number; end++) {
        field_string(w, "agents", end->agent->id);
        running += agent_running_tasks(end->agent);
        staying += staying_count(call->lead->state, end->agent);
    }
    field_number(w, "running", running);
    field_number(w, "staying", staying);
    for (; agents < end; agents++)
        answers_write(w, call, agents->agent);
    field_close(w);
    return end;
}

void serve_list_maintenance(struct call *call) {
    const struct scheduled_agent *agents = scheduled_agents(call->lead->state, call->arena);
    struct message_writer w;
    struct buf body;
    if (!agents) {
        reply_unavailable(call->x, "Out of memory");
        return;
    }
    buf_init(&body, CALL_ANSWER_MAX);
    message_begin(&w, &conclave__maintenance__machines__descriptor, ENCODING_JSON, &body);
    for (const struct maintenance *machine = NULL; (machine = state_maintenance_after(call->lead->state, machine));)
        agents = machine_write(&w, call, machine, agents);
    message_end(&w);
    call_reply_json(call, &body);
    buf_done(&body);
}

/* SPDX-License-Identifier: Apache-2.0
 * A machine that goes down loses all its tasks in one command, and thousands of machines would hold the thread. So a
 * list that apply would take is proposed in several commands. They share one entry of the log, which commits as a whole
 * and is applied over several turns. */
#include <stdlib.h>
#include <string.h>

#include "base/bits.h"
#include "scheduler/api/maintenance.h"
#include "scheduler/state/maintenance.h"

#define PART_TASKS 2000 /* a command ends with the machine that brings it to so many */

typedef Conclave__Log__MachineName MachineName;

struct parts { /* until the last is applied */
    proposal_done done;
    void *ctx;
    unsigned left;
    int status;
    struct outcome *refusal; /* the first, if another command has come between the check and these; or NULL */
};

static void part_done(void *ctx, int status, const struct outcome *outcome) {
    struct parts *p = ctx;
    if (status && !p->status) p->status = status;
    if (!status && outcome->code != OUTCOME_OK && !p->refusal) {
        p->refusal = malloc(sizeof *p->refusal);
        if (p->refusal) *p->refusal = *outcome;
        if (!p->refusal) p->status = ERR_UNKNOWN_OUTCOME;
    }
    if (--p->left > 0) return;
    if (p->refusal && outcome) p->refusal->command = outcome->command; /* its own command may be freed */
    p->done(p->ctx, p->status, p->refusal ? p->refusal : outcome);
    free(p->refusal);
    free(p);
}

static const struct maintenance *machine_of(const struct state *state, const MachineName *name) {
    return state_maintenance(state, name->hostname ? name->hostname : "", name->ip ? name->ip : "");
}

/* Whether each machine is in the schedule, is not down, and is named once. If not, apply says what is wrong. */
static bool all_may_go_down(const struct state *state, const Conclave__Log__MaintenanceDown *c) {
    struct bits named = {0};
    bool sound = c->n_machines > 0;
    for (size_t i = 0; sound && i < c->n_machines; i++) {
        const struct maintenance *machine = machine_of(state, c->machines[i]);
        sound = machine && !machine->down && bits_add(&named, machine->number);
    }
    bits_clear(&named);
    return sound;
}

static uint64_t tasks_of(const struct scheduled_agent *agents, size_t count, uint64_t machine) {
    size_t low = 0;
    uint64_t tasks = 0;
    for (size_t high = count; low < high;) {
        size_t middle = low + (high - low) / 2;
        if (agents[middle].machine < machine)
            low = middle + 1;
        else
            high = middle;
    }
    for (; low < count && agents[low].machine == machine; low++)
        tasks += agents[low].agent->task_count;
    return tasks;
}

int machines_down_propose(const struct call *call, const struct command *command, proposal_done done, void *ctx) {
    const Conclave__Log__MaintenanceDown *c = command->message->maintenance_down;
    const struct state *state = call->lead->state;
    const struct scheduled_agent *agents = all_may_go_down(state, c) ? scheduled_agents(state, call->arena) : NULL;
    struct parts *p = agents ? calloc(1, sizeof *p) : NULL;
    size_t agent_count = 0;
    int rc = 0;
    if (!p) return leader_propose(call->lead, call->principal, command, done, ctx);
    *p = (struct parts){.done = done, .ctx = ctx};
    while (agents[agent_count].agent)
        agent_count++;
    for (size_t first = 0, end = 0; rc == 0 && first < c->n_machines; first = end) {
        for (uint64_t tasks = 0; end < c->n_machines && tasks < PART_TASKS; end++)
            tasks += tasks_of(agents, agent_count, machine_of(state, c->machines[end])->number);
        const struct command *part =
            COMMAND(maintenance_down, .machines = c->machines + first, .n_machines = end - first);
        if (end == c->n_machines) part->message->idempotency = command->message->idempotency;
        rc = leader_propose(call->lead, call->principal, part, part_done, p);
        p->left += rc == 0;
    }
    if (p->left == 0) {
        free(p);
        return rc;
    }
    if (rc) p->status = ERR_UNKNOWN_OUTCOME; /* only some of them go down */
    return 0;
}

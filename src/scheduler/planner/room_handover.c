/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/room_handover.h"

#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/port_report.h"
#include "scheduler/state/volumes/replicas.h"

#define SOCKET_WAIT_MS 120000

bool move_serves_failover(const struct state *state, const struct slot *moving) {
    const struct slot *waiting = state_slot(state, moving->room_for);
    const struct volume *volume = waiting && !waiting->old_task ? placement_home(state, waiting).volume : NULL;
    return volume && volume_on_device(volume);
}

/* A worker may inherit an exposed port from its image and never open it, so the old copy sets the standard. */
static bool lacks_port(const struct state *state, const struct task *old, const struct task *replacement) {
    const struct port_report before = copy_port_report(state, old), after = copy_port_report(state, replacement);
    if (after.numbers[PORT_AWAITED]) return true;
    if (after.numbers[PORT_CLOSED] && after.numbers[PORT_CLOSED] != before.numbers[PORT_CLOSED]) return true;
    return after.numbers[PORT_UNOPENED] && !before.numbers[PORT_UNOPENED];
}

/* A server that declares no port shows only that it listens on some socket. An agent before 0.6.0 does not report
 * that its copy has none, so this wait is limited. */
static bool lacks_socket(const struct planner *p, const struct slot *slot) {
    const struct state *state = p->view.state;
    return p->now.cluster_ms < time_add(slot->ready_ms, SOCKET_WAIT_MS) &&
           copy_port_report(state, state_task(state, slot->task)).numbers[PORT_NONE] &&
           !copy_port_report(state, state_task(state, slot->old_task)).numbers[PORT_NONE];
}

static bool has_client(const struct state *state, const struct agent *agent, const struct task *server) {
    for (const struct task *task = agent_task_first(agent); task; task = agent_task_after(agent, task)) {
        const struct version *version = task->holds ? copy_version(state, task) : NULL;
        if (!version) continue;
        if (version->parsed->all_networks || (version->parsed->n_networks && task->framework == server->framework))
            return true;
    }
    return false;
}

/* An agent that is marked unreachable does not count, or one lost machine would block all moves. */
static bool router_is_disconnected(struct planner *p, const struct task *server) {
    const struct state *state = p->view.state;
    const Conclave__Services__Spec *spec = copy_version(state, server)->parsed;
    if (!spec->n_networks) return false;
    for (const struct address_block *b = NULL; (b = state_block_next(state, b ? b->number : 0)); p->work--) {
        if (p->view.linked(p->view.ctx, b->agent)) continue;
        const struct agent *agent = state_agent(state, b->agent);
        if (!agent || agent->status != AGENT_ACTIVE || agent->shutdown_wall_ms) continue;
        if ((b->publishes && spec->n_public_ports) || has_client(state, agent, server)) return true;
    }
    return false;
}

bool room_handover_holds(struct planner *p, const struct slot *slot) {
    const struct state *state = p->view.state;
    if (!slot->room_for || !slot->task || !slot_copy_ready(state, slot, true) || move_serves_failover(state, slot))
        return false;
    const struct task *old = state_task(state, slot->old_task), *replacement = state_task(state, slot->task);
    return !p->view.linked(p->view.ctx, replacement->agent) || lacks_port(state, old, replacement) ||
           lacks_socket(p, slot) || router_is_disconnected(p, old);
}

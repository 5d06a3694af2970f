/* SPDX-License-Identifier: Apache-2.0
 * In every third seed an operator schedules machines, and takes them down and up. A red seed names the rule:
 *
 *   agents_follow_schedule  An agent is scheduled, or down, exactly if the schedule says so of its host name.
 *   down_runs_nothing       No task of an agent that is down counts as alive. The pool's oracle judges the offers.
 *   moves_gain_time         A copy does not leave a machine for one whose window is near too, and no later.
 *   vacates_in_time         After healing, each agent whose window is near is vacating. */
#include <string.h>

#include "copies.h"
#include "scheduler/state/maintenance.h"

#define NS_PER_MS     INT64_C(1000000)
#define FAR_MS        (10 * INT64_C(86400000))
#define VACATE_MS     60000
#define ONE_WINDOW_MS 15000
#define HEAL_TRIES    50
/* Each slot of web and db may have been launched by a leader that had not applied the last change of a window. */
#define VAIN_MOVES_MAX 2

typedef Conclave__Log__MachineName MachineName;

static bool is_on(const struct cluster *c) {
    if (cluster_keeps_points(c)) return false;
    return c->world != NULL && c->health == NULL && c->cfg.seed % 3 == 0;
}

static const struct agent *agent_after(const struct state *state, const struct agent *agent) {
    return state_agent_next(state, agent == NULL ? 0 : agent->number);
}

/* ---- the operator ---- */

static void window_wish(struct host *leader, MachineName **names, int64_t start_ms, bool replace) {
    Conclave__Log__MaintenanceWindow window = CONCLAVE__LOG__MAINTENANCE_WINDOW__INIT, *windows = &window;
    window.machines = names;
    window.n_machines = 1;
    window.start_ns = start_ms * NS_PER_MS;
    host_command(
        leader, COMMAND(maintenance_schedule, .windows = &windows, .n_windows = 1, .has_replace = 1, .replace = replace)
                    ->message);
}

static void end_wish(struct host *leader, const struct maintenance *machine) {
    MachineName name = CONCLAVE__LOG__MACHINE_NAME__INIT, *names = &name;
    name.hostname = machine->hostname;
    host_command(leader, (machine->down ? COMMAND(maintenance_up, .machines = &names, .n_machines = 1)
                                        : COMMAND(maintenance_cancel, .machines = &names, .n_machines = 1))
                             ->message);
}

void maintenance_round(struct cluster *c) {
    if (!is_on(c) || !nemesis_one_in(c, 3)) return;
    const struct machine *m = &c->world->machines[nemesis_pick(c, 0, 1000) % c->world->machine_count];
    uint64_t kind = nemesis_pick(c, 0, 7), order = nemesis_pick(c, 0, 3);
    struct host *leader = nemesis_leader(c);
    MachineName name = CONCLAVE__LOG__MACHINE_NAME__INIT, *names = &name;
    name.hostname = m->h->name;
    if (!nemesis_may(c, "the maintenance of %s goes on", m->h->name) || leader == NULL || leader->state == NULL) return;
    const struct maintenance *known = state_maintenance(leader->state, m->h->name, "");
    if (known == NULL || kind == 0)
        window_wish(leader, &names, (int64_t)(WALL_BEGIN_MS + order) + (order == 0 ? FAR_MS : 0), kind < 2);
    else if (known->down || kind < 3)
        end_wish(leader, known);
    else
        host_command(leader, COMMAND(maintenance_down, .machines = &names, .n_machines = 1)->message);
    c->struck[STRIKE_MAINTENANCE] = true;
}

static bool all_vacate(struct cluster *c) {
    const struct host *leader = nemesis_leader(c);
    if (leader == NULL || leader->state == NULL) return false;
    for (const struct agent *a = NULL; (a = agent_after(leader->state, a)) != NULL;)
        if (a->status == AGENT_ACTIVE && a->scheduled && !a->down && !a->vacating &&
            a->start_ns / NS_PER_MS < WALL_BEGIN_MS + FAR_MS)
            return false;
    return true;
}

/* With one window for all machines no copy has anywhere to go. The rounds seldom lead there, and never for long. */
static void all_get_one_window(struct cluster *c) {
    for (unsigned i = 0; i < c->world->machine_count; i++) {
        MachineName name = CONCLAVE__LOG__MACHINE_NAME__INIT, *names = &name;
        name.hostname = c->world->machines[i].h->name;
        window_wish(nemesis_leader(c), &names, (int64_t)WALL_BEGIN_MS, false);
    }
    cluster_run(c, ONE_WINDOW_MS);
}

void maintenance_end(struct cluster *c) {
    if (!is_on(c)) return;
    if (c->cfg.seed % 2 == 0) all_get_one_window(c);
    if (!cluster_until(c, all_vacate, VACATE_MS) && !c->red)
        cluster_red(c, "vacates_in_time", "the window of an agent has begun, and its copies are not asked to leave");
    maintenance_clear(c);
}

bool maintenance_mend(struct cluster *c) {
    struct host *leader = nemesis_leader(c);
    if (leader == NULL || leader->state == NULL) return false;
    const struct maintenance *machine = state_maintenance_after(leader->state, NULL);
    if (machine != NULL) end_wish(leader, machine);
    return machine == NULL;
}

void maintenance_clear(struct cluster *c) {
    for (unsigned tries = 0; is_on(c) && !c->red; tries++) {
        cluster_run(c, 200);
        if (maintenance_mend(c)) return;
        if (tries > HEAL_TRIES) cluster_red(c, "no-rest", "a machine is still in the schedule");
    }
}

/* ---- the judges ---- */

/* The master ends the tasks of a machine that goes down, and says so only once. A framework that is away misses that,
 * and the updates that the agent still had. */
static void ended_doubt(const struct host *h) {
    size_t count;
    const struct touched_record *changed = state_changed(h->state, &count);
    for (size_t i = 0; i < count; i++) {
        const struct task *task = changed[i].kind == RECORD_TASK ? changed[i].record : NULL;
        if (task == NULL || task->message == NULL || strstr(task->message, "taken down") == NULL) continue;
        struct fate *f = fate_find(h->c->world, task->id);
        if (f != NULL) f->doubtful = true;
    }
}

void maintenance_judge(struct host *h) {
    if (is_on(h->c)) ended_doubt(h);
    for (const struct agent *a = NULL; is_on(h->c) && (a = agent_after(h->state, a)) != NULL;) {
        const struct maintenance *machine = state_maintenance(h->state, a->hostname, "");
        if (machine == NULL ? a->scheduled || a->down || a->vacating
                            : !a->scheduled || a->down != machine->down || a->start_ns != machine->start_ns)
            cluster_red(h->c, "agents_follow_schedule", "%s: the marks of %s are not those of its machine", h->name,
                        a->id);
        for (const struct task *t = agent_task_first(a); a->down && t != NULL; t = agent_task_after(a, t))
            if (!task_state_terminal(t->state))
                cluster_red(h->c, "down_runs_nothing", "%s: %s is down, and %s counts as alive", h->name, a->id, t->id);
    }
}

/* Returns a number that changes with all that decides where a copy may flee to. */
static uint64_t windows_hash(const struct state *state) {
    uint64_t sum = 0;
    for (const struct agent *a = NULL; (a = agent_after(state, a)) != NULL;)
        sum = 31 * sum + a->start_ns + 2 * a->vacating + a->drained + a->shutdown_wall_ms;
    return sum;
}

void maintenance_judge_launch(struct cluster *c, const struct state *state, const struct slot *slot) {
    struct copies *all = c->world->copies;
    const struct task *old = state_task(state, slot->old_task), *next = state_task(state, slot->task);
    if (old == NULL || next == NULL || slot->old_version != slot->version) return;
    const struct agent *from = state_agent(state, old->agent), *to = state_agent(state, next->agent);
    if (!from->vacating || from->drained || from->shutdown_wall_ms || !to->vacating || to->start_ns > from->start_ns)
        return;
    all->vain_moves = all->windows == windows_hash(state) ? all->vain_moves + 1 : 1;
    all->windows = windows_hash(state);
    if (all->vain_moves > VAIN_MOVES_MAX)
        cluster_red(c, "moves_gain_time", "%s moves from %s to %s, whose window is no later", old->id, from->hostname,
                    to->hostname);
}

/* SPDX-License-Identifier: Apache-2.0
 * The schedule of maintenance, and what it does to agents: state/maintenance.h has the rules. */
#include "base/check.h"
#include "scheduler/apply/apply.h"
#include "scheduler/state/bounds.h"

#define DOWN_TEXT "Its machine was taken down for maintenance"

typedef Conclave__Log__MachineName MachineName;

static const char *hostname_of(const MachineName *name) {
    return name->hostname ? name->hostname : "";
}

static const char *ip_of(const MachineName *name) {
    return name->ip ? name->ip : "";
}

static const struct maintenance *machine_find(const struct apply *a, const MachineName *name) {
    return state_maintenance(a->state, hostname_of(name), ip_of(name));
}

static enum outcome_code refuse_machine(struct apply *a, const char *hostname, const char *ip, const char *why) {
    return apply_refuse(a, "The machine '%.40s%s%.20s' %s", hostname, *hostname && *ip ? " " : "", ip, why);
}

static enum outcome_code refuse_name(struct apply *a, const MachineName *name, const char *why) {
    return refuse_machine(a, hostname_of(name), ip_of(name), why);
}

/* ---- agents ---- */

/* As in Mesos, it is LOST also for a framework that is PARTITION_AWARE. */
static void task_lose(struct apply *a, struct task *task) {
    if (task_state_terminal(task->state)) return;
    if (task->unacked) effect_ack(a, task, task->uuid); /* or its agent would report nothing further */
    if (task_state_terminal(task->latest_state)) {
        apply_finish(a, task, task->latest_state, MESOS_REASON_AGENT_REMOVED, DOWN_TEXT);
        return;
    }
    task_set_generated(a->state, task, TASK_LOST, MESOS_REASON_AGENT_REMOVED, DOWN_TEXT, a->wall_ms);
    task->kill_wanted = true;
    if (framework_get(a->state, task->framework)->status != FRAMEWORK_REMOVED) effect_task(a, EFFECT_UPDATE, task);
    effect_task(a, EFFECT_KILL, task);
}

void apply_maintenance_follow(struct apply *a, struct agent *agent) {
    static const struct maintenance none;
    const struct maintenance *found = maintenance_of_agent(a->state, agent), *machine = found ? found : &none;
    if (agent_marked_as(agent, found)) return;
    bool goes_down = machine->down && !agent->down;
    agent_touch(a->state, agent);
    agent->scheduled = found != NULL;
    agent->start_ns = machine->start_ns;
    agent->has_duration = machine->has_duration;
    agent->duration_ns = machine->duration_ns;
    agent->lead_ms = machine->lead_ms;
    agent->down = machine->down;
    agent->vacating &= found && !agent->down && window_is_near(agent->start_ns, agent->lead_ms, a->wall_ms);
    agent->vacating |= agent_vacate_due(agent, a->wall_ms); /* tasks would start there until AgentVacate came */
    for (struct queue *at = agent->tasks.next, *next; goes_down && at != &agent->tasks; at = next) {
        next = at->next; /* a task that has ended leaves the queue */
        task_lose(a, QUEUE_ENTRY(at, struct task, on_agent));
    }
    effect_agent(a, EFFECT_AGENT_CHANGED, agent);
    if (goes_down && agent->status == AGENT_ACTIVE) effect_agent(a, EFFECT_AGENT_LOST, agent);
}

static enum outcome_code agents_follow(struct apply *a) {
    for (const struct agent *at = NULL; (at = state_agent_next(a->state, at ? at->number : 0));)
        apply_maintenance_follow(a, agent_get(a->state, at->number));
    return OUTCOME_OK;
}

enum outcome_code apply_agent_vacate(struct apply *a, const Conclave__Log__AgentVacate *c) {
    struct agent *agent = agent_get(a->state, c->agent);
    if (!agent) return OUTCOME_NOT_FOUND;
    if (!agent_vacate_due(agent, a->wall_ms)) return OUTCOME_NO_CHANGE;
    agent_touch(a->state, agent);
    agent->vacating = true;
    return OUTCOME_OK;
}

/* ---- lists of machines ---- */

static bool names_equal(const void *ctx, const void *key, uint64_t value) {
    const MachineName *a = key, *b = (const MachineName *)(uintptr_t)value;
    (void)ctx;
    return machine_names_equal(hostname_of(a), ip_of(a), hostname_of(b), ip_of(b));
}

static bool is_named(const struct map *named, const MachineName *name) {
    return map_get(named, machine_name_hash(hostname_of(name), ip_of(name)), names_equal, NULL, name) != 0;
}

/* Checks a list, and adds it to the names that the command has had so far. */
static enum outcome_code names_check(struct apply *a, MachineName *const *names, size_t count, struct map *named) {
    if (count == 0) return apply_refuse(a, "The machine list is empty: specify at least one machine");
    if (map_count(named) + count > MAINTENANCE_MACHINES_MAX)
        return apply_refuse(a, "The schedule can contain at most %d machines", MAINTENANCE_MACHINES_MAX);
    for (size_t i = 0; i < count; i++) {
        const char *fault = machine_name_fault(hostname_of(names[i]), ip_of(names[i]));
        if (!fault && is_named(named, names[i])) fault = "is listed more than once";
        if (fault) return refuse_name(a, names[i], fault);
        map_put(named, machine_name_hash(hostname_of(names[i]), ip_of(names[i])), (uintptr_t)names[i]);
    }
    return OUTCOME_OK;
}

/* All machines must be in the schedule, and be down or not as `down` says. `otherwise` says what is wrong if not. */
static enum outcome_code machines_check(struct apply *a, MachineName *const *names, size_t count, bool down,
                                        const char *otherwise) {
    struct map named = {0};
    enum outcome_code code = names_check(a, names, count, &named);
    map_done(&named);
    for (size_t i = 0; code == OUTCOME_OK && i < count; i++) {
        const struct maintenance *machine = machine_find(a, names[i]);
        if (!machine)
            code = refuse_name(a, names[i],
                               "is not scheduled under this exact hostname and IP: see GET /maintenance/schedule");
        else if (machine->down != down)
            code = refuse_name(a, names[i], otherwise);
    }
    return code;
}

static enum outcome_code machines_drop(struct apply *a, MachineName *const *names, size_t count) {
    for (size_t i = 0; i < count; i++)
        maintenance_drop(a->state, machine_find(a, names[i]));
    return agents_follow(a);
}

enum outcome_code apply_maintenance_down(struct apply *a, const Conclave__Log__MaintenanceDown *c) {
    enum outcome_code code = machines_check(a, c->machines, c->n_machines, false, "is already down");
    if (code != OUTCOME_OK) return code;
    for (size_t i = 0; i < c->n_machines; i++) {
        struct maintenance *machine =
            tally_touch(a->state, RECORD_MAINTENANCE, machine_find(a, c->machines[i])->number);
        machine->down = true;
    }
    return agents_follow(a);
}

enum outcome_code apply_maintenance_up(struct apply *a, const Conclave__Log__MaintenanceUp *c) {
    enum outcome_code code = machines_check(a, c->machines, c->n_machines, true,
                                            "is not down: cancel its window with conclave maintenance cancel");
    return code == OUTCOME_OK ? machines_drop(a, c->machines, c->n_machines) : code;
}

enum outcome_code apply_maintenance_cancel(struct apply *a, const Conclave__Log__MaintenanceCancel *c) {
    enum outcome_code code = machines_check(a, c->machines, c->n_machines, false,
                                            "is down: return it to service with conclave maintenance up");
    return code == OUTCOME_OK ? machines_drop(a, c->machines, c->n_machines) : code;
}

/* ---- the schedule ---- */

static bool is_left_out(const struct map *named, const struct maintenance *machine) {
    const MachineName name = {.hostname = machine->hostname, .ip = machine->ip};
    return !is_named(named, &name);
}

static enum outcome_code schedule_check(struct apply *a, const Conclave__Log__MaintenanceSchedule *c,
                                        struct map *named) {
    for (size_t i = 0; i < c->n_windows; i++) {
        const Conclave__Log__MaintenanceWindow *window = c->windows[i];
        enum outcome_code code = names_check(a, window->machines, window->n_machines, named);
        if (code != OUTCOME_OK) return code;
        if (window->duration_ns < 0) return apply_refuse(a, "The maintenance window duration must not be negative");
        if (window->lead_ms > MAINTENANCE_LEAD_MS_MAX)
            return apply_refuse(a, "The maintenance window lead time must not exceed one year");
    }
    uint64_t before = slab_count(&a->state->maintenances), count = map_count(named);
    for (const struct maintenance *machine = NULL; (machine = state_maintenance_after(a->state, machine));) {
        if (!is_left_out(named, machine)) continue;
        if (c->replace && machine->down)
            return refuse_machine(a, machine->hostname, machine->ip, "is down: keep it in the schedule until it is up");
        count += !c->replace;
    }
    if (count > MAINTENANCE_MACHINES_MAX)
        return apply_refuse(a, "The schedule can contain at most %d machines", MAINTENANCE_MACHINES_MAX);
    uint64_t more = count > before ? count - before : 0;
    const char *full = growth_refusal(a->state, NULL, more * bounds_count(RECORD_MAINTENANCE, 1));
    return full ? apply_refuse(a, "%s", full) : OUTCOME_OK;
}

/* A machine that was in the schedule gets a new record, so that the numbers have the order of the windows. */
static void window_add(struct apply *a, const Conclave__Log__MaintenanceWindow *window) {
    uint64_t first = a->state->maintenance_last + 1;
    for (size_t i = 0; i < window->n_machines; i++) {
        const struct maintenance *old = machine_find(a, window->machines[i]);
        struct maintenance *machine = record_put(a->state, RECORD_MAINTENANCE, ++a->state->maintenance_last);
        text_set(&machine->hostname, hostname_of(window->machines[i]));
        text_set(&machine->ip, ip_of(window->machines[i]));
        machine->window = first;
        machine->start_ns = (uint64_t)window->start_ns;
        machine->has_duration = window->has_duration_ns;
        machine->duration_ns = (uint64_t)window->duration_ns;
        machine->lead_ms = window->has_lead_ms ? window->lead_ms : old ? old->lead_ms : MAINTENANCE_LEAD_MS;
        machine->down = old && old->down;
        if (old) maintenance_drop(a->state, old);
        CHECK(maintenance_index(a->state, machine) == NULL);
    }
}

enum outcome_code apply_maintenance_schedule(struct apply *a, const Conclave__Log__MaintenanceSchedule *c) {
    struct map named = {0};
    enum outcome_code code = schedule_check(a, c, &named);
    const struct maintenance *machine = state_maintenance_after(a->state, NULL);
    if (code == OUTCOME_OK && c->n_windows == 0 && (!machine || !c->replace)) code = OUTCOME_NO_CHANGE;
    for (const struct maintenance *next; code == OUTCOME_OK && c->replace && machine; machine = next) {
        next = state_maintenance_after(a->state, machine);
        if (is_left_out(&named, machine)) maintenance_drop(a->state, machine);
    }
    map_done(&named);
    if (code != OUTCOME_OK) return code;
    for (size_t i = 0; i < c->n_windows; i++)
        window_add(a, c->windows[i]);
    return agents_follow(a);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/maintenance.h"

#include <string.h>

#include "scheduler/state/state_private.h"

#define NS_PER_MS 1000000

struct machine_name {
    const char *hostname, *ip;
};

/* ---- names ---- */

static char lower(char c) {
    return (char)(c >= 'A' && c <= 'Z' ? c - 'A' + 'a' : c);
}

uint64_t machine_name_hash(const char *hostname, const char *ip) {
    char text[MAINTENANCE_NAME_MAX];
    size_t len = 0;
    for (; len < sizeof text && hostname[len]; len++)
        text[len] = lower(hostname[len]);
    return hash64_of(text, len) + 3 * hash64_of(ip, strlen(ip));
}

bool machine_names_equal(const char *hostname, const char *ip, const char *other_hostname, const char *other_ip) {
    while (*hostname && lower(*hostname) == lower(*other_hostname))
        hostname++, other_hostname++;
    return !*hostname && !*other_hostname && !strcmp(ip, other_ip);
}

static bool has_name(const void *ctx, const void *key, uint64_t number) {
    const struct maintenance *machine = slab_get(&((const struct state *)ctx)->maintenances, number);
    const struct machine_name *name = key;
    return machine_names_equal(machine->hostname, machine->ip, name->hostname, name->ip);
}

const char *machine_name_fault(const char *hostname, const char *ip) {
    if (!*hostname && !*ip) return "has no hostname or IP address: specify at least one";
    if (strlen(hostname) > MAINTENANCE_NAME_MAX) return "has a hostname of more than 253 bytes";
    return strpbrk(ip, "/,") || !networks_valid(ip) ? "has an invalid IP address: expected an address such as 10.0.0.1"
                                                    : NULL;
}

/* ---- reading ---- */

const struct maintenance *state_maintenance_after(const struct state *state, const struct maintenance *machine) {
    uint64_t number;
    return slab_next(&state->maintenances, machine ? machine->number + 1 : 0, &number);
}

const struct maintenance *state_maintenance(const struct state *state, const char *hostname, const char *ip) {
    const struct machine_name name = {hostname, ip};
    uint64_t number = map_get(&state->maintenance_names, machine_name_hash(hostname, ip), has_name, state, &name);
    return number ? slab_get(&state->maintenances, number) : NULL;
}

uint64_t window_wall_ms(uint64_t start_ns) {
    return start_ns > INT64_MAX || start_ns < NS_PER_MS ? 1 : start_ns / NS_PER_MS;
}

bool window_is_near(uint64_t start_ns, uint64_t lead_ms, uint64_t wall_ms) {
    return time_add(wall_ms, lead_ms) >= window_wall_ms(start_ns);
}

static bool comes_before(const struct maintenance *a, const struct maintenance *b) {
    if (a->down != b->down) return a->down;
    return window_wall_ms(a->start_ns) + b->lead_ms < window_wall_ms(b->start_ns) + a->lead_ms;
}

/* Copies the host out of HOST:PORT or [HOST]:PORT. */
static void agent_address(const struct agent *agent, char ret[MAINTENANCE_NAME_MAX + 1]) {
    const char *host = agent->http + (*agent->http == '[');
    size_t len = strcspn(host, *agent->http == '[' ? "]" : ":");
    if (len > MAINTENANCE_NAME_MAX) len = 0;
    memcpy(ret, host, len);
    ret[len] = '\0';
}

const struct maintenance *maintenance_of_agent(const struct state *state, const struct agent *agent) {
    const struct maintenance *best = NULL;
    char ip[MAINTENANCE_NAME_MAX + 1];
    if (slab_count(&state->maintenances) == 0) return NULL;
    agent_address(agent, ip);
    const struct machine_name names[] = {{agent->hostname, ip}, {agent->hostname, ""}, {"", ip}};
    for (size_t i = 0; i < sizeof names / sizeof *names; i++) {
        const struct maintenance *machine = state_maintenance(state, names[i].hostname, names[i].ip);
        if (machine && (!best || comes_before(machine, best))) best = machine;
    }
    return best;
}

bool agent_vacate_due(const struct agent *agent, uint64_t wall_ms) {
    return agent->scheduled && !agent->vacating && !agent->down && !agent_given_up(agent) &&
           window_is_near(agent->start_ns, agent->lead_ms, wall_ms);
}

uint32_t agents_away_for_maintenance(const struct state *state) {
    uint32_t count = 0;
    if (slab_count(&state->maintenances) == 0) return 0;
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));)
        count += agent->down && agent->status == AGENT_UNREACHABLE_STATUS;
    return count;
}

const char *agent_maintenance_phase(const struct agent *agent) {
    return agent->down ? "down" : agent->vacating ? "vacating" : agent->scheduled ? "scheduled" : NULL;
}

/* ---- records ---- */

const char *maintenance_index(struct state *state, const struct maintenance *machine) {
    if (machine_name_fault(machine->hostname, machine->ip)) return "name of a machine in the schedule";
    if (machine->duration_ns > INT64_MAX || machine->lead_ms > MAINTENANCE_LEAD_MS_MAX) return "window of a machine";
    if (state_maintenance(state, machine->hostname, machine->ip)) return "machine twice in the schedule";
    map_put(&state->maintenance_names, machine_name_hash(machine->hostname, machine->ip), machine->number);
    return NULL;
}

void maintenance_drop(struct state *state, const struct maintenance *machine) {
    uint64_t number = machine->number;
    (void)map_drop(&state->maintenance_names, machine_name_hash(machine->hostname, machine->ip), number);
    record_drop(state, RECORD_MAINTENANCE, number);
}

const char *maintenance_link(struct state *state) {
    const struct maintenance *machine;
    for (uint64_t number = 0; (machine = slab_next(&state->maintenances, number, &number)); number++) {
        const char *fault = maintenance_index(state, machine);
        if (fault) return fault;
    }
    return NULL;
}

/* ---- invariants ---- */

bool agent_marked_as(const struct agent *agent, const struct maintenance *machine) {
    if (!machine) return !agent->scheduled;
    return agent->scheduled && agent->start_ns == machine->start_ns && agent->has_duration == machine->has_duration &&
           agent->duration_ns == machine->duration_ns && agent->lead_ms == machine->lead_ms &&
           agent->down == machine->down;
}

const char *maintenance_fault(const struct state *state) {
    for (const struct agent *agent = NULL; (agent = state_agent_next(state, agent ? agent->number : 0));) {
        if (!agent_marked_as(agent, maintenance_of_agent(state, agent)))
            return "an agent has other marks than the schedule gives it"; /* invariant agents_follow_schedule */
        for (const struct task *t = agent_task_first(agent); agent->down && t; t = agent_task_after(agent, t))
            if (!task_state_terminal(t->state))
                return "a task on a machine that is down counts as alive"; /* invariant down_runs_nothing */
    }
    return NULL;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/roll/wave.h"

#include <inttypes.h>
#include <string.h>

#include "scheduler/agents/standbys.h"
#include "scheduler/operations/roll/workloads.h"
#include "scheduler/state/drain.h"
#include "wire/health/standbys.h"

#define SEARCH_WORK 300000 /* volumes and tasks that one search may examine */

static const struct master_health *master_of(const struct roll *r, const RollHost *host) {
    const unsigned i = masters_health_index(&r->masters.health, host->master);
    return host->master && i < r->masters.health.count ? &r->masters.health.masters[i] : NULL;
}

static const struct agent *agent_of(const struct roll *r, const RollHost *host) {
    const struct agent *agent = host->agent ? state_agent(r->state, host->agent) : NULL;
    return agent && !agent_given_up(agent) ? agent : NULL;
}

bool host_is_gone(const struct roll *r, const RollHost *host) {
    return host->by_master ? !master_of(r, host) : !agent_of(r, host);
}

const char *host_fault(const struct roll *r, const RollHost *host) {
    const struct master_health *master = master_of(r, host);
    const struct agent *agent = agent_of(r, host);
    if (agent && (agent->status != AGENT_ACTIVE || agent->silent || agent->shutdown_wall_ms ||
                  !agents_here(r->run->parts->agents, agent->number)))
        return builder_text(r->scratch, "the agent of %s is not responding", agent->hostname);
    if (master && !master->works)
        return builder_text(r->scratch, "the master of %s %s", roll_host_name(r->state, host),
                            master_fault_text(master->fault));
    return NULL;
}

/* ---- the quorum and the replicas ---- */

static const char *quorum_hazard(const struct roll *r, uint64_t id) {
    const struct masters_health *health = &r->masters.health;
    const unsigned index = masters_health_index(health, id);
    const struct master_health *broken = NULL;
    bool standby_cuts[STANDBY_CUTS];
    unsigned voters = 0;
    if (index == health->count || !health->masters[index].voter) return NULL;
    if (members_changing(r->run->parts->members)) return "the set of masters is being changed";
    for (const struct master_health *m = health->masters; m < health->masters + health->count; m++) {
        voters += m->voter;
        if (m->voter && !m->works && m->id != id) broken = m;
    }
    if (voters < 3 && r->plan->accepts_no_quorum && !broken) return NULL;
    if (!masters_health_survives(health, 1u << index))
        return broken ? builder_text(r->scratch, "the cluster would lose quorum, because master %" PRIu64 " %s",
                                     broken->id, master_fault_text(broken->fault))
                      : "the cluster would lose quorum; add a master, or cancel and start again to accept that";
    agents_standbys_active(r->run->parts->agents, &r->masters, standby_cuts);
    return standby_loss_strands(standby_cuts, health, 1u << index)
               ? "some agents could not reach the other masters; see conclave status"
               : NULL;
}

static bool is_connected(void *agents, uint32_t number) {
    return agents_here(agents, number);
}

/* An upgrade restarts only the agent, which does not interrupt replication. */
static const char *volume_hazard(const struct roll *r, const struct op_hosts *hosts) {
    if (roll_is_upgrade(r->plan)) return NULL;
    const struct agent_links links = {is_connected, r->run->parts->agents};
    const struct volume *volume =
        volume_needing_hosts(r->state, (struct agent_set){hosts->agents, hosts->agent_count}, &links);
    return volume ? builder_text(r->scratch, "volume %s has no current replica on another host", volume->name) : NULL;
}

const char *wave_hazard(const struct roll *r) {
    const struct op_hosts *hosts = &r->run->hosts;
    const char *hazard = hosts->master_count ? quorum_hazard(r, hosts->masters[0]) : NULL;
    return hazard ? hazard : volume_hazard(r, hosts);
}

const char *wave_copies_hazard(const struct roll *r) {
    struct wave_services services = {0};
    const char *hazard = NULL;
    for (size_t i = 0; i < r->run->hosts.agent_count && !hazard; i++) {
        const struct agent *agent = state_agent(r->state, r->run->hosts.agents[i]);
        if (agent) hazard = workloads_admit(r, agent, &services);
    }
    wave_services_done(&services);
    return hazard;
}

/* ---- choosing a wave ---- */

static void agent_insert(struct op_hosts *hosts, uint32_t number) {
    size_t at = hosts->agent_count++;
    for (; at > 0 && hosts->agents[at - 1] > number; at--)
        hosts->agents[at] = hosts->agents[at - 1];
    hosts->agents[at] = number;
}

static void agent_remove(struct op_hosts *hosts, uint32_t number) {
    size_t at = 0;
    while (hosts->agents[at] != number)
        at++;
    hosts->agent_count--;
    memmove(hosts->agents + at, hosts->agents + at + 1, (hosts->agent_count - at) * sizeof *hosts->agents);
}

/* Adds the host to the wave unless there is an obstacle. */
static const char *host_try(struct roll *r, uint32_t index, struct wave_services *services) {
    const RollHost *host = r->plan->hosts[index];
    const struct agent *agent = agent_of(r, host);
    struct op_hosts *hosts = &r->run->hosts;
    const char *obstacle = host_fault(r, host);
    if (!obstacle && master_of(r, host)) obstacle = quorum_hazard(r, host->master);
    if (!obstacle && agent) {
        agent_insert(hosts, agent->number);
        obstacle = volume_hazard(r, hosts);
        if (!obstacle && !roll_is_upgrade(r->plan)) obstacle = workloads_admit(r, agent, services);
        if (obstacle) agent_remove(hosts, agent->number);
    }
    if (obstacle) return builder_text(r->scratch, "%s is next, but %s", roll_host_name(r->state, host), obstacle);
    if (master_of(r, host)) hosts->masters[hosts->master_count++] = host->master;
    r->progress->wave[r->progress->n_wave++] = index;
    return NULL;
}

static bool may_join(const struct roll *r, const RollHost *host) {
    if (r->progress->n_wave == 0) return true;
    const struct agent *first = agent_of(r, wave_host(r, 0)), *agent = agent_of(r, host);
    return !master_of(r, host) && first && agent && !strcmp(first->zone, agent->zone);
}

/* The first wave has one host, so that a wrong command or package reaches no second one. */
static size_t wave_limit(const struct roll *r) {
    for (size_t i = 0; i < r->plan->n_hosts; i++)
        if ((r->marks[i] & MARK_DONE) && !(r->marks[i] & MARK_SKIPPED)) return r->plan->request->parallel;
    return 1;
}

const char *wave_choose(struct roll *r, size_t *cursor) {
    const size_t count = r->plan->n_hosts, limit = wave_limit(r);
    struct op_hosts *hosts = &r->run->hosts;
    struct wave_services services = {0};
    const char *obstacle = NULL;
    size_t leader = count, work = 0, n = 0;
    hosts->agent_count = hosts->master_count = r->progress->n_wave = 0;
    r->progress->wave = builder_alloc(r->scratch, limit * sizeof *r->progress->wave); /* is used only in this tick */
    for (; n < count && work < SEARCH_WORK && r->progress->n_wave < limit && !hosts->master_count; n++) {
        const uint32_t i = (uint32_t)((*cursor + n) % count);
        const RollHost *host = r->plan->hosts[i];
        const struct agent *agent = agent_of(r, host);
        if ((r->marks[i] & MARK_DONE) || !may_join(r, host)) continue;
        if (host->master == r->masters.node_id) {
            leader = i;
            continue;
        }
        const char *found = host_try(r, i, &services);
        if (!obstacle) obstacle = found;
        work += 100 + state_volume_count(r->state) + (agent ? agent_running_tasks(agent) : 0);
    }
    *cursor = r->progress->n_wave ? 0 : (*cursor + n) % count;
    if (!r->progress->n_wave && !obstacle && leader < count) obstacle = host_try(r, (uint32_t)leader, &services);
    wave_services_done(&services);
    if (r->progress->n_wave) return NULL;
    return obstacle ? obstacle : "no host can be spared";
}

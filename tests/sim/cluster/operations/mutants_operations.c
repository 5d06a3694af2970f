/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs for mode q, one for each safeguard of the drivers. The linker puts these functions in front of the real
 * ones. Some of them also count how often a guard holds a step back. */
#include <inttypes.h>
#include <string.h>

#include "../../../mutants/mutant.h"
#include "scheduler/agents/agents.h"
#include "scheduler/node/planned_work.h"
#include "scheduler/operations/removal/membership.h"
#include "scheduler/operations/removal/survey.h"
#include "scheduler/operations/roll/host_work.h"
#include "scheduler/operations/roll/plan.h"
#include "scheduler/operations/roll/wave.h"
#include "scheduler/operations/roll/workloads.h"
#include "upkeep.h"

#define WRAP(name) __typeof__(name) __real_##name, __wrap_##name

WRAP(wave_choose);
WRAP(wave_work);
WRAP(wave_hazard);
WRAP(wave_copies_hazard);
WRAP(host_fault);
WRAP(host_ask);
WRAP(hosts_check);
WRAP(inbox_take);
WRAP(workloads_review);
WRAP(workloads_admit);
WRAP(agents_here);
WRAP(roll_forecast_take);
WRAP(workloads_evacuation);
WRAP(workloads_recovery);
WRAP(volume_needing_hosts);
WRAP(state_op_holding_master);
WRAP(planned_work_check);
WRAP(removal_survey);
WRAP(departure_advance);

/* ---- choosing a wave ---- */

static void hosts_add(struct roll *r, bool are_masters) {
    struct op_hosts *hosts = &r->run->hosts;
    if ((wave_host(r, 0)->master != 0) != are_masters) return;
    for (uint32_t i = r->progress->wave[r->progress->n_wave - 1] + 1; i < r->plan->n_hosts; i++) {
        const RollHost *host = r->plan->hosts[i];
        if (r->progress->n_wave >= r->plan->request->parallel) return;
        if ((r->marks[i] & MARK_DONE) || (host->master != 0) != are_masters) continue;
        if (hosts->agent_count > 0 && host->agent < hosts->agents[hosts->agent_count - 1]) continue;
        if (host->agent) hosts->agents[hosts->agent_count++] = host->agent;
        if (host->master) hosts->masters[hosts->master_count++] = host->master;
        r->progress->wave[r->progress->n_wave++] = i;
    }
}

/* The leader's host is the last one of the plan, and counts as done for the size of a wave. */
static const char *wide_wave_choose(struct roll *r, size_t *cursor) {
    uint8_t *last = &r->marks[r->plan->n_hosts - 1];
    const uint8_t marks = *last;
    if (shim_host->c->upkeep->waves == 0) *last |= MARK_DONE;
    const char *obstacle = __real_wave_choose(r, cursor);
    *last = marks;
    return obstacle;
}

const char *__wrap_wave_choose(struct roll *r, size_t *cursor) {
    struct cluster *c = shim_host->c;
    const char *obstacle = MUTANT(FIRST_WAVE_WIDE) ? wide_wave_choose(r, cursor) : __real_wave_choose(r, cursor);
    if (obstacle == NULL) {
        if ((MUTANT(MASTERS_TOGETHER) || MUTANT(ZONES_MIXED)) && c->upkeep->waves > 0)
            hosts_add(r, MUTANT(MASTERS_TOGETHER));
        return NULL;
    }
    c->struck[STRIKE_QUORUM_WAITS] |= strstr(obstacle, "quorum") != NULL;
    return obstacle;
}

const struct volume *__wrap_volume_needing_hosts(const struct state *state, struct agent_set agents,
                                                 const struct agent_links *links) {
    /* A forged step names all agents, and has a mutant of its own. */
    if (MUTANT(REPLICAS_UNCHECKED) && agents.count < shim_host->c->world->machine_count) return NULL;
    const struct volume *volume = __real_volume_needing_hosts(state, agents, links);
    if (volume != NULL && links != NULL && shim_host->c->upkeep->hold == HOLD_NONE)
        shim_host->c->struck[STRIKE_REPLICA_WAITS] = true;
    return volume;
}

static bool links_are_assumed;

bool __wrap_agents_here(const struct agents *agents, uint32_t agent) {
    return links_are_assumed || __real_agents_here(agents, agent);
}

const RollForecast *__wrap_roll_forecast_take(struct reader_answer *answer, struct arena *arena) {
    RollForecast *forecast = (RollForecast *)__real_roll_forecast_take(answer, arena);
    const struct service *shards = state_service_by_name(shim_host->state, upkeep_service_names[SERVICE_SHARDS]);
    if (!MUTANT(ABSENCE_IS_FAILURE) || shards == NULL) return forecast;
    forecast->broken = builder_alloc(arena, sizeof *forecast->broken);
    forecast->broken[0] = shards->number; /* workloads_review drops it again if all its copies are ready. */
    forecast->n_broken = 1;
    return forecast;
}

static bool is_flawless(const struct state *state, const struct service *service) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const struct task *copy = slot_endpoint(state, slot);
        const struct agent *agent = copy != NULL ? state_agent(state, copy->agent) : NULL;
        if (agent == NULL || agent->status != AGENT_ACTIVE || agent->silent || slot->failures > 0) return false;
    }
    return true;
}

/* No simulated service crashes by itself. So a healthy one is listed as if it had been broken when the roll was
 * planned, and the review must end its exemption. */
void __wrap_workloads_review(struct roll *r) {
    const struct service *shards = state_service_by_name(r->state, upkeep_service_names[SERVICE_SHARDS]);
    if (shards != NULL && r->progress->n_ignored == 0 && is_flawless(r->state, shards)) {
        r->progress->ignored = builder_alloc(&r->run->arena, sizeof *r->progress->ignored);
        r->progress->ignored[0] = shards->number;
        r->progress->n_ignored = 1;
    }
    if (!MUTANT(RECOVERY_UNNOTICED)) __real_workloads_review(r);
}

const char *__wrap_workloads_admit(const struct roll *r, const struct agent *agent, struct wave_services *services) {
    links_are_assumed = MUTANT(LINKS_ASSUMED);
    const char *obstacle = MUTANT(COPIES_UNCHECKED) ? NULL : __real_workloads_admit(r, agent, services);
    links_are_assumed = false;
    shim_host->c->struck[STRIKE_COPY_WAITS] |= obstacle != NULL;
    return obstacle;
}

/* ---- the phases of a wave ---- */

const struct cluster_op *__wrap_state_op_holding_master(const struct state *state, uint64_t id) {
    return MUTANT(LEADERSHIP_KEPT) ? NULL : __real_state_op_holding_master(state, id);
}

struct evacuation __wrap_workloads_evacuation(const struct roll *r) {
    return MUTANT(DRAIN_UNAWAITED) ? (struct evacuation){0} : __real_workloads_evacuation(r);
}

const char *__wrap_wave_hazard(const struct roll *r) {
    return MUTANT(ORDER_UNCHECKED) && r->progress->phase >= PHASE(RUN) ? NULL : __real_wave_hazard(r);
}

const char *__wrap_wave_copies_hazard(const struct roll *r) {
    return MUTANT(STOP_UNCHECKED) ? NULL : __real_wave_copies_hazard(r);
}

struct work_state __wrap_wave_work(struct roll *r, bool may_start) {
    struct work_state work = __real_wave_work(r, may_start);
    shim_host->c->struck[STRIKE_ORDER_WITHHELD] |= work.has_idle && !r->run->op->canceling;
    if (MUTANT(FAILURE_IGNORED)) work.failure = NULL;
    return work;
}

struct work_state __wrap_hosts_check(struct roll *r) {
    for (size_t i = 0; MUTANT(SUCCESS_FORGOTTEN) && i < r->plan->n_hosts; i++)
        r->marks[i] &= (uint8_t)~MARK_RAN;
    return MUTANT(CHECK_SKIPPED) ? (struct work_state){0} : __real_hosts_check(r);
}

const char *__wrap_host_fault(const struct roll *r, const RollHost *host) {
    return MUTANT(RETURN_UNAWAITED) && r->progress->phase == PHASE(RETURN) ? NULL : __real_host_fault(r, host);
}

const char *__wrap_workloads_recovery(const struct roll *r) {
    return MUTANT(RECOVERY_UNAWAITED) ? NULL : __real_workloads_recovery(r);
}

int __wrap_planned_work_check(const struct leader *lead, const struct replica_change *change, struct err *err) {
    return MUTANT(VOTERS_UNGUARDED) ? 0 : __real_planned_work_check(lead, change, err);
}

/* ---- orders ---- */

struct host_reply *__wrap_host_ask(struct host_channel *c, const RollHost *host, const HostOrder *order) {
    HostOrder sent = *order;
    char id[HOST_STEP_ID_BYTES];
    snprintf(id, sizeof id, "%s-%" PRIu64, order->id, shim_host->seen_term);
    if (MUTANT(ID_PER_TERM)) sent.id = id;
    if (MUTANT(BLIND_CONFIRMATION) && order->work == HOST_WORK(INSTALL))
        FIELD_SET(&sent, verdict, HOST_VERDICT(CONFIRM));
    return __real_host_ask(c, host, &sent);
}

HostStatus __wrap_inbox_take(struct inbox *inbox, const HostOrder *order) {
    HostOrder taken = *order;
    if (MUTANT(REPORT_ONLY_IGNORED)) taken.report_only = false;
    return __real_inbox_take(inbox, &taken);
}

/* ---- host removal ---- */

struct host_survey __wrap_removal_survey(const struct master_parts *parts, const RemovalPlan *plan,
                                         const RemovalProgress *progress, struct arena *arena) {
    struct host_survey survey = __real_removal_survey(parts, plan, progress, arena);
    if (MUTANT(LOSSES_UNASKED) && progress != NULL) survey.losses.count = 0;
    return survey;
}

static void on_changed(void *ctx, int status, const char *why) {
    (void)ctx, (void)status, (void)why;
}

int __wrap_departure_advance(const struct master_parts *parts, uint64_t id, bool *is_noted, struct err *err) {
    const struct replica_change forced = {.type = REPLICA_REMOVE, .id = id, .force = true};
    int rc = __real_departure_advance(parts, id, is_noted, err);
    return MUTANT(REMOVAL_FORCED) && rc != 0 ? replica_change(parts->lead->replica, &forced, on_changed, NULL, err)
                                             : rc;
}

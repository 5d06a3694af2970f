/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/admission.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "scheduler/agents/drill_frames.h"
#include "scheduler/drills/prober.h"
#include "scheduler/state/operations/cluster_ops.h"
#include "scheduler/drills/report.h"
#include "scheduler/reader/drills/plan.h"
#include "scheduler/reader/survival/entrances.h"
#include "scheduler/state/ephemeral.h"
#include "scheduler/state/incidents/history.h"

#define DURATION_MS         60000
#define TOLERANCE_MS        10000
#define LEADER_TOLERANCE_MS 3000
#define RECOVERY_MS         600000

typedef Conclave__DrillApi__Request Request;

static uint32_t kind_of(const Request *r) {
    for (uint32_t kind = DRILL_LEADER; kind <= DRILL_ZONE; kind++)
        if (!strcmp(r->kind, drill_kind_name(kind))) return kind;
    return 0;
}

int drill_question_make(const Request *r, struct question *ret, struct err *err) {
    const uint32_t kind = kind_of(r);
    *ret = (struct question){
        .kind = QUESTION_DRILL, .encoding = ENCODING_JSON, .drill_kind = kind, .by_agent = kind == DRILL_MACHINE};
    size_t size = ret->by_agent ? sizeof ret->agent : sizeof ret->zone;
    if (!kind) return err_set(err, ERR_INVALID, "kind must be leader, machine or zone");
    if (kind == DRILL_LEADER && (r->target || r->has_duration_ms))
        return err_set(err, ERR_INVALID, "a leader drill takes no target or duration");
    if (kind != DRILL_LEADER && (!r->target || !*r->target || strlen(r->target) >= size))
        return err_set(err, ERR_INVALID, "the %s name must have 1 to %zu bytes", r->kind, size - 1);
    if (r->has_duration_ms && !drill_fault_valid(kind, 1, r->duration_ms))
        return err_set(err, ERR_INVALID, "the duration must be between 1 second and 5 minutes");
    if (r->tolerance_ms > DRILL_WAIT_MAX_MS || r->recovery_ms > DRILL_WAIT_MAX_MS)
        return err_set(err, ERR_INVALID, "the tolerance and the recovery timeout must be at most 24 hours");
    if (r->n_probes > DRILL_URLS_MAX)
        return err_set(err, ERR_INVALID, "a drill can probe at most %d URLs", DRILL_URLS_MAX);
    for (size_t i = 0; i < r->n_probes; i++)
        if (!probe_url_valid(r->probes[i]))
            return err_set(err, ERR_INVALID,
                           "invalid probe URL: use http://HOST, https://HOST or tcp://HOST:PORT, without credentials");
    if (r->target) (void)snprintf(ret->by_agent ? ret->agent : ret->zone, size, "%s", r->target);
    return 0;
}

/* The leader knows the alarms of its followers from the incident history. */
char *drill_masters_obstacle(const struct drill_host *host, struct arena *arena) {
    const struct leader *lead = host->parts->lead;
    struct replica_status r;
    struct alarms alarms = {0};
    replica_status(lead->replica, &r);
    for (const struct master_health *m = r.health.masters; m < r.health.masters + r.health.count; m++)
        if (!m->works) return builder_text(arena, "master %" PRIu64 " %s", m->id, master_fault_text(m->fault));
    host->alarms(host->ctx, &alarms);
    for (const struct alarm *a = alarms.items; a < alarms.items + alarms.n; a++)
        if (!a->only_warns) return builder_text(arena, "alarm %s is active: %s", a->code, a->text);
    for (const struct incident_entry *e = NULL; (e = incident_entry_after(lead->state, e));)
        if (e->active && e->kind == INCIDENT_ALARM && e->master && e->master != r.node_id)
            return builder_text(arena, "alarm %s is active: %s", e->name, e->text);
    return NULL;
}

/* Names the slowest failover that may outlast this cut, among those that a longer cut can test. */
static void short_cut_note_add(DrillReport *plan, struct arena *arena) {
    const DrillCheck *slowest = NULL;
    for (size_t i = 0; i < plan->n_checks; i++) {
        const DrillCheck *c = plan->checks[i];
        if (!c->service || !c->predicted_ms || c->predicted_ms >= DRILL_DURATION_MAX_MS) continue;
        if (!slowest || c->predicted_ms > slowest->predicted_ms) slowest = c;
    }
    if (!slowest || slowest->predicted_ms + plan->tolerance_ms < plan->duration_ms) return;
    FIELD_APPEND(arena, plan, notes,
                 builder_text(arena, "The cut %s too short to prove that %s fails over; %s.",
                              slowest->predicted_ms < plan->duration_ms ? "may be" : "is", slowest->name,
                              drill_duration_advice(slowest->predicted_ms + plan->tolerance_ms, arena)));
}

static void checks_complete(DrillReport *plan, const Request *r, struct arena *arena) {
    uint64_t longest_ms = 0;
    for (size_t i = 0; i < plan->n_checks; i++)
        if (plan->checks[i]->service && plan->checks[i]->predicted_ms > longest_ms)
            longest_ms = plan->checks[i]->predicted_ms;
    for (size_t i = 0; i < r->n_probes; i++) {
        DrillCheck *check = builder_message(arena, &conclave__drill_api__check__descriptor);
        check->kind = (char *)"url";
        check->name = check->probe_url = r->probes[i];
        FIELD_SET(check, predicted_ms, longest_ms);
        FIELD_APPEND(arena, plan, checks, check);
    }
    for (size_t i = 0; i < plan->n_checks; i++) {
        DrillCheck *c = plan->checks[i];
        c->has_ignored = c->ignored = drill_plan_ignores(plan, c->service) || drill_plan_ignores(plan, c->proxy);
        FIELD_SET(c, whole_drill, c->predicted_ms && c->predicted_ms >= plan->duration_ms);
        if (c->whole_drill) c->predicted_ms = plan->duration_ms;
        FIELD_SET(c, allowed_ms, c->predicted_ms + plan->tolerance_ms + (c->whole_drill ? DRILL_RECONNECT_MS : 0));
    }
}

static void notes_add(const struct state *state, DrillReport *plan, struct arena *arena) {
    uint64_t replace_ms = state_config(state)->voter_replace_ms;
    if (drill_loses_tasks(state, plan->duration_ms))
        FIELD_APPEND(
            arena, plan, notes,
            builder_text(
                arena,
                "The cut reaches agent_timeout_ms, so framework tasks on the target become unreachable or lost."));
    if (plan->n_masters && replace_ms && replace_ms <= plan->duration_ms)
        FIELD_APPEND(arena, plan, notes,
                     builder_text(arena, "The cut reaches voter_replace_ms, so a standby may replace a voter."));
}

/* The masters give such a task up only after the agent timeout. */
static void batch_notes_add(const struct state *state, const Conclave__Drill__Survey *survey, struct arena *arena) {
    DrillReport *plan = survey->plan;
    const bool is_at_risk = drill_loses_tasks(state, plan->duration_ms);
    const char *effect = is_at_risk ? "The cut can fail that task for good, and the drill then fails too; wait for "
                                      "the batch, or use a shorter --duration."
                                    : "That task keeps running, because the cut ends before agent_timeout_ms.";
    for (size_t i = 0; i < survey->n_unrepeatable; i++)
        FIELD_APPEND(arena, plan, notes,
                     builder_text(arena, "Batch %" PRIu64 " has --no-requeue and a task on the target. %s",
                                  survey->unrepeatable[i], effect));
    if (!is_at_risk) return;
    plan->batches_at_risk = survey->unrepeatable;
    plan->n_batches_at_risk = survey->n_unrepeatable;
}

static char *agent_refusal(const struct master_parts *parts, uint32_t number, uint64_t duration_ms,
                           struct arena *arena) {
    const struct agent *agent = state_agent(parts->lead->state, number);
    const struct config_record *config = state_config(parts->lead->state);
    uint64_t forget_ms = config->agent_forget_ms;
    if (!agent) return builder_text(arena, "an agent of the target was removed");
    if (!agents_run_drills(parts->agents, number))
        return builder_text(arena,
                            "agent %s cannot cut its host off. That requires version 0.5.0, root, and a host with its "
                            "own address that init or join has set up. On a development cluster, use conclave dev kill",
                            agent->hostname);
    if (agent->ephemeral && EPHEMERAL_TIMEOUTS * config->agent_timeout_ms < forget_ms)
        forget_ms = EPHEMERAL_TIMEOUTS * config->agent_timeout_ms;
    if (duration_ms + DRILL_RECONNECT_MS >= config->agent_timeout_ms + forget_ms)
        return builder_text(arena, "the cluster would forget agent %s during the cut; use a shorter --duration",
                            agent->hostname);
    return NULL;
}

/* A broken service that still has a working copy may be serving its users. */
static bool is_down_already(const struct state *state, const DrillCheck *check) {
    const struct service *service = check->ignored ? state_service_by_name(state, check->service) : NULL;
    return service && !service_is_serving(state, service);
}

static char *refusal_find(const struct drill_host *host, const Request *r, const Conclave__Drill__Survey *survey,
                          struct arena *arena) {
    const DrillReport *plan = survey->plan;
    char why[OP_TEXT_MAX];
    if (op_run_is_blocked(host->parts->lead->state, OP_DRILL, why, sizeof why)) return builder_text(arena, "%s", why);
    const char *obstacle = survey->obstacle ? survey->obstacle : drill_masters_obstacle(host, arena);
    if (obstacle) return builder_text(arena, "the cluster is degraded or busy (see conclave status): %s", obstacle);
    if (plan->refusal) return plan->refusal;
    if (kind_of(r) == DRILL_LEADER && !host->kill)
        return builder_text(arena,
                            "the leader does not run under systemd, so nothing would restart it. On a development "
                            "cluster, use conclave dev kill");
    for (size_t i = 0; i < survey->n_agents; i++) {
        char *refusal = agent_refusal(host->parts, survey->agents[i], plan->duration_ms, arena);
        if (refusal) return refusal;
    }
    for (size_t i = 0; i < plan->n_checks && !r->force; i++)
        if (plan->checks[i]->whole_drill && !is_down_already(host->parts->lead->state, plan->checks[i]))
            return builder_text(arena, "%s would be down for the whole drill; use --force to accept that",
                                plan->checks[i]->name);
    return NULL;
}

void drill_admit(const struct drill_host *host, const Request *r, const Conclave__Drill__Survey *survey,
                 struct arena *arena) {
    const struct leader *lead = host->parts->lead;
    DrillReport *plan = survey->plan;
    bool is_cut = kind_of(r) != DRILL_LEADER;
    FIELD_SET(plan, duration_ms, is_cut ? DURATION_MS : 0);
    FIELD_SET(plan, tolerance_ms, is_cut ? TOLERANCE_MS : LEADER_TOLERANCE_MS);
    FIELD_SET(plan, recovery_ms, r->has_recovery_ms ? r->recovery_ms : RECOVERY_MS);
    if (r->has_duration_ms) plan->duration_ms = r->duration_ms;
    if (r->has_tolerance_ms) plan->tolerance_ms = r->tolerance_ms;
    if (is_cut) short_cut_note_add(plan, arena); /* before the predictions are limited to the duration */
    checks_complete(plan, r, arena);
    if (is_cut) notes_add(lead->state, plan, arena);
    if (is_cut) batch_notes_add(lead->state, survey, arena);
    if (drill_plan_has_master(plan, lead->leader_id)) {
        plan->election = builder_message(arena, &conclave__drill_api__election__descriptor);
        FIELD_SET(plan->election, predicted_ms, 2 * (uint64_t)replica_election_ms(lead->replica));
        FIELD_SET(plan->election, allowed_ms, plan->election->predicted_ms + plan->tolerance_ms);
    }
    plan->refusal = refusal_find(host, r, survey, arena);
}

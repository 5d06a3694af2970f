/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/drills/report.h"

#include <inttypes.h>
#include <string.h>

#include "scheduler/drills/availability.h"
#include "scheduler/drills/prober.h"
#include "wire/protobuf.h"

#define SECONDS(ms)      ((double)(ms) / 1e3)
#define CUT_END_ERROR_MS 250 /* an agent may start and end its cut slightly early */

DrillReport *drill_plan_load(const struct drill *drill, struct arena *arena) {
    const ProtobufCMessageDescriptor *type = &conclave__drill_api__drill__descriptor;
    DrillReport *plan = drill_plan_parse(drill, arena);
    return plan && plan->n_checks <= DRILL_CHECKS_MAX + DRILL_URLS_MAX ? plan : builder_message(arena, type);
}

DrillProgress *drill_progress_load(const struct drill *drill, struct arena *arena) {
    const ProtobufCMessageDescriptor *type = &conclave__drill__progress__descriptor;
    DrillProgress *p =
        drill->progress.len ? protobuf_load(type, drill->progress.data, drill->progress.len, arena) : NULL;
    return p ? p : builder_message(arena, type);
}

char *drill_duration_advice(uint64_t allowed_ms, struct arena *arena) {
    if (allowed_ms >= DRILL_DURATION_MAX_MS)
        return builder_text(arena, "use --duration %ds and a smaller --tolerance", DRILL_DURATION_MAX_MS / 1000);
    return builder_text(arena, "use --duration %" PRIu64 "s or more", allowed_ms / 1000 + 1);
}

static void check_measure(DrillCheck *check, Availability a, int64_t now_ms) {
    bool is_down = availability_is_down(&a, now_ms);
    if (a.probed && check->probe_url)
        check->method = (char *)(probe_url_is_tcp(check->probe_url) ? "tcp" : "http");
    else
        check->method = (char *)(check->service ? "readiness" : "none");
    if (!a.probed && !check->service) return;
    availability_up(&a, now_ms);
    FIELD_SET(check, measured_ms, a.total_ms);
    FIELD_SET(check, longest_ms, a.longest_ms);
    if (a.probed) FIELD_SET(check, failed_probes, a.failed_probes);
    if (!check->ignored) FIELD_SET(check, worse, a.total_ms > check->allowed_ms);
    if (a.total_ms) FIELD_SET(check, from_ms, a.from_ms);
    if (a.total_ms && !is_down) FIELD_SET(check, until_ms, a.until_ms);
}

static DrillReport *measured_plan(const struct drill *drill, const DrillProgress *p, struct arena *arena) {
    DrillReport *r = drill_plan_load(drill, arena);
    const Observation *o = p->observation;
    if (!o || o->elapsed_ms < 0 || o->n_checks != r->n_checks) return r;
    for (size_t i = 0; i < r->n_checks; i++)
        check_measure(r->checks[i], *o->checks[i], o->elapsed_ms);
    FIELD_SET(r, unobserved_ms, o->unobserved_ms);
    if (p->election) r->election = p->election;
    if (p->has_returned_ms) FIELD_SET(r, returned_ms, p->returned_ms);
    if (p->has_recovered_ms) FIELD_SET(r, recovered_ms, p->recovered_ms);
    r->tasks = p->tasks;
    r->waiting_for = p->waiting_for;
    return r;
}

static char *check_problem(const DrillReport *r, const DrillCheck *c, const Availability *a, struct arena *arena) {
    const char *reason = "";
    bool is_mostly_unready = a->unready_ms > c->allowed_ms && 2 * a->unready_ms >= c->measured_ms;
    if (c->service && (!a->probed || is_mostly_unready))
        reason = builder_text(arena, ": no copy was ready for %.1f s; see conclave why %s", SECONDS(a->unready_ms),
                              c->service);
    else if (c->service)
        reason = builder_text(arena, ": requests failed although a copy was ready; see conclave logs %s", c->service);
    return builder_text(arena, "%s was down for %.1f s, but the prediction was %.1f s with a tolerance of %.1f s%s",
                        c->name, SECONDS(c->measured_ms), SECONDS(c->predicted_ms), SECONDS(r->tolerance_ms), reason);
}

/* The return of the target may have ended such an outage, so its length says nothing about a real failure. */
static bool failover_is_unproven(const DrillReport *r, const DrillCheck *c) {
    if (!r->duration_ms || c->whole_drill || c->worse || c->ignored || !c->has_from_ms) return false;
    return c->from_ms <= OUTAGE_MIN_MS && c->from_ms + c->longest_ms + CUT_END_ERROR_MS >= r->duration_ms;
}

/* Returns NULL unless the entry is a failure. A leader that crashes and restarts at once leaves only an election. */
static char *failure_text(const struct incident_entry *e, struct arena *arena) {
    if (e->kind == INCIDENT_QUORUM) return e->text;
    if (e->kind == INCIDENT_MACHINES) return builder_text(arena, "More machines failed than the target has");
    if (e->kind == INCIDENT_MACHINE) return builder_text(arena, "Machine %s failed", e->name);
    if (e->kind == INCIDENT_MASTER || (e->kind == INCIDENT_ELECTION && !strcmp(e->cause, "connection-lost")))
        return builder_text(arena, "Master %" PRIu64 " failed", e->master);
    return NULL;
}

/* Lists the unplanned failures that were recorded since the fault was scheduled, or returns NULL. */
static char *unplanned_failures(const struct state *state, const struct drill *drill, const DrillReport *plan,
                                struct arena *arena) {
    const char *list = "";
    for (const struct incident_entry *e = state_incident_entry(state, drill->incident_entry); e;
         e = incident_entry_after(state, e)) {
        const char *text = drill_plan_explains(plan, e) ? NULL : failure_text(e, arena);
        if (text && !strstr(list, text)) list = builder_text(arena, "%s. %s", list, text);
    }
    return *list ? builder_text(arena, "there were failures outside the target (see conclave incidents)%s", list)
                 : NULL;
}

static void task_problems_add(DrillReport *r, const Conclave__DrillApi__Tasks *tasks, struct arena *arena) {
    const uint64_t explained = tasks->lost_as_predicted + tasks->lost_for_good;
    if (tasks->lost_for_good)
        FIELD_APPEND(arena, r, problems,
                     builder_text(arena,
                                  "batch tasks with --no-requeue have failed (%" PRIu64 "); see conclave batch ls",
                                  tasks->lost_for_good));
    if (tasks->lost > explained)
        FIELD_APPEND(arena, r, problems,
                     builder_text(arena, "framework tasks were lost (%" PRIu64 "); see conclave task ls",
                                  tasks->lost - explained));
}

static void problems_add(DrillReport *r, const DrillProgress *p, struct arena *arena) {
    const Conclave__DrillApi__Election *e = r->election;
    for (size_t i = 0; p->observation && i < r->n_checks && i < p->observation->n_checks; i++)
        if (r->checks[i]->worse)
            FIELD_APPEND(arena, r, problems, check_problem(r, r->checks[i], p->observation->checks[i], arena));
    if (e && e->first_write_ms > e->allowed_ms)
        FIELD_APPEND(arena, r, problems,
                     builder_text(arena, "the masters accepted no writes for %.1f s, but the prediction was %.1f s",
                                  SECONDS(e->first_write_ms), SECONDS(e->predicted_ms)));
    if (r->tasks) task_problems_add(r, r->tasks, arena);
    if (r->n_checks && r->unobserved_ms > r->tolerance_ms + BLIND_MIN_MS)
        FIELD_APPEND(arena, r, problems,
                     builder_text(arena, "no master was able to measure for %.1f s, so an outage may be missing",
                                  SECONDS(r->unobserved_ms)));
    if (!r->has_recovered_ms)
        FIELD_APPEND(arena, r, problems,
                     builder_text(arena, "the cluster did not recover within %.0f s: %s", SECONDS(r->recovery_ms),
                                  r->waiting_for ? r->waiting_for : "see conclave status"));
    for (size_t i = 0; i < r->n_checks; i++)
        if (failover_is_unproven(r, r->checks[i]))
            FIELD_APPEND(arena, r, problems,
                         builder_text(arena,
                                      "%s was down for the whole cut, which was too short to prove a failover; %s",
                                      r->checks[i]->name, drill_duration_advice(r->checks[i]->allowed_ms, arena)));
}

/* The summary is the first problem. It preserves the unplanned failures, which the incident history drops later. */
static void summary_prepend(DrillReport *r, struct arena *arena) {
    if (!r->summary || (r->n_problems && !strcmp(r->problems[0], r->summary))) return;
    FIELD_APPEND(arena, r, problems, NULL);
    for (size_t i = r->n_problems - 1; i > 0; i--)
        r->problems[i] = r->problems[i - 1];
    r->problems[0] = r->summary;
}

enum drill_result drill_judge(const struct state *state, const struct drill *drill, const DrillProgress *progress,
                              struct arena *arena, char **ret_summary) {
    *ret_summary = progress->error;
    if (progress->error) return DRILL_ABORTED;
    DrillReport *r = measured_plan(drill, progress, arena);
    *ret_summary = unplanned_failures(state, drill, r, arena);
    if (*ret_summary) return DRILL_FAILED;
    problems_add(r, progress, arena);
    if (!r->n_problems) return DRILL_PASSED;
    *ret_summary = r->problems[0];
    return DRILL_FAILED;
}

static void moment_add(DrillReport *r, struct arena *arena, uint64_t at_ms, const char *subject, const char *what) {
    Conclave__DrillApi__Moment *moment = builder_message(arena, &conclave__drill_api__moment__descriptor);
    moment->at_ms = at_ms;
    moment->text = builder_text(arena, "%s %s", subject, what);
    FIELD_APPEND(arena, r, timeline, moment);
    for (size_t i = r->n_timeline - 1; i > 0 && r->timeline[i - 1]->at_ms > at_ms; i--) {
        r->timeline[i] = r->timeline[i - 1];
        r->timeline[i - 1] = moment;
    }
}

static void timeline_add(DrillReport *r, const struct drill *drill, struct arena *arena) {
    const Conclave__DrillApi__Election *e = r->election;
    bool is_cut = drill->kind != DRILL_LEADER;
    const char *target = is_cut ? builder_text(arena, "%s %s", r->kind, r->target) : r->target;
    moment_add(r, arena, 0, target, is_cut ? "is cut off" : "is killed");
    if (e && e->has_leader) {
        const char *leader = builder_text(arena, "master %" PRIu64, e->leader);
        moment_add(r, arena, e->elected_ms, leader, "is elected");
        moment_add(r, arena, e->first_write_ms, leader, "commits its first write");
        if (e->has_first_offer_ms) moment_add(r, arena, e->first_offer_ms, leader, "sends its first offer");
        if (e->has_agents_ms) moment_add(r, arena, e->agents_ms, "the agents", "are connected to the new leader");
    }
    for (size_t i = 0; i < r->n_checks; i++) {
        const DrillCheck *c = r->checks[i];
        if (c->has_from_ms) moment_add(r, arena, c->from_ms, c->name, "is down");
        if (c->has_until_ms) moment_add(r, arena, c->until_ms, c->name, "is available again");
    }
    if (is_cut && drill->phase >= DRILL_RECOVERING) moment_add(r, arena, drill->duration_ms, "the cut", "ends");
    if (r->has_returned_ms) moment_add(r, arena, r->returned_ms, target, "is back");
    if (r->has_recovered_ms) moment_add(r, arena, r->recovered_ms, "the cluster", "is healthy");
}

static DrillReport *record_add(DrillReport *r, const struct drill *drill) {
    FIELD_SET(r, number, drill->number);
    FIELD_SET(r, duration_ms, drill->duration_ms);
    FIELD_SET(r, created_wall_ms, drill->created_wall_ms);
    if (drill->fault_wall_ms) FIELD_SET(r, fault_wall_ms, drill->fault_wall_ms);
    if (drill->finished_wall_ms) FIELD_SET(r, finished_wall_ms, drill->finished_wall_ms);
    r->kind = (char *)drill_kind_name(drill->kind);
    r->target = drill->target;
    r->phase = (char *)drill_phase_name(drill->phase);
    if (drill->result) r->result = (char *)drill_result_name(drill->result);
    if (*drill->user) r->user = drill->user;
    if (*drill->summary) r->summary = drill->summary;
    return r;
}

DrillReport *drill_report_brief(const struct drill *drill, struct arena *arena) {
    return record_add(builder_message(arena, &conclave__drill_api__drill__descriptor), drill);
}

/* The measurements assume that the whole fault was injected, so an aborted drill shows none. */
DrillReport *drill_report(const struct drill *drill, struct arena *arena) {
    const DrillProgress *progress = drill_progress_load(drill, arena);
    if (drill->phase < DRILL_FAULT || drill->result == DRILL_ABORTED || progress->error)
        return record_add(drill_plan_load(drill, arena), drill);
    DrillReport *r = record_add(measured_plan(drill, progress, arena), drill);
    if (drill->result == DRILL_FAILED) {
        problems_add(r, progress, arena);
        summary_prepend(r, arena);
    }
    timeline_add(r, drill, arena);
    return r;
}

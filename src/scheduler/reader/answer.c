/* SPDX-License-Identifier: Apache-2.0
 * The answers that Mesos' tools scrape: /state, /state-summary, /slaves, /frameworks, /tasks. */
#include "scheduler/reader/answer.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "scheduler/frameworks/events.h"
#include "scheduler/reader/backups/backup_rows.h"
#include "scheduler/reader/services/app_rows.h"
#include "scheduler/reader/batches/answers.h"
#include "scheduler/reader/demand.h"
#include "scheduler/reader/drills/survey.h"
#include "scheduler/reader/legacy.h"
#include "scheduler/reader/machines.h"
#include "scheduler/reader/operator_rows.h"
#include "scheduler/reader/reservation_rows.h"
#include "scheduler/reader/role_rows.h"
#include "scheduler/reader/rows.h"
#include "scheduler/reader/services/discovery.h"
#include "scheduler/reader/services/needs.h"
#include "scheduler/reader/services/service_rows.h"
#include "scheduler/reader/services/stack_rows.h"
#include "scheduler/reader/shares.h"
#include "scheduler/reader/summary.h"
#include "scheduler/reader/troubles.h"
#include "scheduler/reader/survival/planned_downtime.h"
#include "scheduler/reader/survival/risks.h"
#include "scheduler/reader/survival/survival.h"
#include "scheduler/reader/proxy/plan.h"
#include "scheduler/reader/proxy/routing.h"
#include "scheduler/reader/proxy/traefik.h"
#include "scheduler/reader/volumes/point_rows.h"
#include "scheduler/reader/volumes/volume_rows.h"
#include "wire/prometheus.h"

static void write_slaves(struct json_writer *w, const struct question *q, const struct view *view) {
    json_key(w, "slaves");
    json_begin_array(w);
    for (const struct agent *a = NULL; view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (!agent_given_up(a) && !a->down && (!q->by_agent || !strcmp(q->agent, a->id))) legacy_slave(w, view, a);
    json_end_array(w);
    legacy_empty_array(w, "recovered_slaves");
}

static void write_framework_list(struct json_writer *w, const struct question *q, const struct view *view,
                                 bool removed) {
    json_begin_array(w);
    for (const struct framework *f = NULL;
         view_goes_on(view, w) && (f = state_framework_next(view->state, f ? f->number : 0));)
        if ((f->status == FRAMEWORK_REMOVED) == removed && (!q->by_framework || !strcmp(q->framework, f->id)) &&
            caller_sees_framework(view->caller, f))
            legacy_framework(w, view, f);
    json_end_array(w);
}

static void write_frameworks(struct json_writer *w, const struct question *q, const struct view *view) {
    json_key(w, "frameworks");
    write_framework_list(w, q, view, false);
    json_key(w, "completed_frameworks");
    write_framework_list(w, q, view, true);
    legacy_empty_array(w, "unregistered_frameworks");
}

static void write_tasks(struct json_writer *w, const struct question *q, const struct view *view) {
    size_t n = 0;
    uint64_t *numbers = question_tasks(q, view->state, &n);
    if (!numbers) view_fail(w);
    json_key(w, "tasks");
    json_begin_array(w);
    for (size_t i = q->offset; numbers && i < n && i - q->offset < q->limit && view_goes_on(view, w); i++)
        legacy_task_record(w, view, state_task(view->state, numbers[q->ascending ? i : n - 1 - i]));
    json_end_array(w);
    free(numbers);
}

static void write_leader(struct json_writer *w, const struct soft *soft) {
    char pid[REPLICA_ADDRESS_MAX + 16], host[256];
    uint16_t port = address_split(soft->leader_http, host);
    (void)snprintf(pid, sizeof pid, "master@%s", soft->leader_http);
    member_string(w, "leader", pid);
    json_key(w, "leader_info");
    json_begin_object(w);
    member_string(w, "id", soft->master_id);
    member_string(w, "pid", pid);
    member_u64(w, "port", port);
    member_string(w, "hostname", host);
    json_end_object(w);
}

static void write_state(struct json_writer *w, const struct question *q, const struct view *view) {
    struct state_counts counts;
    char pid[REPLICA_ADDRESS_MAX + 16];
    uint32_t active = 0;
    struct domain_message domain;
    state_counts(view->state, &counts);
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));)
        active += view_agent_active(view, a);
    (void)snprintf(pid, sizeof pid, "master@%s", view->soft->http);
    legacy_version(w);
    legacy_seconds(w, "start_time", view->soft->started_wall_ms);
    legacy_seconds(w, "elected_time", state_leader(view->state)->wall_ms);
    member_string(w, "id", view->soft->master_id);
    member_string(w, "pid", pid);
    member_string(w, "hostname", view->soft->hostname);
    member_string(w, "cluster", state_cluster_name(view->state));
    member_u64(w, "activated_slaves", active);
    member_u64(w, "deactivated_slaves", counts.agents_active - active);
    member_u64(w, "unreachable_slaves", counts.agents_unreachable);
    member_array(w, "capabilities");
    json_string(w, "AGENT_DRAINING");
    json_string(w, "QUOTA_V2");
    json_end_array(w);
    const char *region = state_config(view->state)->region, *zone = view->soft->domain.zone;
    if (*region) legacy_message(w, "domain", domain_message(region, *zone ? zone : DOMAIN_UNNAMED, &domain));
    write_leader(w, view->soft);
    if (caller_may(view->caller, RIGHT_VIEW)) {
        legacy_log(w, "external_log_file");
        legacy_flags(w);
    } else {
        legacy_empty_object(w, "flags");
    }
    write_slaves(w, q, view);
    write_frameworks(w, q, view);
    legacy_empty_array(w, "orphan_tasks");
}

/* By enum question_kind. */
static const struct {
    void (*write)(struct json_writer *w, const struct question *q, const struct view *view);
    unsigned parts;
    const char *type; /* of an answer that `write` makes as a whole; NULL: it writes the members of a JSON object */
} answers[] = {
    [QUESTION_STATE] = {write_state, SOFT_AGENTS | SOFT_FRAMEWORKS, NULL},
    [QUESTION_SUMMARY] = {summary_write, SOFT_AGENTS | SOFT_FRAMEWORKS, NULL},
    [QUESTION_SLAVES] = {write_slaves, SOFT_AGENTS, NULL},
    [QUESTION_FRAMEWORKS] = {write_frameworks, SOFT_FRAMEWORKS, NULL},
    [QUESTION_ROLES] = {roles_write, SOFT_FRAMEWORKS, NULL},
    [QUESTION_EXECUTORS] = {NULL, 0, NULL},
    [QUESTION_OPERATIONS] = {NULL, 0, NULL},
    [QUESTION_TASKS] = {write_tasks, 0, NULL},
    [QUESTION_AGENT_ROWS] = {rows_agents, SOFT_AGENTS, NULL},
    [QUESTION_TASK_ROWS] = {rows_tasks, 0, NULL},
    [QUESTION_FRAMEWORK_ROWS] = {rows_frameworks, 0, NULL},
    [QUESTION_MACHINES] = {machines_write, SOFT_AGENTS, NULL},
    [QUESTION_VOLUMES] = {volumes_write, SOFT_AGENTS, NULL},
    [QUESTION_POINTS] = {points_write, 0, NULL},
    [QUESTION_BACKUPS] = {backups_write, 0, NULL},
    [QUESTION_BACKUP_STATUS] = {backup_status_write, 0, NULL},
    [QUESTION_SURVIVAL] = {survival_write, SOFT_AGENTS | SOFT_MEMBERS, NULL},
    [QUESTION_STACKS] = {stacks_write, SOFT_AGENTS | SOFT_MEMBERS, NULL},
    [QUESTION_RESERVATIONS] = {reservations_write, 0, NULL},
    [QUESTION_SERVICES] = {services_write, SOFT_AGENTS | SOFT_MEMBERS, NULL},
    [QUESTION_SERVICE] = {service_write, SOFT_AGENTS | SOFT_MEMBERS, NULL},
    [QUESTION_WHY] = {why_write, SOFT_AGENTS | SOFT_MEMBERS, NULL},
    [QUESTION_OVERVIEW] = {overview_write, SOFT_AGENTS | SOFT_MEMBERS, NULL},
    [QUESTION_SERVICE_METRICS] = {service_metrics_write, SOFT_AGENTS | SOFT_MEMBERS, PROMETHEUS_CONTENT_TYPE},
    [QUESTION_ENDPOINTS] = {endpoints_write, 0, NULL},
    [QUESTION_TARGETS] = {targets_write, 0, "application/json"},
    [QUESTION_TRAEFIK] = {traefik_write, 0, NULL},
    [QUESTION_APPS] = {apps_write, 0, "application/json"},
    [QUESTION_ROLE_SHARES] = {role_shares_write, SOFT_AGENTS | SOFT_FRAMEWORKS, NULL},
    [QUESTION_FRAMEWORK_WHY] = {framework_why_write, SOFT_AGENTS | SOFT_FRAMEWORKS, NULL},
    [QUESTION_DEMAND] = {demand_write, SOFT_AGENTS, NULL},
    [QUESTION_BATCHES] = {batches_write, 0, NULL},
    [QUESTION_BATCH] = {batch_write, 0, NULL},
    [QUESTION_BATCH_TASKS] = {batch_tasks_write, 0, NULL},
    [QUESTION_BATCH_TASK] = {batch_task_write, 0, NULL},
    [QUESTION_BATCH_WHY] = {batch_why_write, SOFT_AGENTS, NULL},
    [QUESTION_DRILL] = {drill_survey_write, SOFT_AGENTS | SOFT_MEMBERS, "application/octet-stream"},
    [QUESTION_ROLL] = {planned_downtime_write, SOFT_AGENTS | SOFT_MEMBERS, "application/octet-stream"},
    [QUESTION_PROXY] = {proxy_plan_write, 0, "application/octet-stream"},
    [QUESTION_TROUBLES] = {troubles_write, SOFT_AGENTS | SOFT_MEMBERS, "application/octet-stream"},
};

unsigned answer_parts(const struct question *q) {
    return answers[q->kind].parts;
}

const char *answer_type(const struct question *q) {
    return answers[q->kind].type ? answers[q->kind].type : encoding_type(q->encoding);
}

void answer_write(const struct question *q, const struct view *view, struct buf *ret) {
    struct json_writer w;
    struct view own = *view;
    own.caller = question_caller(q);
    if (q->form != FORM_ADDRESS) {
        operator_answer_write(q, &own, ret);
        return;
    }
    struct routing routing = {.state = view->state};
    bool has_rows = q->kind == QUESTION_STACKS || q->kind == QUESTION_SERVICES || q->kind == QUESTION_SERVICE ||
                    q->kind == QUESTION_WHY || q->kind == QUESTION_OVERVIEW || q->kind == QUESTION_SERVICE_METRICS ||
                    q->kind == QUESTION_TROUBLES || q->kind == QUESTION_DRILL || q->kind == QUESTION_ROLL;
    struct needs needs = {0};
    struct risks risks = {0};
    own.risks = has_rows ? &risks : NULL;
    own.needs = has_rows ? &needs : NULL;
    own.routing = has_rows ? &routing : NULL;
    json_writer_init(&w, ret);
    if (!answers[q->kind].type) json_begin_object(&w);
    answers[q->kind].write(&w, q, &own);
    if (!answers[q->kind].type) json_end_object(&w);
    routing_done(&routing);
    needs_done(&needs);
    risks_done(&risks);
}

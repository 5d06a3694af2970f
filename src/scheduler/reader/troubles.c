/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/troubles.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/array.h"
#include "base/reason_codes.h"
#include "scheduler/reader/problem.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/services/needs.h"
#include "scheduler/state/notices.h"
#include "scheduler/state/volumes/homes.h"
#include "services/spec/references.h"
#include "wire/health/agents.h"

#define OUTAGE_DELAY_MS 40000 /* a service that stays down fires an alert, whatever explains it */

/* A machine that is down for maintenance or an operation, or that an autoscaler has taken away, is not missed. */
static void machine_list(struct buf *list, const struct view *view, const struct agent *agent) {
    if (agent_given_up(agent) || agent->down || agent->held || agent->ephemeral) return;
    if (agent->status == AGENT_ACTIVE && !agent->silent && !view_agent_silent(view, agent->number)) return;
    const char *text = agent_stall_text(soft_agent(view->soft, agent->number)->stall);
    if (agent->shutdown_wall_ms) text = "its host has shut down";
    if (!text) text = "its agent is not responding to the leader";
    problem_append(list, &(struct problem){"machine", agent->hostname, .text = text, .delay_ms = PROBLEM_DELAY_MS});
}

/* Returns an agent that does not work and has a copy or a volume of the service, or 0. */
static uint32_t failed_agent_of(const struct view *view, const struct service *service) {
    for (const struct slot *slot = NULL; (slot = service_slot_after(service, slot));) {
        const uint64_t copies[] = {slot->task, slot->old_task, slot->lost_task};
        for (size_t i = 0; i < ARRAY_SIZE(copies); i++) {
            const struct task *task = state_task(view->state, copies[i]);
            if (task && view_agent_silent(view, task->agent)) return task->agent;
        }
        const struct agent *home = slot->task || service->job ? NULL : slot_home(view->state, slot).agent;
        if (home && view_agent_silent(view, home->number)) return home->number;
    }
    return 0;
}

struct lost_services { /* those that are down because their machine has failed; found on first use */
    bool searched;
    struct bits numbers;
};

/* A service may crash without one that it refers to, although it does not declare the dependency. Returns the number of
 * such a service that has lost its machine, or 0. Failing at the same time proves no connection. */
static uint64_t lost_reference_of(const struct view *view, const struct service *service, struct lost_services *lost) {
    const struct state *state = view->state;
    for (const struct service *s = NULL; !lost->searched && (s = state_service_next(state, s ? s->number : 0));) {
        if (s->job || !failed_agent_of(view, s)) continue;
        const struct service_facts facts = service_facts_of(view, s);
        if (service_health_of(&facts).outage) (void)bits_add(&lost->numbers, s->number);
    }
    lost->searched = true;
    if (lost->numbers.count == 0) return 0;
    struct references references;
    uint64_t number = 0;
    references_find(state_version(state, service->version)->parsed, &references);
    while ((number = bits_next(&lost->numbers, number))) {
        const struct service *other = state_service(state, number);
        if (other->framework != service->framework) continue;
        if (references_have(&references, other->name, state_version(state, other->version)->parsed)) break;
    }
    references_done(&references);
    return number;
}

/* An outage is one problem, although its reason changes. So is a failed update with its rollback. */
static void service_append(struct buf *list, const struct view *view, const struct diagnosis *d,
                           struct lost_services *lost) {
    char text[NOTICE_TEXT_MAX + 1], version[32];
    struct problem p = {d->service->job ? "job" : "service",
                        d->service->name,
                        .text = d->reason.len ? text : d->status,
                        .severity = d->health.severity,
                        .role = d->service->framework,
                        .agent = failed_agent_of(view, d->service),
                        .dependency = d->missing ? d->missing->number : 0,
                        .code = d->missing ? SERVICE_REASON_DEPENDENCY_DOWN : d->reason_code,
                        .delay_ms = PROBLEM_DELAY_MS};
    if (!p.agent && d->missing) p.agent = failed_agent_of(view, d->missing);
    if (!p.agent && !p.dependency && p.code && !strcmp(p.code, SERVICE_REASON_COPIES_FAILING))
        p.dependency = lost_reference_of(view, d->service, lost);
    if (d->reason.len) (void)snprintf(text, sizeof text, "%.*s", (int)d->reason.len, (const char *)d->reason.data);
    if (!d->health.trouble) p.delay_ms = d->health.severity == SEVERITY_DOWN ? OUTAGE_DELAY_MS : PROBLEM_NEVER;
    if (d->health.severity <= SEVERITY_DEGRADED) p.cause = d->missing ? SERVICE_REASON_DEPENDENCY_DOWN : d->reason_code;
    if (p.cause && d->failed &&
        (!strcmp(p.cause, SERVICE_REASON_UPDATE_FAILED) || !strcmp(p.cause, SERVICE_REASON_ROLLED_BACK))) {
        (void)snprintf(version, sizeof version, "version %" PRIu64, d->failed->ordinal);
        p.cause = version;
    }
    problem_append(list, &p);
}

/* The client of a one-off job sees its end. */
static void service_list(struct buf *list, const struct view *view, const struct service *service, int64_t *budget,
                         struct lost_services *lost) {
    struct diagnosis d;
    if (state_version(view->state, service->version)->parsed->one_off) return;
    diagnose(view, service, budget, &d);
    if (d.health.severity != SEVERITY_NONE) service_append(list, view, &d, lost);
    diagnosis_done(&d);
}

void troubles_write(struct json_writer *w, const struct question *q, const struct view *view) {
    int64_t budget = DIAGNOSIS_BUDGET;
    struct lost_services lost = {0};
    for (const struct agent *a = NULL; view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));)
        if (!q->without_machines) machine_list(w->out, view, a);
    for (const struct service *s = NULL; view_goes_on(view, w) && (s = question_service_after(q, view->state, s));)
        service_list(w->out, view, s, &budget, &lost);
    bits_clear(&lost.numbers);
}

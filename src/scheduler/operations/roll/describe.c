/* SPDX-License-Identifier: Apache-2.0
 * Describes the plan and the progress of a roll or an upgrade. */
#include <inttypes.h>

#include "scheduler/operations/roll/roll.h"

#define ROWS_MAX    200
#define IGNORED_MAX 10

const char *roll_host_name(const struct state *state, const RollHost *host) {
    const struct agent *agent = host->agent ? state_agent(state, host->agent) : NULL;
    if (agent) return agent->hostname;
    return host->address ? host->address : "a removed host";
}

const char *wave_name(const struct roll *r) {
    const size_t count = r->progress->n_wave;
    const char *first = count ? roll_host_name(r->state, wave_host(r, 0)) : "no host";
    if (count <= 1) return first;
    return builder_text(r->scratch, "%s with %zu other %s", first, count - 1, count == 2 ? "host" : "hosts");
}

static const char *work_text(const RollPlan *plan) {
    const RollRequest *r = plan->request;
    if (roll_is_upgrade(plan)) return "install the package, and restart Conclave";
    if (!r->reboot) return "drain, and run the command";
    if (!r->command) return r->if_needed ? "drain and reboot, if needed" : "drain, and reboot";
    return r->if_needed ? "drain, run the command, and reboot if needed" : "drain, run the command, and reboot";
}

static const char *outcome_text(const RollPlan *plan, uint8_t marks) {
    if (marks & MARK_SKIPPED)
        return roll_is_upgrade(plan) ? "it runs this version already, or has left the cluster"
                                     : "it needs no reboot, or has left the cluster";
    if (roll_is_upgrade(plan)) return "upgraded";
    if (!(marks & MARK_REBOOTS)) return "ran the command";
    return plan->request->command ? "ran the command, and rebooted" : "rebooted";
}

static const char *pending_text(const RollPlan *plan, uint8_t marks) {
    if (!(marks & MARK_BEGUN)) return work_text(plan);
    if (roll_is_upgrade(plan)) return "the installation was begun, but has not succeeded";
    if (marks & MARK_RAN) return "ran the command, but has not completed its reboot";
    return plan->request->command ? "the command was begun, but has not succeeded; check this host"
                                  : "the reboot was begun, but has not completed";
}

static bool is_in_wave(const struct op_view *view, size_t index) {
    const RollProgress *p = view->progress;
    for (size_t i = 0; view->op && view->op->hold != HOLD_NONE && i < p->n_wave; i++)
        if (p->wave[i] == index) return true;
    return false;
}

static void hosts_describe(const struct op_view *view, OpReport *ret) {
    const RollPlan *plan = view->plan;
    const RollProgress *p = view->progress;
    for (size_t i = 0; i < plan->n_hosts && i < ROWS_MAX; i++) {
        const uint8_t marks = i < p->marks.len ? p->marks.data[i] : 0;
        const char *name = roll_host_name(view->parts->lead->state, plan->hosts[i]);
        if (plan->hosts[i]->master)
            name = builder_text(view->arena, "%s (master %" PRIu64 ")", name, plan->hosts[i]->master);
        if (is_in_wave(view, i))
            op_report_step(view, ret, name, "running", work_text(plan));
        else if (marks & MARK_DONE)
            op_report_step(view, ret, name, marks & MARK_SKIPPED ? "skipped" : "done", outcome_text(plan, marks));
        else
            op_report_step(view, ret, name, "pending", pending_text(plan, marks));
    }
    if (plan->n_hosts > ROWS_MAX)
        FIELD_APPEND(view->arena, ret, notes,
                     builder_text(view->arena, "%zu more hosts are not listed.", plan->n_hosts - ROWS_MAX));
}

static void downtimes_describe(const struct op_view *view, RollDowntime *const *downtimes, size_t count,
                               OpReport *ret) {
    for (size_t i = 0; i < count; i++) {
        Conclave__OperationApi__Downtime *d =
            builder_message(view->arena, &conclave__operation_api__downtime__descriptor);
        d->service = downtimes[i]->service;
        d->prediction = downtimes[i]->prediction;
        if (view->op) FIELD_SET(d, measured_ms, downtimes[i]->measured_ms);
        FIELD_APPEND(view->arena, ret, downtimes, d);
    }
}

void roll_describe(const struct op_view *view, OpReport *ret) {
    const RollPlan *plan = view->plan;
    const RollProgress *p = view->progress;
    struct arena *arena = view->arena;
    hosts_describe(view, ret);
    downtimes_describe(view, view->op ? p->downtimes : plan->downtimes, view->op ? p->n_downtimes : plan->n_downtimes,
                       ret);
    if (!view->op && !plan->n_downtimes)
        FIELD_APPEND(
            arena, ret, notes,
            builder_text(arena, roll_is_upgrade(plan) ? "Tasks keep running." : "No service is predicted to be down."));
    if (plan->request->command && view->is_admin)
        FIELD_APPEND(arena, ret, notes, builder_text(arena, "The command is: %s", plan->request->command));
    if (plan->raise_level)
        FIELD_APPEND(arena, ret, notes,
                     builder_text(arena, "The feature level is raised at the end. You cannot downgrade after that."));
    for (size_t i = 0; i < plan->n_notes; i++)
        FIELD_APPEND(arena, ret, notes, plan->notes[i]);
    for (size_t i = 0; i < p->n_ignored && i < IGNORED_MAX; i++) {
        const struct service *service = state_service(view->parts->lead->state, p->ignored[i]);
        if (service)
            FIELD_APPEND(
                arena, ret, notes,
                builder_text(arena, "%s had a problem already, so the roll does not wait for it.", service->name));
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/demand.h"

#include <inttypes.h>
#include <stdio.h>

#include "scheduler/reader/batches/answers.h"
#include "scheduler/reader/batches/waits.h"
#include "scheduler/reader/services/diagnosis.h"
#include "scheduler/reader/quota_reasons.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/holdings.h"
#include "scheduler/state/services/service_steps.h"
#include "scheduler/state/services/setup_steps.h"
#include "scheduler/state/volumes/replicas.h"
#include "wire/prometheus.h"
#include "wire/resources_use.h"

#define TEXT_BYTES (64u << 10)

struct waiting { /* copies of one version, or else tasks of one batch */
    const struct service *service;
    const struct version *version;
    const struct batch *batch;
    uint32_t copies;
    const struct agent *like; /* an empty machine like this one would take a copy; NULL: the cluster has none */
};

struct sum {
    uint64_t copies;
    struct resources amounts;
};

/* ---- what waits ---- */

/* The planner holds back a drain's `withdraw`, and the `give_up` of an unreachable copy, while there is no machine. */
static bool slot_lacks_machine(const struct view *view, const struct service *service, const struct slot *slot) {
    const struct state *state = view->state;
    if (!slot_wanted(service, slot) || slot_is_withheld(state, slot)) return false;
    enum step step = slot_step(state, slot, view->soft->cluster_ms);
    bool leaves = step == STEP_withdraw && !slot->task && slot->old_version == slot->version;
    return (step == STEP_launch || step == STEP_give_up || leaves) && placement_home(state, slot).kind == HOME_ANY &&
           !slot_fits_in_old_place(state, slot);
}

static bool names_its_machine(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_constraints; i++) {
        struct constraint c;
        if (constraint_read(spec->constraints[i], &c, NULL) == 0 && c.equal && c.subject != CONSTRAINT_ATTRIBUTE)
            return true;
    }
    return false;
}

/* No new machine helps a copy that names its machine, or one for which the state has no space. */
static bool new_machine_helps(const struct state *state, const struct waiting *w) {
    return !names_its_machine(w->version->parsed) && !launch_growth_refusal(state, w->version) &&
           !volumes_quota_say(state, w->version, NULL);
}

static const struct role *role_of(const struct state *state, const struct waiting *w) {
    return state_role_by_name(state, service_role(state, w->service));
}

/* An agent without a link counts as ready until it is unreachable. Otherwise each failover would ask for machines. */
static bool has_capacity(const struct view *view, struct waiting *w, int64_t *budget) {
    for (const struct agent *a = NULL; *budget > 0 && (a = state_agent_next(view->state, a ? a->number : 0));) {
        const struct soft_agent *soft = soft_agent(view->soft, a->number);
        enum misfit misfit = placement_judge(view->state, w->version, a, !soft->here || soft->offerable, NULL).misfit;
        --*budget;
        bool alike = misfit != MISFIT_UNREACHABLE && misfit != MISFIT_CONSTRAINT && misfit != MISFIT_TOO_SMALL;
        if (!w->like && alike && !(a->ephemeral && w->version->policy.writes)) w->like = a;
        if (misfit == MISFIT_NONE && misfit_promised(view, w->version, a) == MISFIT_NONE)
            return !guarantees_say(view, role_of(view->state, w), &w->version->policy.need.amounts, budget, NULL);
    }
    return false;
}

/* Goes on to the next version whose copies wait. Beyond the budget, a copy that is due counts
 * as waiting without a verdict on each machine. */
static bool version_next(const struct question *q, const struct view *view, int64_t *budget, struct waiting *w) {
    for (;;) {
        w->version = w->service ? service_version_after(w->service, w->version) : NULL;
        if (!w->version) {
            w->service = question_service_after(q, view->state, w->service);
            if (!w->service) return false;
            continue;
        }
        w->copies = 0;
        w->like = NULL;
        for (const struct slot *slot = NULL; (slot = service_slot_after(w->service, slot));)
            w->copies += slot->version == w->version->number && slot_lacks_machine(view, w->service, slot);
        if (w->copies) w->copies += copies_without_slot(w->service, w->version->number);
        if (w->copies) /* no new machine helps those beyond the limit of their role */
            w->copies = limit_allows(view->state, role_of(view->state, w), &w->version->policy.need.amounts, w->copies);
        if (w->copies && new_machine_helps(view->state, w) && !has_capacity(view, w, budget)) return true;
    }
}

/* Walks the versions that wait, and then the batches. *w begins as all zeros. */
static bool waiting_next(const struct question *q, const struct view *view, int64_t *budget, struct waiting *w) {
    if (!w->batch && version_next(q, view, budget, w)) return true;
    while ((w->batch = state_batch_next(view->state, w->batch ? w->batch->number : 0))) {
        if (batch_has_ended(w->batch) || !batch_in_sight(view->state, view->caller, w->batch->number)) continue;
        w->copies = names_its_machine(w->batch->parsed->spec) ? 0 : batch_demand(view, w->batch, budget, &w->like);
        if (w->copies) return true;
    }
    return false;
}

static const struct policy *policy_of(const struct waiting *w) {
    return w->batch ? &w->batch->policy : &w->version->policy;
}

/* It multiplies by doubling, because millions of tasks may wait. */
static void sum_add(struct sum *sum, const struct waiting *w) {
    struct resources power = {0}, same = {0};
    sum->copies += w->copies;
    resources_sum_add(&power, &policy_of(w)->need.amounts);
    for (uint32_t left = w->copies; left; left >>= 1) {
        if (left & 1) resources_sum_add(&sum->amounts, &power);
        resources_copy(&same, &power);
        resources_sum_add(&power, &same);
        resources_done(&same);
    }
    resources_done(&power);
}

static bool is_empty(const struct state *state, const struct agent *agent) {
    if (agent->status != AGENT_ACTIVE || agent->shutdown_wall_ms || agent_running_tasks(agent) > 0) return false;
    const struct volume_list *volumes = state_volumes_of(state, agent);
    for (const struct volume *v = NULL; (v = neighbour_after(volumes, v));)
        if (v->phase != VOLUME_REMOVING && v->found != CONCLAVE__LOG__VOLUME_FOUND__CONDITION__MOVED) return false;
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));)
        if (state_agent_by_uuid(state, v->target) == agent) return false;
    return !agent_has_sides(state, agent);
}

/* ---- the route ---- */

static void amounts_write(struct json_writer *w, const char *key, const struct resources *amounts) {
    const char *name;
    int64_t milli;
    member_object(w, key);
    for (uint32_t i = 0; (name = resources_figure(amounts, i, &milli)); i++) {
        json_key(w, name);
        json_milli(w, milli);
    }
    json_end_object(w);
}

static void waiting_write(struct json_writer *w, const struct waiting *waiting) {
    const struct policy *policy = policy_of(waiting);
    const struct batch *batch = waiting->batch;
    const Conclave__Services__Spec *spec = batch ? batch->parsed->spec : waiting->version->parsed;
    char name[32];
    struct buf text;
    if (batch) (void)snprintf(name, sizeof name, "batch %" PRIu64, batch->number);
    buf_init(&text, TEXT_BYTES);
    if (resources_print_text(&policy->need.amounts, &text)) view_fail(w);
    json_begin_object(w);
    member_string(w, "service", batch ? name : waiting->service->name);
    member_u64(w, "version", batch ? 1 : waiting->version->ordinal);
    member_u64(w, "copies", waiting->copies);
    amounts_write(w, "each", &policy->need.amounts);
    member_text(w, "resources", &text);
    member_u64(w, RESOURCES_PORTS_KEY, RESOURCES_PORTS_OF(&policy->need));
    member_array(w, "constraints");
    for (size_t i = 0; i < spec->n_constraints; i++)
        json_string(w, spec->constraints[i]);
    json_end_array(w);
    if (policy->max_per_machine) member_u64(w, "max_per_machine", policy->max_per_machine);
    member_bool(w, "lasting", policy->writes);
    if (waiting->like) member_string(w, "like", waiting->like->hostname);
    json_end_object(w);
    buf_done(&text);
}

void demand_write(struct json_writer *w, const struct question *q, const struct view *view) {
    int64_t budget = DIAGNOSIS_BUDGET;
    struct sum sum = {0};
    member_array(w, "waiting");
    for (struct waiting waiting = {0}; view_goes_on(view, w) && waiting_next(q, view, &budget, &waiting);) {
        waiting_write(w, &waiting);
        sum_add(&sum, &waiting);
    }
    json_end_array(w);
    amounts_write(w, "total", &sum.amounts);
    resources_done(&sum.amounts);
    member_array(w, "empty");
    for (const struct agent *a = NULL;
         view_goes_on(view, w) && (a = state_agent_next(view->state, a ? a->number : 0));) {
        if (!is_empty(view->state, a)) continue;
        json_begin_object(w);
        member_string(w, "id", a->id);
        member_string(w, "hostname", a->hostname);
        member_string(w, "http", a->http);
        member_bool(w, "ephemeral", a->ephemeral);
        member_bool(w, "drained", agent_drains(a));
        json_end_object(w);
    }
    json_end_array(w);
}

/* ---- metrics ---- */

static void sums_put(struct buf *out, const struct sum sums[2]) {
    static const char *const shapes[] = {"known", "new"};
    char text[STATE_ID_MAX + 64];
    const char *name;
    int64_t milli;
    for (unsigned k = 0; k < 2; k++) {
        (void)snprintf(text, sizeof text, "conclave_waiting_copies{shape=\"%s\"}", shapes[k]);
        prometheus_put(
            out, text, k ? NULL : "gauge",
            "copies waiting for capacity; the shape label is 'known' if they would fit on an existing machine type",
            (double)sums[k].copies);
    }
    for (unsigned k = 0; k < 2; k++)
        for (uint32_t i = 0; (name = resources_figure(&sums[k].amounts, i, &milli)); i++) {
            (void)snprintf(text, sizeof text, "conclave_waiting_resources{name=\"%s\",shape=\"%s\"}", name, shapes[k]);
            prometheus_put(out, text, k || i ? NULL : "gauge",
                           "resources required by copies waiting for capacity; mem and disk in bytes",
                           (double)milli / 1000 * (double)resources_base_units(name));
        }
}

void demand_metrics_write(struct json_writer *w, const struct question *q, const struct view *view) {
    int64_t budget = DIAGNOSIS_BUDGET;
    struct sum sums[2] = {{0}};
    uint32_t empty[2] = {0};
    for (struct waiting waiting = {0}; view_goes_on(view, w) && waiting_next(q, view, &budget, &waiting);)
        sum_add(&sums[waiting.like == NULL], &waiting);
    sums_put(w->out, sums);
    resources_done(&sums[0].amounts);
    resources_done(&sums[1].amounts);
    for (const struct agent *a = NULL; (a = state_agent_next(view->state, a ? a->number : 0));)
        empty[a->ephemeral] += is_empty(view->state, a);
    prometheus_put(w->out, "conclave_agents_empty{ephemeral=\"false\"}", "gauge",
                   "active agents with no tasks or volumes", empty[0]);
    prometheus_put(w->out, "conclave_agents_empty{ephemeral=\"true\"}", NULL, NULL, empty[1]);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/reader/survival/risks.h"

#include <stdio.h>
#include <stdlib.h>

#include "scheduler/reader/survival/survival.h"
#include "scheduler/reader/volumes/volume_reasons.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_failover.h"

#define SETUP_GRACE_MS 60000   /* after a service has started, until its protection must be in place or under way */
#define COPY_GRACE_MS  3600000 /* the same while data is being copied to the second machine */

struct risk {
    struct outage outage;
    struct quorum quorum;
    char machine[65];
    bool deploying; /* the stack is being updated, so old and new copies take capacity together */
};

struct analysis {
    const struct view *view;
    struct risks *risks;
    struct risk of_masters; /* valid if `machine` is not empty */
};

struct member {
    const struct service *service;
    const char *stack;
};

static const Conclave__Services__Spec *spec_of(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed;
}

static struct member member_of(const struct state *state, const struct service *service) {
    const char *stack = spec_of(state, service)->stack;
    return (struct member){service, stack ? stack : service->name};
}

static int stack_order(const struct member *a, const struct member *b) {
    if (a->service->framework != b->service->framework) return a->service->framework < b->service->framework ? -1 : 1;
    return strcmp(a->stack, b->stack);
}

/* ---- which outages are risks ---- */

/* Whether the outage only follows from another one that is reported for the same stack. */
static bool is_consequence(const struct state *state, const struct outage *o) {
    if (outage_lacks_quorum(o)) return true;
    if (!o->other || o->cause == CAUSE_NO_PLACE || !spec_has_failover(spec_of(state, o->other))) return false;
    const struct member own = member_of(state, o->service), other = member_of(state, o->other);
    return stack_order(&own, &other) == 0;
}

/* Agents that share a kernel store a replicated volume as a local one, which conclave up has pointed out. */
static bool is_development_volume(const struct state *state, const struct outage *o) {
    const struct agent *agent = o->cause == CAUSE_HOME && o->volume ? volume_agent(state, o->volume) : NULL;
    return agent && (agent->capabilities & CAPABILITY_SHARES_KERNEL) && volume_wants_replication(state, o->volume);
}

/* The agent ends a pull that makes no progress, which then is a problem. */
static bool is_being_pulled(const struct view *view, const struct outage *o) {
    size_t count;
    const struct soft_standby *all = soft_standbys(view->soft, o->service->version, &count);
    for (size_t i = 0; o->cause == CAUSE_IMAGE_PENDING && i < count; i++)
        if (all[i].agent == o->place.agent->number) return true;
    return false;
}

/* Returns how long after the start of a service this outage is a normal step toward its protection. */
static uint64_t grace_ms(const struct state *state, const struct outage *o) {
    const struct volume *v = o->cause == CAUSE_HOME ? o->volume : NULL;
    if (o->cause == CAUSE_IMAGE_PENDING) return SETUP_GRACE_MS;
    if (!v || *v->trouble) return 0;
    if (!volume_replicated(v)) {
        const struct agent *agent = volume_agent(state, v);
        return agent && agent_replicates(agent) && volume_wants_replication(state, v) ? SETUP_GRACE_MS : 0;
    }
    if (v->stage != STAGE_FILLING && !v->initial_sync) return 0;
    return v->stage == STAGE_FILLING || v->syncing ? COPY_GRACE_MS : SETUP_GRACE_MS;
}

/* Returns the time since the service was changed, or since its first copy became ready if that was later. */
static uint64_t age_ms(const struct view *view, const struct service *service) {
    const struct soft *soft = view->soft;
    const struct slot *slot = service->job ? NULL : service_slot_after(service, NULL);
    uint64_t age = soft->wall_ms > service->changed_wall_ms ? soft->wall_ms - service->changed_wall_ms : 0;
    if (!slot || !slot->ready_ms) return age;
    uint64_t ready = soft->cluster_ms > slot->ready_ms ? soft->cluster_ms - slot->ready_ms : 0;
    return ready < age ? ready : age;
}

static bool is_expected(const struct view *view, const struct outage *o) {
    if (!o->service) return false;
    return is_development_volume(view->state, o) || is_being_pulled(view, o) ||
           age_ms(view, o->service) < grace_ms(view->state, o);
}

/* Keeps the first cause of each service, but prefers one that needs attention. */
static void risk_add(const struct analysis *a, const struct service *service, const struct risk *risk) {
    struct risk *known = slab_get(&a->risks->of_service, service->number);
    if (known && !is_expected(a->view, &known->outage)) return;
    *(known ? known : (struct risk *)slab_put(&a->risks->of_service, service->number)) = *risk;
}

static void outage_take(void *ctx, const char *machine, const struct outage *o, const struct quorum *quorum) {
    struct analysis *a = ctx;
    const struct state *state = a->view->state;
    if (o->ms != OUTAGE_ENDLESS) return;
    struct risk risk = {.outage = *o, .quorum = *quorum};
    (void)snprintf(risk.machine, sizeof risk.machine, "%.64s", *machine ? machine : "a master");
    if (!o->service && !*a->of_masters.machine) a->of_masters = risk;
    if (o->service && spec_has_failover(spec_of(state, o->service)) && !is_consequence(state, o))
        risk_add(a, o->service, &risk);
}

/* ---- stacks ---- */

static int member_order(const void *left, const void *right) {
    const struct member *a = left, *b = right;
    int order = stack_order(a, b);
    return order ? order : (a->service->number > b->service->number) - (a->service->number < b->service->number);
}

static void stack_analyze(const struct analysis *a, const struct member *first, const struct member *end) {
    const struct service *oldest = NULL;
    bool deploying = false;
    for (const struct member *m = first; m < end; m++) {
        deploying |= m->service->phase == SERVICE_UPDATING || m->service->phase == SERVICE_ROLLING_BACK;
        if (!oldest && !m->service->job && m->service->counts.serving) oldest = m->service;
    }
    if (*a->of_masters.machine) risk_add(a, oldest ? oldest : first->service, &a->of_masters);
    for (const struct member *m = first; deploying && m < end; m++) {
        struct risk *risk = slab_get(&a->risks->of_service, m->service->number);
        if (risk) risk->deploying = true;
    }
}

static bool stacks_analyze(const struct analysis *a) {
    const struct state *state = a->view->state;
    struct member *all = malloc((state_service_count(state) + 1) * sizeof *all), *end = all;
    if (!all) return false;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (!s->stopped && spec_has_failover(spec_of(state, s))) *end++ = member_of(state, s);
    qsort(all, (size_t)(end - all), sizeof *all, member_order);
    for (const struct member *first = all, *next = all; first < end; first = next) {
        while (next < end && stack_order(first, next) == 0)
            next++;
        stack_analyze(a, first, next);
    }
    free(all);
    return true;
}

/* The verdict must not depend on who asks. A risk names no service but its own and that one's direct dependency. */
static void cluster_analyze(const struct view *view) {
    struct view unrestricted = *view;
    struct analysis a = {.view = &unrestricted, .risks = view->risks};
    unrestricted.caller = &caller_unchecked;
    slab_init(&a.risks->of_service, sizeof(struct risk));
    a.risks->analyzed = true;
    a.risks->incomplete = !survival_visit(&unrestricted, SURVIVAL_OF_SERVICES, outage_take, &a) || !stacks_analyze(&a);
}

enum risk_level risk_of(const struct view *view, const struct service *service, struct buf *ret_text) {
    if (!view->risks->analyzed) cluster_analyze(view);
    const struct risk *risk = slab_get(&view->risks->of_service, service->number);
    if (!risk && !view->risks->incomplete) return RISK_NONE;
    if (!risk) {
        (void)buf_append_str(ret_text, "x-failover could not be checked because the master is low on memory");
        return RISK_PROBLEM;
    }
    if (is_development_volume(view->state, &risk->outage)) {
        (void)buf_append_str(ret_text, "x-failover does not protect its volume, because the agents share one kernel");
        return RISK_EXPECTED;
    }
    bool expected = is_expected(view, &risk->outage) || (risk->deploying && risk->outage.cause == CAUSE_NO_PLACE);
    (void)buf_printf(ret_text, "The stack would not %ssurvive the loss of %s. ", expected ? "yet " : "", risk->machine);
    outage_append(ret_text, view->state, &risk->outage, &risk->quorum);
    if (risk->outage.other && risk->outage.cause != CAUSE_NO_PLACE)
        (void)buf_printf(ret_text, ". To see how to protect %s, run conclave doctor --survives",
                         risk->outage.other->name);
    return expected ? RISK_EXPECTED : RISK_PROBLEM;
}

void risks_done(struct risks *risks) {
    if (risks->analyzed) slab_done(&risks->of_service);
}

/* SPDX-License-Identifier: Apache-2.0
 * Keeps the order of a stack's depends_on where apply does not: at a cold start (cold_start.h), and in reverse when its
 * services end. Each wait has a bound. A new leader begins that of a cold start anew. */
#include <stdlib.h>

#include "base/check.h"
#include "scheduler/planner/private.h"
#include "scheduler/state/services/cold_start.h"
#include "services/spec/proxy_labels.h"

#define REPORT_MS     2000  /* for an agent that has returned to report what it has lost */
#define COLD_GAP_MS   10000 /* without a slot that asks; the next one then belongs to another cold start */
#define COLD_CHAIN    5     /* so many services in a row may each use up their wait */
#define KILL_SLACK_MS 10000 /* beyond its grace, a copy on a silent machine is not awaited */
#define LOOKED_SLOTS  1000

/* ---- a cold start ---- */

struct hearing {
    const struct planner *planner;
    uint64_t since_ms; /* 0: the state is believed */
    uint64_t since_wall_s;
    uint64_t *vouched; /* the sum of the hashed numbers of the copies that were heard, and had started before */
};

static bool is_heard(const void *ctx, const struct task *copy) {
    const struct hearing *h = ctx;
    if (!h->since_ms) return true;
    if (!h->planner->view.heard(h->planner->view.ctx, copy->agent, h->since_ms)) return false;
    if (copy->started_wall_ms / 1000 < h->since_wall_s) *h->vouched += hash64_of(&copy->number, sizeof copy->number);
    return true;
}

static bool waits_itself(const struct planner *p, const char *name) {
    const struct service_note *note = slab_get(&p->services, state_service_by_name(p->view.state, name)->number);
    return note && note->cold.held && p->now.mono_ms < note->cold.asked_ms + COLD_GAP_MS;
}

bool cold_start_holds(struct planner *p, struct service_note *note, const struct slot *slot) {
    enum cold_cause cause = slot_cold_cause(p->view.state, slot);
    struct cold_wait *cold = &note->cold;
    uint64_t now = p->now.mono_ms;
    if (cause == COLD_NONE) return false;
    if (cold->asked_ms == now) return cold->held; /* One answer serves all its slots. */
    if (!cold->asked_ms || now >= cold->asked_ms + COLD_GAP_MS)
        *cold = (struct cold_wait){.begun_ms = now, .since_ms = now, .begun_wall_s = p->now.wall_s};
    cold->asked_ms = now;
    uint64_t vouched = 0;
    const struct hearing hearing = {p, cause == COLD_MACHINE ? cold->begun_ms : 0, cold->begun_wall_s, &vouched};
    const Conclave__Services__Dependency *awaited = cold_start_awaits(
        p->view.state, state_version(p->view.state, slot->version), (struct cold_witness){is_heard, &hearing});
    p->work -= WORK_MACHINE;
    /* A copy from before the loss may be gone too, and its agent needs time to report that. A newer one cannot be. */
    if (vouched != cold->vouched) cold->vouched_ms = now;
    cold->vouched = vouched;
    if (awaited && cold->held && waits_itself(p, awaited->service)) cold->since_ms = now;
    bool in_time = now < cold->since_ms + COLD_WAIT_MS && now < cold->begun_ms + (uint64_t)COLD_CHAIN * COLD_WAIT_MS;
    cold->held = in_time && (awaited || (vouched && now < cold->vouched_ms + REPORT_MS));
    return cold->held;
}

/* ---- the end ---- */

static bool copy_may_work(const struct planner *p, uint64_t task, uint64_t version, uint64_t stop_ms) {
    if (!task || copy_unreachable(p->view.state, task)) return false;
    uint64_t grace_ms = state_version(p->view.state, version)->policy.stop_grace_ms;
    return !stop_ms || p->now.cluster_ms < time_add(stop_ms, grace_ms + KILL_SLACK_MS);
}

static bool is_ending(const struct planner *p, const struct service *service) {
    const struct slot *slot = NULL;
    if (!service->stopped || map_count(&service->machines) == 0) return false;
    for (unsigned n = 0; n < LOOKED_SLOTS && (slot = service_slot_before(service, slot)); n++)
        if (copy_may_work(p, slot->task, slot->version, slot->stop_ms) ||
            copy_may_work(p, slot->old_task, slot->old_version, slot->old_stop_ms))
            return true;
    return slot != NULL;
}

/* Finds all that the services which are ending depend on, also through others. */
static void needed_find(struct planner *p) {
    const struct state *state = p->view.state;
    struct order_node *nodes = malloc((state_service_count(state) + 1) * sizeof *nodes);
    struct bits listed = {0};
    size_t count = 0;
    CHECK(nodes);
    bits_clear(&p->needed);
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));)
        if (is_ending(p, s) && bits_add(&listed, s->number))
            nodes[count++] = (struct order_node){.name = s->name, .spec = state_version(state, s->version)->parsed};
    for (size_t i = 0; i < count; i++)
        for (size_t k = 0; k < nodes[i].spec->n_depends_on; k++) {
            const struct version *wanted = state_version(state, state_service_by_name(state, nodes[i].name)->version);
            const struct service *s = order_target(state, wanted, nodes[i].spec->depends_on[k]);
            if (s) (void)bits_add(&p->needed, s->number);
            if (s && bits_add(&listed, s->number))
                nodes[count++] = (struct order_node){.name = s->name, .spec = state_version(state, s->version)->parsed};
        }
    if (order_rank(nodes, count)) bits_clear(&p->needed); /* A rollback can close a cycle, which would never end. */
    p->work -= (int64_t)(count + state_service_count(state) / WORK_MACHINE);
    p->needed_until_ms = p->now.mono_ms + POLL_MS;
    bits_clear(&listed);
    free(nodes);
}

static bool takes_route_of(const struct state *state, const struct service *other, const struct version *removed) {
    const struct version *version = state_version(state, other->version);
    if (other->stopped || !other->counts.serving) return false;
    for (uint32_t i = 0; i < version->ingress.route_count; i++)
        if (ingress_has_route(&removed->ingress, version->ingress.routes[i])) return true;
    return false;
}

bool handover_holds(struct planner *p, struct service_note *note, const struct service *service) {
    const struct state *state = p->view.state;
    const struct version *version = state_version(state, service->version);
    uint64_t removed_s = service->changed_wall_ms / 1000;
    if (!service->removed || !service->counts.serving || !version->ingress.route_count) return false;
    if (!service_ends_in_order(state, service) || p->now.wall_s - removed_s >= PROXY_POLL_S) return false;
    if (note->handover_ms == p->now.mono_ms) return note->hands_over; /* One search serves all slots. */
    note->handover_ms = p->now.mono_ms;
    note->hands_over = false;
    p->work -= (int64_t)(state_service_count(state) / WORK_MACHINE);
    for (const struct service *s = NULL; !note->hands_over && (s = state_service_next(state, s ? s->number : 0));)
        note->hands_over = s->framework == service->framework && takes_route_of(state, s, version);
    return note->hands_over;
}

bool end_holds(struct planner *p, const struct service *service) {
    if (!service->stopped || !service_ends_in_order(p->view.state, service)) return false;
    if (p->now.mono_ms >= p->needed_until_ms) needed_find(p);
    return bits_has(&p->needed, service->number);
}

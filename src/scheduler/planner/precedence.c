/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/precedence.h"

#include <string.h>

#include "scheduler/planner/placement.h"
#include "scheduler/planner/private.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/drain.h"
#include "scheduler/state/services/displaced.h"
#include "scheduler/state/services/order.h"
#include "wire/resources_reserved.h"

#define SAMPLE_AGENTS    32
#define SAMPLE_MS        5000 /* how long a sample is reused */
#define ALL_PERMILLE     1000
#define SERVICES_VISITED 32 /* in one search for rivals */
#define COPIES_COUNTED   16 /* of one rival */
#define DELAYS_MAX       6  /* of RETRY_MS each */
#define DELAYS_RESET_MS  10000

/* ---- how constrained a service is ---- */

static bool has_placement_rules(const Conclave__Services__Spec *spec) {
    return spec->n_constraints || spec->n_rules || spec->global;
}

static uint32_t eligible_permille(struct planner *p, struct service_note *note, const struct version *version) {
    struct precedence *own = &note->precedence;
    if (own->sampled_version == version->number && p->now.mono_ms < own->sampled_ms + SAMPLE_MS)
        return own->eligible_permille;
    const uint32_t weight = judgement_weight(version->parsed);
    uint32_t usable = 0, eligible = 0;
    const struct agent *agent = state_agent_next(p->view.state, 0);
    for (uint32_t cost = 0; agent && cost < SAMPLE_AGENTS; cost += weight) {
        if (agent->status == AGENT_ACTIVE && !agent_drains(agent)) {
            usable++;
            eligible += !resources_need_short(&version->policy.need, &agent->total) && !placement_unmet(version, agent);
        }
        agent = state_agent_next(p->view.state, agent->number);
    }
    if (usable == 0) return has_placement_rules(version->parsed) ? 0 : ALL_PERMILLE;
    own->sampled_version = version->number;
    own->sampled_ms = p->now.mono_ms;
    own->eligible_permille = eligible * ALL_PERMILLE / usable;
    return own->eligible_permille;
}

bool version_is_constrained(struct planner *p, struct service_note *note, const struct version *version) {
    if (has_placement_rules(version->parsed)) return true;
    if (version->policy.max_per_machine && !service_single(state_service(p->view.state, version->service))) return true;
    return eligible_permille(p, note, version) < ALL_PERMILLE;
}

/* A lower value goes first. Each copy of a global service has only one machine. Among services that can use equally
 * many machines, those that write local volumes go first, because they cannot move later. */
static uint32_t freedom_of(struct planner *p, struct service_note *note, const struct version *version) {
    if (version->parsed->global) return 0;
    return 2 * eligible_permille(p, note, version) + !version_writes_local_volume(p->view.state, version);
}

/* ---- rivals ---- */

void precedence_follow(struct planner *p, const struct service *service) {
    const Conclave__Services__Spec *spec = state_version(p->view.state, service->version)->parsed;
    if (service->stopped || (!spec->stack && !has_placement_rules(spec))) return;
    if (spec->global || (service->job ? service->open > 0 : service->counts.ready < service->count))
        (void)bits_add(&p->contenders, service->number);
}

/* Slots whose resources the pool already sets aside do not count. */
static uint32_t copies_missing(const struct planner *p, const struct service_note *note,
                               const struct service *service) {
    if (service->stopped) return 0;
    if (state_version(p->view.state, service->version)->parsed->global) return 1;
    uint32_t missing = service->count > service->slot_count ? service->count - service->slot_count : 0;
    const struct slot *slot = service_slot_last(service);
    for (unsigned n = 0; slot && n < COPIES_COUNTED; n++, slot = service_slot_before(service, slot)) {
        bool restarts_at_home = slot->end0 && state_version(p->view.state, slot->version)->policy.writes;
        missing += slot_lacks_copy(p->view.state, slot) && !bits_has(&note->launching, slot->number) &&
                   !pool_slot_agent(p->view.pool, slot->number) && !restarts_at_home;
    }
    if (service->job) return missing > 0;
    return missing < COPIES_COUNTED ? missing : COPIES_COUNTED;
}

void rivals_find(struct planner *p, struct service_note *note, const struct version *version, struct rivals *ret) {
    const struct state *state = p->view.state;
    const uint32_t framework = state_service(state, note->number)->framework;
    const char *stack = version->parsed->stack;
    uint64_t number = note->number > SERVICES_VISITED / 2 ? note->number - SERVICES_VISITED / 2 : 0;
    uint64_t left = p->contenders.count < SERVICES_VISITED ? p->contenders.count : SERVICES_VISITED;
    for (ret->count = 0; left > 0 && ret->count < RIVALS_MAX; left--) {
        number = bits_next(&p->contenders, number);
        if (!number) number = bits_next(&p->contenders, 0);
        const struct service *other = state_service(state, number);
        struct service_note *other_note = slab_get(&p->services, number);
        if (other_note == note) continue;
        uint32_t missing = other && other_note ? copies_missing(p, other_note, other) : 0;
        if (missing == 0) (void)bits_drop(&p->contenders, number);
        if (missing == 0 || other->framework != framework) continue;
        const struct version *wanted = state_version(state, other->version);
        if (freedom_of(p, other_note, wanted) >= freedom_of(p, note, version)) continue;
        bool same_stack = stack && wanted->parsed->stack && !strcmp(stack, wanted->parsed->stack);
        ret->items[ret->count++] = (struct rival){wanted->number, missing, same_stack};
    }
}

/* Returns how many more copies of the rival the agent may get, apart from resources and constraints. */
static uint32_t copies_allowed(const struct planner *p, const struct rival *rival, const struct version *version,
                               const struct agent *agent) {
    const uint32_t most = version->policy.max_per_machine;
    if (!most) return rival->missing;
    uint32_t present = service_copies_on(state_service(p->view.state, version->service), agent->number) +
                       pool_planned_tasks(p->view.pool, version->service, agent->number, 0);
    if (present >= most) return 0;
    return most - present < rival->missing ? most - present : rival->missing;
}

struct claims { /* of rivals on one machine */
    const struct version *versions[RIVALS_MAX];
    uint32_t copies[RIVALS_MAX];
    unsigned count;
};

static void claim_add(const struct planner *p, const struct rival *rival, const struct agent *agent,
                      struct claims *claims) {
    const struct version *version = state_version(p->view.state, rival->version);
    uint32_t copies = version ? copies_allowed(p, rival, version, agent) : 0;
    if (copies == 0) return;
    claims->versions[claims->count] = version;
    claims->copies[claims->count++] = copies;
}

/* Whether a copy of the version fits now, but not after the rivals have taken their part. */
static bool claims_conflict(const struct planner *p, const struct claims *claims, const struct version *version,
                            const struct agent *agent) {
    const struct state *state = p->view.state;
    struct resources room = {0}, taken;
    if (claims->count == 0) return false;
    agent_free_resources(agent, &room);
    pool_deduct_promised(p->view.pool, agent->number, &room);
    resources_keep_for(&room, service_role(state, state_service(state, version->service)));
    const bool fits = !resources_need_short(&version->policy.need, &room);
    for (unsigned i = 0; fits && i < claims->count; i++) {
        const struct version *rival = claims->versions[i];
        if (resources_need_short(&rival->policy.need, &room)) continue;
        pool_charge_judgement(p->view.pool, judgement_weight(rival->parsed));
        if (placement_unmet(rival, agent) || placement_beside(state, rival, agent, 0).misfit != MISFIT_NONE) continue;
        for (uint32_t n = 0; n < claims->copies[i] && resources_need_take(&rival->policy.need, &room, &taken); n++) {
            resources_remain(&room, &taken);
            resources_done(&taken);
        }
    }
    const bool conflicts = fits && resources_need_short(&version->policy.need, &room);
    resources_done(&room);
    return conflicts;
}

/* This runs for each machine of a search, so rivals with costly patterns are left out. */
bool rivals_need_agent(const struct planner *p, const struct rivals *rivals, const struct version *version,
                       const struct agent *agent) {
    if (rivals->count == 0) return false;
    struct claims claims = {0};
    for (const struct rival *rival = rivals->items; rival < rivals->items + rivals->count; rival++) {
        const struct version *wanted = rival->same_stack ? state_version(p->view.state, rival->version) : NULL;
        if (wanted && judgement_weight(wanted->parsed) == 1) claim_add(p, rival, agent, &claims);
    }
    return claims_conflict(p, &claims, version, agent);
}

bool rivals_go_first(struct planner *p, struct service_note *note, const struct rivals *rivals,
                     const struct version *version, const struct agent *agent) {
    struct precedence *own = &note->precedence;
    struct claims claims = {0};
    if (p->now.mono_ms >= own->delayed_ms + DELAYS_RESET_MS) own->delays = 0;
    if (own->delays == DELAYS_MAX) return false;
    for (const struct rival *rival = rivals->items; rival < rivals->items + rivals->count; rival++) {
        const struct version *wanted = state_version(p->view.state, rival->version);
        if (wanted && !version_held(wanted)) claim_add(p, rival, agent, &claims);
    }
    if (!claims_conflict(p, &claims, version, agent)) return false;
    own->delays++;
    own->delayed_ms = p->now.mono_ms;
    return true;
}

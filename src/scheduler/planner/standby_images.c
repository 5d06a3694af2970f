/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/standby_images.h"

#include <string.h>

#include "base/hash.h"
#include "scheduler/planner/placement.h"
#include "scheduler/planner/weight.h"
#include "scheduler/state/services/builds.h"
#include "scheduler/state/silence.h"
#include "scheduler/state/volumes/replicas.h"
#include "services/spec/spec_failover.h"

#define ROUND_MS         1000
#define PIECE_WORK       4000
#define SEARCH_AGENTS    32
#define HOMES_MAX        8                     /* slots of one service */
#define STANDBYS_MAX     (STANDBYS_WANTED + 2) /* while none has room */
#define SKIPPED_RETRY_MS 600000                /* Each attempt may cost a request to the registry. */

struct round {
    const struct state *state;
    struct prepulls *table;
    uint64_t now_ms, number;
    int64_t work;
};

struct tally {
    unsigned usable; /* machines that have the image or are pulling it */
    bool has_room;   /* one of those */
};

bool version_has_standbys(const struct version *version) {
    const Conclave__Services__Spec *spec = version->parsed;
    return spec->image && spec_has_failover(spec) && !spec->global;
}

bool agent_runs_version(const struct state *state, const struct agent *agent, const struct version *version) {
    const struct service *service = state_service(state, version->service);
    return !service->job && service->phase == SERVICE_STEADY && service->version == version->number &&
           service_copies_on(service, agent->number) > 0;
}

bool agent_stands_by(const struct state *state, const struct prepulls *table, const struct agent *agent,
                     const struct version *version) {
    const struct prepull *pull = prepulls_find(table, version->number, agent->number);
    return (pull && pull->state == PREPULL_READY) || agent_runs_version(state, agent, version);
}

static enum misfit misfit_at(const struct state *state, const struct version *version, const struct agent *agent) {
    return placement_judge(state, version, agent, agent_heard(agent), NULL).misfit;
}

uint32_t standby_with_room(const struct state *state, const struct prepulls *table, const struct version *version) {
    for (const struct prepull *pull = NULL; (pull = prepulls_next(table, version->number, pull));) {
        const struct agent *agent = pull->state == PREPULL_READY ? state_agent(state, pull->agent) : NULL;
        if (agent && misfit_at(state, version, agent) == MISFIT_NONE) return agent->number;
    }
    return 0;
}

/* ---- choosing machines ---- */

/* These obstacles can end with the loss of another machine, or by themselves. */
static bool may_take_over(enum misfit misfit) {
    return misfit == MISFIT_NONE || misfit == MISFIT_FULL || misfit == MISFIT_NO_HOST || misfit == MISFIT_NOT_READY;
}

static const struct prepull *image_keep(struct round *r, const struct version *version, const struct agent *agent) {
    const struct prepull *known = prepulls_find(r->table, version->number, agent->number);
    if (known && known->state == PREPULL_SKIPPED && r->now_ms >= known->created_ms + SKIPPED_RETRY_MS) return known;
    if (!known) r->work -= (int64_t)r->table->count / 64;
    return prepulls_keep(r->table, version, agent->number, r->now_ms);
}

static void standby_keep(struct round *r, const struct version *version, const struct agent *agent, enum misfit misfit,
                         struct tally *tally) {
    const struct prepull *pull = image_keep(r, version, agent);
    if (!pull || misfit == MISFIT_NOT_READY || (pull->state != PREPULL_READY && pull->state != PREPULL_PULLING)) return;
    tally->usable++;
    tally->has_room |= misfit != MISFIT_FULL;
}

static bool is_enough(const struct tally *tally) {
    return tally->usable >= (tally->has_room ? STANDBYS_WANTED : STANDBYS_MAX);
}

static void standbys_add(struct round *r, const struct version *version, uint32_t after, uint32_t agents,
                         struct tally *tally) {
    for (uint32_t seen = 0; seen < agents && seen < SEARCH_AGENTS && !is_enough(tally); seen++) {
        const struct agent *agent = state_agent_next(r->state, after);
        if (!agent) agent = state_agent_next(r->state, 0);
        after = agent->number;
        const struct prepull *known = prepulls_find(r->table, version->number, agent->number);
        if ((known && known->kept_ms == r->now_ms) || agent_runs_version(r->state, agent, version)) continue;
        r->work -= (int64_t)judgement_weight(version->parsed);
        enum misfit misfit = misfit_at(r->state, version, agent);
        if (tally->usable < STANDBYS_WANTED ? may_take_over(misfit) : misfit == MISFIT_NONE)
            standby_keep(r, version, agent, misfit, tally);
    }
}

/* A registry that rejects the image would otherwise be asked by every machine in turn. */
static void standbys_choose(struct round *r, const struct version *version) {
    struct tally tally = {0};
    struct state_counts counts;
    unsigned chosen = 0;
    for (const struct prepull *pull = NULL; (pull = prepulls_next(r->table, version->number, pull));) {
        const struct agent *agent = pull->kept_ms ? state_agent(r->state, pull->agent) : NULL;
        if (!agent || agent_runs_version(r->state, agent, version)) continue;
        r->work -= (int64_t)judgement_weight(version->parsed);
        enum misfit misfit = misfit_at(r->state, version, agent);
        if (!may_take_over(misfit)) continue;
        standby_keep(r, version, agent, misfit, &tally);
        chosen++;
    }
    state_counts(r->state, &counts);
    uint32_t agents = counts.agents_active + counts.agents_unreachable + counts.agents_gone;
    if (agents == 0 || chosen >= 2 * STANDBYS_MAX) return;
    const char *stack = version->parsed->stack;
    standbys_add(r, version, (uint32_t)(hash64_of(stack, strlen(stack)) % agents), agents, &tally);
    if (agents > SEARCH_AGENTS) /* Constraints may match only a few machines, so each round tries others. */
        standbys_add(r, version, (uint32_t)(r->number * SEARCH_AGENTS % agents), agents, &tally);
}

/* Returns whether volumes decide where the version's copies run. */
static bool secondaries_keep(struct round *r, const struct service *service, const struct version *version) {
    const struct slot *slot = NULL;
    bool has_home = false;
    for (unsigned n = 0; n < HOMES_MAX && (slot = service_slot_before(service, slot)); n++, r->work--) {
        const struct home home = placement_home(r->state, slot);
        has_home |= home.kind != HOME_ANY;
        if (home.kind != HOME_AT || !home.volume || !volume_replicated(home.volume)) continue;
        const struct agent *sides[] = {home.agent, volume_secondary(r->state, home.volume)};
        for (size_t i = 0; i < 2; i++)
            if (sides[i] && sides[i]->status == AGENT_ACTIVE && !agent_runs_version(r->state, sides[i], version))
                (void)image_keep(r, version, sides[i]);
    }
    return has_home;
}

/* ---- the round ---- */

static void version_follow(struct round *r, const struct service *service, const struct version *version) {
    if (!version || !version->parsed->image || version_lacks_digest(version)) return;
    if (service->job ? !version->parsed->schedule->cron : service->count == 0) return;
    bool may_have_secondary = policy_has_home(&version->policy) && state_replicated_count(r->state) > 0;
    if (may_have_secondary && secondaries_keep(r, service, version)) return;
    if (version_has_standbys(version)) standbys_choose(r, version);
}

void standby_images_run(struct standby_images *s, const struct state *state, struct prepulls *table, uint64_t now_ms) {
    if (!s->after) {
        if (now_ms < s->round_ms + ROUND_MS) return;
        s->round_ms = now_ms;
        s->rounds++;
    }
    struct round r = {.state = state, .table = table, .now_ms = now_ms, .number = s->rounds, .work = PIECE_WORK};
    do {
        const struct service *service = state_service_next(state, s->after);
        s->after = service ? service->number : 0;
        if (!service || service->stopped || service->removed) continue;
        version_follow(&r, service, state_version(state, service->version));
        if (service->phase != SERVICE_STEADY) version_follow(&r, service, state_version(state, service->previous));
    } while (s->after && --r.work > 0);
}

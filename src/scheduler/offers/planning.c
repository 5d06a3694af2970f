/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/offers/planning.h"

#include <inttypes.h>
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/route_receipts.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/node/keyring.h"
#include "scheduler/node/turn.h"
#include "scheduler/offers/rest.h"
#include "scheduler/planner/planner.h"
#include "scheduler/planner/stack_watch.h"
#include "scheduler/planner/standby_images.h"

#define GAP_MS           2   /* between two pieces, at least */
#define BUSY_PAUSE       4   /* times the last piece: planning takes a fifth of the thread at most */
#define AGENTS_RETURN_MS 500 /* a new leader waits so long for all agents before it places copies */
#define ZONE_ALARM_MS    90000
#define AUDIT_MS         1000 /* between two services, and one more for each of its slots */
#define SUSPECTS_LISTED  8

struct planning {
    struct leader *lead;
    struct agents *agents;
    struct offers *offers;
    struct zones *zones;
    struct planner *planner;
    struct stack_watch stacks;
    struct standby_images standbys;
    uint64_t resets; /* tells the proposals of this term from those of an earlier one */
    uv_timer_t timer;
    bool planned, closed;
    uint64_t next_ms; /* the next piece does not begin earlier */
    uint64_t audit_ms, zone_failed_ms;
    struct err zone_error;
};

struct proposal {
    struct planning *planning;
    uint64_t resets;
    struct planner_ticket ticket;
};

/* ---- what the planner asks ---- */

static void on_proposed(void *ctx, int status, const struct outcome *outcome) {
    const struct proposal done = *(struct proposal *)ctx;
    struct planning *p = done.planning;
    free(ctx);
    if (done.resets != p->resets) return;
    planner_settle(p->planner, done.ticket, status ? NULL : outcome);
    planning_wake(p);
    offers_wake(p->offers);
}

static int view_propose(void *ctx, const struct command *command, struct planner_ticket ticket) {
    struct planning *p = ctx;
    struct proposal *proposal = malloc(sizeof *proposal);
    if (!proposal) return ERR_NOMEM;
    *proposal = (struct proposal){.planning = p, .resets = p->resets, .ticket = ticket};
    int rc = leader_propose(p->lead, NULL, command, on_proposed, proposal);
    if (rc) free(proposal);
    return rc;
}

static void stacks_propose(void *ctx, const struct command *command) {
    (void)leader_propose(ctx, NULL, command, NULL, NULL);
}

static bool view_linked(void *ctx, uint32_t agent) {
    const struct agents *agents = ((const struct planning *)ctx)->agents;
    return agents_here(agents, agent) && !agents_stall(agents, agent);
}

static bool view_heard(void *ctx, uint32_t agent, uint64_t since_ms) {
    return agents_heard_since(((struct planning *)ctx)->agents, agent, since_ms);
}

static uint32_t view_places(void *ctx, uint32_t agent) {
    struct agents *agents = ((struct planning *)ctx)->agents;
    if (!agents_offerable(agents, agent)) return 0;
    return agents_tasks_max(agents, agent) ? agents_tasks_max(agents, agent) : UINT32_MAX;
}

static bool view_relieves(void *ctx, const struct task *copy) {
    return view_linked(ctx, copy->agent) && agents_relieved_by(((struct planning *)ctx)->agents, copy->agent, copy->id);
}

static uint64_t view_route_mark(void *ctx) {
    return agents_route_mark(((const struct planning *)ctx)->agents);
}

static bool view_routes_applied(void *ctx, const struct version *version, uint64_t mark) {
    return agents_routes_applied(((struct planning *)ctx)->agents, version, mark);
}

static bool view_opens(void *ctx, const struct version *version) {
    const struct leader *lead = ((struct planning *)ctx)->lead;
    return !version_secret_lost(lead->state, version, keyring_keys(lead->keyring));
}

static bool view_zone(void *ctx, const char *name, const struct zone **ret) {
    struct planning *p = ctx;
    if (zones_find(p->zones, name, ret, &p->zone_error) == 0) return true;
    p->zone_failed_ms = clock_mono_ms();
    return false;
}

/* ---- pieces of work ---- */

static void time_tell(struct planning *p) {
    uint64_t wall_ms = clock_wall_ms();
    struct planner_now now = {.mono_ms = clock_mono_ms(), .wall_s = wall_ms / 1000};
    struct state_counts counts;
    if (p->lead->current && state_service_count(p->lead->state) > 0) {
        state_counts(p->lead->state, &counts);
        now.cluster_ms = leader_cluster_ms(p->lead);
        now.clock_agreed = replica_clock_agreed(p->lead->replica, wall_ms);
        now.agents_return =
            leader_current_for_ms(p->lead) < AGENTS_RETURN_MS && agents_here_count(p->agents) < counts.agents_active;
        now.volumes_unknown = agents_volumes_unknown(p->agents);
        now.volumes_lost = agents_may_have_lost_volumes(p->agents);
    }
    planner_time(p->planner, &now);
}

static void on_timer(uv_timer_t *timer) {
    struct planning *p = timer->data;
    if (turn_yields(timer, on_timer)) return;
    uint64_t begun_us = clock_mono_us();
    p->planned = false;
    time_tell(p);
    (void)offers_pool(p->offers); /* a demand counts its wait from now */
    planner_run(p->planner);
    p->next_ms = clock_mono_ms() + GAP_MS + rest_ms(begun_us, BUSY_PAUSE);
    planning_wake(p);
    offers_wake(p->offers);
}

void planning_wake(struct planning *p) {
    if (p->planned || p->closed || !planner_busy(p->planner)) return;
    uint64_t now_ms = clock_mono_ms();
    p->planned = true;
    (void)uv_timer_start(&p->timer, on_timer, p->next_ms > now_ms ? p->next_ms - now_ms : 0, 0);
}

void planning_tick(struct planning *p, uint64_t now_ms) {
    time_tell(p);
    if (now_ms >= p->audit_ms) p->audit_ms = now_ms + AUDIT_MS + planner_audit(p->planner);
    if (p->lead->current) stack_watch_run(&p->stacks, p->lead->state, leader_cluster_ms(p->lead), clock_wall_ms());
    if (p->lead->current && p->agents)
        standby_images_run(&p->standbys, p->lead->state, agents_prepulls(p->agents), now_ms);
    planning_wake(p);
}

struct planner *planning_planner(const struct planning *p) {
    return p->planner;
}

void planning_alarms(const struct planning *p, struct alarms *ret) {
    struct suspect suspects[SUSPECTS_LISTED];
    size_t count = p->lead->current ? planner_suspects(p->planner, suspects, SUSPECTS_LISTED) : 0;
    for (const struct suspect *s = suspects; s < suspects + count; s++) {
        char host[64];
        printable_copy(host, sizeof host, s->agent->hostname);
        alarms_add(ret, ALARM_WORK_FAILS, 0,
                   "find a failed task with conclave task ls --all and check its output with conclave task logs; then "
                   "fix the machine and restart its agent, or drain it",
                   "agent %s: %s failed %" PRIu32 " times in a row on this agent but succeeds elsewhere", host,
                   s->service->name, s->failures);
        alarms_last_on_agent(ret, s->agent->number);
        if (!s->is_trusted) alarms_last_only_warns(ret);
    }
    if (p->zone_failed_ms && clock_mono_ms() - p->zone_failed_ms < ZONE_ALARM_MS)
        alarms_add(ret, ALARM_TIME_ZONE, 0,
                   "install or update tzdata on every master; the most recent missed run will then start",
                   "the leader cannot schedule a job: %.180s", p->zone_error.text);
}

/* ---- life ---- */

int planning_new(struct leader *lead, uv_loop_t *loop, struct agents *agents, struct offers *offers,
                 struct zones *zones, struct planning **ret) {
    struct planning *p = malloc(sizeof *p);
    if (!p) return ERR_NOMEM;
    *p = (struct planning){.lead = lead, .agents = agents, .offers = offers, .zones = zones};
    p->planner = planner_new(&(struct planner_view){.state = lead->state,
                                                    .pool = offers_pool(offers),
                                                    .prepulls = agents ? agents_prepulls(agents) : NULL,
                                                    .ctx = p,
                                                    .linked = view_linked,
                                                    .heard = view_heard,
                                                    .places = view_places,
                                                    .space = agents_free_space(agents),
                                                    .relieves = view_relieves,
                                                    .route_mark = view_route_mark,
                                                    .routes_applied = view_routes_applied,
                                                    .zone = view_zone,
                                                    .opens = view_opens,
                                                    .propose = view_propose});
    stack_watch_init(&p->stacks, stacks_propose, lead);
    CHECK(uv_timer_init(loop, &p->timer) == 0);
    p->timer.data = p;
    uv_unref((uv_handle_t *)&p->timer);
    *ret = p;
    return 0;
}

void planning_reset(struct planning *p) {
    planner_lead(p->planner, p->lead->current);
    stack_watch_reset(&p->stacks);
    p->standbys = (struct standby_images){0};
    p->resets++;
    p->zone_failed_ms = p->next_ms = 0;
}

void planning_close(struct planning *p) {
    p->closed = true;
    uv_close((uv_handle_t *)&p->timer, NULL);
}

void planning_free(struct planning *p) {
    if (!p) return;
    stack_watch_reset(&p->stacks);
    planner_free(p->planner);
    free(p);
}

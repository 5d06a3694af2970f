/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/offers/planning.h"

#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/planner/planner.h"

#define GAP_MS           5    /* between two passes, at least */
#define BUSY_PAUSE       4    /* times the last piece: planning takes a fifth of the thread at most */
#define IDLE_PAUSE       50   /* times the last pass, while nothing changes */
#define IDLE_PAUSE_MS    1000 /* but no longer than this */
#define AGENTS_RETURN_MS 500  /* a new leader waits so long for all agents before it places copies */
#define ZONE_ALARM_MS    90000

struct planning {
    struct leader *lead;
    struct agents *agents;
    struct offers *offers;
    struct zones *zones;
    struct planner *planner;
    uint64_t resets; /* tells the proposals of this planner from those of an earlier one */
    uv_timer_t timer;
    bool planned, passing, stale; /* the timer is set; a pass is under way; the state changed during the pass */
    uint64_t ended_ms;            /* when the last piece ended */
    uint64_t piece_us, pass_us;
    uint64_t zone_failed_ms;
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
    planner_settle(p->planner, offers_book(p->offers), done.ticket, status ? NULL : outcome, clock_mono_ms());
    if (done.ticket.agent) offers_wake(p->offers);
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

static bool view_linked(void *ctx, uint32_t agent) {
    return agents_here(((const struct planning *)ctx)->agents, agent);
}

static uint32_t view_places(void *ctx, uint32_t agent) {
    struct agents *agents = ((struct planning *)ctx)->agents;
    if (!agents_offerable(agents, agent)) return 0;
    return agents_tasks_max(agents, agent) ? agents_tasks_max(agents, agent) : UINT32_MAX;
}

static void view_rescind(void *ctx, uint32_t agent) {
    offers_drop_agent(((struct planning *)ctx)->offers, agent);
}

static bool view_zone(void *ctx, const char *name, const struct zone **ret) {
    struct planning *p = ctx;
    if (zones_find(p->zones, name, ret, &p->zone_error) == 0) return true;
    p->zone_failed_ms = clock_mono_ms();
    return false;
}

/* ---- pieces and passes ---- */

static void piece_run(struct planning *p) {
    uint64_t begun_us = clock_mono_us(), wall_ms = clock_wall_ms();
    struct state_counts counts;
    state_counts(p->lead->state, &counts);
    const struct planner_view view = {.state = p->lead->state,
                                      .book = offers_book(p->offers),
                                      .cluster_ms = leader_cluster_ms(p->lead),
                                      .mono_ms = clock_mono_ms(),
                                      .wall_s = wall_ms / 1000,
                                      .clock_agreed = replica_clock_agreed(p->lead->replica, wall_ms),
                                      .agents_return = leader_current_for_ms(p->lead) < AGENTS_RETURN_MS &&
                                                       agents_here_count(p->agents) < counts.agents_active,
                                      .volumes_unknown = agents_volumes_unknown(p->agents),
                                      .ctx = p,
                                      .linked = view_linked,
                                      .places = view_places,
                                      .rescind = view_rescind,
                                      .zone = view_zone,
                                      .propose = view_propose};
    if (!p->passing) {
        p->stale = false;
        p->pass_us = 0;
    }
    p->passing = planner_run(p->planner, &view);
    p->ended_ms = clock_mono_ms();
    p->piece_us = clock_mono_us() - begun_us;
    p->pass_us += p->piece_us;
}

static void on_timer(uv_timer_t *timer);

static void piece_plan(struct planning *p) {
    if (p->planned || !p->lead->current) return;
    uint64_t now_ms = clock_mono_ms();
    uint64_t next_ms = p->ended_ms + (p->passing ? 1 : GAP_MS) + BUSY_PAUSE * p->piece_us / 1000;
    p->planned = true;
    (void)uv_timer_start(&p->timer, on_timer, next_ms > now_ms ? next_ms - now_ms : 0, 0);
}

static void on_timer(uv_timer_t *timer) {
    struct planning *p = timer->data;
    p->planned = false;
    if (!p->lead->current) return;
    piece_run(p);
    if (p->passing || p->stale) piece_plan(p);
}

void planning_wake(struct planning *p) {
    if (state_service_count(p->lead->state) == 0) return;
    p->stale = true;
    piece_plan(p);
}

void planning_tick(struct planning *p, uint64_t now_ms) {
    uint64_t pause_ms = IDLE_PAUSE * p->pass_us / 1000;
    if (!p->passing && now_ms >= p->ended_ms + (pause_ms < IDLE_PAUSE_MS ? pause_ms : IDLE_PAUSE_MS)) planning_wake(p);
}

void planning_alarms(const struct planning *p, struct alarms *ret) {
    if (p->zone_failed_ms && clock_mono_ms() - p->zone_failed_ms < ZONE_ALARM_MS)
        alarms_add(ret, "TIME_ZONE", 0, "install or update tzdata on every master; the latest missed run is made up",
                   "a job does not run, because on the leader %.180s", p->zone_error.text);
}

/* ---- life ---- */

int planning_new(struct leader *lead, uv_loop_t *loop, struct agents *agents, struct offers *offers,
                 struct zones *zones, struct planning **ret) {
    struct planning *p = malloc(sizeof *p);
    if (!p) return ERR_NOMEM;
    *p = (struct planning){.lead = lead, .agents = agents, .offers = offers, .zones = zones, .planner = planner_new()};
    CHECK(uv_timer_init(loop, &p->timer) == 0);
    p->timer.data = p;
    uv_unref((uv_handle_t *)&p->timer);
    *ret = p;
    return 0;
}

void planning_reset(struct planning *p) {
    planner_free(p->planner);
    p->planner = planner_new();
    p->resets++;
    p->passing = false;
    p->zone_failed_ms = p->piece_us = p->pass_us = 0;
}

void planning_close(struct planning *p) {
    uv_close((uv_handle_t *)&p->timer, NULL);
}

void planning_free(struct planning *p) {
    if (!p) return;
    planner_free(p->planner);
    free(p);
}

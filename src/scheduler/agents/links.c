/* SPDX-License-Identifier: Apache-2.0
 * The table of agents and their links. All other files of the agents' side use it, and it uses none of them. */
#include <stdlib.h>

#include "base/check.h"
#include "base/clock.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/points_report.h"
#include "scheduler/agents/private.h"

#define FLAPPING_MS        300000 /* Two relayed links within this time count as flapping. */
#define FLAPPING_DIRECT_MS 60000  /* This long after the last of them began, a direct link counts as stable. */
#define CROWD_MS_EACH      20     /* so 50 late agents a second are a crowd */
#define CROWD_MS_MAX       5000
#define QUEUED_MS          3000  /* an agent that has asked followers for so long has waited for the leader */
#define LATE_MS            90    /* between two ticks, which are due every 50 ms */
#define PROOF_MS           2000  /* after sending a ping, its Pong proves for this long that agents get through */
#define RETRY_MS           10000 /* an agent whose handshake has failed tries again within this time */
#define WINDOW_MS          15000 /* over which a master is judged as starved */

struct agent_soft *agents_soft(struct agents *a, uint32_t number) {
    struct agent_soft *soft = slab_get(&a->soft, number);
    return soft ? soft : slab_put(&a->soft, number);
}

struct agent_link *agents_link_here(const struct agents *a, uint32_t agent) {
    const struct agent_soft *soft = slab_get(&a->soft, agent);
    return soft ? soft->here : NULL;
}

struct image_soft *agents_image_soft(struct agents *a, uint64_t image) {
    struct image_soft *soft = slab_get(&a->images.soft, image);
    if (soft) return soft;
    soft = slab_put(&a->images.soft, image);
    *soft = (struct image_soft){0};
    return soft;
}

struct agent_link *agents_link_of(struct agents *a, uint32_t agent) {
    return a->lead->current ? agents_link_here(a, agent) : NULL;
}

uint64_t agents_away_since(const struct agents *a, const struct agent_soft *soft) {
    if (soft->inherited_since_ms) return soft->inherited_since_ms;
    return soft->away_since_ms > a->soft_since_ms ? soft->away_since_ms : a->soft_since_ms;
}

uint64_t agents_failing_since(const struct agents *a, const struct agent_soft *soft) {
    uint64_t since_ms = soft->here ? a->listening.now_ms : agents_away_since(a, soft);
    if (agent_stall_lasts(&soft->history) && soft->history.failing_since_ms < since_ms)
        return soft->history.failing_since_ms;
    return since_ms;
}

bool agents_heard_indirectly(const struct agents *a, const struct agent_soft *soft) {
    uint64_t now_ms = a->listening.now_ms;
    if (!soft->indirect_ms || now_ms < soft->indirect_ms + AGENTS_INDIRECT_MS) return false;
    return soft->here || now_ms <= soft->away_since_ms + AGENTS_INDIRECT_MS / 2;
}

/* Returns whether a live agent would get through: pings are answered promptly, and no handshake waits or fails. */
static bool serves_agents(struct agents *a, uint64_t now_ms) {
    struct agents_listening *t = &a->listening;
    struct link_server_stats stats;
    link_server_stats(a->server, &stats);
    if (stats.failed + stats.refused != t->handshakes_failed) t->retries_until_ms = now_ms + RETRY_MS;
    t->handshakes_failed = stats.failed + stats.refused;
    return t->answered_ms && now_ms < t->answered_ms + PROOF_MS && stats.pending == 0 && now_ms >= t->retries_until_ms;
}

/* A master that is stopped or overloaded hears agents late or not at all, which is not their fault. But under a CPU
 * quota every tick is late. So half of that time counts if the master demonstrably still serves agents. */
void agents_listening_tick(struct agents *a, uint64_t now_ms) {
    struct agents_listening *t = &a->listening;
    uint64_t gap_ms = now_ms > t->ticked_ms ? now_ms - t->ticked_ms : 0;
    t->ticked_ms = now_ms;
    bool serves = serves_agents(a, now_ms);
    if (gap_ms <= LATE_MS) {
        t->now_ms += gap_ms;
    } else if (gap_ms < LEADER_GAP_MS && serves) {
        t->now_ms += gap_ms / 2;
        t->deaf_ms = now_ms;
    } else {
        t->deaf_ms = now_ms;
        t->window_late_ms += gap_ms;
    }
    if (now_ms < t->window_ms + WINDOW_MS) return;
    t->starved = t->window_late_ms > (now_ms - t->window_ms) / 2;
    t->window_ms = now_ms;
    t->window_late_ms = 0;
}

const struct tls_identity *agents_link_identity(const struct agent_link *l) {
    if (!l->origin) return link_identity(l->link);
    return l->origin->identity.role == TLS_NOBODY ? NULL : &l->origin->identity;
}

const struct address *agents_link_peer(const struct agent_link *l) {
    return l->origin ? &l->origin->peer : link_peer(l->link);
}

/* While many agents come back late, the others may be waiting for this leader, which computes their handshakes. */
static void return_note(struct agents *a, const struct agent_soft *soft) {
    uint64_t now_ms = a->listening.now_ms;
    bool queued = soft->indirect_ms && now_ms >= soft->indirect_ms + QUEUED_MS;
    if (!queued && now_ms < agents_away_since(a, soft) + state_config(a->lead->state)->agent_timeout_ms / 2) return;
    if (a->crowd_until_ms < now_ms) a->crowd_until_ms = now_ms;
    if (a->crowd_until_ms < now_ms + CROWD_MS_MAX) a->crowd_until_ms += CROWD_MS_EACH;
}

void agents_here_set(struct agents *a, struct agent_link *l) {
    struct agent_soft *soft = agents_soft(a, l->agent);
    CHECK(!soft->here);
    return_note(a, soft);
    soft->here = l;
    soft->superseded = false;
    if (soft->history.stall) soft->unconfirmed = true; /* The new link may take another path. */
    soft->disk_stalled = l->condition && l->condition->disk_stalled;
    soft->away_since_ms = soft->inherited_since_ms = soft->refused_ms = 0;
    soft->voucher = l->origin ? l->origin->master : 0;
    if (!l->origin || !soft->indirect_ms) soft->indirect_ms = l->origin ? a->listening.now_ms : 0;
    if (l->origin) {
        soft->relayed_ms[1] = soft->relayed_ms[0];
        soft->relayed_ms[0] = a->listening.now_ms;
    }
    a->here_count++;
}

void agents_use_set(struct agents *a, const struct agent_link *l, struct host_use use) {
    if (agents_link_here(a, l->agent) != l) return;
    struct host_use *old = &agents_soft(a, l->agent)->use;
    a->use_sum.cpu_milli += use.cpu_milli - old->cpu_milli;
    a->use_sum.processors += use.processors - old->processors;
    a->use_sum.mem_used_mb += use.mem_used_mb - old->mem_used_mb;
    a->use_sum.mem_mb += use.mem_mb - old->mem_mb;
    *old = use;
    const struct leader_listener *listener = &a->lead->listener;
    if (use.processors && a->lead->current && listener->on_agent_measured)
        listener->on_agent_measured(listener->ctx, l->agent);
}

struct host_use agents_use(const struct agents *a, uint32_t agent) {
    const struct agent_soft *soft = slab_get(&a->soft, agent);
    return soft ? soft->use : (struct host_use){0};
}

struct host_use agents_use_sum(const struct agents *a) {
    return a->use_sum;
}

void agents_here_end(struct agents *a, struct agent_link *l) {
    if (agents_link_here(a, l->agent) != l) return;
    struct agent_soft *soft = agents_soft(a, l->agent);
    agents_use_set(a, l, (struct host_use){0});
    soft->here = NULL;
    /* Slow pings notice silence late, and that must not lengthen agent_timeout_ms. But an agent that was not pinged,
     * because this master stood still, was not silent. */
    uint64_t now_ms = a->listening.ticked_ms, silent_ms = l->pings.heard_ms + AGENTS_SILENT_PINGS * AGENTS_PING_MS;
    if (silent_ms < a->listening.deaf_ms) silent_ms = a->listening.deaf_ms;
    uint64_t ago_ms = l->pings.unanswered && silent_ms < now_ms ? now_ms - silent_ms : 0;
    soft->away_since_ms = a->listening.now_ms - ago_ms;
    soft->timed_out = l->pings.unanswered && l->pings.strikes > 1;
    soft->unconfirmed |= l->pings.probing;
    soft->asked_ms = 0;
    a->here_count--;
}

bool agents_here(const struct agents *a, uint32_t agent) {
    return agents_link_here(a, agent) != NULL;
}

bool agents_link_flaps(const struct agents *a, uint32_t agent) {
    const struct agent_soft *soft = slab_get(&a->soft, agent);
    if (!soft || !soft->here || !soft->relayed_ms[1]) return false;
    if (a->listening.now_ms >= soft->relayed_ms[1] + FLAPPING_MS) return false;
    return soft->here->origin || a->listening.now_ms < soft->relayed_ms[0] + FLAPPING_DIRECT_MS;
}

enum agent_stall agents_stall(const struct agents *a, uint32_t agent) {
    const struct agent_soft *soft = slab_get(&a->soft, agent);
    return soft ? soft->history.stall : AGENT_STALL_NONE;
}

bool agents_offerable(struct agents *a, uint32_t agent) {
    const struct agent_soft *soft = a->lead->current ? slab_get(&a->soft, agent) : NULL;
    if (!soft || !soft->here || soft->history.stall || soft->mark_inherited) return false;
    return !soft->here->condition || !soft->here->condition->offers_nothing;
}

const char *agents_containment(const struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_here(a, agent);
    return l && *l->containment ? l->containment : NULL;
}

uint32_t agents_here_count(const struct agents *a) {
    return a->here_count;
}

uint32_t agents_links_count(const struct agents *a) {
    return a->link_count;
}

void agents_link_due(struct agents *a, struct agent_link *l, enum due due) {
    if (!l->link) return;
    l->due |= due;
    if (queue_empty(&l->on_due)) queue_push(&a->due, &l->on_due);
    agents_turn_plan(a);
}

void agents_turn_plan(struct agents *a) {
    if (a->turn_planned) return;
    a->turn_planned = true;
    CHECK(uv_timer_start(&a->turn, a->on_turn, 0, 0) == 0);
}

void agents_list_join(struct queue *to, struct queue *from) {
    if (queue_empty(from)) return;
    from->next->prev = to->prev;
    to->prev->next = from->next;
    from->prev->next = to;
    to->prev = from->prev;
    queue_init(from);
}

void agents_link_drop(struct agent_link *l) {
    if (l->link || l->uses) return;
    buf_done(&l->volumes.report);
    points_report_free(l->points.report);
    free(l->replicas.reports);
    free(l->images.held);
    free(l->images.usage);
    buf_done(&l->hello);
    free(l->condition);
    free(l->origin);
    l->magic = 0;
    free(l);
}

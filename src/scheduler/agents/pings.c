/* SPDX-License-Identifier: Apache-2.0
 * When the leader pings an agent, and when it takes one for silent.
 *
 * A ping costs two system calls, so the pace slows as the cluster grows: see agents_ping_ms. Each agent has its own
 * moment within the interval. A slow pace delays only the first ping that goes unanswered. From then on the link is
 * looked at every second, and the fourth look closes it. A launch brings that first ping forward, so a dead machine
 * attracts work for no longer than in a small cluster.
 *
 * An agent leaves a leader that is silent for five of the intervals that it knows. So a link slows down only after its
 * agent has confirmed the new interval, and agents that never do keep that of their Welcome.
 *
 * Some pings are probes: they are padded to more than one packet, and the agent echoes the padding. They share the TCP
 * stream with orders and reports, so they get stuck when those do, but never wait for a task to start. An older agent
 * answers without the padding, which confirms one direction. */
#include "base/clock.h"
#include "net/net_pace.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/timeline.h"

#define PINGS_PER_S   2000  /* for all agents together, as long as agent_timeout_ms allows it */
#define PING_MAX_MS   60000 /* that an agent accepts */
#define STRIKES_MAX   4
#define LOOKS_MAX     100 /* in one step; a look may take a system call */
#define OVERDUE_LOOKS 2   /* seconds for a Pong, in addition to two round trips */

#define PROBE_MS           4500  /* at least, between two probes of a working agent */
#define PROBE_CROWDED_MS   14000 /* the same where pings are slow */
#define PROBE_BYTES        1600
#define PROBE_JUMBO_BYTES  9216 /* more than a jumbo frame; for small clusters and agents that have failed recently */
#define PROBE_JUMBO_AGENTS 200

uint32_t agents_ping_ms(const struct agents *a) {
    struct state_counts counts;
    state_counts(a->lead->state, &counts);
    uint64_t wanted_s = (counts.agents_active + PINGS_PER_S - 1) / PINGS_PER_S;
    /* An agent that hears nothing has a third of the timeout left to find the next leader. */
    uint64_t most_s = state_config(a->lead->state)->agent_timeout_ms * 2 / 3 / AGENTS_SILENT_PINGS / 1000;
    uint64_t ms = (wanted_s < most_s ? wanted_s : most_s) * 1000;
    return ms < AGENTS_PING_MS ? AGENTS_PING_MS : ms > PING_MAX_MS ? PING_MAX_MS : (uint32_t)ms;
}

/* ---- the wheel ---- */

static void look_at(struct agents *a, struct agent_link *l, uint64_t at_ms) {
    uint64_t slot = (at_ms + AGENTS_SLOT_MS - 1) / AGENTS_SLOT_MS;
    l->pings.look_ms = at_ms;
    queue_remove(&l->pings.on_wheel);
    queue_push(&a->wheel[(slot > a->wheel_slot ? slot : a->wheel_slot + 1) % AGENTS_SLOTS], &l->pings.on_wheel);
}

/* The work on volumes goes on with each ping, and must not slow down. Nor must an agent wait for its next probe. */
static uint32_t interval_ms(struct agents *a, const struct agent_link *l) {
    if (agents_soft(a, l->agent)->unconfirmed) return AGENTS_PING_MS;
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    return l->volumes.again || (agent && agent->drained) ? AGENTS_PING_MS : l->pings.known_ms;
}

/* Returns the agent's first moment after `after_ms`. */
static uint64_t moment_after(const struct agent_link *l, uint32_t every_ms, uint64_t after_ms) {
    uint32_t fraction = l->agent * UINT32_C(0x9e3779b9); /* of the golden ratio: neighbours lie far apart */
    return after_ms + every_ms - (after_ms + ((uint64_t)fraction * every_ms >> 32)) % every_ms;
}

/* Looks are counted, and not the time, because the leader itself may have stood still. Nor may an overloaded leader
 * close links whose answers it has only not read: their Hellos would add to its load. So would early pings. */
static void look(struct agents *a, struct agent_link *l, uint64_t now_ms) {
    struct link_pings *p = &l->pings;
    if (p->awaited_ms && ++p->awaited_looks >= OVERDUE_LOOKS + 2 * p->round_trip_ms / AGENTS_PING_MS &&
        !link_input_waits(l->link))
        agents_soft(a, l->agent)->unconfirmed = true;
    if (p->unanswered && p->strikes < STRIKES_MAX) p->strikes++;
    if (p->strikes == STRIKES_MAX && !link_input_waits(l->link)) {
        link_close(l->link);
        return;
    }
    bool due = now_ms >= p->next_ms, asks = due || (p->expects && !p->unanswered && !link_input_waits(l->link));
    if (due) p->next_ms = moment_after(l, interval_ms(a, l), now_ms);
    if (asks) agents_link_due(a, l, DUE_PING);
    look_at(a, l, asks || p->unanswered || p->awaited_ms ? now_ms + AGENTS_PING_MS : p->next_ms);
}

bool agents_pings_tick(struct agents *a, uint64_t now_ms) {
    uint64_t last = now_ms / AGENTS_SLOT_MS;
    if (a->wheel_slot + AGENTS_SLOTS < last) a->wheel_slot = last - AGENTS_SLOTS;
    while (a->wheel_slot < last)
        agents_list_join(&a->looking, &a->wheel[++a->wheel_slot % AGENTS_SLOTS]);
    for (unsigned looks = 0; !queue_empty(&a->looking) && looks < LOOKS_MAX; looks++) {
        struct agent_link *l = QUEUE_ENTRY(a->looking.next, struct agent_link, pings.on_wheel);
        queue_remove(&l->pings.on_wheel);
        if (agents_link_of(a, l->agent) != l) continue; /* it was welcome in an earlier term */
        if (now_ms < l->pings.look_ms)
            look_at(a, l, l->pings.look_ms);
        else
            look(a, l, now_ms);
    }
    return !queue_empty(&a->looking);
}

/* ---- what happens on a link ---- */

void agents_pings_begin(struct agents *a, struct agent_link *l) {
    uint64_t now_ms = clock_mono_ms();
    uint32_t every_ms = agents_ping_ms(a);
    queue_remove(&l->pings.on_wheel);
    l->pings = (struct link_pings){.known_ms = every_ms, .heard_ms = now_ms};
    queue_init(&l->pings.on_wheel);
    /* A small cluster hears at once what its agents measure. */
    bool at_once = every_ms == AGENTS_PING_MS || agents_soft(a, l->agent)->unconfirmed;
    l->pings.next_ms = at_once ? now_ms : moment_after(l, every_ms, now_ms);
    look_at(a, l, l->pings.next_ms);
}

static const uint8_t padding[PROBE_JUMBO_BYTES];

void agents_path_probe(struct agents *a, struct agent_link *l) {
    Conclave__Link__Ping ping = CONCLAVE__LINK__PING__INIT;
    ping.has_padding = 1;
    ping.padding = (ProtobufCBinaryData){sizeof padding, (uint8_t *)padding};
    l->path_probed = true;
    (void)agents_send(a, l->link, LINK_BULK, FRAME(PING), &ping.base);
}

/* A lost probe blocks its connection. So the first ping is never one, which gives the agent time to renew leases. */
static void probe_add(struct agents *a, struct agent_link *l, uint64_t now_ms, Conclave__Link__Ping *ping) {
    const struct agent_soft *soft = agents_soft(a, l->agent);
    struct link_pings *p = &l->pings;
    bool suspect = soft->unconfirmed || soft->history.stall;
    uint64_t due_ms = p->probed_ms + (p->known_ms > AGENTS_PING_MS ? PROBE_CROWDED_MS : PROBE_MS);
    if (!p->sent_ms || p->probing || (p->probed_ms && now_ms < due_ms && !suspect)) return;
    ping->has_padding = 1;
    ping->padding.data = (uint8_t *)padding;
    ping->padding.len = suspect || a->here_count <= PROBE_JUMBO_AGENTS ? PROBE_JUMBO_BYTES : PROBE_BYTES;
    p->probing = true;
    p->probed_ms = now_ms;
}

void agents_ping(struct agents *a, struct agent_link *l, uint64_t now_ms) {
    Conclave__Link__Ping ping = CONCLAVE__LINK__PING__INIT;
    struct link_pings *p = &l->pings;
    uint32_t wanted_ms = agents_ping_ms(a);
    enum link_lane lane = p->sent_ms ? LINK_CONTROL : LINK_BULK; /* the first stays behind the Welcome */
    probe_add(a, l, now_ms, &ping);
    if (!p->awaited_ms) p->awaited_ms = now_ms;
    ping.sent_ms = p->sent_ms = now_ms;
    ping.has_ping_ms = wanted_ms != p->known_ms;
    ping.ping_ms = wanted_ms;
    Conclave__Link__TimelinePosition position;
    ping.position = timeline_position_write(timeline_now(a->lead->state), &position);
    ping.master_disk_bytes = replica_disk_wanted(a->lead->replica);
    ping.has_master_disk_bytes = ping.master_disk_bytes > 0;
    if (wanted_ms < p->known_ms) {
        p->known_ms = wanted_ms;
        p->next_ms = moment_after(l, wanted_ms, now_ms);
    }
    p->unanswered = true;
    (void)agents_send(a, l->link, lane, FRAME(PING), &ping.base);
}

static void confirmation_take(struct agents *a, struct agent_link *l, uint64_t sent_ms) {
    struct link_pings *p = &l->pings;
    l->answered_ms = sent_ms;
    if (a->listening.answered_ms < sent_ms) a->listening.answered_ms = sent_ms;
    if (p->awaited_ms && sent_ms >= p->awaited_ms) {
        /* The estimate rises slowly, so that one outage does not excuse the next. */
        uint64_t took_ms = p->heard_ms > sent_ms ? p->heard_ms - sent_ms : 0;
        uint32_t most_ms = p->round_trip_ms + AGENTS_PING_MS / 4;
        if (most_ms > STRIKES_MAX * AGENTS_PING_MS) most_ms = STRIKES_MAX * AGENTS_PING_MS;
        p->round_trip_ms = took_ms < most_ms ? (uint32_t)took_ms : most_ms;
        p->awaited_ms = 0;
        p->awaited_looks = 0;
    }
    if (!p->probing || sent_ms < p->probed_ms || agents_link_here(a, l->agent) != l) return;
    p->probing = false;
    agents_soft(a, l->agent)->unconfirmed = false;
}

void agents_pong_take(struct agents *a, struct agent_link *l, const Conclave__Link__Pong *pong) {
    struct link_pings *p = &l->pings;
    if (pong->sent_ms <= p->sent_ms) confirmation_take(a, l, pong->sent_ms); /* it echoes what we sent */
    if (pong->has_ping_ms && pong->sent_ms == p->sent_ms && pong->ping_ms == agents_ping_ms(a))
        p->known_ms = pong->ping_ms;
}

void agents_heard(struct agent_link *l, uint64_t now_ms) {
    l->pings.heard_ms = now_ms;
    l->pings.unanswered = l->pings.expects = false;
    l->pings.strikes = 0;
}

void agents_expect(struct agents *a, struct agent_link *l) {
    if (l->pings.expects || l->pings.known_ms == AGENTS_PING_MS) return;
    uint64_t at_ms = clock_mono_ms() + AGENTS_PING_MS;
    l->pings.expects = true;
    if (at_ms < l->pings.look_ms) look_at(a, l, at_ms);
}

bool agents_heard_since(struct agents *a, uint32_t agent, uint64_t mono_ms) {
    struct agent_link *l = agents_link_here(a, agent);
    if (l && l->pings.heard_ms < mono_ms) agents_expect(a, l);
    return l && l->pings.heard_ms >= mono_ms && !agents_stall(a, agent);
}

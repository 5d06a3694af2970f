/* SPDX-License-Identifier: Apache-2.0
 * A machine is lost only if no master hears it. An agent without a leader asks all masters in turn, so a follower needs
 * no pings: it names those agents to the leader, whose count of their silence then begins anew.
 *
 * If that lasts, a follower relays the link (relay.c). And if a follower hears more agents that the leader lacks than
 * the leader has links, it takes over. Each such step wins agents, so leadership does not go in circles. */
#include <inttypes.h>

#include "base/log.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/leaderless.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/agent_identity.h"
#include "wire/protobuf.h"

#define NOTE_MARK        0     /* link.proto, Vouch */
#define REFUSED_MS       60000 /* an agent that was refused asks again within half of that */
#define HAND_OVER_MS     600000
#define HAND_OVER_TRY_MS 10000

/* ---- a follower ---- */

void agents_vouch_tick(struct agents *a) {
    Conclave__Link__Vouch vouch = CONCLAVE__LINK__VOUCH__INIT;
    /* Keep the list until a leader can use it, because the agents may not ask again during a short term. */
    if (a->vouched_count < AGENTS_VOUCHED_MAX && !leader_known(a->lead, NULL, NULL)) return;
    vouch.agents = a->vouched;
    vouch.n_agents = a->vouched_count;
    a->vouched_count = 0;
    if (vouch.n_agents == 0 || !a->lead->leader_id || a->lead->role == REPLICA_LEADER) return;
    buf_clear(&a->out);
    if (buf_append_byte(&a->out, NOTE_MARK) == 0 && protobuf_print(&vouch.base, &a->out) == 0)
        replica_note(a->lead->replica, a->lead->leader_id, a->out.data, a->out.len);
}

void agents_hello_heard(struct agents *a, const struct agent_link *l, const Conclave__Link__Hello *hello, bool vouch) {
    const bool leaderless = !leader_known(a->lead, NULL, NULL);
    if (!vouch && !leaderless && a->report.timers.count == 0) return;
    const struct agent *agent = state_agent_by_uuid(a->lead->state, hello->uuid.data);
    const struct tls_identity *identity = agents_link_identity(l);
    char certificate[TLS_URI_MAX];
    if (!agent || (identity && !agent_identity_fits(agent, tls_identity_format(identity, certificate)))) return;
    if (hello->admission == CONCLAVE__LINK__ADMISSION__NEW_ADDRESS) return; /* It may be a clone of a dead machine. */
    if (hello->admission != CONCLAVE__LINK__ADMISSION__REJECTED) leader_report_agent_heard(a, agent->number);
    if (leaderless) agents_leaderless_hello(a, agent->number);
    if (!vouch) return;
    a->vouched[a->vouched_count++] = agent->number;
    if (a->vouched_count == AGENTS_VOUCHED_MAX) agents_vouch_tick(a);
}

/* ---- the leader ---- */

/* An agent that this leader refuses asks followers too, and is of no more use than a silent one. */
static void vouch_take(struct agents *a, uint64_t master, uint32_t number) {
    struct agent_soft *soft = state_agent(a->lead->state, number) ? agents_soft(a, number) : NULL;
    uint64_t now_ms = a->listening.now_ms;
    if (!soft || soft->here || (soft->refused_ms && now_ms < soft->refused_ms + REFUSED_MS)) return;
    if (!soft->indirect_ms || now_ms > soft->away_since_ms + AGENTS_INDIRECT_MS) soft->indirect_ms = now_ms;
    soft->away_since_ms = now_ms;
    soft->voucher = master;
    machine_probes_restart(a, number);
    leader_report_agent_heard(a, number);
}

bool agents_note_take(struct agents *a, uint64_t master, const uint8_t *data, size_t len) {
    struct arena arena;
    if (len > 0 && data[0] == LEADER_REPORT_MARK) {
        leader_report_receive(a, data + 1, len - 1);
        return true;
    }
    if (len > 0 && data[0] == MACHINE_PROBE_MARK) {
        machine_probes_note_take(a, master, data + 1, len - 1);
        return true;
    }
    if (len == 0 || data[0] != NOTE_MARK) return false;
    arena_init(&arena, AGENTS_ARENA_MAX);
    const Conclave__Link__Vouch *vouch = protobuf_load(&conclave__link__vouch__descriptor, data + 1, len - 1, &arena);
    for (size_t i = 0; vouch && a->lead->current && i < vouch->n_agents && i < AGENTS_VOUCHED_MAX; i++)
        vouch_take(a, master, vouch->agents[i]);
    arena_done(&arena);
    return true;
}

void agents_vouch_count(struct agents *a, const struct agent *agent, const struct agent_soft *soft) {
    struct agents_hearing *h = &a->hearing_next;
    h->direct += soft->here && !soft->here->origin;
    if (!agents_heard_indirectly(a, soft) || soft->history.stall == AGENT_STALL_PROBES) return;
    if (h->indirect++ == 0) h->first_indirect = agent->number;
    for (size_t i = 0; i < REPLICA_MEMBERS_MAX; i++) {
        if (!h->vouchers[i].master) h->vouchers[i].master = soft->voucher;
        if (h->vouchers[i].master != soft->voucher) continue;
        h->vouchers[i].agents++;
        return;
    }
}

/* Agents that stand in the queue of a new leader ask followers too, although no link is broken. */
static bool links_are_broken(const struct agents *a) {
    return a->hearing.indirect > 0 && a->listening.now_ms >= a->crowd_until_ms;
}

static void hand_over_done(void *ctx, int status, const char *why) {
    struct agents *a = ctx;
    (void)why; /* the replica logs it */
    if (status == ERR_TIMEOUT) a->hand_over_ms = a->listening.ticked_ms + HAND_OVER_TRY_MS;
}

void agents_vouch_follow(struct agents *a) {
    const struct agents_hearing *h = &a->hearing;
    size_t best = 0;
    struct err err;
    for (size_t i = 1; i < REPLICA_MEMBERS_MAX; i++)
        if (h->vouchers[i].agents > h->vouchers[best].agents) best = i;
    if (!links_are_broken(a) || h->vouchers[best].agents <= h->direct || a->listening.ticked_ms < a->hand_over_ms)
        return;
    const struct replica_change change = {
        .type = REPLICA_TRANSFER, .id = h->vouchers[best].master, .cause = ELECTION_AGENTS_UNREACHABLE};
    int rc = replica_change(a->lead->replica, &change, hand_over_done, a, &err);
    a->hand_over_ms = a->listening.ticked_ms + (rc ? HAND_OVER_TRY_MS : HAND_OVER_MS);
    log_event(LOG_WARN, "agents_hand_over", "master=%" PRIu64 " hears=%" PRIu32 " links=%" PRIu32 " %s", change.id,
              h->vouchers[best].agents, h->direct, rc ? err.text : "");
}

void agents_vouch_alarms(const struct agents *a, struct alarms *ret) {
    const struct agent *agent = links_are_broken(a) ? state_agent(a->lead->state, a->hearing.first_indirect) : NULL;
    const struct agent_soft *soft = agent ? slab_get(&a->soft, agent->number) : NULL;
    char host[48], more[48] = "";
    if (!soft || !soft->indirect_ms) return;
    printable_copy(host, sizeof host, agent->hostname);
    if (a->hearing.indirect > 1) (void)snprintf(more, sizeof more, " (and %" PRIu32 " more)", a->hearing.indirect - 1);
    alarms_add(ret, ALARM_LINK_BROKEN, 0,
               "fix the network or firewall between the two hosts; the agent's tasks keep running",
               "agent %s%s and the leader on %.47s (%.47s) cannot reach each other; master %" PRIu64 " %s", host, more,
               a->lead->config->hostname, a->lead->config->link_advertise, soft->voucher,
               soft->here ? "relays traffic" : "can reach it");
    alarms_last_on_agent(ret, agent->number);
}

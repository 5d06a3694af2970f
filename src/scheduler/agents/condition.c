/* SPDX-License-Identifier: Apache-2.0
 * The condition that agents report of themselves. It follows each Hello and ends with the link. An agent that can start
 * nothing gets no offers, and an alarm says so. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/ipv4.h"
#include "base/log.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/agents/private.h"
#include "scheduler/state/networks.h"

#define PEER_RETURN_MS 5000

static bool offers_nothing(const struct agent_link *l) {
    return l->condition && l->condition->offers_nothing;
}

/* The leader reacts at once: it takes back what it has offered of a full agent. */
static void change_follow(struct agents *a, const struct agent_link *l) {
    const struct agent *agent = state_agent(a->lead->state, l->agent);
    const struct agent_condition *c = l->condition;
    if (!agent || agents_link_of(a, l->agent) != l) return; /* not welcome yet, or not by us */
    if (c->offers_nothing) {
        log_event(LOG_WARN, "agent_full", "agent=%s host=%s code=%s %s", agent->id, agent->hostname,
                  c->n ? c->alarms[0].code : "", c->n ? c->alarms[0].text : "");
        a->lead->listener.on_agent_away(a->lead->listener.ctx, l->agent);
    } else {
        log_event(LOG_INFO, "agent_has_room", "agent=%s host=%s", agent->id, agent->hostname);
        a->lead->listener.on_agent_ready(a->lead->listener.ctx, l->agent);
    }
}

void agents_condition_take(struct agents *a, struct agent_link *l, const uint8_t *payload, size_t len) {
    struct agent_condition now;
    struct err err = {0};
    if (agent_condition_decode(payload, len, &now, &err) != 0) {
        agents_refuse(a, l, err.text, false);
        return;
    }
    now.arrived_ms = a->listening.now_ms;
    if (agents_link_of(a, l->agent) == l) agents_soft(a, l->agent)->disk_stalled = now.disk_stalled;
    bool before = offers_nothing(l);
    size_t size = offsetof(struct agent_condition, alarms) + now.n * sizeof *now.alarms; /* most have none */
    struct agent_condition *kept = realloc(l->condition, size);
    if (!kept) {
        agents_refuse(a, l, "out of memory", false); /* its next Hello says it again */
        return;
    }
    l->condition = memcpy(kept, &now, size);
    if (now.floating_ip_count && !a->census.floating_ips.count) (void)agents_census(a); /* starts their timers */
    agents_shutdown_follow(a, l); /* at once, because an agent without tasks is about to end */
    if (now.offers_nothing == before) return;
    l->condition_ms = clock_mono_ms();
    change_follow(a, l);
}

uint32_t agents_tasks_max(struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_of(a, agent);
    return l && l->condition ? l->condition->tasks_max : 0;
}

bool agents_relieved_by(struct agents *a, uint32_t agent, const char *task_id) {
    const struct agent_link *l = agents_link_of(a, agent);
    return l && l->condition && agent_condition_relieved_by(l->condition, task_id);
}

uint64_t agents_disk_relief_bytes(struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_of(a, agent);
    return l && offers_nothing(l) ? l->condition->disk_relief_bytes : 0;
}

bool agents_disk_is_full(struct agents *a, uint32_t agent) {
    const struct agent_link *l = agents_link_of(a, agent);
    for (size_t i = 0; l && l->condition && i < l->condition->n; i++)
        if (!strcmp(l->condition->alarms[i].code, ALARM_AGENT_DISK_FULL)) return true;
    return false;
}

/* Peers notice the loss of a machine slightly before the leader does, and its return slightly later. */
static bool is_absent_lately(struct agents *a, uint32_t agent) {
    const struct agent_soft *soft = agents_soft(a, agent);
    if (!soft->here || soft->here->pings.strikes > 0) return true;
    return soft->history.deficit_ms > 0 && a->listening.now_ms < soft->history.changed_ms + PEER_RETURN_MS;
}

/* Returns the agent that a NETWORK_PEER_SILENT alarm is about, unless an agent at that address responds to the leader.
 * Agents of all versions identify the peer only by the address at the start of the text. */
static const struct agent *absent_peer(struct agents *a, const char *text) {
    const struct agent *absent = NULL;
    uint32_t host;
    if (!ipv4_parse(text, strcspn(text, " "), &host)) return NULL;
    for (const struct address_block *b = NULL; (b = state_block_next(a->lead->state, b ? b->number : 0));) {
        if (b->host != host) continue;
        if (!is_absent_lately(a, b->agent)) return NULL;
        absent = state_agent(a->lead->state, b->agent);
    }
    return absent;
}

/* Returns the advice of the agent's alarm about a full kernel table that makes it drop packets, or NULL. */
static const char *full_table_advice(struct agents *a, uint32_t agent, const char **ret_table) {
    const struct agent_link *l = agents_link_of(a, agent);
    for (size_t i = 0; l && l->condition && i < l->condition->n; i++) {
        bool conntrack = !strcmp(l->condition->alarms[i].code, ALARM_HOST_CONNTRACK_FULL);
        if (!conntrack && strcmp(l->condition->alarms[i].code, ALARM_HOST_NEIGHBORS_FULL) != 0) continue;
        *ret_table = conntrack ? "connection tracking" : "neighbor";
        return l->condition->alarms[i].next;
    }
    return NULL;
}

/* An agent attributes lost probes to a firewall or the MTU. If a kernel table is full on its machine or on the silent
 * peer, this adds the alarm with that cause instead, and returns true. */
static bool full_table_alarm_add(struct agents *a, const struct agent *agent, const struct agent_link *l, size_t i,
                                 struct alarms *ret) {
    const char *code = l->condition->alarms[i].code, *text = l->condition->alarms[i].text, *table = "";
    bool silent = !strcmp(code, ALARM_NETWORK_PEER_SILENT);
    bool probes_lost = silent || !strcmp(code, ALARM_NETWORK_FORWARD_DROPPED) ||
                       !strcmp(code, ALARM_NETWORK_HOST_CLOSED) || !strcmp(code, ALARM_NETWORK_MTU);
    if (!probes_lost) return false;
    const struct agent *full = agent;
    const char *advice = full_table_advice(a, agent->number, &table);
    uint32_t peer = 0;
    if (silent) (void)ipv4_parse(text, strcspn(text, " "), &peer);
    for (const struct address_block *b = NULL;
         peer && !advice && (b = state_block_next(a->lead->state, b ? b->number : 0));) {
        full = b->host == peer ? state_agent(a->lead->state, b->agent) : NULL;
        if (full) advice = full_table_advice(a, full->number, &table);
    }
    if (!advice) return false;
    char host[64], full_host[64];
    printable_copy(host, sizeof host, agent->hostname);
    printable_copy(full_host, sizeof full_host, full->hostname);
    alarms_add(ret, code, l->condition_ms, advice,
               "agent %s: stack traffic is dropped while the %s table of %s is full", host, table, full_host);
    alarms_last_about(ret, agent->number);
    alarms_last_on_agent(ret, full->number);
    return true;
}

/* An agent cannot tell a dead peer from a blocked tunnel, so the leader replaces its advice. */
static void condition_alarm_add(struct agents *a, const struct agent *agent, const struct agent_link *l, size_t i,
                                struct alarms *ret) {
    const struct agent_condition *c = l->condition;
    const struct agent *peer =
        strcmp(c->alarms[i].code, ALARM_NETWORK_PEER_SILENT) ? NULL : absent_peer(a, c->alarms[i].text);
    char host[64], advice[200];
    if (!peer && full_table_alarm_add(a, agent, l, i, ret)) return;
    if (peer) {
        printable_copy(host, sizeof host, peer->hostname);
        (void)snprintf(advice, sizeof advice,
                       "check the power and network connection of %s, which has also stopped responding to the leader",
                       host);
    }
    printable_copy(host, sizeof host, agent->hostname);
    alarms_add(ret, c->alarms[i].code, l->condition_ms, peer ? advice : c->alarms[i].next, "agent %s%s: %s", host,
               c->offers_nothing ? " is excluded from offers" : "", c->alarms[i].text);
    alarms_last_about(ret, agent->number);
    alarms_last_on_agent(ret, peer ? peer->number : agent->number);
}

void agents_condition_alarms(struct agents *a, const struct agents_census *census, struct alarms *ret) {
    unsigned more = census->alarmed - census->listed;
    for (unsigned listed = 0; listed < census->listed; listed++) {
        const struct agent *agent = state_agent(a->lead->state, census->first_alarmed[listed]);
        const struct agent_link *l = agent ? agents_link_of(a, agent->number) : NULL;
        for (size_t i = 0; l && l->condition && i < l->condition->n; i++)
            condition_alarm_add(a, agent, l, i, ret);
    }
    if (more) alarms_add(ret, ALARM_AGENTS_MORE, 0, "check the leader's log", "%u more agents have alarms", more);
    if (more && !census->unlisted_alarm) alarms_last_only_warns(ret);
}

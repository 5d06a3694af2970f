/* SPDX-License-Identifier: Apache-2.0
 * Two processes that claim to be one agent, because a work directory was copied or a machine cloned. If they took
 * turns, each would report the other's tasks as ended, and a database would run on two diverging disks.
 *
 * A Hello with the same process number is the same agent on a new link. For any other, this file pings the connected
 * process, collects the facts for twin_verdict.h, and raises the alarm. The leader stores nothing about a clone: the
 * clone records its own rejection (agent/store/admission.h) and reports it to every leader. */
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/released_text.h"
#include "scheduler/agents/private.h"
#include "scheduler/agents/twin_verdict.h"

#define AGENTS_ANSWER_MS 2000
#define AGENTS_AGAIN_MS  500  /* between two tries of the new process */
#define AGENTS_MOVED_MS  2000 /* likewise, while it waits for the agent timeout */
#define AGENTS_TERM_MS   10000

#define CLONE_REASON "another machine has this agent's identity: see the alarm TWO_AGENTS in conclave status"

/* Never 0. */
static uint64_t text_hash(const char *text) {
    return text ? hash64_of(text, strlen(text)) | 1 : 1;
}

/* ---- the alarm ---- */

static bool twin_is_at(const struct twin *t, const struct agent_link *l) {
    return strncmp(t->address, agents_link_peer(l)->host, sizeof t->address - 1) == 0;
}

static struct twin *twin_place(struct agents *a, uint32_t agent, const struct agent_link *l) {
    struct twin *oldest = a->twins;
    for (size_t i = 0; i < AGENTS_TWINS_MAX; i++) {
        struct twin *t = &a->twins[i];
        if (t->agent == agent && twin_is_at(t, l)) return t;
        if (t->last_ms < oldest->last_ms) oldest = t;
    }
    *oldest = (struct twin){.agent = agent};
    return oldest;
}

/* A clone has the original's host name and --advertise, so only the source address identifies it. */
static void twin_note(struct agents *a, const struct agent_link *l, const struct agent *agent,
                      const Conclave__Link__Hello *hello) {
    uint64_t now_ms = clock_mono_ms();
    struct twin *t = twin_place(a, agent->number, l);
    if (t->last_ms == 0 || now_ms > t->last_ms + AGENTS_TWIN_MS) t->begun_ms = now_ms;
    t->last_ms = now_ms;
    t->boot_hash = text_hash(hello->boot_id);
    (void)snprintf(t->host, sizeof t->host, "%.63s", hello->hostname);
    (void)snprintf(t->address, sizeof t->address, "%.63s", agents_link_peer(l)->host);
}

void agents_twins_alarms(const struct agents *a, struct alarms *ret) {
    uint64_t now = clock_mono_ms();
    for (size_t i = 0; i < AGENTS_TWINS_MAX; i++) {
        const struct twin *t = &a->twins[i];
        const struct agent *agent = state_agent(a->lead->state, t->agent);
        if (!agent || now > t->last_ms + AGENTS_TWIN_MS) continue;
        const struct agent_link *here = agents_link_here(a, t->agent);
        alarms_add(
            ret, ALARM_TWO_AGENTS, t->begun_ms,
            "on the rejected machine, run conclave clone reset to register it as a new machine. If it is the original, "
            "shut down the other machine and run conclave clone adopt instead. The data on both disks is preserved",
            "duplicate agent %.60s (cloned work directory): active on %.40s (%.40s), rejected on %.40s (%.40s)",
            agent->id, agent->hostname, here && here->link ? agents_link_peer(here)->host : agent->http, t->host,
            t->address);
        alarms_last_about(ret, t->agent);
        alarms_last_on_agent(ret, t->agent);
    }
}

void agents_twins_welcome(struct agents *a, const struct agent_link *l, const Conclave__Link__Hello *hello) {
    agents_soft(a, l->agent)->peer_hash = text_hash(agents_link_peer(l)->host);
    for (size_t i = 0; i < AGENTS_TWINS_MAX; i++) { /* The alarm ends when the twin has been reset or adopted. */
        struct twin *t = &a->twins[i];
        if (t->agent && twin_is_at(t, l) && t->boot_hash == text_hash(hello->boot_id)) *t = (struct twin){0};
    }
}

void agents_clone_answer(struct agents *a, struct agent_link *l, const Conclave__Link__Hello *hello) {
    const struct agent *agent = state_agent_by_uuid(a->lead->state, hello->uuid.data);
    if (!agents_identity_fits(a, l, agent)) return;
    if (agent) twin_note(a, l, agent, hello);
    agents_refuse_clone(a, l, CLONE_REASON);
}

/* ---- the facts ---- */

static bool other_boot(const struct agent *agent, const Conclave__Link__Hello *hello) {
    return hello->boot_id && *agent->boot_id && strcmp(agent->boot_id, hello->boot_id) != 0;
}

/* What the Hello says is not enough, because a clone has the same --advertise. A name proves nothing here. */
static bool from_own_address(const struct agent_link *l, const struct agent *agent) {
    struct address recorded;
    struct sockaddr_storage numeric;
    if (address_parse(agent->http, 0, 0, &recorded, NULL) || address_to_sockaddr(&recorded, &numeric, NULL))
        return false;
    address_from_sockaddr((struct sockaddr *)&numeric, &recorded); /* the spelling of link_peer */
    return strcmp(recorded.host, agents_link_peer(l)->host) == 0;
}

static bool was_accepted_in(const Conclave__Link__Hello *hello, const char *boot_id) {
    const ProtobufCBinaryData *accepted = &hello->accepted_boot_id;
    return accepted->len && boot_id && accepted->len == strlen(boot_id) &&
           memcmp(accepted->data, boot_id, accepted->len) == 0;
}

/* Restored masters may have an older boot ID than the agent, so the comparison needs the same history. */
static bool is_outdated(const struct agents *a, const struct agent *agent, const Conclave__Link__Hello *hello) {
    if (!hello->fence || hello->fence->incarnation != state_incarnation(a->lead->state)) return false;
    if (agents_hello_proves_rollback(a, hello)) return false;
    return hello->accepted_boot_id.len && !was_accepted_in(hello, agent->boot_id);
}

/* For a Hello with another boot ID than the record. A host that has not rebooted since it was accepted has been
 * running beside the incumbent. */
static bool is_elsewhere(const struct agent_soft *soft, const struct agent_link *l, const struct agent *agent,
                         const Conclave__Link__Hello *hello) {
    if (soft->peer_hash) return soft->peer_hash != text_hash(agents_link_peer(l)->host);
    return strcmp(agent->http, hello->http) != 0 || was_accepted_in(hello, hello->boot_id);
}

/* An answer counts only against the process for which the ping was sent. An earlier answer may come from the same
 * machine before its reboot. */
static enum twin_incumbent incumbent_check(struct agents *a, struct agent_link *here, uint64_t process) {
    struct agent_soft *soft = agents_soft(a, here->agent);
    uint64_t now = clock_mono_ms();
    if (soft->asked_ms) {
        bool answered = here->answered_ms >= soft->asked_ms;
        if (answered && soft->asked_for == process) {
            soft->asked_ms = 0; /* the next try pings again */
            return INCUMBENT_ANSWERS;
        }
        if (now < soft->asked_ms + AGENTS_ANSWER_MS) return INCUMBENT_PINGED;
        if (!answered) return INCUMBENT_SILENT;
    }
    soft->asked_ms = now;
    soft->asked_for = process;
    agents_ping(a, here, now);
    return INCUMBENT_PINGED;
}

/* Whether the agent has booted with a new address on the host of the only master. */
static bool moved_with_master(const struct agents *a, const struct agent_link *l, const Conclave__Link__Hello *hello) {
    const char *master = a->lead->config->address.current.host;
    return hello->admission == CONCLAVE__LINK__ADMISSION__NEW_ADDRESS && *master &&
           !strcmp(master, agents_link_peer(l)->host);
}

/* A clone of the master's host would take over the original's WireGuard sessions with the other hosts. Those hosts
 * connect to this master only after an operator has given them its new address. */
static bool awaits_other_hosts(const struct agents *a) {
    struct state_counts counts;
    state_counts(a->lead->state, &counts);
    return detected_address_changed(&a->lead->config->address) && a->here_count == 0 &&
           counts.agents_active + counts.agents_unreachable > 1;
}

static struct twin_facts facts_collect(struct agents *a, const struct agent_link *l, const struct agent *agent,
                                       const Conclave__Link__Hello *hello) {
    const struct agent_soft *soft = agents_soft(a, agent->number);
    uint64_t timeout_at_ms = agents_away_since(a, soft) + state_config(a->lead->state)->agent_timeout_ms;
    /* A stalled agent is unreachable although its machine runs, so a clone must not slip in between two links. */
    bool lost = agent->status != AGENT_ACTIVE && !soft->history.stall && !soft->mark_inherited;
    bool timed_out = !soft->here && (lost || a->listening.now_ms >= timeout_at_ms);
    struct twin_facts f = {
        .vacated = agent->shutdown_wall_ms || timed_out || (!soft->here && moved_with_master(a, l, hello)),
        .new_leader = leader_current_for_ms(a->lead) < AGENTS_TERM_MS,
        .other_boot = other_boot(agent, hello),
        .moved = hello->admission == CONCLAVE__LINK__ADMISSION__NEW_ADDRESS,
        .outdated = is_outdated(a, agent, hello),
        .elsewhere = is_elsewhere(soft, l, agent, hello),
        .advertised_address = from_own_address(l, agent),
        .adopted = hello->admission == CONCLAVE__LINK__ADMISSION__ADOPTED,
    };
    if (hello->admission == CONCLAVE__LINK__ADMISSION__UNRECORDED) f.moved = f.elsewhere && !f.advertised_address;
    f.incumbent = soft->here ? incumbent_check(a, soft->here, hello->process) : INCUMBENT_ABSENT;
    return f;
}

/* ---- the answer ---- */

bool agents_place_free(struct agents *a, struct agent_link *l, const struct agent *agent,
                       const Conclave__Link__Hello *hello) {
    const struct agent_link *here = agents_link_of(a, agent->number);
    if (!hello->has_process || (!here && !other_boot(agent, hello))) return true;
    if (here && (here == l || here->process == 0 || here->process == hello->process)) return true;
    if (moved_with_master(a, l, hello) && awaits_other_hosts(a)) {
        agents_refuse_for(a, l,
                          "the master's host booted with a different address and may be a clone: see "
                          "MASTER_ADDRESS_CHANGED in conclave status",
                          AGENTS_MOVED_MS);
        return false;
    }
    const struct twin_facts facts = facts_collect(a, l, agent, hello);
    switch (twin_verdict_of(&facts)) {
    case TWIN_ACCEPT:
        if (here)
            log_event(LOG_WARN, "agent_replaced", "agent=%s host=%s why=\"the process before does not answer\"",
                      agent->id, hello->hostname);
        return true;
    case TWIN_AWAIT_PING:
        agents_refuse_for(
            a, l,
            facts.other_boot && facts.advertised_address
                ? "this host was rebooted: the leader is checking whether the previous connection is still alive"
                : "another agent uses the same work directory: the leader is checking whether that agent is still "
                  "running",
            AGENTS_AGAIN_MS);
        break;
    case TWIN_AWAIT_TERM:
        agents_refuse_for(a, l,
                          "this host booted with a different address: the newly elected leader is waiting up to 10 s "
                          "in case the agent is still running at the old address",
                          AGENTS_AGAIN_MS);
        break;
    case TWIN_AWAIT_TIMEOUT:
        agents_refuse_for(a, l,
                          "this host booted with a different address and may be a clone: the leader is waiting until "
                          "the original agent has been unresponsive for agent_timeout_ms",
                          AGENTS_MOVED_MS);
        break;
    case TWIN_DUPLICATE:
        twin_note(a, l, agent, hello);
        agents_refuse(a, l, RELEASED_DUPLICATE_AGENT " (alarm TWO_AGENTS in conclave status)", false);
        break;
    case TWIN_CLONE:
        twin_note(a, l, agent, hello);
        agents_refuse_clone(a, l, CLONE_REASON);
        /* From now on this clone only watches, so followers that vouch for the agent mean the real one. */
        if (hello->has_admission) agents_soft(a, agent->number)->refused_ms = 0;
        break;
    }
    return false;
}

/* SPDX-License-Identifier: Apache-2.0
 * Two processes that claim to be one agent, because a work directory was copied or a machine cloned. If they took
 * turns, each would report the other's tasks as ended. So the process that is here keeps its place as long as it
 * answers. A Hello with
 *
 *   the same process number   is the same agent on a new link, and replaces the old link
 *   another number            makes the leader ping the old link. If that answers, the new process is refused, and an
 *                             alarm names both. After AGENTS_ANSWER_MS without an answer the new process is accepted
 *
 * When no process is here yet, the first one is accepted. But a new leader does not know yet whether the recorded agent
 * still runs, and a clone looks like a reboot: it has the same ids and another boot id. It is a reboot if the host had
 * shut down, or if the link comes from the recorded agent's own address, which a clone cannot have beside it. Any other
 * process of another boot waits for AGENTS_TERM_MS of the term. */
#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/log.h"
#include "scheduler/agents/private.h"

#define AGENTS_ANSWER_MS 2000
#define AGENTS_AGAIN_MS  500 /* between two tries of the new process */
#define AGENTS_TERM_MS   10000

static struct twin *twin_place(struct agents *a, uint32_t agent, const char *http) {
    struct twin *oldest = a->twins;
    for (size_t i = 0; i < AGENTS_TWINS_MAX; i++) {
        struct twin *t = &a->twins[i];
        if (t->agent == agent && strncmp(t->http, http, sizeof t->http - 1) == 0) return t;
        if (t->last_ms < oldest->last_ms) oldest = t;
    }
    *oldest = (struct twin){.agent = agent};
    return oldest;
}

static void twin_note(struct agents *a, const struct agent *agent, const Conclave__Link__Hello *hello,
                      uint64_t now_ms) {
    struct twin *t = twin_place(a, agent->number, hello->http);
    if (t->last_ms == 0 || now_ms > t->last_ms + AGENTS_TWIN_MS) t->begun_ms = now_ms;
    t->last_ms = now_ms;
    (void)snprintf(t->host, sizeof t->host, "%.63s", hello->hostname);
    (void)snprintf(t->http, sizeof t->http, "%.63s", hello->http);
}

void agents_twins_alarms(const struct agents *a, struct alarms *ret) {
    uint64_t now = clock_mono_ms();
    for (size_t i = 0; i < AGENTS_TWINS_MAX; i++) {
        const struct twin *t = &a->twins[i];
        const struct agent *agent = state_agent(a->lead->state, t->agent);
        if (!agent || now > t->last_ms + AGENTS_TWIN_MS) continue;
        alarms_add(ret, "TWO_AGENTS", t->begun_ms,
                   "stop one of them; a machine that was cloned needs an empty --work-dir and a machine id of its own",
                   "agent %.60s is on %.40s (%.40s), and refused on %.40s (%.40s): both have its work directory",
                   agent->id, agent->hostname, agent->http, t->host, t->http);
    }
}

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

/* No process is here in this term. */
static bool place_unclaimed(struct agents *a, struct agent_link *l, const struct agent *agent,
                            const Conclave__Link__Hello *hello) {
    uint64_t current_ms = leader_current_for_ms(a->lead);
    if (!other_boot(agent, hello) || !hello->has_process || agent->status != AGENT_ACTIVE) return true;
    if (current_ms >= AGENTS_TERM_MS || agent->shutdown_wall_ms || from_own_address(l, agent)) return true;
    agents_refuse_for(a, l,
                      "this host was booted, and does not connect from the address that its agent had: the leader is "
                      "new, and waits up to 10 s in case that agent still runs there",
                      (uint32_t)(AGENTS_TERM_MS - current_ms));
    return false;
}

bool agents_place_free(struct agents *a, struct agent_link *l, const struct agent *agent,
                       const Conclave__Link__Hello *hello) {
    struct agent_link *here = agents_link_of(a, agent->number);
    uint64_t now = clock_mono_ms();
    if (!here) return place_unclaimed(a, l, agent, hello);
    if (here == l || !hello->has_process || here->process == 0 || here->process == hello->process) return true;
    struct agent_soft *soft = agents_soft(a, agent->number);
    if (soft->asked_ms == 0) {
        soft->asked_ms = now;
        agents_ping(a, here, now);
    } else if (here->answered_ms >= soft->asked_ms) {
        soft->asked_ms = 0; /* the next try pings again */
        twin_note(a, agent, hello, now);
        agents_refuse(
            a, l, "another agent uses the same work directory: stop one of them (alarm TWO_AGENTS in conclave status)",
            false);
        return false;
    } else if (now >= soft->asked_ms + AGENTS_ANSWER_MS) {
        log_event(LOG_WARN, "agent_replaced", "agent=%s host=%s why=\"the process before does not answer\"", agent->id,
                  hello->hostname);
        return true;
    }
    agents_refuse_for(a, l,
                      other_boot(agent, hello) && from_own_address(l, agent)
                          ? "this host was rebooted: the leader checks whether its old link is dead"
                          : "another agent uses the same work directory: the leader checks whether it still runs",
                      AGENTS_AGAIN_MS);
    return false;
}

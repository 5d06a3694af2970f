/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/floating_peers.h"

#include "base/slab.h"
#include "scheduler/agents/agent_condition.h"
#include "scheduler/state/services/floating_ip.h"
#include "services/spec/authority.h"

struct peers {
    const struct service *address, *proxy;
    struct floating_ip_settings settings;
    struct slab_table listed; /* by address: whether a current agent has it */
};

static void services_find(const struct state *state, struct peers *p) {
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        if (s->stopped || s->removed) continue;
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        if (!p->address && floating_ip_settings_read(spec, &p->settings)) p->address = s;
        if (spec_proxy_delivery(spec) != PROXY_POLLS) p->proxy = s;
    }
}

static bool could_hold(const struct peers *p, const struct agent *agent) {
    if (agent->ephemeral || !service_copies_on(p->address, agent->number)) return false;
    return !p->settings.every_host || (p->proxy && service_copies_on(p->proxy, agent->number));
}

/* Marks the peers that still exist. Returns an agent that is missing from a list of all hosts, or NULL. */
static const struct agent *members_mark(const struct state *state, struct peers *p) {
    const struct agent *missing = NULL;
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (agent_given_up(a)) continue;
        bool *exists = slab_get(&p->listed, floating_ip_peer_of(a));
        if (exists) *exists = true;
        if (!exists && !missing && p->settings.wants_all_peers && could_hold(p, a)) missing = a;
    }
    return missing;
}

/* A peer that matches no agent at all may be a host's address on another interface. */
static const struct agent *removed_peer(const struct state *state, const struct peers *p) {
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        const bool *exists = slab_get(&p->listed, floating_ip_peer_of(a));
        if (exists && !*exists) return a;
    }
    return NULL;
}

void floating_peers_alarms(const struct state *state, struct alarms *ret) {
    struct peers p = {0};
    char address[16], host[48];
    services_find(state, &p);
    /* Multicast needs no list, and a hook follows a single proxy to any host. */
    if (!p.address || !*p.settings.peers || (p.settings.uses_hook && !p.settings.every_host)) return;
    slab_init(&p.listed, sizeof(bool));
    for (uint32_t peer; (peer = floating_ip_peer_next(&p.settings.peers));)
        if (!slab_get(&p.listed, peer)) *(bool *)slab_put(&p.listed, peer) = false;
    const struct agent *missing = members_mark(state, &p), *agent = missing ? missing : removed_peer(state, &p);
    slab_done(&p.listed);
    if (!agent) return;
    printable_copy(address, sizeof address, p.settings.address);
    printable_copy(host, sizeof host, agent->hostname);
    alarms_add(ret, ALARM_FLOATING_IP_PEERS_OUTDATED, 0,
               p.settings.wants_all_peers ? "update the list of peers with conclave proxy up"
                                          : "list the current hosts with conclave proxy up --peers IP,...",
               "floating IP %s cannot move to %s, which %s", address, host,
               missing ? "is not in its list of peers" : "has left the cluster but is still in its list of peers");
}

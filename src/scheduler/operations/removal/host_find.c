/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/operations/removal/host_find.h"

#include <string.h>

#include "base/number.h"
#include "net/address.h"
#include "scheduler/node/members.h"

struct masters {
    struct replica_status status;
    struct member_view views[REPLICA_MEMBERS_MAX];
};

struct matches {
    struct found_host host;
    unsigned agents, masters; /* the first does not count agents that were given up */
};

static bool has_address(const char *endpoint, const char *host) {
    struct address address;
    return address_parse(endpoint, 0, 0, &address, NULL) == 0 && !strcmp(address.host, host);
}

/* An agent that was given up matches only if no other one does, because its host may have been reinstalled. */
static struct matches matches_of(const struct state *state, const struct masters *masters, const char *text) {
    struct matches m = {0};
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));) {
        if (strcmp(a->hostname, text) != 0 && !has_address(a->http, text)) continue;
        if (!agent_given_up(a) || !m.agents) m.host.agent = a;
        m.agents += !agent_given_up(a);
    }
    for (unsigned i = 0; i < masters->status.peer_count; i++) {
        if (!has_address(masters->status.peers[i].address, text) && !has_address(masters->views[i].http, text))
            continue;
        m.host.master = masters->views[i].id;
        m.masters++;
    }
    return m;
}

/* Adds the other half of a host of which one half is known. */
static void host_complete(const struct state *state, const struct masters *masters, const char *endpoint,
                          struct found_host *host) {
    struct address address;
    if (address_parse(endpoint, 0, 0, &address, NULL) != 0) return;
    const struct matches m = matches_of(state, masters, address.host);
    host->shares_address = m.agents > 1 || m.masters > 1 || (host->agent && host->agent != m.host.agent);
    if (!host->shares_address) *host = m.host;
}

/* A master may advertise its host's name while the agent advertises an IP address. */
static void master_by_name(const struct state *state, const struct masters *masters, struct found_host *host) {
    const struct matches m = matches_of(state, masters, host->agent->hostname);
    if (m.masters == 1 && m.host.agent == host->agent && m.agents <= 1) host->master = m.host.master;
}

/* A working master may belong to a later installation than an absent agent with the same address. */
static bool may_be_reinstalled(const struct masters *masters, const struct found_host *host, bool is_named_by_id) {
    const struct masters_health *health = &masters->status.health;
    const unsigned i = masters_health_index(health, host->master);
    const bool is_absent = agent_given_up(host->agent) || (is_named_by_id && host->agent->status != AGENT_ACTIVE);
    return is_absent && i < health->count && health->masters[i].works;
}

/* Logs call master 1 "m1". Returns the number of masters if the name is not the ID of one. */
static unsigned master_index(const struct masters *masters, const char *name) {
    const char *digits = name + (*name == 'm');
    uint64_t id;
    if (!number_parse(digits, strlen(digits), UINT64_MAX, &id)) return masters->status.peer_count;
    unsigned i = 0;
    while (i < masters->status.peer_count && masters->views[i].id != id)
        i++;
    return i;
}

int host_find(const struct leader *lead, const char *name, struct found_host *ret, struct err *err) {
    struct masters masters;
    replica_status(lead->replica, &masters.status);
    const unsigned count = members_view(lead, &masters.status, masters.views), index = master_index(&masters, name);
    const struct matches m = matches_of(lead->state, &masters, name);
    *ret = (struct found_host){.agent = state_agent_by_id(lead->state, name)};
    if (!ret->agent && (m.agents > 1 || m.masters > 1))
        return err_set(err, ERR_EXISTS,
                       "Several agents or masters match %.64s: use an ID from conclave agent ls or conclave members ls",
                       name);
    if (!ret->agent) *ret = m.host;
    if (ret->agent) {
        host_complete(lead->state, &masters, ret->agent->http, ret);
        if (ret->agent && !ret->master && !ret->shares_address) master_by_name(lead->state, &masters, ret);
        if (!m.masters && may_be_reinstalled(&masters, ret, !m.host.agent))
            *ret = (struct found_host){.agent = ret->agent, .shares_address = true};
    } else if (!ret->master && index < count) {
        ret->master = masters.views[index].id;
        host_complete(lead->state, &masters, masters.status.peers[index].address, ret);
    }
    if (ret->agent || ret->master) return 0;
    return err_set(err, ERR_NOT_FOUND, "Host %.64s was not found: see conclave agent ls and conclave members ls", name);
}

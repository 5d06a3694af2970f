/* SPDX-License-Identifier: Apache-2.0
 * Selects the hosts of the proxy on every host. Names become agent IDs, because any agent can choose any name. */
#include <string.h>

#include "cli/proxy/proxy.h"
#include "net/address.h"
#include "services/spec/authority.h"

typedef Conclave__Admin__Agent Agent;

struct selection {
    struct service_client *client;
    const Conclave__Admin__Status *status;
    const Conclave__Admin__Agents *agents;
    const char *hosts; /* the value of PROXY_HOSTS_LABEL */
};

static bool is_member(const Agent *agent) {
    return strcmp(agent->status, "gone") != 0 && strcmp(agent->status, "forgotten") != 0;
}

static bool has_host(const char *endpoint, const char *host) {
    struct address address;
    return endpoint && address_parse(endpoint, 0, ADDRESS_NUMERIC, &address, NULL) == 0 && !strcmp(address.host, host);
}

/* This predicts the leader's decision, which also depends on where the agent connects from. */
static bool is_selected(const struct selection *s, const Agent *agent) {
    struct address address;
    bool is_master_host = false, has_address = address_parse(agent->http, 0, 0, &address, NULL) == 0;
    for (size_t i = 0; has_address && i < s->status->n_members; i++) {
        const Conclave__Admin__Member *master = s->status->members[i];
        is_master_host |= has_host(master->http, address.host) || has_host(master->link, address.host) ||
                          has_host(master->peer, address.host);
    }
    return is_member(agent) && proxy_hosts_include(s->hosts, agent->id, is_master_host);
}

static int name_resolve(const struct selection *s, const char *name, const char **ret) {
    struct err *err = &s->client->err;
    *ret = !strcmp(name, PROXY_HOSTS_MASTERS) || !strcmp(name, PROXY_HOSTS_ALL) ? name : NULL;
    if (*ret) return 0;
    for (size_t i = 0; i < s->agents->n_agents; i++) {
        const Agent *agent = s->agents->agents[i];
        if (!is_member(agent) || (strcmp(agent->hostname, name) != 0 && strcmp(agent->id, name) != 0)) continue;
        if (*ret)
            return err_set(err, ERR_EXISTS, "several agents are named %.60s; pass an ID from conclave agent ls", name);
        *ret = agent->id;
    }
    return *ret ? 0 : err_set(err, ERR_NOT_FOUND, "host '%.60s' not found; see conclave agent ls", name);
}

static int names_resolve(struct selection *s, const char *names) {
    struct arena *arena = &s->client->arena;
    char *rest = text_format(arena, "%s", names);
    for (const char *name, *resolved; (name = strsep(&rest, ","));) {
        int rc = name_resolve(s, name, &resolved);
        if (rc) return rc;
        s->hosts = s->hosts ? text_format(arena, "%s,%s", s->hosts, resolved) : resolved;
    }
    return 0;
}

/* Returns the agent at this address if it will not run the proxy, or else NULL. */
static const Agent *excluded_at(const struct selection *s, const char *address) {
    const Agent *excluded = NULL;
    for (size_t i = 0; i < s->agents->n_agents; i++) {
        const Agent *agent = s->agents->agents[i];
        if (!is_member(agent) || !has_host(agent->http, address)) continue;
        if (is_selected(s, agent)) return NULL;
        excluded = agent;
    }
    return excluded;
}

/* Every host forwards to the single proxy, so a DNS record may point to any of them. */
static int records_check(const struct selection *s) {
    const Conclave__Sites__Sites *sites = NULL;
    if (service_get(s->client, API(list_sites, &sites, .limit = SERVICE_ROWS_MAX))) return s->client->err.code;
    for (size_t i = 0; i < sites->n_sites; i++) {
        for (size_t k = 0; k < sites->sites[i]->n_addresses; k++) {
            const Agent *agent = excluded_at(s, sites->sites[i]->addresses[k]);
            if (agent)
                return err_set(&s->client->err, ERR_EXISTS,
                               "%.60s resolves to %.40s, which would not run the proxy; change the DNS record, or pass "
                               "--hosts masters,%.40s",
                               sites->sites[i]->name, agent->hostname, agent->hostname);
        }
    }
    return 0;
}

int hosts_select(struct example *e, const Conclave__Admin__Status *status, const char *names, Spec *spec) {
    struct service_client *c = &e->client;
    struct selection s = {.client = c, .status = status};
    const char *list = NULL;
    bool excludes = false;
    int rc = service_get(c, API(list_agents, &s.agents, .limit = 100000));
    if (rc == 0) rc = names_resolve(&s, names ? names : PROXY_HOSTS_MASTERS);
    if (rc) return rc;
    for (size_t i = 0; i < s.agents->n_agents; i++) {
        const Agent *agent = s.agents->agents[i];
        if (is_selected(&s, agent))
            list = list ? text_format(&c->arena, "%.200s, %s", list, agent->hostname) : agent->hostname;
        else
            excludes |= is_member(agent);
    }
    if (!list)
        return err_set(&c->err, ERR_EXISTS,
                       "no agent runs at the IP address of a master; name the proxy's hosts with --hosts");
    if (e->stored && !names && excludes && records_check(&s)) return c->err.code;
    if (e->stored && excludes) service_note(c, "only these hosts will accept requests for the sites: %s", list);
    deploy_label_set(&c->arena, spec, PROXY_HOSTS_LABEL, s.hosts);
    return 0;
}

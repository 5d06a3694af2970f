/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/api/services/client_rule_warnings.h"

#include <stdio.h>
#include <string.h>

#include "scheduler/state/agent_version.h"
#include "scheduler/state/networks.h"
#include "scheduler/state/services/services.h"
#include "services/proxy/client_rules.h"

/* Any tenant can name a service after the proxy, so a proxy counts only if it has a web port of its machine. */
static bool has_local_web_port(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_port_names; i++)
        if (!strncmp(spec->port_names[i], "80:", strlen("80:")) ||
            !strncmp(spec->port_names[i], "443:", strlen("443:")))
            return true;
    return false;
}

/* Whether the proxy gets all of its IPv4 clients directly. */
static bool proxy_is_direct(const struct state *state) {
    bool found = false;
    for (const struct service *s = NULL; (s = state_service_next(state, s ? s->number : 0));) {
        const Conclave__Services__Spec *spec = state_version(state, s->version)->parsed;
        if (s->stopped || (!spec->n_public_ports && !has_local_web_port(spec)) || !spec_runs_proxy(spec)) continue;
        if (spec->n_public_ports) return false;
        found = true;
    }
    return found;
}

/* Agents before 0.6.0 give every forwarded client a private address. */
static const struct agent *old_agent_find(const struct state *state) {
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (!agent_given_up(a) && agent_is_before_0_6(a)) return a;
    return NULL;
}

static const char *consequence_of(enum client_rule_fit fit) {
    if (fit == CLIENT_RULE_LISTS_PUBLIC)
        return "public clients appear as 240.x.x.x, so its public addresses never match";
    if (fit == CLIENT_RULE_LACKS_POOL) return "private clients appear as a network_pool address, so it never matches";
    return "private clients appear as a network_pool address, so it matches every private client";
}

void client_rules_warn(const struct state *state, const Conclave__Services__Spec *spec, struct volume_notes *ret) {
    struct proxy_set set;
    const struct proxy_setting *worst = NULL;
    enum client_rule_fit worst_fit = CLIENT_RULE_ABSENT;
    if (!spec_is_proxied(spec)) return;
    const struct network_settings settings = network_settings_of(state_config(state));
    proxy_set_read(spec, &set);
    for (const struct proxy_object *o = set.objects; o < set.objects + set.object_count; o++) {
        for (const struct proxy_setting *s = o->settings; s; s = s->next) {
            enum client_rule_fit fit = client_rule_judge(o, s, settings.pool);
            if (fit <= worst_fit) continue;
            worst = s;
            worst_fit = fit;
        }
    }
    if (worst && (*settings.ipv6_addresses || !proxy_is_direct(state))) {
        const struct agent *old = old_agent_find(state);
        if (old)
            VOLUME_NOTE(ret,
                        "the label %.130s cannot be judged through a forwarding machine: agent %.63s (%.20s) gives "
                        "public clients a private address; upgrade all agents, or publish the proxy's ports with mode: "
                        "host",
                        worst->key, old->hostname, old->version);
        if (worst_fit > CLIENT_RULE_FITS)
            VOLUME_NOTE(ret,
                        "the label %.130s cannot be judged through a forwarding machine or over IPv6: %s; list exactly "
                        "the private ranges, or publish the proxy's ports with mode: host",
                        worst->key, consequence_of(worst_fit));
    }
    proxy_set_done(&set);
}

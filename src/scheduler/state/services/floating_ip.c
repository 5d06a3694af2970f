/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/services/floating_ip.h"

#include <string.h>

#include "base/ipv4.h"
#include "services/spec/authority.h"

#define PEER_SEPARATORS ", "

static const char *variable_of(const Conclave__Services__Spec *spec, const char *name) {
    for (size_t i = 0; i < spec->n_environment; i++)
        if (!strcmp(spec->environment[i]->key, name)) return spec->environment[i]->value;
    return "";
}

bool floating_ip_settings_read(const Conclave__Services__Spec *spec, struct floating_ip_settings *ret) {
    if (!spec_is_floating_ip(spec)) return false;
    *ret = (struct floating_ip_settings){.address = variable_of(spec, "FLOATING_IP"),
                                         .peers = variable_of(spec, "FLOATING_PEERS"),
                                         .uses_hook = !strcmp(variable_of(spec, "FLOATING_MODE"), "hook"),
                                         .every_host = !strcmp(variable_of(spec, "FLOATING_EVERY_HOST"), "true"),
                                         .wants_all_peers = *variable_of(spec, "FLOATING_PEERS_ALL") != '\0'};
    return *ret->address != '\0';
}

uint32_t floating_ip_peer_next(const char **list) {
    const char *peer = *list + strspn(*list, PEER_SEPARATORS);
    const size_t len = strcspn(peer, PEER_SEPARATORS);
    uint32_t address;
    *list = peer + len;
    return ipv4_parse(peer, len, &address) ? address : 0;
}

uint32_t floating_ip_peer_of(const struct agent *agent) {
    uint32_t address;
    return ipv4_parse(agent->http, strcspn(agent->http, ":"), &address) ? address : 0;
}

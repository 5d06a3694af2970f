/* SPDX-License-Identifier: Apache-2.0
 * Reads the settings of examples/floating-ip, which are environment variables of its service. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_FLOATING_IP_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_FLOATING_IP_H

#include "scheduler/state/services/services.h"

struct floating_ip_settings {
    const char *address, *peers; /* borrowed from the definition */
    bool uses_hook;              /* instead of VRRP */
    bool every_host;
    bool wants_all_peers; /* The list had every host when it was deployed. */
};

/* Returns false if the definition is not that of a floating address. */
bool floating_ip_settings_read(const Conclave__Services__Spec *spec, struct floating_ip_settings *ret);
/* Moves `*list` past its next peer, and returns that peer's address. Returns 0 at the end or at an invalid entry. */
uint32_t floating_ip_peer_next(const char **list);
/* Returns the address that would name the agent in a list of peers, or 0 if it advertises no IPv4 address. */
uint32_t floating_ip_peer_of(const struct agent *agent);

#endif

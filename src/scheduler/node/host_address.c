/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/host_address.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

#include "base/ipv4.h"

#define PROCEDURE "Change master addresses in OPERATING.md"

bool host_address_only_master(const struct leader *lead) {
    struct replica_status status;
    replica_status(lead->replica, &status);
    return status.peer_count == 1;
}

static bool is_remote_ipv4(const char *host) {
    uint32_t number;
    return ipv4_parse(host, strlen(host), &number) && !ipv4_is_loopback(number);
}

static void peer_alarm(const struct replica_peer_status *peer, struct alarms *ret) {
    struct address logged;
    char next[320];
    if (peer->connected || !is_remote_ipv4(peer->source) || address_parse(peer->address, 0, 0, &logged, NULL)) return;
    if (!is_remote_ipv4(logged.host) || !strcmp(logged.host, peer->source)) return;
    (void)snprintf(next, sizeof next,
                   "if the host's address has changed, run conclave init --advertise %s on that host, and make the "
                   "address static. If the host is a clone, shut it down instead",
                   peer->source);
    alarms_add(ret, ALARM_MASTER_ADDRESS_CHANGED, 0, next,
               "master %" PRIu64 " is unreachable at %.47s, but connects from %s", peer->id, logged.host, peer->source);
    alarms_last_about(ret, peer->id);
}

static void missing_alarm(const struct master_config *config, struct alarms *ret) {
    struct address own;
    if (address_parse(config->link_advertise, 0, 0, &own, NULL) || !own_address_lacks(&own)) return;
    alarms_add(ret, ALARM_MASTER_ADDRESS_CHANGED, 0,
               "unless NAT forwards that address to this host, restore it, or run conclave init --advertise ADDRESS on "
               "this host with its new static address. If all masters have moved, see " PROCEDURE,
               "no network interface has the configured address %.47s", own.host);
}

static void followed_alarm(const struct detected_address *address, struct alarms *ret) {
    char next[400];
    (void)snprintf(next, sizeof next,
                   "make the address static and run conclave init on this host. On each host that joined before the "
                   "change, set masters = %.47s "
                   "in /etc/conclave/conclave.conf and run systemctl restart conclave-agent. If this host is a clone, "
                   "shut it down instead",
                   address->current.host);
    alarms_add(ret, ALARM_MASTER_ADDRESS_CHANGED, 0, next,
               "the address has changed from %.47s to %.47s, and other hosts may still use the old one",
               address->recorded.host, address->current.host);
}

void host_address_alarms(const struct leader *lead, uint32_t agents_connected, struct alarms *ret) {
    struct replica_status status;
    struct state_counts counts;
    if (!lead->config->exposed) return;
    if (!lead->leader_id) missing_alarm(lead->config, ret);
    if (!lead->current) return;
    replica_status(lead->replica, &status);
    for (unsigned i = 0; i < status.peer_count; i++)
        peer_alarm(&status.peers[i], ret);
    state_counts(lead->state, &counts);
    uint64_t agents = counts.agents_active + counts.agents_unreachable;
    if (agents_connected == 0 && agents > 0) missing_alarm(lead->config, ret);
    if (agents_connected <= 1 && agents > agents_connected && detected_address_changed(&lead->config->address))
        followed_alarm(&lead->config->address, ret);
}

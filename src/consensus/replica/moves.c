/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/replica/moves.h"

#include <stdio.h>
#include <string.h>

#include "consensus/peers/peers.h"

const char *moves_own_address(const struct replica_config *config) {
    for (unsigned i = 0; i < config->member_count; i++)
        if (config->members[i].id == config->node_id && peer_address_usable(config->members[i].address))
            return config->members[i].address;
    return NULL;
}

/* A master that is alone has nobody who could try its address. */
static bool own_address_works(const struct local *l) {
    const struct raft_configuration *members = core_members(&l->core);
    for (unsigned i = 0; i < members->n; i++) {
        struct peers_status peer = {0};
        if (peers_status(l->peers, members->servers[i].id, &peer) && peer.reaches_as_told) return true;
    }
    return members->n == 1;
}

static void address_find(const struct local *l, const struct raft_server *server, char ret[REPLICA_ADDRESS_MAX]) {
    struct peers_status peer = {0};
    const char *found = NULL;
    if (server->id == l->id && own_address_works(l)) found = moves_own_address(&l->config);
    if (peers_status(l->peers, server->id, &peer) && peer.reached_as_told) found = peer.told.peer;
    (void)snprintf(ret, REPLICA_ADDRESS_MAX, "%s", found ? found : server->address);
}

uint64_t moves_find(const struct local *l, struct moves *ret) {
    const struct raft_configuration *members = core_members(&l->core);
    uint64_t moved = 0;
    if (members->n > REPLICA_MEMBERS_MAX) return 0;
    for (unsigned i = 0; i < members->n; i++) {
        address_find(l, &members->servers[i], ret->addresses[i]);
        if (strcmp(ret->addresses[i], members->servers[i].address) != 0) moved = members->servers[i].id;
        for (unsigned k = 0; k < i; k++)
            if (strcmp(ret->addresses[i], ret->addresses[k]) == 0) return 0; /* no core could read that entry */
    }
    return moved;
}

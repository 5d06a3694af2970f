/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/readdress.h"

#include <string.h>

#include "base/check.h"
#include "consensus/raft/core.h"

static void addresses_swap(struct raft_configuration *members, char *others[GUARD_MEMBERS_MAX]) {
    for (unsigned i = 0; i < members->n; i++) {
        char *address = members->servers[i].address;
        members->servers[i].address = others[i];
        others[i] = address;
    }
}

/* The core refuses a role that a member has, and lets a new voter wait until it has stored the last entry. */
static int configuration_append(struct raft *core, struct raft_change *request, raft_change_cb cb) {
    struct raft_progress *progress = core_progress(core, core->id);
    CHECK(progress && core_is_voter(core, core->id));
    struct raft_server *self = &core->configuration.servers[progress - core->leader_state.progress];
    raft_index stored = progress->match_index;
    self->role = RAFT_STANDBY;
    progress->match_index = core_last_index(core);
    int rc = raft_assign(core, request, core->id, RAFT_VOTER, cb);
    self->role = RAFT_VOTER;
    progress->match_index = stored;
    return rc;
}

int core_readdress(struct raft *core, struct raft_change *request, const char *const addresses[GUARD_MEMBERS_MAX],
                   raft_change_cb cb) {
    struct raft_configuration *members = &core->configuration;
    char *others[GUARD_MEMBERS_MAX] = {0};
    int rc = core_leads(core) ? 0 : RAFT_NOTLEADER;
    CHECK(members->n <= GUARD_MEMBERS_MAX);
    for (unsigned i = 0; rc == 0 && i < members->n; i++) {
        size_t bytes = strlen(addresses[i]) + 1;
        others[i] = raft_malloc(bytes);
        if (others[i])
            memcpy(others[i], addresses[i], bytes);
        else
            rc = RAFT_NOMEM;
    }
    if (rc == 0) {
        addresses_swap(members, others);
        rc = configuration_append(core, request, cb);
        if (rc != 0) addresses_swap(members, others);
    }
    for (unsigned i = 0; i < GUARD_MEMBERS_MAX; i++)
        if (others[i]) raft_free(others[i]);
    return rc;
}

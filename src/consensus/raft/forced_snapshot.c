/* SPDX-License-Identifier: Apache-2.0 */
#include "consensus/raft/forced_snapshot.h"

#include "base/check.h"
#include "consensus/raft/core.h"

static void request_release(struct raft *core) {
    struct raft_snapshot *snapshot = &core->snapshot.pending;
    raft_configuration_close(&snapshot->configuration);
    for (unsigned i = 0; i < snapshot->n_bufs; i++)
        raft_free(snapshot->bufs[i].base);
    raft_free(snapshot->bufs);
    *snapshot = (struct raft_snapshot){0};
    core->snapshot.put.data = NULL;
}

static void on_written(struct raft_io_snapshot_put *req, int status) {
    struct raft *core = req->data;
    if (status == 0) {
        core->log.snapshot.last_index = core->snapshot.pending.index;
        core->log.snapshot.last_term = core->snapshot.pending.term;
    }
    request_release(core);
}

bool forced_snapshot_begin(struct raft *core) {
    struct raft_snapshot *snapshot = &core->snapshot.pending;
    const struct raft_configuration *members = core_members(core);
    uint64_t index = core_applied_index(core);
    /* Entry 1 is the initial configuration. */
    if (index <= 1 || snapshot->term != 0 || core->snapshot.put.data) return false;
    *snapshot = (struct raft_snapshot){
        .index = index, .term = core_term_at(core, index), .configuration_index = core_members_index(core)};
    CHECK(snapshot->term != 0 && index >= core_snapshot_index(core));
    core->snapshot.put.data = core;
    raft_configuration_init(&snapshot->configuration);
    int rc = 0;
    for (unsigned i = 0; i < members->n && rc == 0; i++) {
        const struct raft_server *server = &members->servers[i];
        rc = raft_configuration_add(&snapshot->configuration, server->id, server->address, server->role);
    }
    if (rc == 0) rc = core->fsm->snapshot(core->fsm, &snapshot->bufs, &snapshot->n_bufs);
    if (rc == 0)
        rc = core->io->snapshot_put(core->io, core->snapshot.trailing, &core->snapshot.put, snapshot, on_written);
    if (rc != 0) request_release(core);
    return rc == 0;
}

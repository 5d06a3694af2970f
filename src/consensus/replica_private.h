/* SPDX-License-Identifier: Apache-2.0
 * What replica*.c share: the replica, made of its parts. Each part is a module of src/consensus/replica with a struct
 * of its own. A part knows the parts that it is given at its init, and nothing of this struct:
 *
 *   local          the node itself: id, application, layers below, role, whether the process goes on
 *   inner_io       store and peers under the guard, and the tick
 *   applier        committed entries, handed to the application in slices
 *   proposals      commands on their way into the log
 *   snapshots      taken and restored;  snapshot_files: their files between the store and the peers
 *   reads          linearizable reads
 *   history        whether the others have what was applied here, and what they had
 *   directory      whether our data directory is still there
 *   repair         the log rebuilt without a leader, after damage on several masters
 *   admission      whether this node may take part: new, wiped and reinstalled directories
 *   healths        what the members tell of themselves; whether their states agree
 *   pace           how long their syncs and round trips take
 *   monitor        which of them work
 *   membership     who the members are;  change: changes of that
 *   space          room on the disk, and what is not done without it
 *   stall          whether the disk finishes writes in time
 *   scrubber       when files are reread, and repaired if they are damaged
 *
 * The parts only note the callbacks of the core, the store and the network. on_turn (replica.c) acts on them in a fixed
 * order, once a loop turn, after the poll (uv_check). So the application is never called from inside the core, and all
 * commands of a loop turn share an entry. */
#ifndef CONCLAVE_CONSENSUS_REPLICA_PRIVATE_H
#define CONCLAVE_CONSENSUS_REPLICA_PRIVATE_H

#include <raft.h>
#include <uv.h>

#include "base/rng.h"
#include "consensus/log/crash_mark.h"
#include "consensus/log/disk.h"
#include "consensus/log/store.h"
#include "consensus/peers/peers.h"
#include "consensus/raft/guard.h"
#include "consensus/replica.h"
#include "consensus/replica/admission.h"
#include "consensus/replica/applier.h"
#include "consensus/replica/data_directory.h"
#include "consensus/replica/disk_space.h"
#include "consensus/replica/disk_stall.h"
#include "consensus/replica/handover.h"
#include "consensus/replica/health_monitor.h"
#include "consensus/replica/history.h"
#include "consensus/replica/inner_io.h"
#include "consensus/replica/local.h"
#include "consensus/replica/member_change.h"
#include "consensus/replica/membership.h"
#include "consensus/replica/pace.h"
#include "consensus/replica/peer_healths.h"
#include "consensus/replica/proposals.h"
#include "consensus/replica/reads.h"
#include "consensus/replica/repair.h"
#include "consensus/replica/scrubber.h"
#include "consensus/replica/snapshot_files.h"
#include "consensus/replica/snapshots.h"

#define REPLICA_MAGIC 0x5245504cu

struct replica {
    uint32_t magic;
    uv_loop_t *loop;
    struct rng rng;

    struct local local;
    struct inner_io io;
    struct applier applier;
    struct proposals proposals;
    struct snapshots snapshots;
    struct snapshot_files snapshot_files;
    struct reads reads;
    struct handover handover;
    struct history history;
    struct data_directory directory;
    struct repair repair;
    struct admission admission;
    struct peer_healths healths;
    struct pace pace;
    struct health_monitor monitor;
    struct membership membership;
    struct member_change change;
    struct disk_space space;
    struct disk_stall stall;
    struct scrubber scrubber;

    /* The layers, beside those of `local`. */
    struct disk *disk;
    struct net *net;
    bool net_ours;
    struct raft_io outer; /* the guard's */
    struct raft_fsm fsm;

    /* The turn. */
    uv_check_t check;
    uint64_t turn_cpu_us; /* CPU time of the thread when the last turn began */
    uint64_t slices;
    uint64_t slice_max_us, slices_over_10ms; /* CPU time from one turn to the next: the longest, and how many */
    struct guard_view known_view;            /* what the application knows */
    uint64_t leader_ms;                      /* since when this leader is known; 0: none is */
    uint64_t leaderless_us;                  /* since when none is known, after there was one; 0: one is */
    struct latency elections;                /* how long there was none */
    bool failure_reported;
    char truncated_why[192]; /* the guard has cut the log, and the process ends when that is durable */

    /* Hold (replica.h). */
    struct crash_mark *crash_mark;
    struct crash_found crashed; /* of earlier runs of the process */
    uint64_t hold_ms;

    /* The end. */
    unsigned pending; /* handles and parts still to be closed */
    void (*closed)(void *ctx);
    void *closed_ctx;
};

enum replica_role replica_role_of(const struct guard_view *view);

/* replica_events.c: what the layers below call. They are told to do so before they are opened. */
void replica_listen_to_io(struct replica *r);
void replica_listen_to_store(struct replica *r, struct store_config *ret);
void replica_listen_to_peers(struct replica *r, struct peers_config *ret);
void replica_listen_to_guard(struct replica *r, struct guard_config *ret);
void replica_listen_to_core(struct replica *r);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What the files of agent/replicas share. */
#ifndef CONCLAVE_AGENT_REPLICAS_REPLICAS_PRIVATE_H
#define CONCLAVE_AGENT_REPLICAS_REPLICAS_PRIVATE_H

#include <uv.h>

#include "agent/replicas/replicas.h"
#include "agent/replicas/resync_rate.h"
#include "agent/replicas/worker_process.h"

#define LOCK_DEVICE    "device.lock"
#define LOCK_FILES     "files.lock"
#define LOCK_HEARTBEAT "heartbeat.lock"

/* Actions run one at a time in each lane. Its lock tells that no process of an earlier action is left, also none of an
 * earlier agent. */
struct lane {
    struct replica *replica;
    const char *lock_name;
    int lock_fd; /* -1: it is not ours */
    struct worker_process *worker;
    enum side_action action; /* that runs */
};

struct replica {
    struct replicas *owner;
    struct replica_place place;
    struct side side;
    struct side_facts facts;      /* as last read */
    struct replica_report report; /* as last made; before `started` it has only the view */
    struct lane device, files, heartbeat;
    uint64_t created_ms;
    uint64_t current_wall_ms; /* when its data was last known to be current; 0: unknown */
    bool started;       /* no earlier agent's action runs on the device, and `side` has the metadata that it has left */
    bool damaged;       /* that metadata could not be read */
    bool number_tested; /* nobody else had the wanted number */
    bool needs_flushes; /* the attached image is not synchronous */
    bool removed;       /* it ends with the action on its files */
    char logged[REPLICA_ERROR_BYTES]; /* the last failure */
    struct resync_rate resync_rate;
    uint32_t applied_rate_kb; /* as `resync_rate.kb` */
};

struct standing_order {
    struct replica_order is;
    bool given; /* to its side */
};

struct replicas {
    struct replicas_options options;
    struct replica *sides[AGENT_REPLICAS_MAX];
    size_t n;
    struct standing_order *orders; /* the leader's last list */
    size_t order_n;
    uv_timer_t timer;
    bool announced; /* a leader has said that the cluster has replicated volumes */
    bool changed, halts, closing;
    bool stamps_changed; /* those are reported together, at `stamps_due_ms` */
    uint64_t stamps_due_ms;

    bool capable;
    uint64_t room;                 /* as it is told to the leader */
    struct worker_process *loader; /* of the modules */
    uint64_t probe_ms, load_ms;    /* when each is due */
    bool load_failed;

    struct worker_process *limiter; /* sets the rate of a resync */
    uint64_t limit_ms;              /* when it may run again after a failure */
};

/* Reads the metadata of the side with this key. ERR_NOT_FOUND, ERR_CORRUPT, or why it cannot be read now. */
int replica_metadata_load(const struct store *store, const struct replica_place *place, struct replica_metadata *ret,
                          bool *ret_rebooted);
/* Returns NULL without memory. */
struct replica *replica_new(struct replicas *owner, const struct replica_view *view);
void replica_free(struct replica *s);
/* Returns whether the side takes orders. It must have one before its first step, unless it has metadata. */
bool replica_start(struct replica *s);
void replica_order(struct replica *s, const struct replica_order *order);
/* Looks at the side, makes its report, and begins what is to be done. */
void replica_step(struct replica *s);
/* Opens the lock of a lane, and takes it without waiting. Returns the descriptor, or -1 with errno. */
int lane_lock(const struct replica_place *place, const char *lock_name);

/* Does all that is due now. */
void replicas_run(struct replicas *r);
void capability_probe(struct replicas *r);
void resync_limit_step(struct replica *s);

#endif

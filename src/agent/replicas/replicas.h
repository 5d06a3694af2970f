/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/replicas keeps this agent's sides of replicated volumes. agent/volumes is its only user.
 * docs/internals/DESIGN-REPLICAS.md gives the reasons. Its parts:
 *
 *   side.h             all decisions
 *   replicas.c         the set of sides, and the leader's orders
 *   replica.c          one side: its facts, its report and its actions
 *   capability.c       whether this host can replicate
 *   take_down.h        taking all devices down when no agent is left
 *   heartbeat.h        detects a restored or hung disk
 *   metadata.h         what a side keeps on the disk
 *   kernel.h           what the kernel says of it (drbd_status.h)
 *   worker_process.h   the program (worker/) that carries out each action
 *
 * The loop never touches a device or its file system, and never syncs. */
#ifndef CONCLAVE_AGENT_REPLICAS_REPLICAS_H
#define CONCLAVE_AGENT_REPLICAS_REPLICAS_H

#include "agent/store/store.h"
#include "wire/replica.h"

struct replicas; /* opaque */
struct container_options;
struct point_file;
struct uv_loop_s;

struct plain_facts { /* as in struct side_facts */
    bool in_use, plain_kept;
};

struct replica_remains { /* data that an action is about to remove */
    const struct replica_view *view;
    bool is_image;            /* otherwise it is the plain directory of a conversion */
    bool is_discarded;        /* as in struct replica_metadata */
    bool stays;               /* the side continues with a new image */
    uint64_t current_wall_ms; /* when the data was last known to be current; 0: unknown */
};

struct replicas_options { /* all pointers are borrowed */
    struct uv_loop_s *loop;
    const struct store *store;
    uint32_t advertised; /* the agent's IPv4 address; 0: it has none */
    bool shares_kernel;  /* with all other agents */
    struct plain_facts (*plain_look)(void *ctx, const struct replica_view *view);
    /* Describes the restore point for the data. Leaves `ret` empty if it is not kept. */
    void (*trash_describe)(void *ctx, const struct replica_remains *remains, struct point_file *ret);
    /* Whether a restore point on this machine has writes to the volume that a choice has discarded. */
    bool (*has_discarded)(void *ctx, const struct replica_view *view);
    void (*on_changed)(void *ctx); /* a report, a standing or the capabilities */
    void *ctx;
};

/* Finds the sides on the disk. No callback comes before the loop runs. Returns NULL without memory. */
struct replicas *replicas_open(const struct replicas_options *options);
/* The devices stay as they are. Run the loop before replicas_free. */
void replicas_close(struct replicas *r);
void replicas_free(struct replicas *r);

/* A leader has said the cluster's feature level. */
void replicas_welcome(struct replicas *r, uint32_t level);
void replicas_leader_lost(struct replicas *r);
/* Takes the leader's list in the place of the one before. A malformed list changes nothing. */
int replicas_orders_take(struct replicas *r, Conclave__Link__ReplicaOrder *const *orders, size_t n, struct err *err);
/* Looks at all sides soon, because the use of a volume has changed. */
void replicas_wake(struct replicas *r);
/* The host shuts down. */
void replicas_halt(struct replicas *r);
bool replicas_are_down(const struct replicas *r);
/* Returns whether the agent has a side whose flushes can hang (worker/backing.c). */
bool replicas_may_hang(const struct replicas *r);
/* Returns the version of the loaded DRBD module as 100 * major + minor if it is unsupported, and otherwise 0. */
unsigned replicas_unsupported_drbd(void);
/* Likewise for a later module that presents itself as 8.4. The agent uses it. */
unsigned replicas_untested_drbd(void);

struct replicas_list {
    struct replica_report_message messages[AGENT_REPLICAS_MAX];
    Conclave__Link__ReplicaReport *reports[AGENT_REPLICAS_MAX];
};
/* Adds the capabilities and the reports to the list, which then borrows from `r` and `room`. */
void replicas_describe(const struct replicas *r, struct replicas_list *room, Conclave__Link__Volumes *list);

struct replica_standing { /* what a side means for the users of its volume */
    uint8_t mark[16];
    uint64_t epoch;
    enum replica_stage stage;
    bool primary;
    bool filled;            /* the data are in the device, so a plain directory with that mark does not count */
    bool removing;          /* the leader has ordered its removal */
    bool serves;            /* tasks may mount it now */
    bool conversion_failed; /* the files could not be copied as `stage` asks */
    const char *error;      /* "": all is well. These two last until the loop goes on */
    const char *run;        /* its directory in /run (agent/volumes/disk/replica_place.h) */
};
/* Returns false if this agent has no side of that name. */
bool replicas_standing(const struct replicas *r, const char *role, const char *name, struct replica_standing *ret);

#endif

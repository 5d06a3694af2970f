/* SPDX-License-Identifier: Apache-2.0
 * What masters and agents say to each other about replicated volumes. Pure.
 *
 * Such a volume has two sides, each a file on one agent, which the kernel's DRBD keeps equal. The log says which side
 * is the primary, and whether the secondary is current. Each change of that raises the volume's epoch.
 * docs/internals/DESIGN-REPLICAS.md gives the reasons. */
#ifndef CONCLAVE_WIRE_REPLICA_H
#define CONCLAVE_WIRE_REPLICA_H

#include <string.h>

#include "conclave/link.pb-c.h"
#include "wire/container_values.h"
#include "wire/names.h"
#include "wire/timeline_position.h"

#define REPLICA_BYTES_LEAST (UINT64_C(64) << 20)
#define REPLICA_BYTES_MOST  (UINT64_C(16) << 40)
#define REPLICA_PORT_FIRST  30900 /* A side has one of these as its TCP port, and as its minor number. */
#define REPLICA_PORTS       100
#define AGENT_REPLICAS_MAX  64
#define REPLICA_ERROR_BYTES 201

enum replica_stage {
    STAGE_PLAIN,
    STAGE_FILLING, /* the files of the plain directory are copied into the device */
    STAGE_READY,
    STAGE_EMPTYING /* and out of it again */
};

enum replica_disk {                /* DRBD's states of a disk, from the worst to the best */
                    DISK_UNKNOWN,  /* of a peer that is not connected, and of a disk that is being attached */
                    DISK_DISKLESS, /* it is not attached, or has failed */
                    DISK_INCONSISTENT,
                    DISK_OUTDATED,
                    DISK_CONSISTENT,
                    DISK_UP_TO_DATE
};

enum replica_ask { /* what a primary wants the log to say */
                   ASK_NOTHING,
                   ASK_ALONE,
                   ASK_CURRENT,
                   ASK_WAIT,
                   ASK_CONVERTED,
                   ASK_CONVERSION_FAILED
};

/* The values of these enums are on the wire. */

/* What is known about the data on the disk of a side. */
enum disk_trust {
    TRUST_UNKNOWN,    /* it is new, or was detached, so it may have missed writes */
    TRUST_COMPLETE,   /* it has stayed attached, in this boot, since it had every write */
    TRUST_REBOOTED,   /* the host has booted since, possibly from a snapshot */
    TRUST_ROLLED_BACK /* a witness has seen a later heartbeat than the disk holds */
};

/* How the heartbeat writes of a side are doing, from best to worst. */
enum disk_probe {
    PROBE_OK,
    PROBE_SLOW,    /* a recent one was overdue */
    PROBE_OVERDUE, /* the one in progress is overdue */
    PROBE_HUNG
};

/* The leader's view of the other side. */
enum peer_state {
    PEER_UNTOLD, /* the leader is older than 0.4.0 */
    PEER_SILENT,
    PEER_INCOMPLETE,
    PEER_COMPLETE,
    PEER_ROLLED_BACK
};

/* The structs below have no pointers. Make them from zeros, and memcmp compares two. */

/* A heartbeat counter. It includes the epoch so that a side that is created again starts above its old values. */
struct replica_stamp {
    uint64_t epoch, tick;
};

/* What a side knows about its own disk. The leader relays it to the other side. */
struct replica_evidence {
    bool given;   /* false: the agent is older than 0.4.0, and the rest is zero */
    bool durable; /* its own stamps are known to be on its disk, so witnesses may record them */
    bool ahead;   /* it went on while the peer was diskless, so it may hold the only copy of some writes */
    bool usable;  /* it holds a consistent image, however old */
    bool idle;    /* the leader does not hear the peer, and no write has come from there for 20 s */
    enum disk_trust trust;
    enum disk_probe probe;
    struct replica_stamp for_leader, for_peer; /* its own counter for each witness */
    struct replica_stamp of_peer;              /* the highest `for_peer` that it has seen from the other side */
    uint64_t linked_session, proven_session, clean_key; /* agent/replicas/side_proof.c */
    uint64_t device_bytes, backing_bytes; /* as in struct side_facts; 0: no disk, or an agent before 0.5.0 */
};

/* The part of an order that only the present leader vouches for. It is neither in the log nor on the agent's disk. */
struct replica_advice {
    bool peer_heard;     /* the masters hear the other side's agent, and its disk is not hung */
    bool peer_serves;    /* that side has reported at this epoch that it is the primary, with an up-to-date disk */
    bool may_invalidate; /* that side has the data, so this one may discard its own */
    bool can_repair;     /* the cluster's feature level has conclave volume repair */
    enum peer_state peer_state;
    struct replica_stamp leader_saw; /* the highest `for_leader` of this side */
    struct replica_evidence peer;
};

struct replica_view { /* conclave.log.ReplicaView */
    char role[ID_BYTES_MAX + 1], name[VOLUME_NAME_MAX + 1];
    uint8_t mark[16], primary[16], secondary[16];
    uint64_t generation, epoch, origin, size;
    struct timeline_position position; /* at which the state had this view; only orders and reports carry it */
    enum replica_stage stage;
    bool current;
};

struct replica_order {
    struct replica_view view;
    bool removes;           /* the side with this mark is to be deleted; nothing else counts */
    bool waits;             /* as in the volume's record */
    uint64_t chosen;        /* likewise */
    uint64_t verify;        /* likewise; 0: no comparison is wanted */
    bool throttled;         /* that comparison is a scheduled one */
    uint64_t repair;        /* likewise; 0: no file system repair is wanted */
    uint64_t discard_epoch; /* likewise */
    uint64_t trashed_image; /* ID of the restore point whose image this side takes over; 0: none */
    /* The rest is not in the log. */
    struct replica_advice advice;
    uint32_t address;                 /* of this side; 0: it must not be connected now */
    uint32_t peer_address, peer_port; /* 0: they are not known now, so the earlier ones stay */
    uint8_t peer_key[16];             /* with those */
};

struct replica_report {
    struct replica_view view; /* of the last order; but a primary names an earlier secondary if it needs that one */
    enum replica_ask ask;
    enum replica_disk disk, peer_disk;
    bool connected, primary;
    bool complete;    /* its disk has missed no write while it was connected */
    bool open;        /* tasks can mount it */
    bool syncing;     /* a resync or a comparison runs */
    uint32_t percent; /* of that */
    uint32_t port;
    uint8_t key[16];          /* its half of the link's secret */
    uint64_t bytes;           /* in use; 0: not known */
    uint64_t usable_size;     /* of the file system; 0: not known */
    uint64_t converted_bytes; /* it changes while a conversion makes progress; 0: none is running */
    uint64_t current_wall_ms; /* when its data was last known to be current; 0: it is now, or that is not known */
    uint64_t verified, differing;
    uint64_t repaired;
    bool repair_failed; /* for the reason in `error` */
    struct replica_evidence evidence;
    char error[REPLICA_ERROR_BYTES]; /* what it cannot do; "": all is well */
};

static inline bool uuid_same(const uint8_t a[16], const uint8_t b[16]) {
    return memcmp(a, b, 16) == 0;
}

static inline bool uuid_is_set(const uint8_t uuid[16]) {
    static const uint8_t none[16];
    return !uuid_same(uuid, none);
}

static inline bool stamp_less(struct replica_stamp a, struct replica_stamp b) {
    return a.epoch != b.epoch ? a.epoch < b.epoch : a.tick < b.tick;
}

static inline void stamp_raise(struct replica_stamp *stamp, struct replica_stamp least) {
    if (stamp_less(*stamp, least)) *stamp = least;
}

/* Whether a side that last followed this view may have writes that an operator's choice at that epoch discarded. */
static inline bool replica_view_is_discarded(const struct replica_view *view, const uint8_t side[16],
                                             uint64_t discard_epoch) {
    return view->stage >= STAGE_READY && view->epoch < discard_epoch &&
           (view->current || uuid_same(view->primary, side));
}

/* Whether two reports differ in more than their heartbeat counters. */
bool replica_reports_differ(const struct replica_report *a, const struct replica_report *b);
/* Whether both views have the same two sides, in whichever roles. */
bool replica_sides_same(const struct replica_view *a, const struct replica_view *b);

/* Each message borrows from the struct that it is made of. Those that read return false for a malformed message. */
void replica_view_write(const struct replica_view *view, Conclave__Log__ReplicaView *ret);
bool replica_view_read(const Conclave__Log__ReplicaView *message, struct replica_view *ret);

struct replica_evidence_message {
    Conclave__Link__ReplicaEvidence evidence;
    Conclave__Link__ReplicaStamp for_leader, for_peer, of_peer;
};

struct replica_order_message {
    Conclave__Link__ReplicaOrder order;
    Conclave__Link__TimelinePosition position;
    Conclave__Link__ReplicaStamp leader_saw;
    struct replica_evidence_message peer;
    Conclave__Log__ReplicaView view;
};
Conclave__Link__ReplicaOrder *replica_order_write(const struct replica_order *order, struct replica_order_message *ret);
bool replica_order_read(const Conclave__Link__ReplicaOrder *message, struct replica_order *ret);

struct replica_report_message {
    Conclave__Link__ReplicaReport report;
    Conclave__Link__TimelinePosition position;
    struct replica_evidence_message evidence;
    Conclave__Log__ReplicaView view;
};
Conclave__Link__ReplicaReport *replica_report_write(const struct replica_report *report,
                                                    struct replica_report_message *ret);
bool replica_report_read(const Conclave__Link__ReplicaReport *message, struct replica_report *ret);

#endif

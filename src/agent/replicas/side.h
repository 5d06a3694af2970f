/* SPDX-License-Identifier: Apache-2.0
 * The rules of one side of a replicated volume: what follows from the leader's order and from DRBD's state. Pure.
 *
 * The caller repeats this while no action on the device runs, and with facts that it has read since the last one:
 *
 *   side_look, then side_report, then side_next; it carries the action out, and calls side_done
 *
 * Actions on the files may hang for as long as DRBD holds writes up. So they run beside those on the device, one at a
 * time, from side_next_on_files. */
#ifndef CONCLAVE_AGENT_REPLICAS_SIDE_H
#define CONCLAVE_AGENT_REPLICAS_SIDE_H

#include "wire/replica.h"

enum side_link { LINK_STANDS_ALONE, LINK_LISTENS, LINK_CONNECTED /* also during a resync */ };

struct side_facts {
    bool exists; /* the kernel has the minor; otherwise the next three rows are zeros, and `disk` is DISK_NONE */
    enum side_link link;
    enum replica_disk disk, peer_disk;
    bool primary, peer_primary, suspended, resyncs, verifies;
    uint32_t percent;       /* of the resync or the comparison */
    uint64_t differing;     /* bytes that are out of sync */
    uint64_t device_bytes;  /* of the DRBD device */
    uint64_t backing_bytes; /* of the loop device below it */
    bool open;              /* tasks may mount it */
    bool in_use;            /* a task or a save has the volume, or is past its wait for it */
    bool plain_kept;        /* the volume's plain directory is there, with its mark */
    bool halts;             /* the host shuts down */
};

/* What outlives the agent. Each change is on the disk before anything follows from it. */
struct side_note {
    struct replica_order order;  /* without what only a leader knows of the peer: peer_heard and peer_serves */
    struct replica_order linked; /* with which the link was last made */
    uint32_t number;             /* minor and port */
    uint8_t key[16];
    bool intact; /* the disk has stayed attached since it had every write. A reboot clears this */
    bool apart;  /* a primary that was intact has not listened for its peer since, so that has no write that it lacks */
    bool filled, emptied;
    uint64_t chosen; /* the last choice that it has taken */
    uint64_t file_system_bytes;
};

enum side_action {
    ACT_NOTHING,
    /* On the device. All may be repeated, and none waits for I/O that DRBD holds up. */
    ACT_NOTE,          /* writes `wanted` to the disk */
    ACT_ATTACH,        /* sets files, loop devices and minor up, and attaches. Only side_may_be_blank makes files */
    ACT_CONNECT,       /* sets the fencing, and listens by `linked`; with --discard-my-data if side_discards */
    ACT_DISCONNECT,    /* by force, so that neither disk becomes outdated */
    ACT_PROMOTE,       /* with the fencing on, so that it fails if the link has just been lost */
    ACT_PROMOTE_ALONE, /* with the fencing off meanwhile; by force only if side_forces */
    ACT_RESUME,        /* lets writes go on */
    ACT_OPEN,          /* discards the plain directory that has the volume's mark, and lets tasks mount the device */
    ACT_DEMOTE,        /* closes it to tasks, kills all that have it mounted, and only then resumes and demotes */
    ACT_RESIZE,        /* grows the files and loop devices, and on a primary the device */
    ACT_VERIFY,        /* begins a comparison */
    ACT_DOWN,          /* takes minor and loop devices away */
    ACT_WIPE,          /* the same, and deletes the files but for the note */
    ACT_REMOVE,        /* the same, and the note last. The side then ends */
    /* On the files. */
    ACT_FILL,    /* makes the file system, and copies the plain directory into it */
    ACT_EMPTY,   /* copies the files into a plain directory, which gets the volume's mark */
    ACT_GROW,    /* grows the file system to the device */
    ACT_MEASURE, /* tells how many bytes are in use */
    ACT_COUNT
};

struct side {
    uint8_t self[16];
    struct side_note note;   /* as it is on the disk */
    struct side_note wanted; /* as it should be. The caller sets `number`, also anew after a reboot */
    bool ordered;            /* `wanted.order` counts */
    bool turn_failed;        /* ACT_FILL or ACT_EMPTY has, for the reason in `error` */
    uint64_t bytes;          /* the caller sets this after ACT_MEASURE */
    char error[REPLICA_ERROR_BYTES];
    /* private */
    struct side_facts facts;
    bool peer_heard, peer_serves, listened;
    uint64_t spent; /* Only a later epoch lets it write alone. */
    uint64_t now_ms, unlinked_ms, peer_primary_ms, again_ms[ACT_COUNT];
    unsigned refusals, failures;
    enum side_action failed;
    uint64_t verifying, verified, differing, growing_to;
    struct side_note noting;
};

/* `note` is NULL for a new side. The caller has cleared `intact` in one of an earlier boot. */
void side_init(struct side *s, const uint8_t self[16], const struct side_note *note, uint64_t now_ms);
/* Takes an order for the side's mark. `random` becomes its key if the peer is another one. */
void side_order(struct side *s, const struct replica_order *order, const uint8_t random[16]);
void side_leader_lost(struct side *s);

void side_look(struct side *s, const struct side_facts *facts, uint64_t now_ms);
/* The report counts as sent. While an action on the device runs, the caller repeats the last one. */
void side_report(struct side *s, struct replica_report *ret);
enum side_action side_next(struct side *s);
enum side_action side_next_on_files(struct side *s);
/* `error` is NULL after a success. */
void side_done(struct side *s, enum side_action action, const char *error, uint64_t now_ms);

/* These are judged by the note that the action gets. */
bool side_is_primary(const struct side_note *note, const uint8_t self[16]);
bool side_may_be_blank(const struct side_note *note, const uint8_t self[16]);
bool side_discards(const struct side_note *note, const uint8_t self[16]);
bool side_forces(const struct side_note *note, enum replica_disk disk);

const char *side_action_name(enum side_action action); /* "attach" */

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The records that the other headers of this directory explain. records.h describes the format. */
#ifndef CONCLAVE_SCHEDULER_STATE_POINTS_POINT_RECORDS_H
#define CONCLAVE_SCHEDULER_STATE_POINTS_POINT_RECORDS_H

#include "scheduler/state/state.h"

#define POINT_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, id, U64)                                                                                                      \
    X(3, kind, U32)  /* POINT_KIND */                                                                                  \
    X(4, cause, U32) /* POINT_CAUSE */                                                                                 \
    X(5, role, TEXT)                                                                                                   \
    X(6, name, TEXT)      /* of its volume */                                                                          \
    X(7, mark, BYTES16)   /* of its volume; zeros: unknown */                                                          \
    X(8, home, BYTES16)   /* uuid of the agent that stores it */                                                       \
    X(9, machine, TEXT)   /* that agent's host name */                                                                 \
    X(10, wall_ms, U64)   /* the time of the data, by the agent's clock */                                             \
    X(11, measured, FLAG) /* the two sizes are known */                                                                \
    X(12, bytes, U64)                                                                                                  \
    X(13, own_bytes, U64) /* the part that it shares with no older point */                                            \
    X(14, pause_us, U64)                                                                                               \
    X(15, job, U64)         /* ID of the job that created it, or 0 */                                                  \
    X(16, has_origin, FLAG) /* the next five are conclave.points.Origin */                                             \
    X(17, stack, TEXT)                                                                                                 \
    X(18, revision, U64)                                                                                               \
    X(19, ticket, U64)                                                                                                 \
    X(20, writers, TEXT) /* point_origin.h */                                                                          \
    X(21, replicated_bytes, U64)                                                                                       \
    X(22, damaged, FLAG)                                                                                               \
    X(23, removing, FLAG)        /* its deletion is logged; the record stays until the agent has deleted it */         \
    X(24, since_ms, U64)         /* cluster time at which it was recorded or orphaned */                               \
    X(25, keep_ms, U64)          /* the trash setting at that time, so that a lower setting destroys nothing */        \
    X(26, keep, U32)             /* likewise, the retention count of a snapshot */                                     \
    X(27, orphaned, FLAG)        /* a snapshot whose volume was removed */                                             \
    X(28, snapshot, TEXT)        /* the restic snapshot of a backup, which has no home */                              \
    X(29, upload, U64)           /* the ordinal of that upload; 0: the backup was learned from a manifest */           \
    X(35, staged, FLAG)          /* a backup whose group is incomplete, so no manifest names it */                     \
    X(1500, pinned, FLAG)        /* the rest is described in backups/backup_holds.h and backups/backup_lineage.h */    \
    X(1501, label, TEXT)         /* the name that a user gave to a pinned backup; may be "" */                         \
    X(1502, held_until_ms, U64)  /* cluster time; 0: it is not held */                                                 \
    X(1503, volume_backup, U64)  /* ID of a snapshot's upload, or of the newest backup of a removed volume */          \
    X(1510, leaving, FLAG)       /* its agent is short of space, and has asked for a move (mirrors.h) */               \
    X(1511, moved_from, BYTES16) /* its home before the first move; zeros: it has not moved */                         \
    X(1750, earlier, U64)        /* a backup from before a key rotation: its record in earlier_backups.h; or 0 */

struct point {
    POINT_RECORD(RECORD_FIELD_MEMBER)
    bool is_new, was_damaged; /* for events: describe the last command that changed it */
    /* private */
    struct queue of_name, of_home; /* rings without a head, ordered by number */
    uint64_t first_mirror;
    struct record_tally tally;
};

#define MIRROR_RECORD(X)                                                                                               \
    X(1, number, U64)                                                                                                  \
    X(2, point, U64) /* ID */                                                                                          \
    X(3, home, BYTES16)                                                                                                \
    X(4, machine, TEXT)                                                                                                \
    X(5, phase, U32)  /* enum mirror_phase */                                                                          \
    X(6, error, TEXT) /* why its agent has not fetched it yet; "": nothing has failed */

struct mirror {
    MIRROR_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    uint64_t next_of_point;
    struct queue of_home; /* a ring without a head, ordered by number */
    struct record_tally tally;
};

#define EVICTED_POINT_RECORD(X)                                                                                        \
    X(1, number, U64)                                                                                                  \
    X(2, id, U64)                                                                                                      \
    X(3, kind, U32)                                                                                                    \
    X(4, role, TEXT)                                                                                                   \
    X(5, name, TEXT)                                                                                                   \
    X(6, machine, TEXT)                                                                                                \
    X(7, evicted_ms, U64) /* cluster time */

struct evicted_point {
    EVICTED_POINT_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define PROTECTION_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT)  /* of the volumes; "": the default for those that the stack writes */                            \
    X(4, stack, TEXT) /* that set it; may be "" */                                                                     \
    X(5, enabled, FLAG)                                                                                                \
    X(6, schedule, TEXT)     /* a cron expression in UTC; "": daily */                                                 \
    X(7, keep, U32)          /* 0: SNAPSHOT_KEEP_DEFAULT */                                                            \
    X(8, max_pause_ms, U64)  /* 0: SNAPSHOT_PAUSE_DEFAULT_MS */                                                        \
    X(9, since_wall_ms, U64) /* when it was enabled, or its schedule changed, or its lease was renewed */              \
    X(10, lease_ms, U64)     /* of the temporary stack of a backup test (planner/test_stacks.h), or 0 */

struct protection {
    PROTECTION_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define VOLUME_JOB_RECORD(X)                                                                                           \
    X(1, number, U64)                                                                                                  \
    X(2, id, U64)                                                                                                      \
    X(3, cause, U32) /* POINT_CAUSE; any but RESTORE is a snapshot */                                                  \
    X(4, phase, U32) /* enum volume_job_phase */                                                                       \
    X(5, role, TEXT)                                                                                                   \
    X(6, user, TEXT)                                                                                                   \
    X(7, first_item, U64) /* its items have consecutive numbers */                                                     \
    X(8, item_count, U32)                                                                                              \
    X(9, created_wall_ms, U64)                                                                                         \
    X(10, ended_wall_ms, U64)                                                                                          \
    X(11, copied_bytes, U64) /* in this phase */                                                                       \
    X(12, detail, TEXT)      /* why it failed, or what it is waiting for */                                            \
    X(13, failure, U32)      /* conclave.point_link.Progress.Failure; 0: the masters decided */                        \
    X(14, committed, FLAG)   /* a restore has reached INSTALLING, so its data may have changed */                      \
    X(15, stale, FLAG)       /* it began before the masters were restored, and can only fail */                        \
    X(16, max_pause_ms, U64)                                                                                           \
    X(17, stack, TEXT) /* may be "" */                                                                                 \
    X(18, ticket, U64) /* of the deployment or rollback */                                                             \
    X(19, to, U64)     /* ordinal of the revision that a rollback restores; 0: it is not a rollback */                 \
    X(20, latest, U64) /* this and the next three are as in StackRollback */                                           \
    X(21, force, FLAG)                                                                                                 \
    X(22, keep_secrets, FLAG)                                                                                          \
    X(23, with_data, FLAG)                                                                                             \
    X(24, from, U64)                /* ordinal of the stack's latest revision when the job began */                    \
    X(25, revision, U64)            /* ordinal of the revision that the rollback created; 0: none yet */               \
    X(1300, skipped_machines, BLOB) /* as in StackRollback */                                                          \
    X(1961, undo_to, U64)           /* ordinal of the revision that returns if the job fails before its commit */      \
    X(1500, evicts, FLAG)           /* as in VolumeRestore */

struct volume_job {
    VOLUME_JOB_RECORD(RECORD_FIELD_MEMBER)
    uint32_t phase_before;     /* before the last command that changed it; 0: that command created it */
    struct record_tally tally; /* private */
};

#define VOLUME_JOB_ITEM_RECORD(X)                                                                                      \
    X(1, number, U64)                                                                                                  \
    X(2, job, U64)    /* number */                                                                                     \
    X(3, volume, U64) /* number; the record may be gone */                                                             \
    X(4, name, TEXT)                                                                                                   \
    X(5, mark, BYTES16)                                                                                                \
    X(6, home, BYTES16)    /* of the volume, when the job began */                                                     \
    X(7, machine, TEXT)    /* likewise */                                                                              \
    X(8, point, U64)       /* ID of the snapshot to create, or of the point to restore */                              \
    X(9, wall_ms, U64)     /* the time of that point's data, once it exists */                                         \
    X(10, bytes, U64)      /* likewise, its size */                                                                    \
    X(11, done, FLAG)      /* the snapshot exists */                                                                   \
    X(12, error, TEXT)     /* why the snapshot failed */                                                               \
    X(13, creates, FLAG)   /* the restore has created the volume */                                                    \
    X(14, writers, TEXT)   /* the slots that get the created volume */                                                 \
    X(15, replaced, U64)   /* ID of the point with the previous data, from INSTALLING on; 0: none */                   \
    X(16, recovers, U64)   /* number of the lost volume that the created one replaces, or 0 */                         \
    X(1500, inherits, U64) /* ID of the backup that the volume gets with the restored data, or 0 */

struct volume_job_item {
    VOLUME_JOB_ITEM_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The records that backups.h explains. records.h describes the format. */
#ifndef CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_RECORDS_H
#define CONCLAVE_SCHEDULER_STATE_BACKUPS_BACKUP_RECORDS_H

#include "scheduler/state/points/point_records.h"

#define BACKUP_TARGET_RECORD(X)                                                                                        \
    X(1, number, U64)                                                                                                  \
    X(2, url, TEXT)                                                                                                    \
    X(3, key_id, BYTES16)                                                                                              \
    X(4, sealed, SEALED) /* conclave.log.BackupSecrets */                                                              \
    X(5, schedule, TEXT) /* a cron expression in UTC; "": daily */                                                     \
    X(6, keep_daily, U32)                                                                                              \
    X(7, keep_weekly, U32)                                                                                             \
    X(8, keep_monthly, U32)                                                                                            \
    X(9, keep_last, U32)                                                                                               \
    X(10, append_only, FLAG)                                                                                           \
    X(11, since_wall_ms, U64)    /* when backups began or resumed, or the schedule changed */                          \
    X(12, restore_pending, FLAG) /* the masters were restored, and write nothing until BackupResume */                 \
    X(13, unclaimed, FLAG)       /* they have not written a manifest of their incarnation yet */                       \
    X(14, superseded, FLAG)      /* the target has a manifest of a later incarnation, or of another cluster */         \
    X(15, reconciled, FLAG)      /* the state has all backups that the kept manifests name */                          \
    X(16, snapshots, U32)        /* volume and image backups in the state */                                           \
    X(17, uploads, U64)          /* ever recorded */                                                                   \
    X(18, published, U64)        /* uploads up to this ordinal precede the latest manifest */                          \
    X(19, added_bytes, U64)      /* the sum over all uploads, after deduplication */                                   \
    X(20, written_wall_ms, U64)  /* when the last successful WRITE ended; 0: never */                                  \
    X(21, run, U64)              /* the ordinal of the latest BackupRun; 0: none */                                    \
    X(22, finished_run, U64)     /* this run and all earlier ones have ended */                                        \
    X(23, run_error, TEXT)       /* why it failed, or is incomplete; "": it backed up everything */                    \
    X(24, run_snapshot, TEXT)    /* the cluster backup that it wrote; "": none */                                      \
    X(25, tested_wall_ms, U64)   /* the rest describes the last restore test; 0: never */                              \
    X(26, tested_role, TEXT)                                                                                           \
    X(27, tested_stack, TEXT)                                                                                          \
    X(28, test_duration_ms, U64)                                                                                       \
    X(29, test_error, TEXT)                                                                                            \
    X(40, last_old_agent, U32)       /* the highest agent number when the masters were restored */                     \
    X(41, shared_until_ms, U64)      /* cluster time until which the original cluster may still be writing */          \
    X(42, incarnation, U32)          /* of its backups since it took the target back; 0: that of the cluster */        \
    X(1420, recovery, U64)           /* the rest is described in recovery.h; the index of the RecoveryBegin, or 0 */   \
    X(1421, recovery_phase, U32)     /* RECOVERY_PHASE */                                                              \
    X(1422, recovery_machines, BLOB) /* for each, the agent's number (4 bytes) and its generation (8) */               \
    X(1423, recovery_first_job, U64) /* the number of its first volume job */                                          \
    X(1424, recovery_volume, U64)    /* the volumes up to this number have been handled */                             \
    X(1425, recovery_notes, TEXT)    /* each ends with a newline */                                                    \
    X(1550, recovery_evicts, FLAG)   /* as in RecoveryBegin */                                                         \
    X(1551, adopts_pins, FLAG)       /* the manifests may have pins and holds that the state lacks (backup_holds.h) */ \
    X(1552, pins_upload, U64)        /* the ordinal, among the uploads, of the last change to a pin or hold */         \
    X(1590, pulled_images, FLAG)     /* the leader saves registry images (saved_images.h) */                           \
    X(1750, generation, TEXT)        /* of the recovery key; "": that of the first setup */

struct backup_target {
    BACKUP_TARGET_RECORD(RECORD_FIELD_MEMBER)
    struct protection protection; /* derived: for volumes without an x-backup setting; its number is 0 */
    struct record_tally tally;    /* private */
};

#define BACKUP_REPOSITORY_RECORD(X)                                                                                    \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                 /* "": the cluster repository */                                                  \
    X(3, snapshots, U32)             /* volume and image backups in the state */                                       \
    X(4, unlock, FLAG)               /* a writer may have left a lock */                                               \
    X(5, failures, U32)              /* uploads or writes that have failed in a row */                                 \
    X(6, error, TEXT)                /* why the last WRITE failed; volumes and images have their own errors */         \
    X(7, retry_ms, U64)              /* cluster time */                                                                \
    X(8, maintained_wall_ms, U64)    /* of the last successful check, or else of the first use */                      \
    X(9, checks, U64)                /* that have succeeded */                                                         \
    X(10, has_garbage, FLAG)         /* backups have expired since it was last pruned */                               \
    X(11, maintenance_failures, U32) /* these three are the same as above, for MAINTAIN and RETAIN */                  \
    X(12, maintenance_error, TEXT)                                                                                     \
    X(13, maintenance_retry_ms, U64)                                                                                   \
    X(14, maintained_run, U64) /* the latest backup run when the last MAINTAIN began */                                \
    X(15, reserved_key_id, BYTES16)                                                                                    \
    X(16, reserved, SEALED)  /* the recovery key of an unfinished first setup; only in the cluster repository */       \
    X(17, verified_run, U64) /* the latest backup run when an upload last looked for lost files */                     \
    X(18, verify_ms, U64)    /* cluster time from which the next upload does that again */                             \
    X(19, damaged, FLAG)     /* data was lost or unreadable, and no setup has acknowledged that */                     \
    X(20, lease, U64)        /* 0: it has no writer, and the rest describes the previous one */                        \
    X(21, work, U32)         /* BACKUP_WORK */                                                                         \
    X(22, agent, U32)        /* 0: a leader */                                                                         \
    X(23, machine, TEXT)                                                                                               \
    X(24, term, U64)     /* in which the lease was taken */                                                            \
    X(25, revoked, FLAG) /* the target has changed, or a user has canceled it, so the result is ignored */             \
    X(26, subject, U64)  /* the number of the volume or image; for WRITE, the uploads so far */                        \
    X(27, point, U64)    /* ID of the snapshot that is being uploaded */                                               \
    X(28, run, U64)      /* the backup run for which the result counts */                                              \
    X(29, run_error, TEXT)                                                                                             \
    X(35, verifies, FLAG)     /* the upload first looks for lost files */                                              \
    X(36, intact_upload, U64) /* uploads with a lower ordinal precede the last loss of pack files */                   \
    X(1550, slowness, TEXT)   /* why the running upload takes very long; may be "" */

struct backup_repository {
    BACKUP_REPOSITORY_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define CLUSTER_BACKUP_RECORD(X)                                                                                       \
    X(1, number, U64)                                                                                                  \
    X(2, snapshot, TEXT)                                                                                               \
    X(3, incarnation, U64)                                                                                             \
    X(4, index, U64)                                                                                                   \
    X(5, wall_ms, U64)                                                                                                 \
    X(6, volumes, U64)                                                                                                 \
    X(7, images, U64)                                                                                                  \
    X(8, bytes, U64)

struct cluster_backup {
    CLUSTER_BACKUP_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define EARLIER_BACKUPS_RECORD(X) /* see earlier_backups.h */                                                          \
    X(1, number, U64)                                                                                                  \
    X(2, generation, TEXT) /* of their recovery key */                                                                 \
    X(3, contents, BLOB)   /* conclave.log.EarlierContents */                                                          \
    X(4, replaced_wall_ms, U64)                                                                                        \
    X(5, expires_ms, U64)   /* cluster time, so that a wrong clock cannot shorten the retention */                     \
    X(6, pinned, FLAG)      /* a user has pinned one of them */                                                        \
    X(7, append_only, FLAG) /* as the target was at the rotation */                                                    \
    X(8, error, TEXT)       /* why the last attempt to delete them has failed */

struct earlier_backups {
    EARLIER_BACKUPS_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#define IMAGE_BACKUP_RECORD(X)                                                                                         \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, digest, TEXT)                                                                                                 \
    X(4, snapshot, TEXT)                                                                                               \
    X(5, bytes, U64)                                                                                                   \
    X(6, upload, U64)   /* as in a point */                                                                            \
    X(7, damaged, FLAG) /* the repository does not have the snapshot */

struct image_backup {
    IMAGE_BACKUP_RECORD(RECORD_FIELD_MEMBER)
    struct record_tally tally; /* private */
};

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Named volumes as records of the state, from feature level 2 on. Pure.
 *
 *   volume   is one directory on one agent, its home. Several agents may have a directory of one role and name; these
 *            volumes are a family. A plain one never changes its home: a move makes a new one with the same mark.
 *   claim    ties a slot to the volume that it writes. It names the slot by its service's name and its index, so it
 *            outlives both. A slot that comes back finds its data again.
 *
 * A framework's persistent volume is such a record too. It has no claims, and is never moved (stock.h).
 * So is the home of a host path, which has the path as its name (host_paths.h), and a replicated volume (replicas.h).
 *
 * homes.h says where a slot may run. The agent keeps the mark beside the directory, and reports what it finds.
 *
 *   KEPT -> MOVING -> MOVED       volume_move; the copy has arrived, and is a KEPT volume of its own
 *           MOVING -> KEPT        volume_stay, or the copy has failed
 *   KEPT -> ASIDE -> KEPT         volume_abandon, or volume_choose of another; volume_choose
 *   any but MOVING -> REMOVING    volume_remove; the record goes when its agent has deleted the directory
 *
 * LEFT and STRAY come about when masters are restored from before a move, until both agents have reported. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_VOLUMES_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_VOLUMES_H

#include "conclave/log.pb-c.h"
#include "scheduler/state/services/services.h"
#include "services/spec/spec_paths.h"
#include "wire/container_values.h"

#define VOLUMES_LEVEL      2
#define STATE_VOLUMES_MAX  200000
#define AGENT_VOLUMES_MAX  1000
#define VOLUMES_MOVING_MAX 256
#define VOLUME_FAILURE_MAX 300

#define CAPABILITY_KEEPS_VOLUMES 1 /* as in link.proto */

#define FOUND(condition) CONCLAVE__LOG__VOLUME_FOUND__CONDITION__##condition

enum volume_phase {
    VOLUME_KEPT,
    VOLUME_MOVING,
    VOLUME_LEFT,  /* its agent says that it was moved, and no agent has reported the copy yet */
    VOLUME_MOVED, /* the old directory after a move; it never launches again */
    VOLUME_STRAY, /* the copy of a move that is not known to have been completed */
    VOLUME_ASIDE,
    VOLUME_REMOVING
};

enum volume_made {                  /* what a launch must find */
                   VOLUME_UNMADE,   /* nothing yet: it may make the directory */
                   VOLUME_UNMARKED, /* a directory, which then gets the mark */
                   VOLUME_MARKED    /* the directory with the mark */
};

enum volume_disposal { /* what happens to the data of a removed volume, from level 5 */
                       DISPOSAL_TRASH,
                       DISPOSAL_DELETE, /* the trash was off, or the data is left over from a cancelled move */
                       DISPOSAL_PURGE   /* its restore points are deleted too */
};

struct volume_list { /* the volumes of a family, or those of a home; oldest first */
    struct queue volumes;
    uint32_t count;
    uint32_t idle;       /* of a family: current volumes that no slot holds */
    uint32_t replicated; /* of a family */
};

#define VOLUME_RECORD(X)                                                                                               \
    X(1, number, U64)                                                                                                  \
    X(2, role, TEXT)                                                                                                   \
    X(3, name, TEXT)                                                                                                   \
    X(4, home, BYTES16) /* uuid of the agent's work directory */                                                       \
    X(5, machine, TEXT) /* that agent's host name, which outlives its record */                                        \
    X(6, mark, BYTES16)                                                                                                \
    X(7, generation, U64) /* index of the move that brought it here; 0: it was made here */                            \
    X(8, phase, U32)      /* enum volume_phase */                                                                      \
    X(9, made, U32)       /* enum volume_made */                                                                       \
    X(10, found, U32)     /* VolumeFound.Condition, as its agent last reported; 0: it has not */                       \
    X(11, bytes, U64)     /* on the disk, likewise */                                                                  \
    X(12, created_wall_ms, U64)                                                                                        \
    X(13, move, U64)              /* index of its last VolumeMove; 0: none since the last restore */                   \
    X(14, target, BYTES16)        /* while it is moving: uuid of its next home */                                      \
    X(15, copied, U64)            /* likewise: bytes that are there */                                                 \
    X(16, arrived, FLAG)          /* likewise: all are */                                                              \
    X(17, failure, TEXT)          /* why its last move ended early; "": it did not */                                  \
    X(18, predecessor, U64)       /* the volume that it is a copy of; that record may be gone */                       \
    X(210, persistent, RESOURCES) /* the one part that a framework's volume is, until it is destroyed (stock.h) */     \
    X(211, wiped, RESOURCES)      /* the disk that such a volume had; it is not offered until the record goes */       \
    X(540, size, U64)             /* replicas.h explains the rest. 0: it is not replicated */                          \
    X(541, epoch, U64)                                                                                                 \
    X(542, stage, U32)         /* enum replica_stage */                                                                \
    X(543, secondary, BYTES16) /* uuid of the agent's work directory; zeros: there is none */                          \
    X(544, secondary_current, FLAG)                                                                                    \
    X(545, stale_ms, U64)     /* cluster time since when it is not, or since when it is the secondary */               \
    X(546, waits, FLAG)       /* the primary cannot tell whether it has every write */                                 \
    X(547, chosen, U64)       /* the epoch at which it was decided that it has; 0: it was not */                       \
    X(548, unconfirmed, FLAG) /* since a restore */                                                                    \
    X(549, restored, U64)     /* the newest epoch of earlier masters that these have accounted for */                  \
    X(550, turned, U64)       /* tasks with a lower number have it as it was before it became replicated, or plain */  \
    X(551, syncing, FLAG)                                                                                              \
    X(552, synced_percent, U32)                                                                                        \
    X(553, trouble, TEXT) /* what one of its agents cannot do */                                                       \
    X(554, verify, U64)   /* index of the last VERIFY, and of the last one that has ended */                           \
    X(555, verified, U64)                                                                                              \
    X(556, differing, U64)                                                                                             \
    X(557, growth, U64)           /* bytes that x-size asks for beyond `size`, until the step GROW */                  \
    X(660, verify_mode, U32)      /* enum verify_mode, of the last VERIFY */                                           \
    X(661, verified_ms, U64)      /* cluster time from which the next scheduled verify is counted */                   \
    X(662, previous, BYTES16)     /* the previous secondary, until the present one is current */                       \
    X(663, previous_wall_ms, U64) /* when that was last current */                                                     \
    X(664, rolled_back, BYTES16)  /* a side whose disk was restored, until it has been resynced */                     \
    X(665, repair, U64)           /* index of the last requested repair, and of the last one that has ended */         \
    X(666, repaired, U64)                                                                                              \
    X(667, repair_error, TEXT)                                                                                         \
    X(677, initial_sync, FLAG) /* it became replicated at level 4 or later, and no secondary has been current yet */   \
    X(810, failover_ms, U64)   /* of the last failover, or of a later CURRENT (failback.h); 0: no failback is open */  \
    X(930, usable_size, U64)   /* of its file system, as the primary last reported; 0: unknown */                      \
    X(931, converted_bytes, U64) /* read and written so far by the running conversion */                               \
    X(932, growth_wait, U32)     /* enum growth_wait */                                                                \
    X(940, disposal, U32)        /* enum volume_disposal; this and the next four are set only while it is REMOVING */  \
    X(941, was_current, FLAG)                                                                                          \
    X(942, last_stack, TEXT) /* the origin of its data, because its claims are gone */                                 \
    X(943, last_revision, U64)                                                                                         \
    X(944, last_writers, TEXT)                                                                                         \
    X(945, restore_job, U64)       /* number of the job that is restoring it (points/volume_jobs.h), or 0 */           \
    X(946, held, FLAG)             /* no task may use it */                                                            \
    X(947, incomplete, FLAG)       /* a restore ended while it was replacing the data, so the volume stays held */     \
    X(948, scheduled_wall_ms, U64) /* when its last scheduled snapshot was attempted */                                \
    X(949, snapshot_failures, U32) /* scheduled snapshots that have failed in a row */                                 \
    X(950, snapshot_error, TEXT)                                                                                       \
    X(960, upload_point, U64)    /* ID of the snapshot that awaits its upload (backups/backups.h), or 0 */             \
    X(961, snapshot_run, U64)    /* the latest backup run when its last scheduled snapshot began */                    \
    X(962, upload_run, U64)      /* the same for `upload_point` */                                                     \
    X(963, backup_run, U64)      /* the same for its last backup */                                                    \
    X(964, failed_run, U64)      /* the same for the last snapshot or upload that failed */                            \
    X(965, backup_error, TEXT)   /* why its last upload failed */                                                      \
    X(966, backup_retry_ms, U64) /* cluster time */                                                                    \
    X(967, restored_from, U64)   /* ID of the backup from which it was created under its own name, or 0 */             \
    X(969, recovered, FLAG) /* a recovery has set it aside, and its replacement counts toward role limits instead */   \
    X(975, upload_job, U64) /* ID of the job that took its last scheduled snapshot (backups/backup_groups.h) */        \
    X(976, backup_job, U64) /* the same for its last uploaded snapshot */                                              \
    X(977, staged_backup, U64) /* ID of that backup while it is staged, or 0 */                                        \
    X(978, cache, FLAG) /* a service has declared its name as a cache; kept only while there is a backup target */     \
    X(1430, follows_drain, FLAG)   /* a rollback has restored it on a drained machine, so that drain moves it */       \
    X(1530, retired_wall_ms, U64)  /* when it stopped being the current volume of its name; 0: unknown */              \
    X(1531, discard_epoch, U64)    /* of the last choice of an operator, which discarded the other replica's data */   \
    X(1532, unusable, U32)         /* as in ReplicaStep; every new epoch clears it */                                  \
    X(1533, primary_image, U64)    /* ID of the trashed image that the primary takes over, until it serves; or 0 */    \
    X(1534, secondary_image, U64)  /* likewise, until a secondary is current */                                        \
    X(1960, primaries, BLOB)       /* the latest primaries, for volume_primary_at */                                   \
    X(1962, subpaths, TEXT)        /* that its writers have mounted since level 6, each followed by a colon */         \
    X(1500, inherited_backup, U64) /* ID of a backup of its data from before a restore (backup_lineage.h), or 0 */     \
    X(1501, inherited_at, U64)     /* the number of the newest restore point at that time */

struct volume {
    VOLUME_RECORD(RECORD_FIELD_MEMBER)
    /* derived */
    struct volume_list *family, *neighbours;
    uint32_t claim_count, holders; /* all its claims, and those that are not dormant */
    /* private */
    struct queue in_family, in_home, claims;
    struct record_tally tally;
};

#define CLAIM_RECORD(X)                                                                                                \
    X(1, number, U64)                                                                                                  \
    X(2, volume, U64)                                                                                                  \
    X(3, service, TEXT)  /* by name, because a claim outlives its service */                                           \
    X(4, index, U64)     /* of the slot; 0 for all runs of a job */                                                    \
    X(5, slot, U64)      /* that holds the claim now; 0: none, the claim is dormant */                                 \
    X(250, source, TEXT) /* of its service, when that last took the claim */

struct claim {
    CLAIM_RECORD(RECORD_FIELD_MEMBER)
    /* private */
    struct queue of_volume, of_slot;
    struct record_tally tally;
};

bool state_keeps_volumes(const struct state *state); /* the feature level allows it */
uint64_t state_volume_count(const struct state *state);
/* Whether the cluster was raised to that level, and did not begin there. */
bool state_began_without_volumes(const struct state *state);
/* Whether the task was launched before the cluster kept volumes. */
bool task_predates_volumes(const struct state *state, const struct task *task);

/* Each returns NULL when there is none. */
const struct volume *state_volume(const struct state *state, uint64_t number);
const struct volume *state_volume_next(const struct state *state, uint64_t number); /* 0 begins */
const struct volume *state_volume_at(const struct state *state, const char *role, const char *name,
                                     const uint8_t home[16]);
const struct volume_list *state_family(const struct state *state, const char *role, const char *name);
const struct volume_list *state_volumes_of(const struct state *state, const struct agent *agent);
const struct claim *state_claim(const struct state *state, const char *role, const char *name, const char *service,
                                uint64_t index);
const struct agent *volume_agent(const struct state *state, const struct volume *volume);

/* These walk from the oldest to the newest. NULL begins, and NULL is the end. A list may be NULL too. */
const struct volume *family_after(const struct volume_list *family, const struct volume *volume);
const struct volume *neighbour_after(const struct volume_list *neighbours, const struct volume *volume);
const struct volume *state_moving_after(const struct state *state, const struct volume *volume);
const struct volume *state_path_after(const struct state *state, const struct volume *volume);
/* Claims come in no order, so no decision of apply may depend on it. */
const struct claim *volume_claim_after(const struct volume *volume, const struct claim *claim);

/* Whether the volume stands for its name, so that a slot goes to it or waits for it. Only such a one has claims. */
static inline bool volume_current(const struct volume *volume) {
    return volume->phase <= VOLUME_LEFT;
}
static inline bool volume_persistent(const struct volume *volume) {
    return !resources_empty(&volume->persistent);
}
static inline bool volume_is_path(const struct volume *volume) {
    return is_host_path(volume->name);
}

/* Whether a slot or a framework counts on this very directory. */
static inline bool volume_relied_on(const struct volume *volume) {
    return volume->claim_count > 0 || volume_persistent(volume);
}

/* Whether the agent has reported its volumes since it registered, and since the last restore. */
static inline bool agent_keeps_volumes(const struct agent *agent) {
    return (agent->capabilities & CAPABILITY_KEEPS_VOLUMES) != 0;
}
/* Whether its agent has found the directory missing or replaced. */
bool volume_broken(const struct volume *volume);
/* Whether it has a directory that a move could take. */
bool volume_movable(const struct volume *volume);
/* Returns the directory that the volume was copied from, while that could still launch after a restore; else NULL. */
const struct volume *volume_awaits_seal(const struct state *state, const struct volume *volume);
/* Returns the next copy or run on the volume's agent that mounts it and has not ended; of a persistent volume, the next
 * task that holds it. NULL begins, and is the end. */
const struct task *volume_task_after(const struct state *state, const struct volume *volume, const struct task *task);
/* The same for what mounts the volume's name on any agent. Where that has no such volume, these are readers. */
const struct task *volume_task_on(const struct state *state, const struct volume *volume, const struct agent *agent,
                                  const struct task *task);
/* Writes the volume and those that must move with it, oldest first, and returns their number. 0: they are too many. */
uint32_t volume_companions(const struct state *state, const struct volume *volume,
                           const struct volume *ret[VOLUMES_MOVING_MAX]);
/* "new", "kept", "missing", "replaced", "moving", "moved", "stray", "set-aside" or "removing". */
const char *volume_state_name(const struct volume *volume);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Mode n: volumes that are backed up, pruned, lost and recovered. It uses the restore points of mode m (undo.h).
 * The leader's backup code, the recovery routes, the retention rules and the agents' backup jobs are the shipped ones.
 *
 *   storage.c        backup/worker.h over two repositories in memory, with restic's locks
 *   agent_jobs.c     what an agent's backup jobs need from their process
 *   administrator.c  the commands, and what conclave backup restore --missing sends
 *   disasters.c      the faults, and the scenes after healing
 *   checks.c         the safety and liveness checks
 *   planted_bugs.c   the mutants */
#ifndef CONCLAVE_TESTS_SIM_CLUSTER_BACKUPS_OFFSITE_H
#define CONCLAVE_TESTS_SIM_CLUSTER_BACKUPS_OFFSITE_H

#include "../undo.h"
#include "backup/manifest.h"
#include "scheduler/state/backups/backups.h"

#define ADMINISTRATOR_PLACE (HOSTS_MAX + AGENTS_MAX + 1)
#define BACKED_UP_NAMES     NAME_DUMP /* the names before it; each has exactly one writer */

struct volume_backup {
    struct volume_backup *next; /* the previous upload */
    char id[BACKUP_SNAPSHOT_DIGITS + 1];
    struct stored_point point; /* as it was uploaded; `deleted` means that the backup was pruned */
};

struct state_backup {
    struct state_backup *next; /* the previous one */
    char id[BACKUP_SNAPSHOT_DIGITS + 1];
    Conclave__Backup__Entry entry;
    Conclave__Backup__Manifest *manifest;
    struct buf state; /* only in seeds that restore the masters */
    bool deleted;
};

struct offsite {
    struct arena arena; /* left to the end of the run */
    /* storage.c */
    struct volume_backup *volumes;
    struct state_backup *states;
    struct backup_worker *workers;
    struct state_file { /* the snapshot file of each master */
        uint64_t wanted_index;
        struct state_backup content;
    } files[HOSTS_MAX];
    uint64_t unreachable_until_us;
    /* disasters.c */
    bool ambushes; /* each step of a worker may be followed by a fault */
    bool is_slow;  /* some steps take longer than a lease */
};

static inline struct offsite *offsite_of(const struct cluster *c) {
    return c->world->kept->undo->offsite;
}

/* ---- storage.c ---- */

struct stored_point *offsite_point_find(const struct offsite *o, uint64_t id); /* NULL: no backup has this ID */
bool storage_is_reachable(const struct cluster *c);

/* ---- administrator.c; each does nothing without a leader ---- */

void administrator_deploy(struct cluster *c);
void administrator_set_up(struct cluster *c, uint32_t keep_last, const char *schedule);
void administrator_run(struct cluster *c);
void administrator_restore(struct cluster *c, uint64_t choice);
/* Sends the next requests of conclave backup restore --missing, and abandons volumes that have no backup. */
void administrator_recover(struct cluster *c);
/* Requests the recovery of every volume, whether or not it is lost. */
void administrator_recover_blindly(struct cluster *c);
/* Removes the set-aside volumes of live machines. Returns whether none is left. */
bool administrator_clean_up(struct cluster *c);
/* Moves the volumes of a service to one machine, as conclave why advises. */
void administrator_reunite(struct cluster *c);

/* ---- disasters.c ---- */

void offsite_new(struct cluster *c);
void offsite_opening(struct cluster *c);
void offsite_round(struct cluster *c);
void offsite_ambush(struct host *worker_host, enum strike at);
void offsite_end(struct cluster *c);

/* ---- checks.c ---- */

/* Returns the volume's data in that backup, or NULL. `backup` may be NULL. */
const struct stored_point *backup_data(const struct offsite *o, const struct state_backup *backup, enum name name);
void offsite_judge_storage(struct cluster *c); /* after each change at the target */
/* Returns whether an agent can download the backup now. */
bool offsite_judge_download(struct cluster *c, const struct stored_point *backup);
void offsite_judge_start(struct cluster *c, const struct tenant *t);
void offsite_judge(struct host *h, const Conclave__Log__Command *command); /* once for each applied command */

#endif

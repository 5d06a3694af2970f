/* SPDX-License-Identifier: Apache-2.0
 * The steps that operations on the cluster repository and on role repositories share. Failures are recorded in `r`. */
#ifndef CONCLAVE_BACKUP_REPOSITORY_H
#define CONCLAVE_BACKUP_REPOSITORY_H

#include "backup/restic.h"

enum listing {
    LISTING_COMPLETE, /* fails if any snapshot is unreadable; deletions require this */
    LISTING_READABLE, /* leaves out damaged snapshots */
};

struct repository_source {
    const char *directory;
    char *const *names;
    size_t name_count;
    uint64_t incarnation;
    const char *tags; /* separated by commas; may be empty */
};

/* Checks that the cluster repository exists, without its password. */
int repository_target_probe(struct restic *r);
/* restic must have reported the repository as MISSING. */
int repository_create(struct restic *r);
int repository_list(struct restic *r, enum listing listing, Conclave__Restic__Snapshots **ret);
/* Fails if a later incarnation has written one of the snapshots. Otherwise removes the locks if the request says so. */
int repository_claim(struct restic *r, const Conclave__Restic__Snapshots *list, uint64_t incarnation);
/* Creates a snapshot, and sets the result's `snapshot` and sizes. It fails unless every file was read. */
int repository_save(struct restic *r, const struct repository_source *source, Conclave__Backup__Result *result,
                    Conclave__Restic__Snapshot **ret);
/* Removes lost pack files from the index, and then sets `repaired`. restic would otherwise not upload their data again,
 * and report success for a backup that cannot be restored. */
int repository_verify(struct restic *r, Conclave__Backup__Result *result);
/* Reads all data of a snapshot. */
int repository_read_back(struct restic *r, const char *snapshot);
/* Restores a snapshot into the request's directory, which must be empty. */
int repository_restore(struct restic *r, char *snapshot);
/* Deletes the snapshots, and then all data that no remaining snapshot uses. */
int repository_prune(struct restic *r, char *const *snapshots, size_t count, Conclave__Backup__Result *result);
/* Runs the check that the request asks for, if any. */
int repository_check(struct restic *r);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Lists files and deletes a key file of the request's repository without restic, which cannot open a repository that
 * has no config file. This exists only to repair an interrupted `restic init`, and to check a bucket's policy. */
#ifndef CONCLAVE_BACKUP_STORAGE_H
#define CONCLAVE_BACKUP_STORAGE_H

#include "backup/manifest.h"
#include "backup/restic.h"

#define STORAGE_IDS_MAX 16

struct storage_ids { /* the first files of a directory */
    char items[STORAGE_IDS_MAX][BACKUP_SNAPSHOT_DIGITS + 1];
    size_t count;
};

/* Both return whether they have succeeded. `directory` is "keys", "index" or "snapshots". */
bool storage_list(struct restic *r, const char *directory, struct storage_ids *ret);
bool storage_key_remove(struct restic *r, const char *id);
/* Whether the target is an S3 bucket that is known to deny the deletion of lock files. */
bool storage_denies_unlocking(struct restic *r);

/* Adds the IDs that follow `prefix` in a listing in text, JSON or XML. Temporary files have a suffix, and are
 * skipped. */
void storage_ids_parse(const char *listing, const char *prefix, struct storage_ids *ids);

#endif

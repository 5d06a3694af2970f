/* SPDX-License-Identifier: Apache-2.0
 * Lists and deletes files of the request's repository without restic, which needs a config file and a password. This
 * exists to repair an interrupted `restic init`, to check a bucket's policy, and to delete a whole repository. */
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
/* Counts the files of a directory, which may be missing, that `known` does not name. */
bool storage_count(struct restic *r, const char *directory, char *const *known, size_t known_count, size_t *ret);
/* Deletes the repository. Its keys go last, so that an interrupted deletion can be told from a complete one. */
bool storage_delete(struct restic *r);
/* Whether the target is an S3 bucket that is known to deny the deletion of lock files. */
bool storage_denies_unlocking(struct restic *r);

/* Adds the IDs that follow `prefix` in a listing in text, JSON or XML. Temporary files have a suffix, and are
 * skipped. */
void storage_ids_parse(const char *listing, const char *prefix, struct storage_ids *ids);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Parses restic's standard output, and the tags that Conclave gives its snapshots.
 *
 * The tags are a stored format. They summarize the manifest, so that one restic command lists all cluster backups.
 * A snapshot without them was created by someone else, and Conclave never deletes it. */
#ifndef CONCLAVE_BACKUP_RESTIC_OUTPUT_H
#define CONCLAVE_BACKUP_RESTIC_OUTPUT_H

#include <stdbool.h>

#include "base/buf.h"
#include "conclave/backup.pb-c.h"
#include "conclave/restic.pb-c.h"
#include "wire/arena.h"

#define RESTIC_TAG_INCARNATION "conclave-incarnation=" /* on every snapshot */
#define RESTIC_TAGS_BYTES      256

struct restic_version {
    uint64_t major, minor;
    char text[24];
};

/* These return false or NULL for unexpected output. */
bool restic_version_parse(const struct buf *output, struct restic_version *ret);
Conclave__Restic__Snapshots *restic_snapshots_parse(const struct buf *output, struct arena *arena);
Conclave__Restic__Summary *restic_summary_parse(const struct buf *output, struct arena *arena);

/* Reads the number in the first tag that begins with `prefix`. */
bool restic_tag_number(const Conclave__Restic__Snapshot *snapshot, const char *prefix, uint64_t *ret);
/* Writes the other tags of a cluster backup, separated by commas. */
void restic_tags_print(const Conclave__Backup__Manifest *manifest, char ret[RESTIC_TAGS_BYTES]);
/* The entry points into the snapshot. False: it is not a cluster backup. */
bool restic_tags_parse(const Conclave__Restic__Snapshot *snapshot, Conclave__Backup__Entry *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * A cluster backup is one restic snapshot with the files below. Its manifest names the snapshots of the volumes and
 * images that belong to it. */
#ifndef CONCLAVE_BACKUP_MANIFEST_H
#define CONCLAVE_BACKUP_MANIFEST_H

#include <stdbool.h>

#include "base/buf.h"
#include "base/err.h"
#include "conclave/backup.pb-c.h"
#include "wire/arena.h"

#define BACKUP_FILE_MANIFEST   "manifest.json"
#define BACKUP_FILE_STATE      "state" /* as `conclave snapshot save` writes it */
#define BACKUP_FILE_CA         "ca.pem"
#define BACKUP_FILE_CA_KEY     "ca.key"
#define BACKUP_FILE_SECRET_KEY "secret.key" /* as `conclave snapshot restore --secret-key` reads it */

#define BACKUP_SNAPSHOT_DIGITS      64
#define BACKUP_MANIFEST_MAX         (128u << 20)
#define BACKUP_MANIFEST_ARENA_BYTES (512u << 20)

bool backup_snapshot_valid(const char *id);
/* Returns a deep copy of a manifest or of one of its parts, or NULL if the arena is full. */
void *backup_message_copy(const ProtobufCMessage *message, struct arena *arena);
/* Appends the JSON, with the `repository` fields filled in. It rejects what backup_manifest_parse would reject. */
int backup_manifest_print(const Conclave__Backup__Manifest *manifest, struct buf *ret, struct err *err);
/* ERR_PARSE, ERR_LIMIT, or ERR_INCOMPATIBLE for the format of a later release. */
int backup_manifest_parse(const uint8_t *text, size_t len, struct arena *arena, Conclave__Backup__Manifest **ret,
                          struct err *err);

#endif

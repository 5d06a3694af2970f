/* SPDX-License-Identifier: Apache-2.0
 * The durable record of a restore that replaces a volume's data. It is stored among the volume's notes, so that of a
 * replicated volume survives a failover.
 *
 * NOTE_RESTORING is written before the first change, and nothing may use the volume while it exists. After the last
 * change it is renamed to "restored-JOB-ITEM", so that a repeated order never overwrites later writes. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_RESTORE_INTENT_H
#define CONCLAVE_AGENT_VOLUMES_DISK_RESTORE_INTENT_H

#include "agent/volumes/disk/point_place.h"

#define RESTORE_INTENT_MAGIC     0x49524e43u /* "CNRI" */
#define RESTORE_INTENT_BYTES_MAX (SEALED_HEAD + 28 + MARK_BYTES_MAX)

struct restore_intent {
    uint64_t job;
    uint32_t item;
    uint64_t replaced;       /* the point that receives the current directory; 0: there is nothing to keep */
    uint64_t consumed;       /* the point whose own directory is installed; 0: the staged directory is */
    struct volume_mark mark; /* for the new directory */
};

size_t restore_intent_encode(const struct restore_intent *intent, uint8_t ret[RESTORE_INTENT_BYTES_MAX]);
/* ERR_CORRUPT. */
int restore_intent_decode(const uint8_t *file, size_t len, struct restore_intent *ret, struct err *err);

/* Returns `ret`, the entry with the staged data. */
const char *restore_staged_path(const struct volume_place *p, const struct restore_intent *intent,
                                char ret[VOLUME_PATH_BYTES]);

/* `intent` is NULL for a replicated volume. */
int restore_intent_begin(const struct volume_place *p, const struct restore_intent *intent, struct err *err);
int restore_intent_finish(const struct volume_place *p, const struct restore_intent *intent, struct err *err);
bool restore_intent_is_finished(const struct volume_place *p, const struct restore_intent *intent);
/* ERR_BUSY if a restore has begun and not finished. */
int volume_whole_check(const struct volume_place *p, struct err *err);

/* Carries out the recorded restore of a local volume, from whichever step it has reached. Returns 0 if there is none.
 * The entry of `replaced` must exist (point_entry_make_for). */
int restore_intent_replay(const struct volume_place *p, struct err *err);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The files of a data directory that were set aside. They are named aside-N-NAME, where N numbers the set. */
#ifndef CONCLAVE_CONSENSUS_ASIDE_H
#define CONCLAVE_CONSENSUS_ASIDE_H

#include "consensus/log/disk.h"

#define ASIDE_PREFIX "aside-"

/* Returns the file's former name and sets *ret_set, or returns NULL if the file was not set aside. */
const char *aside_name_parse(const char *name, uint32_t *ret_set);
/* Finds the number that the next set gets. */
int aside_next_set(struct disk *disk, uint32_t *ret, struct err *err);

typedef bool (*aside_filter)(void *ctx, const char *name);
/* Durably moves the selected files into new sets. No file is overwritten. */
int aside_move(struct disk *disk, aside_filter selects, void *ctx, struct err *err);
/* Durably deletes the spare segments, which hold no entries, and the sets from `first_set` on, unless that is 0. On a
 * nearly full disk, it also deletes the segments after `last_seq`. */
int aside_free_space(struct disk *disk, uint32_t first_set, uint64_t last_seq, struct err *err);

#endif

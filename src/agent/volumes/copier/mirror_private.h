/* SPDX-License-Identifier: Apache-2.0
 * What mirror.c, which walks the directories, shares with mirror_file.c, which copies everything else. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_MIRROR_PRIVATE_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_MIRROR_PRIVATE_H

#include "agent/volumes/copier/manifest.h"
#include "agent/volumes/copier/mirror.h"
#include "base/map.h"

struct mirror {
    struct mirror_options options;
    struct mirror_pass pass;
    unsigned pass_number;
    dev_t device; /* of the source; other file systems below it were not synced */
    bool clones;
    FILE *manifests[2]; /* the passes alternate between them */
    struct manifest_reader last, previous;
    struct manifest_writer next;
    struct buf link_groups;
    struct map link_index; /* from device and inode to 1 + the index in `link_groups` */
    uint64_t postponed;    /* entries that were moved into the scratch directory for deletion */
    uint64_t space_credit; /* bytes that may be written before the free space is checked again */
};

struct mirror_entry {
    struct open_file source;
    int to_dir_fd, previous_dir_fd;
    const char *name;
    struct file_record record;   /* of the existing copy, or zeros; updated with the copy */
    struct file_record previous; /* of this path in the previous snapshot, or zeros */
};

/* Returns a record of the source's current version. */
struct file_record mirror_record_of(const struct mirror *m, const struct stat *st);
bool mirror_is_current(const struct mirror *m, const struct file_record *record, const struct stat *st);

/* These return 0 or an errno. */

/* Removes a copy, if the record says that there is one, and clears the record. */
int mirror_remove(struct mirror *m, int dir_fd, const char *name, struct file_record *record);
/* Asks the agent for space if writing this much would use the disk's reserve. */
int mirror_space_take(struct mirror *m, uint64_t bytes);
/* Copies anything but a directory. It can be repeated after an error. */
int mirror_file_update(struct mirror *m, struct mirror_entry *e);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Reads, fills and describes snapshots for the commands of the CLI. */
#ifndef CONCLAVE_CLI_BACKUP_SNAPSHOT_INFO_H
#define CONCLAVE_CLI_BACKUP_SNAPSHOT_INFO_H

#include "conclave/tools.pb-c.h"
#include "consensus/log/archive.h"
#include "scheduler/state/state.h"

#define SNAPSHOT_SERVICES_NAMED 20

struct snapshot_info {
    Conclave__Tools__SnapshotInfo message; /* points into this struct, the archive and the state */
    /* private */
    char cluster[33], hash[33], applied[48], wall[32], state_wall[32];
    char *services[SNAPSHOT_SERVICES_NAMED];
    Conclave__Tools__SnapshotMember members[ARCHIVE_MEMBERS_MAX], *member_pointers[ARCHIVE_MEMBERS_MAX];
    Conclave__Tools__Count kinds[RECORD_LAST], *kind_pointers[RECORD_LAST];
};

/* Describes an archive and the state that was restored from it. `bytes` is the size of the file, or 0 if it is not
 * known. `file` is borrowed. `state` is NULL if this program cannot read it. */
void snapshot_info_make(struct snapshot_info *ret, const char *file, uint64_t bytes, const uint8_t cluster_id[16],
                        const struct archive *archive, const struct state *state);
/* Returns when the state's last command was given, by the last leader's clock. */
uint64_t snapshot_wall_ms(const struct state *state);
void snapshot_info_print(const struct snapshot_info *info);

/* Writes the state into the archive; archive_done frees it. */
int snapshot_state_pack(const struct state *state, struct archive *archive, struct err *err);

/* Reads a file and restores its state, which checks every record, every invariant and the hash. The caller frees
 * *ret_state and the archive. ERR_CORRUPT: *ret_fault says where the file is damaged. */
int snapshot_open(const char *path, uint8_t ret_cluster_id[16], struct archive *ret, struct state **ret_state,
                  uint64_t *ret_bytes, struct fault *ret_fault, struct err *err);

#endif

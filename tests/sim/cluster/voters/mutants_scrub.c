/* SPDX-License-Identifier: Apache-2.0
 * Planted bugs of scrubbing and repair (rot.h). The linker puts these functions in front of the real ones. */
#include <string.h>

#include "../../../mutants/mutant.h"
#include "../cluster.h"
#include "consensus/log/store_private.h"
#include "consensus/log/wal_private.h"
#include "consensus/raft/forced_snapshot.h"
#include "consensus/replica_private.h"

__typeof__(wal_extent_from) __real_wal_extent_from, __wrap_wal_extent_from;
__typeof__(file_repair_write) __real_file_repair_write, __wrap_file_repair_write;
__typeof__(file_check_read_back) __real_file_check_read_back, __wrap_file_check_read_back;
__typeof__(wal_rewrite) __real_wal_rewrite, __wrap_wal_rewrite;
__typeof__(forced_snapshot_begin) __real_forced_snapshot_begin, __wrap_forced_snapshot_begin;
__typeof__(wal_segment_header_decode) __real_wal_segment_header_decode, __wrap_wal_segment_header_decode;

bool __wrap_wal_extent_from(const struct wal *w, uint64_t seq, struct wal_extent *ret) {
    bool found = __real_wal_extent_from(w, seq, ret);
    if (MUTANT(SCRUB_SKIPS_OPEN) && ret->seq == w->seq) ret->written = DISK_BLOCK;
    if (MUTANT(SCRUB_READS_TAIL) && ret->seq == w->seq) ret->written = ret->bytes;
    return found;
}

enum file_repair_result __wrap_file_repair_write(struct disk *disk, const char *name, const uint8_t *bytes, size_t len,
                                                 struct err *err) {
    uint8_t without_vote[VOTE_FILE_BYTES];
    if (MUTANT(REPAIR_DROPS_VOTE) && strcmp(name, VOTE_FILE) == 0) {
        const struct store *store = shim_host->replica->local.store;
        struct vote vote = store->vote;
        vote.voted_for = 0;
        vote_encode(&store->identity, &vote, without_vote);
        bytes = without_vote;
    }
    if (!MUTANT(REPAIR_UNSYNCED)) return __real_file_repair_write(disk, name, bytes, len, err);
    int rc = disk_write_at(disk, REPAIR_TEMP, 0, bytes, len, err);
    if (rc == 0) rc = disk_rename(disk, REPAIR_TEMP, name, err);
    if (rc == 0) rc = disk_sync_dir(disk, err);
    return rc == 0 ? FILE_REPAIR_DONE : FILE_REPAIR_FAILED;
}

int __wrap_file_check_read_back(struct file_check *c, struct disk *disk, struct err *err) {
    return MUTANT(REPAIR_UNVERIFIED) ? 0 : __real_file_check_read_back(c, disk, err);
}

int __wrap_wal_rewrite(struct wal *w, uint64_t index, uint64_t term, wal_entry_cb entry, void *ctx, struct err *err) {
    if (MUTANT(REPAIR_DROPS_TAIL) && index < wal_last(w)) {
        index = wal_last(w);
        term = wal_term_at(w, index);
    }
    return __real_wal_rewrite(w, index, term, entry, ctx, err);
}

bool __wrap_forced_snapshot_begin(struct raft *core) {
    if (MUTANT(REPAIR_NEEDS_ENTRY) && core_snapshot_index(core) > 0) return false;
    return __real_forced_snapshot_begin(core);
}

int __wrap_wal_segment_header_decode(const uint8_t block[DISK_BLOCK], struct wal_segment_header *ret) {
    int rc = __real_wal_segment_header_decode(block, ret);
    if (MUTANT(BASE_IGNORED)) ret->base = false;
    return rc;
}

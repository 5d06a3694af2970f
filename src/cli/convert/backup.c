/* SPDX-License-Identifier: Apache-2.0
 * Converts a backup or a master's data directory. The file around the state has not changed since 5b80e55. */
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/files/tree.h"
#include "cli/convert/convert.h"
#include "cli/convert/helper_run.h"
#include "cli/log/old_log.h"
#include "cli/convert/old_state.h"
#include "cli/term/print.h"
#include "cli/backup/snapshot_info.h"
#include "consensus/log/disk_file.h"

#define STATE_BYTES_MAX ((size_t)1 << 30) /* as of any backup */

static void report(const struct convert *c, struct snapshot_info *info) {
    Conclave__Tools__ConvertReport out = CONCLAVE__TOOLS__CONVERT_REPORT__INIT;
    out.from = (char *)(uintptr_t)c->from;
    out.to = (char *)(uintptr_t)c->to;
    out.backup = &info->message;
    if (c->output != OUTPUT_TABLE) {
        print_row(&out.base);
        return;
    }
    snapshot_info_print(info);
    printf("Create the masters' new data directories from this backup with conclave snapshot restore.\n");
    if (!c->open)
        printf(
            "Masters without TLS will serve only loopback clients. On a trusted network, convert again with --open.\n");
}

/* Replaces the archive's state by the converted one, which must pass every check of a restore. */
static int state_convert(struct archive *archive, const uint8_t cluster[16], bool open, struct state *ret,
                         struct err *err) {
    struct buf bytes;
    buf_init(&bytes, STATE_BYTES_MAX);
    int rc = old_state_convert(archive->state, archive->state_len, open, &bytes, err);
    free(archive->state);
    archive->state = NULL;
    if (rc == 0) rc = state_restore(ret, bytes.data, bytes.len, err);
    buf_done(&bytes);
    if (rc == 0 && memcmp(state_cluster_id(ret), cluster, 16) != 0)
        rc = err_set(err, ERR_CORRUPT, "cluster ID mismatch between the backup header and its contents");
    if (rc == 0) rc = state_check(ret, err);
    return rc ? rc : snapshot_state_pack(ret, archive, err);
}

static int file_convert(const struct convert *c, const char *file, struct err *err) {
    struct archive archive = {0};
    struct snapshot_info info;
    struct fault fault;
    uint8_t cluster[16];
    uint64_t bytes = 0;
    int rc = archive_file_read(file, cluster, &archive, &fault, err);
    if (rc) return rc;
    struct state *state = state_new();
    if (!old_state_is(archive.state, archive.state_len))
        rc = err_set(
            err, ERR_INCOMPATIBLE,
            "%.100s was not written by release 5b80e55; pass newer backups directly to conclave snapshot restore",
            c->from);
    else if (state_convert(&archive, cluster, c->open, state, err))
        rc = err_wrap(err, "%.100s cannot be converted", c->from);
    if (rc == 0) rc = archive_file_write(c->to, cluster, &archive, &bytes, err);
    if (rc == 0) {
        snapshot_info_make(&info, c->to, bytes, cluster, &archive, state);
        report(c, &info);
    }
    state_free(state);
    archive_done(&archive);
    return rc;
}

int convert_backup(const struct convert *c, struct err *err) {
    return file_convert(c, c->from, err);
}

static int data_dir_check(const struct convert *c, struct err *err) {
    struct disk *disk = NULL;
    struct identity identity;
    int rc = disk_file_open_readonly(c->from, &disk, err);
    if (rc) return rc;
    if (!old_identity_read(disk, &identity))
        rc = identity_read(disk, &identity, err)
                 ? err_wrap(err, "%.100s", c->from)
                 : err_set(err, ERR_INCOMPATIBLE, "%.150s needs no conversion: start the master with this directory",
                           c->from);
    else if (disk_file_in_use(disk))
        rc = err_set(err, ERR_LOCKED,
                     "%.100s is in use by a running master: stop the master first, or convert a backup", c->from);
    else if (!c->old_program)
        rc =
            err_set(err, ERR_INVALID,
                    "replaying the log in %.100s requires the binary of release 5b80e55: specify it with --old-program",
                    c->from);
    disk_close(disk);
    return rc;
}

int convert_data_dir(const struct convert *c, struct err *err) {
    char temporary[PATH_MAX], file[PATH_MAX + 16];
    int rc = data_dir_check(c, err);
    if (rc) return rc;
    (void)snprintf(temporary, sizeof temporary, "%s.tmp-XXXXXX", c->to);
    if (!mkdtemp(temporary))
        return err_sys(err, errno, "creating a directory in the parent directory of %.150s", c->to);
    (void)snprintf(file, sizeof file, "%s%s/backup", *temporary == '-' ? "./" : "", temporary);
    if (helper_run((const char *const[]){c->old_program, "snapshot", "save", "--data-dir", c->from, file, NULL}, err))
        rc = err_wrap(err, "--old-program failed to back up %.80s", c->from);
    if (rc == 0) rc = file_convert(c, file, err);
    (void)tree_remove(AT_FDCWD, temporary, &(struct err){0});
    return rc;
}

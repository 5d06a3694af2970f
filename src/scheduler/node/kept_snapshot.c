/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/kept_snapshot.h"

#include <fcntl.h>
#include <stdio.h>
#include <unistd.h>

#include "consensus/log/disk_file.h"

#define LOOK_MS 1000u /* between two looks */

void kept_snapshot_init(struct kept_snapshot *kept, const char *dir) {
    *kept = (struct kept_snapshot){.file.fd = -1, .dir = dir};
}

static void find_work(uv_work_t *work) {
    struct kept_snapshot *kept = work->data;
    struct archive_row rows[ARCHIVE_DIRECTORY_FILES];
    struct disk *disk = NULL;
    struct err err;
    char path[4096];
    size_t n = 0;
    kept->found = (struct kept_file){.fd = -1};
    if (disk_file_open_readonly(kept->dir, &disk, &err) != 0) return;
    if (archive_list(disk, rows, &n, &err) == 0 && n > 0) {
        int len = snprintf(path, sizeof path, "%s/%s", kept->dir, rows[0].name);
        if (len > 0 && (size_t)len < sizeof path) kept->found.fd = open(path, O_RDONLY | O_CLOEXEC);
        kept->found.row = rows[0];
    }
    disk_close(disk);
}

static void find_done(uv_work_t *work, int status) {
    struct kept_snapshot *kept = work->data;
    (void)status; /* nobody cancels it */
    kept->busy = false;
    if (kept->found.fd < 0) return; /* what we have is better than nothing */
    if (kept->file.fd >= 0) (void)close(kept->file.fd);
    kept->file = kept->found;
}

bool kept_snapshot_looks(struct kept_snapshot *kept, uint64_t now_ms) {
    if (kept->busy || now_ms - kept->looked_ms < LOOK_MS) return false;
    kept->looked_ms = now_ms;
    return true;
}

void kept_snapshot_follow(struct kept_snapshot *kept, uv_loop_t *loop, uint64_t index) {
    if (index == kept->file.row.index && !kept->invalid) return;
    kept->invalid = false;
    kept->busy = true;
    kept->work.data = kept;
    if (uv_queue_work(loop, &kept->work, find_work, find_done) != 0) kept->busy = false;
}

void kept_snapshot_invalidate(struct kept_snapshot *kept) {
    kept->invalid = true;
}

struct kept_file kept_snapshot_share(const struct kept_snapshot *kept) {
    struct kept_file file = kept->file;
    if (file.fd >= 0) file.fd = fcntl(file.fd, F_DUPFD_CLOEXEC, 0);
    return file;
}

void kept_snapshot_done(struct kept_snapshot *kept) {
    if (kept->file.fd >= 0) (void)close(kept->file.fd);
    kept->file.fd = -1;
}

/* SPDX-License-Identifier: Apache-2.0
 * Checks a backup that restic has downloaded. Any agent that once had the role's password can have written it, and
 * restic creates whatever a snapshot describes. A device file would give a task access to the host, and an image file
 * would be mounted by the kernel. */
#include <errno.h>
#include <fcntl.h>
#include <string.h>

#include "agent/volumes/copier/point_modes.h"
#include "agent/volumes/copier/tar.h"
#include "agent/volumes/copier/tree_walk.h"
#include "agent/volumes/disk/directories.h"

#define NOTE_NAME_MAX 48

typedef int entry_check_fn(int dir_fd, const struct tree_path *path, const struct stat *st, struct err *err);

static int reject(const struct tree_path *path, const char *reason, struct err *err) {
    char buffer[TREE_PATH_TEXT];
    return err_set(err, ERR_CORRUPT, "%s %s", tree_path_text(path, buffer), reason);
}

static int directory_check(int parent_fd, const struct tree_path *path, entry_check_fn *check, struct err *err) {
    struct name_list list;
    int fd = dir_open(parent_fd, path->name);
    if (fd < 0) return tree_path_fail(path, "opening", errno, err);
    int rc = tree_path_fail(path, "reading", name_list_read(fd, &list), err);
    for (size_t i = 0; rc == 0 && i < list.count; i++) {
        const struct tree_path child = {path, list.names[i], path->depth + 1};
        struct stat st;
        if (fstatat(fd, child.name, &st, AT_SYMLINK_NOFOLLOW) == 0)
            rc = check(fd, &child, &st, err);
        else
            rc = tree_path_fail(&child, "reading", errno, err);
    }
    name_list_done(&list);
    dir_close(fd);
    return rc;
}

static int data_check(int dir_fd, const struct tree_path *path, const struct stat *st, struct err *err) {
    if (!tar_carries(st->st_mode, st->st_rdev)) return reject(path, "is a device file or a socket", err);
    if (!S_ISDIR(st->st_mode)) return 0;
    if (path->depth > TAR_DEPTH_MAX) return reject(path, "is nested too deeply", err);
    return directory_check(dir_fd, path, data_check, err);
}

/* The notes are copied after the point of no return, so a note that cannot be copied must fail the restore now. */
static int note_check(int dir_fd, const struct tree_path *path, const struct stat *st, struct err *err) {
    (void)dir_fd;
    bool valid = S_ISREG(st->st_mode) && st->st_size <= POINT_NOTE_BYTES_MAX && strlen(path->name) <= NOTE_NAME_MAX &&
                 strcmp(path->name, NOTE_RESTORING) != 0 && strcmp(path->name, NOTE_SEED) != 0;
    return valid ? 0 : reject(path, "is not valid volume metadata", err);
}

static int top_check(int dir_fd, const struct tree_path *path, const struct stat *st, struct err *err) {
    bool is_data = strcmp(path->name, POINT_DATA) == 0;
    if (!is_data && strcmp(path->name, POINT_NOTES) != 0) return reject(path, "is not part of a volume backup", err);
    if (!S_ISDIR(st->st_mode)) return reject(path, "is not a directory", err);
    return directory_check(dir_fd, path, is_data ? data_check : note_check, err);
}

int point_download_check(int entry_fd, struct err *err) {
    if (!dir_has(entry_fd, POINT_DATA) || !dir_has(entry_fd, POINT_NOTES))
        return err_set(err, ERR_CORRUPT, "one of its directories is missing");
    return directory_check(entry_fd, &(struct tree_path){.name = "."}, top_check, err);
}

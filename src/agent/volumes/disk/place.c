/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/place.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <linux/fs.h>
#include <stdio.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/stat.h>
#include <sys/xattr.h>
#include <unistd.h>

#include "agent/common/crash_point.h"
#include "agent/volumes/disk/directories.h"
#include "base/rng.h"

#define NOTE_PATH_BYTES (VOLUME_PATH_BYTES + 32)

void volume_place_set(struct volume_place *ret, int work_fd, const char *role_directory, const char *name) {
    ret->work_fd = work_fd;
    (void)snprintf(ret->parent, sizeof ret->parent, VOLUMES_DIRECTORY "/%.255s", role_directory);
    (void)snprintf(ret->directory, sizeof ret->directory, VOLUMES_DIRECTORY "/%.255s/%.200s", role_directory, name);
    (void)snprintf(ret->notes, sizeof ret->notes, VOLUMES_DIRECTORY "/%.255s/.%.200s", role_directory, name);
}

static const char *note_path(const struct volume_place *p, const char *note, char ret[NOTE_PATH_BYTES]) {
    (void)snprintf(ret, NOTE_PATH_BYTES, "%s/%s", p->notes, note);
    return ret;
}

int volume_directory_open(const struct volume_place *p) {
    return dir_open(p->work_fd, p->directory);
}

int volume_notes_open(const struct volume_place *p) {
    return dir_open(p->work_fd, p->notes);
}

static bool is_dots(const char *name) {
    return strcmp(name, ".") == 0 || strcmp(name, "..") == 0;
}

/* One that cannot be read is not empty. */
bool directory_is_empty(int dir_fd) {
    DIR *dir = dir_list(dir_fd, ".");
    const struct dirent *e;
    if (!dir) return false;
    errno = 0;
    while ((e = readdir(dir)) != NULL && is_dots(e->d_name)) {
    }
    bool empty = !e && errno == 0;
    (void)closedir(dir);
    return empty;
}

/* ---- inspecting ---- */

static void identity_read(int fd, struct directory_identity *ret) {
    struct statx st = {0};
    long generation = 0; /* The kernel fills in an int, whatever the request's type says. */
    *ret = (struct directory_identity){0};
    if (fgetxattr(fd, VOLUME_STAMP, ret->stamp, 16) != 16) memset(ret->stamp, 0, 16);
    if (statx(fd, "", AT_EMPTY_PATH, STATX_INO | STATX_BTIME, &st) == 0) ret->inode = st.stx_ino;
    if (st.stx_mask & STATX_BTIME) ret->born_ns = (uint64_t)st.stx_btime.tv_sec * 1000000000u + st.stx_btime.tv_nsec;
    if (ioctl(fd, FS_IOC_GETVERSION, &generation) == 0) ret->inode_generation = (uint64_t)generation;
}

static int mark_read(const struct volume_place *p, struct volume_state *s, struct err *err) {
    char path[NOTE_PATH_BYTES];
    struct buf file;
    struct err why = {0};
    buf_init(&file, MARK_BYTES_MAX);
    int rc = file_load(p->work_fd, note_path(p, NOTE_MARK, path), &file, &why);
    if (rc == 0) rc = volume_mark_decode(file.data, file.len, &s->mark, &why);
    buf_done(&file);
    s->marked = rc != ERR_NOT_FOUND;
    if (rc == ERR_CORRUPT || rc == ERR_LIMIT) s->mark = (struct volume_mark){.phase = MARK_KEPT};
    if (rc == 0 || rc == ERR_NOT_FOUND || rc == ERR_CORRUPT || rc == ERR_LIMIT) return 0;
    return err_set(err, rc, "%s", why.text);
}

int volume_inspect(const struct volume_place *p, struct volume_state *ret, struct err *err) {
    char path[NOTE_PATH_BYTES];
    struct volume_state s = {0};
    int rc = mark_read(p, &s, err);
    if (rc) return rc;
    int fd = volume_directory_open(p);
    if (fd < 0 && errno != ENOENT && errno != ENOTDIR && errno != ELOOP)
        return err_sys(err, errno, "opening %s", p->directory);
    if (fd < 0) {
        s.entry = errno == ENOENT ? ENTRY_NONE : ENTRY_OTHER;
    } else {
        s.entry = directory_is_empty(fd) ? ENTRY_EMPTY : ENTRY_FILLED;
        identity_read(fd, &s.directory);
        (void)close(fd);
    }
    s.unwritten = !s.marked && faccessat(p->work_fd, note_path(p, NOTE_UNWRITTEN, path), F_OK, 0) == 0;
    *ret = s;
    return 0;
}

/* ---- marks ---- */

int volume_mark_write(const struct volume_place *p, const struct volume_mark *mark, struct err *err) {
    uint8_t file[MARK_BYTES_MAX];
    int rc = dir_make_all(p->work_fd, p->notes, err);
    if (rc) return rc;
    int fd = volume_notes_open(p);
    if (fd < 0) return err_sys(err, errno, "opening %s", p->notes);
    rc = file_replace(fd, NOTE_MARK, file, volume_mark_encode(mark, file), true, err);
    (void)close(fd);
    return rc;
}

/* A directory keeps the stamp that it has, so that its old mark holds until the new one is written. */
int volume_mark_give_to(const struct volume_place *p, const char *path, struct volume_mark *mark, struct err *err) {
    uint8_t stamp[16];
    int fd = dir_open(p->work_fd, path);
    if (fd < 0) return err_sys(err, errno, "opening %s", path);
    random_bytes(stamp, sizeof stamp);
    (void)fsetxattr(fd, VOLUME_STAMP, stamp, sizeof stamp, XATTR_CREATE);
    identity_read(fd, &mark->directory);
    (void)close(fd);
    int rc = dir_sync(p->work_fd, path, err);
    return rc ? rc : volume_mark_write(p, mark, err);
}

int volume_mark_give(const struct volume_place *p, struct volume_mark *mark, struct err *err) {
    return volume_mark_give_to(p, p->directory, mark, err);
}

void volume_note_drop(const struct volume_place *p, const char *note) {
    char path[NOTE_PATH_BYTES];
    if (unlinkat(p->work_fd, note_path(p, note, path), 0) == 0) (void)dir_sync(p->work_fd, p->notes, NULL);
}

/* ---- deleting ---- */

static int discard(const struct volume_place *p, const char *path) {
    char name[NOTE_PATH_BYTES];
    uint64_t number;
    random_bytes(&number, sizeof number);
    (void)snprintf(name, sizeof name, "%s/" VOLUME_DISCARDED "%016" PRIx64, p->parent, number);
    return CRASH_POINT("volume trash", renameat(p->work_fd, path, p->work_fd, name)) == 0 || errno == ENOENT ? 0
                                                                                                             : errno;
}

void volume_unstage(const struct volume_place *p) {
    char path[NOTE_PATH_BYTES];
    (void)discard(p, note_path(p, NOTE_NEW, path));
}

void volume_notes_discard(const struct volume_place *p) {
    (void)discard(p, p->notes);
}

int volume_movable_check(const struct volume_place *p, struct err *err) {
    struct statx st = {0};
    (void)statx(p->work_fd, p->directory, AT_SYMLINK_NOFOLLOW, 0, &st);
    if (!(st.stx_attributes & STATX_ATTR_MOUNT_ROOT)) return 0;
    return err_set(err, ERR_BUSY, "a file system is mounted at %s; unmount it first", p->directory);
}

int volume_discard(const struct volume_place *p, struct err *err) {
    int sys = discard(p, p->directory);
    if (sys == EBUSY) return err_set(err, ERR_BUSY, "a file system is mounted at %s; unmount it first", p->directory);
    if (sys) return err_sys(err, sys, "removing %s", p->directory);
    int rc = dir_sync(p->work_fd, p->parent, err); /* No crash may leave the directory without its mark. */
    if (rc) return rc;
    sys = discard(p, p->notes);
    return sys ? err_sys(err, sys, "removing %s", p->notes) : dir_sync(p->work_fd, p->parent, err);
}

/* ---- new directories ---- */

int volume_stage(const struct volume_place *p, struct err *err) {
    char path[NOTE_PATH_BYTES];
    int rc = dir_make_all(p->work_fd, p->notes, err);
    if (rc) return rc;
    volume_unstage(p);
    int fd = mkdirat(p->work_fd, note_path(p, NOTE_NEW, path), 0755) == 0 ? dir_open(p->work_fd, path) : -1;
    if (fd < 0) return err_sys(err, errno, "making %s", path);
    (void)fchmod(fd, 0755); /* whatever the umask is */
    return fd;
}

static int staged_rename(const struct volume_place *p, struct err *err) {
    char path[NOTE_PATH_BYTES];
    note_path(p, NOTE_NEW, path);
    if (CRASH_POINT("volume install", renameat(p->work_fd, path, p->work_fd, p->directory)) == 0) return 0;
    if (errno == EBUSY) return err_set(err, ERR_BUSY, "a file system is mounted at %s; unmount it first", p->directory);
    return err_sys(err, errno, "making %s", p->directory);
}

static int staged_put(const struct volume_place *p, struct volume_mark *mark, struct err *err) {
    char path[NOTE_PATH_BYTES];
    int rc =
        mark ? volume_mark_give_to(p, note_path(p, NOTE_NEW, path), mark, err) : dir_sync(p->work_fd, p->notes, err);
    if (rc) return rc;
    rc = staged_rename(p, err);
    if (rc && mark) volume_note_drop(p, NOTE_MARK);
    return rc ? rc : dir_sync(p->work_fd, p->parent, err);
}

void volume_content_notes_drop(const struct volume_place *p) {
    char path[NOTE_PATH_BYTES];
    (void)discard(p, note_path(p, NOTE_SEED, path));
    volume_note_drop(p, NOTE_UNOWNED);
    volume_note_drop(p, NOTE_BLANK);
    volume_note_drop(p, NOTE_UNWRITTEN);
    volume_note_drop(p, NOTE_WATCHED);
    volume_note_drop(p, NOTE_SUBPATHS);
    volume_note_drop(p, NOTE_ORIGIN);
    volume_note_drop(p, NOTE_SHIPPED);
}

int volume_install(const struct volume_place *p, struct volume_mark *mark, struct err *err) {
    struct volume_state s;
    int rc = volume_inspect(p, &s, err);
    if (rc) return rc;
    if (volume_is_placeholder(&s)) { /* It goes before its note does, or a crash would turn it into data. */
        int sys = discard(p, p->directory);
        rc = sys ? err_sys(err, sys, "removing %s", p->directory) : dir_sync(p->work_fd, p->parent, err);
        if (rc) return rc;
    }
    volume_content_notes_drop(p);
    return staged_put(p, mark, err);
}

int volume_make(const struct volume_place *p, struct volume_mark *mark, bool unwritten, struct err *err) {
    const char *const notes[] = {NOTE_UNOWNED, NOTE_BLANK, unwritten ? NOTE_UNWRITTEN : NULL, NULL};
    char path[NOTE_PATH_BYTES];
    int fd = volume_stage(p, err);
    if (fd < 0) return fd;
    (void)close(fd);
    volume_content_notes_drop(p);
    for (const char *const *note = notes; *note; note++)
        if (mknodat(p->work_fd, note_path(p, *note, path), S_IFREG | 0600, 0) != 0)
            return err_sys(err, errno, "making %s", path);
    return staged_put(p, mark, err);
}

void volume_recover(const struct volume_place *p) {
    char path[NOTE_PATH_BYTES];
    struct volume_state s = {0};
    int fd = dir_open(p->work_fd, note_path(p, NOTE_NEW, path));
    if (fd < 0) return;
    identity_read(fd, &s.directory);
    (void)close(fd);
    if (mark_read(p, &s, NULL) != 0) return;
    if (!s.marked || !directory_is(&s.directory, &s.mark.directory))
        volume_unstage(p);
    else if (staged_rename(p, NULL) == 0)
        (void)dir_sync(p->work_fd, p->parent, NULL);
}

/* ---- seeds ---- */

static int entries_move(int from_fd, int to_fd, struct err *err) {
    DIR *dir = dir_list(from_fd, ".");
    int rc = dir ? 0 : err_sys(err, errno, "reading the image's files");
    for (const struct dirent *e; rc == 0 && (e = readdir(dir)) != NULL;)
        if (!is_dots(e->d_name) && CRASH_POINT("volume seed", renameat(from_fd, e->d_name, to_fd, e->d_name)) != 0)
            rc = err_sys(err, errno, "moving %.100s from the image into the volume", e->d_name);
    if (dir) (void)closedir(dir);
    return rc;
}

int volume_seed_finish(int notes_fd, int directory_fd, struct err *err) {
    struct stat st;
    int seed = dir_open(notes_fd, NOTE_SEED);
    if (seed < 0) return errno == ENOENT ? 0 : err_sys(err, errno, "opening the image's files");
    int rc = entries_move(seed, directory_fd, err);
    if (rc == 0 && (fstat(seed, &st) != 0 || fchown(directory_fd, st.st_uid, st.st_gid) != 0 ||
                    fchmod(directory_fd, st.st_mode & 07777) != 0))
        rc = err_sys(err, errno, "applying the owner and mode from the image");
    (void)close(seed);
    if (rc == 0) rc = dir_sync(directory_fd, ".", err);
    if (rc) return rc;
    (void)unlinkat(notes_fd, NOTE_UNOWNED, 0);
    if (!directory_is_empty(directory_fd)) (void)unlinkat(notes_fd, NOTE_BLANK, 0);
    if (unlinkat(notes_fd, NOTE_SEED, AT_REMOVEDIR) != 0) return err_sys(err, errno, "removing " NOTE_SEED);
    return dir_sync(notes_fd, ".", err);
}

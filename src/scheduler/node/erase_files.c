/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/node/erase_files.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "backup/scratch.h"
#include "base/log.h"
#include "base/files/tree.h"
#include "consensus/log/archive.h"
#include "consensus/log/aside.h"
#include "consensus/log/disk_file.h"
#include "consensus/log/entry.h"
#include "wire/host_step/runner.h"

#define MARK_PREFIX "erased-"

static bool has_prefix(const char *name, const char *prefix) {
    return !strncmp(name, prefix, strlen(prefix));
}

static const char *path_join(const char *directory, const char *name, char ret[PATH_MAX]) {
    if (snprintf(ret, PATH_MAX, "%s/%s", directory, name) >= PATH_MAX) *ret = '\0';
    return ret;
}

/* ---- deleting ---- */

typedef bool (*entry_filter)(const struct erase_scope *scope, const char *name, const struct stat *st);

static int directory_sync(const char *path, struct err *err) {
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return errno == ENOENT ? 0 : err_sys(err, errno, "cannot open %.120s", path);
    const int rc = fsync(fd) == 0 ? 0 : err_sys(err, errno, "cannot sync %.120s", path);
    (void)close(fd);
    return rc;
}

/* It follows no symbolic link, and enters no other file system. */
static int entries_delete(const struct erase_scope *scope, const char *directory, entry_filter selects,
                          struct err *err) {
    DIR *dir = opendir(directory);
    int rc = 0;
    if (!dir) return errno == ENOENT ? 0 : err_sys(err, errno, "cannot open %.120s", directory);
    for (const struct dirent *e; rc == 0 && (e = readdir(dir));) {
        char path[PATH_MAX];
        struct stat st;
        if (lstat(path_join(directory, e->d_name, path), &st) != 0 || !selects(scope, e->d_name, &st)) continue;
        rc = path_remove(path, err);
    }
    (void)closedir(dir);
    return rc ? rc : directory_sync(directory, err);
}

/* A restore or an upgrade after the rotation keeps its way back. */
static bool precedes_retirement(const struct erase_scope *scope, const struct stat *st) {
    return (uint64_t)st->st_mtim.tv_sec * 1000 + (uint64_t)st->st_mtim.tv_nsec / 1000000 <= scope->retired_wall_ms;
}

static bool is_data_leftover(const struct erase_scope *scope, const char *name, const struct stat *st) {
    struct archived_file file;
    uint32_t set;
    if (has_prefix(name, "before-restore-") || has_prefix(name, "before-recovery-"))
        return S_ISDIR(st->st_mode) && precedes_retirement(scope, st);
    if (archived_file_parse(name, &file)) return file.snapshot && file.last < scope->index;
    return aside_name_parse(name, &set) || !strcmp(name, "damaged-log") || !strcmp(name, "damaged-snapshot");
}

/* The archiver's own temporary file has only later entries. */
static bool is_archive_leftover(const struct erase_scope *scope, const char *name, const struct stat *st) {
    const char *suffix = strrchr(name, '.');
    (void)scope;
    (void)st;
    return (suffix && !strcmp(suffix, ".damaged")) || has_prefix(name, DISK_TEMP_PREFIX "replacement");
}

static bool is_upgrade_backup(const struct erase_scope *scope, const char *name, const struct stat *st) {
    return !strcmp(name, "before-upgrade.snapshot") && precedes_retirement(scope, st);
}

/* Only the packaged master has the group of this directory. Any other master on the host belongs to another cluster. */
static int upgrade_backup_delete(const struct erase_scope *scope, struct err *err) {
    const char *directory = HOST_STEP_STATE_DIR "/backup";
    struct stat st;
    if (geteuid() == 0 || stat(directory, &st) != 0 || st.st_gid != getegid()) return 0;
    return entries_delete(scope, directory, is_upgrade_backup, err);
}

/* Creating a scratch directory removes those of killed workers, which have a copy of the state. */
static int scratch_leftovers_delete(const struct erase_scope *scope, struct err *err) {
    char path[PATH_MAX];
    struct scratch scratch;
    if (access(path_join(scope->data_dir, DISK_BACKUP_DIRECTORY, path), F_OK) != 0) return 0;
    int rc = scratch_create(&scratch, path, err);
    if (rc) return rc;
    scratch_remove(&scratch);
    return directory_sync(path, err);
}

int leftovers_delete(const struct erase_scope *scope, struct err *err) {
    char path[PATH_MAX];
    int rc = entries_delete(scope, scope->data_dir, is_data_leftover, err);
    if (rc == 0) rc = entries_delete(scope, log_archive_path(scope->data_dir, "", path), is_archive_leftover, err);
    if (rc == 0) rc = scratch_leftovers_delete(scope, err);
    return rc ? rc : upgrade_backup_delete(scope, err);
}

/* ---- the archive ---- */

struct chunk_erasure {
    const struct retired_keys *keys;
    struct log_chunk *chunk;
    bool has_changed;
};

static bool entry_erase(void *ctx, uint64_t index, uint64_t term, int type, const uint8_t *data, size_t len) {
    struct chunk_erasure *e = ctx;
    struct entry_iter it;
    (void)index;
    (void)term;
    if (type != LOG_ENTRY_COMMANDS) return true;
    if (entry_iter_init(&it, data, len) != 0) return false;
    while (entry_iter_next(&it, &data, &len)) {
        const int rc = retired_values_erase_in_command(e->keys, e->chunk->data + (data - e->chunk->data), len);
        if (rc < 0) return false;
        e->has_changed |= rc > 0;
    }
    return true;
}

static int chunk_erase(const struct erase_scope *scope, const struct archived_file *file, const char *path,
                       struct err *err) {
    struct chunk_erasure e = {.keys = &scope->keys, .chunk = log_chunk_new()};
    if (!e.chunk) return err_set(err, ERR_NOMEM, "out of memory");
    int rc = log_chunk_read(e.chunk, path, scope->cluster_id, err);
    if (rc == 0 && retired_keys_appear_in(e.keys, e.chunk->data, e.chunk->len) &&
        !log_chunk_walk(e.chunk, e.chunk->first, e.chunk->last, entry_erase, &e))
        rc = err_set(err, ERR_CORRUPT, "an entry cannot be decoded");
    e.chunk->compress = true;
    if (rc == 0 && e.has_changed)
        rc = log_archive_replace_chunk(scope->data_dir, scope->cluster_id, file, e.chunk, err);
    log_chunk_free(e.chunk);
    return rc;
}

/* This briefly needs the memory of a second state, as the installation of a snapshot does. */
static int snapshot_erase(const struct erase_scope *scope, const struct archived_file *file, const char *path,
                          struct err *err) {
    struct archive snapshot = {0};
    struct fault fault;
    struct buf packed;
    uint8_t cluster_id[16];
    int rc = archive_file_read(path, cluster_id, &snapshot, &fault, err);
    if (rc || !retired_keys_appear_in(&scope->keys, snapshot.state, snapshot.state_len)) {
        archive_done(&snapshot);
        return rc;
    }
    struct state *state = state_new();
    rc = state ? state_restore(state, snapshot.state, snapshot.state_len, err)
               : err_set(err, ERR_NOMEM, "out of memory");
    free(snapshot.state);
    buf_init(&packed, SIZE_MAX / 2);
    const bool has_changed = rc == 0 && retired_values_erase_in_state(&scope->keys, state);
    if (has_changed && state_snapshot(state, &packed) != 0) rc = err_set(err, ERR_NOMEM, "out of memory");
    if (state) state_free(state);
    snapshot.state = packed.data;
    snapshot.state_len = packed.len;
    if (rc == 0 && has_changed) rc = log_archive_replace_snapshot(scope->data_dir, cluster_id, file, &snapshot, err);
    buf_done(&packed);
    return rc;
}

int archived_file_erase(const struct erase_scope *scope, const struct archived_file *file, struct err *err) {
    char path[PATH_MAX];
    struct err why;
    if (file->first >= scope->index + !file->snapshot) return 0;
    (void)log_archive_path(scope->data_dir, file->name, path);
    if ((file->snapshot ? snapshot_erase : chunk_erase)(scope, file, path, &why) == 0) return 0;
    if (unlink(path) != 0) return errno == ENOENT ? 0 : err_sys(err, errno, "cannot delete %.120s", path);
    log_event(LOG_WARN, "archive_file_deleted", "file=%s text=\"cannot erase the values of a retired key in it: %s\"",
              file->name, why.text);
    return 0;
}

/* ---- the mark ---- */

uint64_t erased_mark_read(const char *data_dir) {
    DIR *dir = opendir(data_dir);
    uint64_t digest = 0;
    if (!dir) return 0;
    for (const struct dirent *e; (e = readdir(dir));)
        if (has_prefix(e->d_name, MARK_PREFIX)) digest = strtoull(e->d_name + strlen(MARK_PREFIX), NULL, 16);
    (void)closedir(dir);
    return digest;
}

static bool is_mark(const struct erase_scope *scope, const char *name, const struct stat *st) {
    (void)scope;
    return has_prefix(name, MARK_PREFIX) && S_ISREG(st->st_mode) && st->st_size == 0;
}

int erased_mark_write(const char *data_dir, uint64_t digest, struct err *err) {
    char name[32], path[PATH_MAX];
    if (access(path_join(data_dir, DISK_LOCK_FILE, path), F_OK) != 0) /* An emptied directory must stay empty. */
        return err_set(err, ERR_IO, "the data directory is missing");
    int rc = directory_sync(log_archive_path(data_dir, "", path), err);
    if (rc == 0) rc = entries_delete(NULL, data_dir, is_mark, err);
    if (rc || !digest) return rc;
    (void)snprintf(name, sizeof name, MARK_PREFIX "%016" PRIx64, digest);
    const int fd = open(path_join(data_dir, name, path), O_WRONLY | O_CREAT | O_CLOEXEC, 0600);
    if (fd < 0) return err_sys(err, errno, "cannot create %.120s", path);
    (void)close(fd);
    return directory_sync(data_dir, err);
}

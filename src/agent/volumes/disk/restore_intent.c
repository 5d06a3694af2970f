/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/disk/restore_intent.h"

#include <errno.h>
#include <stdio.h>
#include <unistd.h>

#include "agent/volumes/disk/directories.h"

#define PATH_BYTES (VOLUME_PATH_BYTES + 64)
#define JOB_FORMAT "%016" PRIx64 "-%" PRIu32

enum {
    AT_JOB = SEALED_HEAD,
    AT_ITEM = AT_JOB + 8,
    AT_REPLACED = AT_ITEM + 4,
    AT_CONSUMED = AT_REPLACED + 8,
    AT_MARK = AT_CONSUMED + 8
};

size_t restore_intent_encode(const struct restore_intent *intent, uint8_t ret[RESTORE_INTENT_BYTES_MAX]) {
    store_u64(ret + AT_JOB, intent->job);
    store_u32(ret + AT_ITEM, intent->item);
    store_u64(ret + AT_REPLACED, intent->replaced);
    store_u64(ret + AT_CONSUMED, intent->consumed);
    size_t len = AT_MARK + volume_mark_encode(&intent->mark, ret + AT_MARK);
    sealed_close(ret, len, RESTORE_INTENT_MAGIC);
    return len;
}

int restore_intent_decode(const uint8_t *file, size_t len, struct restore_intent *ret, struct err *err) {
    int rc = sealed_check(file, len, RESTORE_INTENT_MAGIC, err);
    if (rc) return rc;
    if (len < AT_MARK) return err_set(err, ERR_CORRUPT, "invalid size: %zu bytes", len);
    rc = volume_mark_decode(file + AT_MARK, len - AT_MARK, &ret->mark, err);
    if (rc) return rc;
    ret->job = load_u64(file + AT_JOB);
    ret->item = load_u32(file + AT_ITEM);
    ret->replaced = load_u64(file + AT_REPLACED);
    ret->consumed = load_u64(file + AT_CONSUMED);
    return 0;
}

static const char *path_join(const char *directory, const char *name, char ret[PATH_BYTES]) {
    (void)snprintf(ret, PATH_BYTES, "%s/%s", directory, name);
    return ret;
}

static const char *finished_path(const struct volume_place *p, const struct restore_intent *intent,
                                 char ret[PATH_BYTES]) {
    (void)snprintf(ret, PATH_BYTES, "%s/restored-" JOB_FORMAT, p->notes, intent->job, intent->item);
    return ret;
}

const char *restore_staged_path(const struct volume_place *p, const struct restore_intent *intent,
                                char ret[VOLUME_PATH_BYTES]) {
    (void)snprintf(ret, VOLUME_PATH_BYTES, "%.300s/" POINTS_DIRECTORY "/" POINT_RESTORE_PREFIX JOB_FORMAT, p->parent,
                   intent->job, intent->item);
    return ret;
}

/* A volume may be completely full when it is restored, so the record of a replicated one is empty and needs no block.
 * Only a local restore is replayed from its record. */
int restore_intent_begin(const struct volume_place *p, const struct restore_intent *intent, struct err *err) {
    uint8_t file[RESTORE_INTENT_BYTES_MAX] = {0};
    int fd = point_directory_make(p->work_fd, p->notes, err);
    if (fd < 0) return fd;
    int rc = file_replace(fd, NOTE_RESTORING, file, intent ? restore_intent_encode(intent, file) : 0, true, err);
    (void)close(fd);
    return rc;
}

int restore_intent_finish(const struct volume_place *p, const struct restore_intent *intent, struct err *err) {
    char from[PATH_BYTES], to[PATH_BYTES];
    return dir_rename("restore finish", p->work_fd, path_join(p->notes, NOTE_RESTORING, from), p->work_fd,
                      finished_path(p, intent, to), err);
}

/* The process that finished it may have been killed before its sync. */
bool restore_intent_is_finished(const struct volume_place *p, const struct restore_intent *intent) {
    char path[PATH_BYTES];
    if (faccessat(p->work_fd, finished_path(p, intent, path), F_OK, 0) != 0) return false;
    (void)dir_sync(p->work_fd, p->notes, NULL);
    return true;
}

int volume_whole_check(const struct volume_place *p, struct err *err) {
    char path[PATH_BYTES];
    if (faccessat(p->work_fd, path_join(p->notes, NOTE_RESTORING, path), F_OK, 0) != 0)
        return errno == ENOENT || errno == ENOTDIR ? 0 : err_sys(err, errno, "reading %s", p->notes);
    return err_set(err, ERR_BUSY,
                   "a restore of the volume has not finished; wait for it, or run `conclave volume restore` again");
}

/* ---- replacing a local directory ---- */

static int current_set_aside(const struct volume_place *p, uint64_t id, struct err *err) {
    char entry[VOLUME_PATH_BYTES], data[PATH_BYTES];
    path_join(point_path(p->parent, "", id, entry), POINT_DATA, data);
    if (!id || dir_has(p->work_fd, data)) return 0;
    return dir_rename("restore set aside", p->work_fd, p->directory, p->work_fd, data, err);
}

static int notes_install(const struct volume_place *p, const char *entry, struct err *err) {
    char path[PATH_BYTES];
    int from = dir_open(p->work_fd, path_join(entry, POINT_NOTES, path));
    int to = from < 0 ? -1 : volume_notes_open(p);
    int rc = to < 0 ? err_sys(err, errno, "opening the volume metadata") : 0;
    if (rc == 0) volume_content_notes_drop(p);
    if (rc == 0) rc = point_notes_copy(from, to, err);
    dir_close(from);
    dir_close(to);
    return rc;
}

/* The last rename fails if the volume still has files, so no step can delete data. */
static int directory_replace(const struct volume_place *p, struct restore_intent *intent, struct err *err) {
    char entry[VOLUME_PATH_BYTES], data[PATH_BYTES];
    if (intent->consumed)
        point_path(p->parent, "", intent->consumed, entry);
    else
        restore_staged_path(p, intent, entry);
    if (!dir_has(p->work_fd, path_join(entry, POINT_DATA, data))) {
        struct volume_state state;
        int rc = volume_inspect(p, &state, err);
        if (rc == 0 && volume_condition(&state) != FOUND(KEPT))
            return err_set(err, ERR_NOT_FOUND, "%s is missing", data);
        return rc ? rc : dir_sync(p->work_fd, p->parent, err);
    }
    int rc = current_set_aside(p, intent->replaced, err);
    if (rc == 0) rc = notes_install(p, entry, err);
    if (rc == 0) rc = volume_mark_give_to(p, data, &intent->mark, err);
    return rc ? rc : dir_rename("restore install", p->work_fd, data, p->work_fd, p->directory, err);
}

int restore_intent_replay(const struct volume_place *p, struct err *err) {
    char path[PATH_BYTES];
    struct restore_intent intent;
    struct buf file;
    if (volume_whole_check(p, NULL) == 0) return 0;
    buf_init(&file, RESTORE_INTENT_BYTES_MAX);
    int rc = file_load(p->work_fd, path_join(p->notes, NOTE_RESTORING, path), &file, err);
    if (rc == 0) rc = restore_intent_decode(file.data, file.len, &intent, err);
    buf_done(&file);
    if (rc == 0) rc = directory_replace(p, &intent, err);
    return rc ? rc : restore_intent_finish(p, &intent, err);
}

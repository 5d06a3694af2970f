/* SPDX-License-Identifier: Apache-2.0
 * What the agent knows of each volume, and the inventory for the leader. */
#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "agent/volumes/disk/locks.h"
#include "agent/volumes/disk/restore_intent.h"
#include "agent/volumes/points_private.h"
#include "base/clock.h"
#include "base/log.h"
#include "wire/protobuf.h"

#define SCAN_MS        2000
#define SCAN_EACH_MS   10 /* more for each volume, so that scanning takes a small part of the loop's time */
#define LISTED_MAX     CONCLAVE__LINK__VOLUMES__LIMIT__VOLUMES_MAX
#define SCANNED_MAX    (8 * (size_t)LISTED_MAX)
#define LIST_BYTES_MAX (1u << 20)

/* ---- the table ---- */

/* Returns the position that the directory has or would get. */
static size_t position_of(const struct volumes *v, const char *directory) {
    size_t low = 0, high = v->n;
    while (low < high) {
        size_t middle = low + (high - low) / 2;
        if (strcmp(v->table[middle]->place.directory, directory) < 0)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

static struct volume *entry_get(struct volumes *v, const char *role_directory, const char *name) {
    struct volume_place place;
    volume_place_set(&place, v->options.store->work_fd, role_directory, name);
    size_t at = position_of(v, place.directory);
    if (at < v->n && strcmp(v->table[at]->place.directory, place.directory) == 0) return v->table[at];
    if (v->n == v->cap) {
        size_t cap = v->cap ? v->cap * 2 : 16;
        struct volume **more = realloc(v->table, cap * sizeof *more);
        if (!more) return NULL;
        v->table = more, v->cap = cap;
    }
    struct volume *volume = calloc(1, sizeof *volume);
    if (!volume) return NULL;
    volume->owner = v;
    volume->place = place;
    volume->name = strrchr(volume->place.directory, '/') + 1;
    if (!role_of_directory(role_directory, volume->role)) volume->role[0] = '\0';
    memmove(v->table + at + 1, v->table + at, (v->n++ - at) * sizeof *v->table);
    return v->table[at] = volume;
}

struct volume *volume_get(struct volumes *v, const char *role, const char *name) {
    char directory[TASK_NAME_MAX];
    task_id_encode(role, directory);
    struct volume *volume = entry_get(v, directory, name);
    if (volume) (void)snprintf(volume->role, sizeof volume->role, "%s", role);
    return volume;
}

int volume_refresh(struct volume *volume, struct err *err) {
    const struct volume_state before = volume->state, *now = &volume->state;
    int rc = volume_inspect(&volume->place, &volume->state, err);
    if (rc) return rc;
    (void)volume_watch(volume);
    volume_layout_refresh(volume);
    int condition = volume_condition(now);
    if ((condition == FOUND(MISSING) || condition == FOUND(REPLACED)) && condition != volume_condition(&before) &&
        !volume_is_superseded(volume))
        log_event(LOG_WARN, "volume_lost", "directory=%s %s", volume->place.directory,
                  !*now->mark.role              ? "the identity marker is corrupt"
                  : condition == FOUND(MISSING) ? "it is missing"
                                                : "the directory does not match its identity marker");
    if (!directory_is(&now->directory, &before.directory)) volume->measured = false, volume->measure_ms = 0;
    if (!*volume->role) memcpy(volume->role, now->mark.role, sizeof volume->role);
    volume->seen = true;
    return 0;
}

int volume_restore_replay(struct volume *volume, struct err *err) {
    int rc = restore_intent_replay(&volume->place, err);
    volume->owner->unfinished_restores -= volume->restore_unfinished;
    volume->restore_unfinished = rc != 0;
    volume->owner->unfinished_restores += volume->restore_unfinished;
    return rc;
}

bool volume_in_use(const struct volume *volume) {
    return volume->users || volume_is_locked(&volume->place);
}

struct volume_mark volume_mark_of(const struct volume *volume, enum mark_phase phase, const uint8_t id[16],
                                  uint64_t generation) {
    struct volume_mark mark = {.phase = phase, .generation = generation};
    memcpy(mark.id, id, sizeof mark.id);
    memcpy(mark.role, volume->role, sizeof mark.role);
    return mark;
}

int volume_adopt(struct volume *volume, const struct volume_precondition *expected, enum volume_verdict *ret_verdict,
                 struct err *err) {
    *ret_verdict = volume_judge(&volume->state, expected);
    if (*ret_verdict != VOLUME_MARK) return 0;
    struct volume_mark mark = volume_mark_of(volume, MARK_KEPT, expected->id, expected->generation);
    int rc = volume_mark_give(&volume->place, &mark, err);
    if (rc) return rc;
    log_event(LOG_INFO, "volume_kept", "directory=%s", volume->place.directory);
    return volume_refresh(volume, err);
}

void volume_refusal_of(const struct volumes *v, const struct volume *volume, enum volume_verdict verdict, char *ret,
                       size_t size) {
    char path[PATH_MAX + VOLUME_PATH_BYTES];
    (void)snprintf(path, sizeof path, "%s/%s", v->options.store->work, volume->place.directory);
    volume_refusal(verdict, &(struct volume_names){volume->name, v->options.hostname, path}, ret, size);
}

/* ---- scanning the disk ---- */

static DIR *listing_open(struct volumes *v, int dir_fd, const char *path) {
    int fd = openat(dir_fd, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir && errno != ENOENT && errno != ENOTDIR) v->incomplete = true;
    if (!dir && fd >= 0) (void)close(fd);
    return dir;
}

static void role_scan(struct volumes *v, int volumes_fd, const char *role_directory) {
    DIR *dir = listing_open(v, volumes_fd, role_directory);
    if (!dir) return;
    for (const struct dirent *e; (e = readdir(dir)) != NULL;) {
        const char *name = e->d_name + (e->d_name[0] == '.');
        if (name[0] == '.' && name[1]) v->deletion_waits = true;
        if (volume_name_valid(name) && (v->n >= SCANNED_MAX || !entry_get(v, role_directory, name)))
            v->incomplete = true;
    }
    (void)closedir(dir);
}

/* No launch or order can name a directory that is not the encoding of a role, such as lost+found. */
static bool is_role_directory(const char *name) {
    char role[ID_BYTES_MAX + 1], again[TASK_NAME_MAX];
    if (!role_of_directory(name, role)) return strstr(name, "%~") != NULL;
    task_id_encode(role, again);
    return strcmp(name, again) == 0;
}

void volumes_scan(struct volumes *v, bool recover) {
    v->incomplete = false;
    DIR *dir = listing_open(v, v->options.store->work_fd, VOLUMES_DIRECTORY);
    for (const struct dirent *e; dir && (e = readdir(dir)) != NULL;)
        if (is_role_directory(e->d_name)) role_scan(v, dirfd(dir), e->d_name);
    if (dir) (void)closedir(dir);
    size_t kept = 0;
    for (size_t i = 0; i < v->n; i++) {
        struct volume *volume = v->table[i];
        if (recover) volume_recover(&volume->place);
        if (recover || volume->restore_unfinished) (void)volume_restore_replay(volume, NULL);
        bool known = volume_refresh(volume, NULL) == 0 && !volume->restore_unfinished;
        if (known && v->recovered) volume_unwatch(v, volume);
        if (known && !volume->state.marked && volume->state.entry == ENTRY_NONE && !volume->users && !volume->refs &&
            !volume_side(volume, NULL)) {
            volume_notes_discard(&volume->place);
            free(volume->subpaths);
            free(volume);
        } else {
            v->table[kept++] = volume;
        }
    }
    v->n = kept;
    points_scan(v, recover);
    v->scan_ms = clock_mono_ms() + SCAN_MS + v->n * SCAN_EACH_MS;
}

/* ---- the inventory for the leader ---- */

static bool arrival_describe(struct arrival *a, Conclave__Log__VolumeFound *ret) {
    ret->condition = *a->error ? FOUND(FAILED) : FOUND(ARRIVING);
    ret->has_mark = ret->has_generation = 1;
    ret->mark = (ProtobufCBinaryData){.data = a->mark.id, .len = sizeof a->mark.id};
    ret->generation = a->mark.generation;
    ret->has_bytes = !*a->error;
    ret->bytes = a->bytes;
    ret->error = *a->error ? a->error : NULL;
    return true;
}

/* Returns false for a volume that is not listed. */
static bool describe(struct volume *volume, Conclave__Log__VolumeFound *ret) {
    struct volume_state *s = &volume->state;
    conclave__log__volume_found__init(ret);
    ret->role = volume->role;
    ret->name = (char *)(uintptr_t)volume->name;
    if (volume->arrival.listed) return arrival_describe(&volume->arrival, ret);
    int condition = volume_condition(s);
    if (condition == FOUND(PLAIN) && (s->unwritten || (!volume->writers && s->entry == ENTRY_EMPTY))) return false;
    if (condition == FOUND(MISSING) && volume_is_superseded(volume)) return false;
    ret->condition = (Conclave__Log__VolumeFound__Condition)condition;
    ret->has_mark = ret->has_generation = s->marked;
    ret->mark = (ProtobufCBinaryData){.data = s->mark.id, .len = sizeof s->mark.id};
    ret->generation = s->mark.generation;
    ret->has_moved_to = condition == FOUND(MOVED);
    ret->moved_to = s->mark.moved_to;
    ret->has_bytes = volume->measured && volume_has_directory(s);
    ret->bytes = volume->bytes;
    return condition != 0;
}

/* Where there are too many, those with a mark come first. */
static void list_fill(const struct volumes *v, Conclave__Log__VolumeFound *rows, Conclave__Link__Volumes *list) {
    list->incomplete = v->incomplete;
    for (int marked = 1; marked >= 0; marked--) {
        for (size_t i = 0; i < v->n; i++) {
            Conclave__Log__VolumeFound *row = &rows[list->n_volumes];
            if (!v->table[i]->seen) list->incomplete = true;
            if (!describe(v->table[i], row) || row->has_mark != marked) continue;
            if (list->n_volumes == LISTED_MAX || !*row->role)
                list->incomplete = true;
            else
                list->volumes[list->n_volumes++] = row;
        }
    }
    list->has_incomplete = list->incomplete;
}

void volumes_report(struct volumes *v) {
    /* The leader must know a trash entry before it learns that the volume is gone. */
    if (!v->reporting || !points_report(v)) return;
    Conclave__Link__Volumes list = CONCLAVE__LINK__VOLUMES__INIT;
    Conclave__Log__VolumeFound *rows = calloc(v->n + 1, sizeof *rows);
    struct replicas_list replicas;
    struct buf packed;
    struct arena arena;
    arena_init(&arena, LIST_BYTES_MAX);
    buf_init(&packed, LIST_BYTES_MAX);
    list.volumes = calloc(v->n + 1, sizeof *list.volumes);
    if (rows && list.volumes) {
        list_fill(v, rows, &list);
        layouts_describe(v, &arena, &list);
        replicas_describe(v->replicas, &replicas, &list);
        int rc = protobuf_print(&list.base, &packed);
        struct hash128 hash = hash128_of(packed.len ? packed.data : (const uint8_t *)"", packed.len);
        if (rc == 0 && !hash128_equal(hash, v->reported) && v->options.send(v->options.ctx, &list) == 0)
            v->reported = hash;
    }
    arena_done(&arena);
    buf_done(&packed);
    free(list.volumes);
    free(rows);
}

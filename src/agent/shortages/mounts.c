/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/shortages/mounts.h"

#include <stdlib.h>
#include <sys/stat.h>

#include "agent/shortages/proc_lines.h"
#include "base/array.h"

#define DRBD_DEVICE "147:" /* Replicated volumes have their own alarm, and an open file would delay a failover. */

const char *mount_path_within(const char *path, const char *directory) {
    size_t len = strcmp(directory, "/") ? strlen(directory) : 0;
    if (strncmp(path, directory, len) != 0 || (path[len] && path[len] != '/')) return NULL;
    return strcmp(path, "/") ? path + len : "";
}

static bool is_local_and_writable(const struct mount_line *m) {
    static const char *const types[] = {"ext2", "ext3",     "ext4", "xfs",   "btrfs", "zfs",
                                        "f2fs", "bcachefs", "vfat", "exfat", "ntfs3", "tmpfs"};
    if (!m->writable || !strncmp(m->device, DRBD_DEVICE, strlen(DRBD_DEVICE))) return false;
    if (strlen(m->root) >= MOUNT_PATH_BYTES || strlen(m->point) >= MOUNT_PATH_BYTES) return false;
    for (size_t i = 0; i < ARRAY_SIZE(types); i++)
        if (!strcmp(m->type, types[i])) return true;
    return false;
}

static void on_host_mount(void *ctx, char *line) {
    struct mount_line m;
    struct local_mount local = {0};
    if (!mount_line_parse(line, &m) || !is_local_and_writable(&m)) return;
    TEXT_SET(local.device, "%s", m.device);
    TEXT_SET(local.root, "%s", m.root);
    TEXT_SET(local.point, "%s", m.point);
    (void)buf_append(ctx, &local, sizeof local);
}

void mounts_read(struct survey *s, struct mounts *ret) {
    struct buf list;
    buf_init(&list, SURVEY_LIST_BYTES);
    survey_lines(s, "/proc/self/mountinfo", on_host_mount, &list);
    *ret = (struct mounts){.local = (void *)list.data, .local_count = list.len / sizeof *ret->local};
}

struct task_mounts {
    const struct survey *survey;
    const struct mounts *host;
    const struct surveyed_task *task;
    struct buf list;
};

/* Prefers the host mount with the longest root, which is the most specific name for the directory. A task without an
 * image inherits all of the host's mounts, and those say nothing about where it writes. */
static const struct local_mount *source_find(const struct task_mounts *t, const struct mount_line *m) {
    const struct local_mount *best = NULL;
    for (size_t i = 0; i < t->host->local_count; i++) {
        const struct local_mount *local = &t->host->local[i];
        if (strcmp(local->device, m->device) != 0 || !mount_path_within(m->root, local->root)) continue;
        if (!t->task->has_image && !strcmp(local->point, m->point) && !strcmp(local->root, m->root)) return NULL;
        if (!best || strlen(local->root) > strlen(best->root)) best = local;
    }
    return best;
}

static void on_task_mount(void *ctx, char *line) {
    struct task_mounts *t = ctx;
    struct mount_line m;
    if (!mount_line_parse(line, &m) || !is_local_and_writable(&m)) return;
    struct written_path found = {.mount = source_find(t, &m)}, *all = (void *)t->list.data;
    if (!found.mount) return;
    TEXT_SET(found.path, "%s%s", mount_path_within(found.mount->point, "/"),
             mount_path_within(m.root, found.mount->root));
    const char *in_work = mount_path_within(found.path, t->survey->work);
    if (in_work ? !mount_path_within(in_work, "/volumes") : mount_path_within(t->survey->work, found.path) != NULL)
        return;
    tally_task_name(t->task, found.user);
    for (size_t i = 0; i < t->list.len / sizeof found; i++) {
        if (strcmp(all[i].path, found.path) != 0) continue;
        if (strcmp(all[i].user, found.user) != 0) *all[i].user = '\0';
        return;
    }
    (void)buf_append(&t->list, &found, sizeof found);
}

static ino_t namespace_of(pid_t pid) {
    char path[40];
    struct stat st;
    TEXT_SET(path, "/proc/%d/ns/mnt", (int)pid);
    return stat(path, &st) == 0 ? st.st_ino : 0;
}

void mounts_read_written(struct survey *s, struct mounts *mounts) {
    struct task_mounts t = {.survey = s, .host = mounts};
    bool *done = calloc(s->task_count + 1, sizeof *done);
    buf_init(&t.list, SURVEY_LIST_BYTES);
    for (const struct process *p = NULL; done && (p = survey_process_next(s, p));) {
        char path[40];
        t.task = survey_owner(s, p);
        if (!t.task || !t.task->running || done[t.task - s->tasks]) continue;
        ino_t namespace = namespace_of(p->pid);
        /* The shim's helpers are outside the container. */
        if (!namespace || (t.task->has_image && namespace == namespace_of(t.task->shim))) continue;
        done[t.task - s->tasks] = true;
        TEXT_SET(path, "/proc/%d/mountinfo", (int)p->pid);
        survey_lines(s, path, on_task_mount, &t);
    }
    free(done);
    mounts->written = (void *)t.list.data;
    mounts->written_count = t.list.len / sizeof *mounts->written;
}

void mounts_done(struct mounts *mounts) {
    free(mounts->local);
    free(mounts->written);
}

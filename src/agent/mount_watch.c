/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/mount_watch.h"

#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/common/mount_records.h"
#include "agent/store/container_launch.h"
#include "base/alarm_table/table.h"
#include "base/log.h"
#include "base/text_file.h"
#include "wire/container_request.h"
#include "wire/system_paths.h"

#define SHOWN_BYTES 200
#define SHELL_SAFE  "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/._-"

/* ---- tasks of an earlier release ---- */

static void point_adopt(int work_fd, const char *point) {
    char record[MOUNT_RECORD_BYTES];
    if (!mount_record_load(work_fd, point, record)) (void)mount_record_save(work_fd, point, MOUNT_UNIDENTIFIED, NULL);
}

static void nested_adopt(void *ctx, const char *point) {
    const int *work_fd = ctx;
    if (host_path_is_system(point) || !mount_point_holds_data(point, false)) return;
    mount_nested_add(*work_fd, point);
    point_adopt(*work_fd, point);
}

static void path_adopt(const struct store *store, const char *path) {
    int work_fd = store->work_fd;
    struct mount_entry m;
    mount_table_visit_below(path, store->work, nested_adopt, &work_fd);
    mount_table_find(path, &m);
    const bool in_memory = !strcmp(m.type, "tmpfs");
    if (!(in_memory || mount_type_is_disk(m.type)) || !mount_point_holds_data(m.point, in_memory)) return;
    point_adopt(work_fd, m.point);
    if (access(path, F_OK) == 0) mount_path_remember(work_fd, m.point, path);
}

static void task_adopt(const struct store *store, const struct instance *task) {
    struct container_request request;
    struct launch *launch;
    struct err err;
    if (!task->prepared || !task->path || container_launch_load(store->work_fd, task->path, &launch, &err) != 0) return;
    const Mesos__V1__TaskInfo *info = launch->tasks[0].info;
    size_t count = info && container_request_read(info->container, &request, &err) == 0 ? request.volume_n : 0;
    for (const struct container_volume *v = request.volumes; v < request.volumes + count; v++)
        if (v->kind == VOLUME_HOST && !host_path_is_system(v->source)) path_adopt(store, v->source);
    launch_free(launch);
}

/* No release before 0.6.0 has created MOUNT_NESTED, so its absence shows that the tasks may be from such a release. */
void mount_watch_adopt(const struct store *store, const struct engine *engine) {
    if (faccessat(store->work_fd, MOUNT_NESTED, F_OK, 0) == 0) return;
    for (const struct instance *task = NULL; (task = task_table_next(engine_tasks(engine), task));)
        if (task->has_volumes) task_adopt(store, task);
    (void)mkdirat(store->work_fd, MOUNT_NESTED, 0700);
}

/* ---- alarms ---- */

struct noted {
    unsigned count;
    char point[SHOWN_BYTES]; /* of the first note */
    const char *text;        /* likewise */
};

static void note_count(struct noted *noted, const char *point, const char *text) {
    if (noted->count++) return;
    noted->text = text;
    (void)snprintf(noted->point, sizeof noted->point, "%.*s", SHOWN_BYTES - 1, point);
    for (char *at = noted->point; *at; at++)
        if ((unsigned char)*at < ' ' || (unsigned char)*at > '~' || *at == '\'') *at = '?';
}

static void note_read(int dir_fd, const char *name, struct noted *missing, struct noted *changed) {
    char point[PATH_MAX];
    if (!text_file_read(dir_fd, name, point, sizeof point)) return;
    if (strstr(name, MOUNT_NOTE_CHANGED))
        note_count(changed, point, "had a different file system than before when a running task started");
    else if (strstr(name, MOUNT_NOTE_BARE))
        note_count(changed, point, "was not mounted when a running task started");
    else if (strstr(name, MOUNT_NOTE_REBOUND))
        note_count(missing, point, "is bound to a disk that is not mounted, so its tasks are waiting");
    else if (!mount_table_has(point))
        note_count(missing, point, "is not mounted, so tasks that use it are waiting");
    else /* With private mount propagation, a waiting preparer cannot see by itself that the disk is back. */
        (void)unlinkat(dir_fd, name, 0);
}

static void notes_read(int work_fd, struct noted *missing, struct noted *changed) {
    int fd = openat(work_fd, MOUNT_NOTES, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0) return;
    DIR *dir = fdopendir(fd);
    if (!dir) {
        (void)close(fd);
        return;
    }
    for (const struct dirent *e; (e = readdir(dir)) != NULL;)
        if (*e->d_name != '.' && mount_note_is_locked(work_fd, e->d_name)) note_read(fd, e->d_name, missing, changed);
    (void)closedir(dir);
}

static bool alarm_update(struct agent_profile *profile, size_t which, const struct noted *noted) {
    static const struct {
        const char *code, *next;
    } texts[] = {
        [HOST_MOUNT_MISSING] = {ALARM_AGENT_MOUNT_MISSING, "mount the disk; to start without its data instead"},
        [HOST_MOUNT_CHANGED] = {ALARM_AGENT_MOUNT_CHANGED,
                                "mount the original disk and restart its services; if the change is intended"},
    };
    struct host_alarm now = {0};
    if (noted->count) {
        const char *quote = noted->point[strspn(noted->point, SHELL_SAFE)] ? "'" : "";
        now.code = texts[which].code;
        char more[32] = "";
        if (noted->count > 1) (void)snprintf(more, sizeof more, " (and %u more)", noted->count - 1);
        (void)snprintf(now.text, sizeof now.text, "%.75s%s %s", noted->point, more, noted->text);
        (void)snprintf(now.next, sizeof now.next, "%s, run conclave agent accept-mount %.80s %s%s%s", texts[which].next,
                       profile->hostname, quote, noted->point, quote);
    }
    if (!strcmp(now.text, profile->alarms[which].text)) return false;
    profile->alarms[which] = now;
    if (now.code) log_event(LOG_WARN, "mount_alarm", "code=%s %s; next: %s", now.code, now.text, now.next);
    return true;
}

bool mount_watch_tick(const struct store *store, struct agent_profile *profile) {
    struct noted missing = {0}, changed = {0};
    notes_read(store->work_fd, &missing, &changed);
    bool updated = alarm_update(profile, HOST_MOUNT_MISSING, &missing);
    return alarm_update(profile, HOST_MOUNT_CHANGED, &changed) || updated;
}

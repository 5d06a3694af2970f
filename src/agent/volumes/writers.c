/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/volumes/writers.h"

#include <stdlib.h>

#include "agent/common/freezer.h"
#include "agent/host/tasks_scope.h"
#include "agent/common/pause_guard.h"
#include "agent/volumes/disk/locks.h"
#include "agent/volumes/volumes_private.h"
#include "base/clock.h"

void writer_pause_init(struct writer_pause *pause, int work_fd, const struct instance *task) {
    char path[CONTAINER_PATH_MAX + sizeof "/spec"];
    struct spec *spec = calloc(1, sizeof *spec);
    struct buf file;
    buf_init(&file, SPEC_BYTES_MAX);
    (void)snprintf(path, sizeof path, "%s/spec", task->path);
    bool known =
        spec && file_load(work_fd, path, &file, NULL) == 0 && spec_decode((char *)file.data, file.len, spec, NULL) == 0;
    const char *group = known ? freezer_group(spec) : NULL;
    if (group) {
        pause->group = strdup(group);
        (void)freezer_set(group, false);
    }
    buf_done(&file);
    free(spec);
}

static bool host_has_freezer(const struct tasks_scope *scope) {
    for (size_t i = 0; i < scope->groups.n; i++)
        if (scope->groups.version == 2 || !strcmp(scope->groups.base[i].controller, FREEZER_CONTROLLER)) return true;
    return false;
}

static int not_freezable(const struct volumes *v, const struct instance *task, struct err *err) {
    return err_set(err, ERR_INCOMPATIBLE, "cannot pause task %.80s, because %s", task->key.task_id,
                   host_has_freezer(v->options.scope)
                       ? "it was started without a freezer cgroup; restart it with `conclave restart`"
                       : "the agent cannot use the cgroup freezer; stop the task first, or run the agent as root with "
                         "cgroups enabled");
}

static void group_add(struct buf *groups, const char *path) {
    struct capture_group group = {0};
    (void)snprintf(group.path, sizeof group.path, "%s", path);
    for (size_t at = 0; at < groups->len; at += sizeof group)
        if (strcmp((const char *)groups->data + at, group.path) == 0) return;
    (void)buf_append(groups, &group, sizeof group);
}

/* A shim writes its start marker when its first child is in the group. */
int writers_list(const struct volume *volume, struct buf *ret_groups, struct err *err) {
    const struct volumes *v = volume->owner;
    if (!claims_hold(v, volume) && volume_is_locked(&volume->place))
        return err_set(err, ERR_BUSY, "an untracked container uses the volume %.100s; see the agent log", volume->name);
    for (const struct instance *task = NULL; (task = claims_next_writer(volume, task)) != NULL;) {
        const char *group = claim_pause(task)->group;
        if (!group) return not_freezable(v, task, err);
        if (!container_dir_has(v->options.store->work_fd, task->path, "started"))
            return err_set(err, ERR_BUSY, "task %.100s is still starting; try again", task->key.task_id);
        group_add(ret_groups, group);
    }
    return ret_groups->failed ? err_set(err, ERR_LIMIT, "too many tasks write to the volumes; stop some of them") : 0;
}

void writers_hold(struct volume *volume, bool held) {
    uint64_t now_ms = clock_mono_ms();
    volume->pausing = held;
    for (const struct instance *task = NULL; (task = claims_next_writer(volume, task)) != NULL;) {
        struct writer_pause *pause = claim_pause(task);
        if (pause->active == held) continue;
        if (!held && pause->group) (void)freezer_set(pause->group, false);
        if (!held) pause->total_ms += now_ms - pause->changed_ms;
        pause->active = held;
        pause->changed_ms = now_ms;
    }
}

struct brief_pause {
    struct pause_guard guard;
    struct group_list homes, writers;
};

static void list_add(struct group_list *list, const char *path) {
    if (path && list->count < CAPTURE_GROUPS_MAX)
        (void)snprintf(list->groups[list->count++].path, CGROUP_PATH_MAX, "%s", path);
}

struct brief_pause *writers_pause(const struct volume *volume, uint64_t limit_ms) {
    const struct tasks_scope *scope = volume->owner->options.scope;
    struct brief_pause *pause = calloc(1, sizeof *pause);
    if (!pause) return NULL;
    for (size_t i = 0; i < scope->n; i++)
        list_add(&pause->homes, scope->dirs[i]);
    for (const struct instance *task = NULL; (task = claims_next_writer(volume, task)) != NULL;)
        list_add(&pause->writers, claim_pause(task)->group);
    if (pause_guard_start(&pause->homes, -1, &pause->guard, NULL) == 0) {
        if (pause_begin(&pause->guard, &pause->writers, limit_ms).state == PAUSE_HELD) return pause;
        pause_guard_stop(&pause->guard);
    }
    free(pause);
    return NULL;
}

void writers_resume(struct brief_pause *pause) {
    if (!pause) return;
    (void)pause_end(&pause->guard, &pause->writers);
    pause_guard_stop(&pause->guard);
    free(pause);
}

bool writer_was_paused(const struct instance *task, uint64_t since_ms) {
    const struct writer_pause *pause = claim_pause(task);
    return pause && (pause->active || pause->changed_ms >= since_ms);
}

uint64_t writer_paused_ms(const struct instance *task) {
    const struct writer_pause *pause = claim_pause(task);
    return pause ? pause->total_ms : 0;
}

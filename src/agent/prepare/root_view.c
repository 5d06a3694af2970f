/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/prepare/root_view.h"

#include <errno.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "agent/prepare/gpu_files.h"
#include "agent/prepare/paths.h"
#include "base/array.h"

#define LINKS_MAX 40 /* per path, as in Linux */

static bool is_mounted(const struct root_view *view, const char *path) {
    for (size_t i = 0; i < json_array_size(view->mounts); i++)
        if (path_within(path, json_string_value(json_array_get(view->mounts, i)))) return true;
    return false;
}

const char *root_view_resolve(const struct root_view *view, const char *path) {
    char *rest = text_of("%s", path), next[PATH_MAX], target[PATH_MAX], done[PATH_MAX] = "/", whole[2 * PATH_MAX];
    unsigned links = 0;
    for (const char *name; (name = strsep(&rest, "/")) != NULL;) {
        if (snprintf(whole, sizeof whole, "%s/%s", done, name) >= PATH_MAX || !path_normalise(whole, next)) return NULL;
        if (is_mounted(view, next) || snprintf(whole, sizeof whole, "%s%s", view->root, next) >= PATH_MAX) return NULL;
        ssize_t len = readlink(whole, target, sizeof target);
        if (len < 0 && errno != EINVAL && errno != ENOENT && errno != ENOTDIR) return NULL;
        if (len <= 0) {
            memcpy(done, next, strlen(next) + 1);
            continue;
        }
        if (++links > LINKS_MAX) return NULL;
        if (*target == '/') done[1] = '\0';
        rest = text_of("%.*s/%s", (int)len, target, rest ? rest : "");
    }
    return text_of("%s", done);
}

enum file_kind root_view_kind(const struct root_view *view, const char *path) {
    struct stat st;
    const char *real = root_view_resolve(view, path);
    if (!real) return FILE_UNKNOWN;
    if (lstat(text_of("%s%s", view->root, real), &st) != 0)
        return errno == ENOENT || errno == ENOTDIR ? FILE_MISSING : FILE_UNKNOWN;
    if (S_ISDIR(st.st_mode)) return FILE_DIRECTORY;
    return S_ISREG(st.st_mode) && (st.st_mode & 0111) ? FILE_EXECUTABLE : FILE_OTHER;
}

static void mount_add(struct root_view *view, const char *target) {
    const char *real = *target == '/' ? root_view_resolve(view, target) : NULL;
    if (real) (void)json_array_append_new(view->mounts, json_string_nocheck(real));
}

struct root_view root_view_make(const struct job *job, const struct task_root *root,
                                const struct container_volume *except) {
    static const char *const system[] = {"/proc", "/sys", "/dev", CONTAINER_SANDBOX, GPU_PROGRAMS};
    const char *const masked[] = {"/tmp", "/var/tmp", job->order->work};
    struct root_view view = {root->path, json_array()};
    for (size_t i = 0; i < ARRAY_SIZE(system); i++)
        mount_add(&view, system[i]);
    for (size_t i = 0; !root->process && i < ARRAY_SIZE(masked); i++)
        mount_add(&view, masked[i]);
    for (size_t i = 0; i < json_array_size(root->volumes); i++)
        mount_add(&view, json_string_value(json_array_get(root->volumes, i)));
    for (size_t i = 0; i < job->request.volume_n; i++)
        if (&job->request.volumes[i] != except) mount_add(&view, job->request.volumes[i].target);
    return view;
}

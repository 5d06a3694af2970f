/* SPDX-License-Identifier: Apache-2.0 */
#include "services/spec/spec_paths.h"

#include <stdlib.h>
#include <string.h>

#include "base/check.h"

bool host_path_within(const char *path, const char *directory) {
    size_t len = strlen(directory);
    while (len > 0 && directory[len - 1] == '/')
        len--;
    return !strncmp(path, directory, len) && (path[len] == '/' || !path[len]);
}

bool host_paths_overlap(const char *a, const char *b) {
    return host_path_within(a, b) || host_path_within(b, a);
}

/* ---- a specification ---- */

bool spec_host_path(const Conclave__Services__Spec *spec, size_t i, char ret[HOST_PATH_BYTES]) {
    if (!is_host_path(spec->volumes[i])) return false;
    size_t len = strcspn(spec->volumes[i], ":");
    if (len >= HOST_PATH_BYTES) return false;
    memcpy(ret, spec->volumes[i], len);
    ret[len] = '\0';
    return true;
}

bool spec_has_host_paths(const Conclave__Services__Spec *spec) {
    for (size_t i = 0; i < spec->n_volumes; i++)
        if (is_host_path(spec->volumes[i])) return true;
    return false;
}

bool spec_mount_writes(const Conclave__Services__Spec *spec, size_t i) {
    return strcmp(strrchr(spec->volumes[i], ':'), ":ro") != 0;
}

bool spec_path_is_shared(const Conclave__Services__Spec *spec, const char *path) {
    for (size_t i = 0; i < spec->n_shared_paths; i++)
        if (host_path_within(path, spec->shared_paths[i])) return true;
    return false;
}

/* A directory in the place of /etc/timezone or of a device would harm the machine. Where a remote path is missing, its
 * file system is not mounted. But what lies in memory must be made again after each boot. */
bool spec_path_may_be_made(const Conclave__Services__Spec *spec, const char *path, bool remote) {
    for (size_t i = 0; i < spec->n_existing_paths; i++)
        if (!strcmp(path, spec->existing_paths[i])) return false;
    return !(remote || host_path_is_system(path)) || host_path_within(path, "/run") ||
           host_path_within(path, "/var/run") || host_path_within(path, "/dev/shm");
}

static int list_check(const char *key, char *const *paths, size_t count, struct err *err) {
    if (count > SPEC_LIST_MAX) return err_set(err, ERR_INVALID, "%s: has more than %d paths", key, SPEC_LIST_MAX);
    for (size_t i = 0; i < count; i++)
        if (!is_host_path(paths[i]) || strchr(paths[i], ':'))
            return err_set(err, ERR_INVALID, "%s: '%.80s' must be an absolute host path, such as /mnt/media", key,
                           paths[i]);
    return 0;
}

int spec_paths_check(const Conclave__Services__Spec *spec, struct err *err) {
    int rc = list_check("x-shared-paths", spec->shared_paths, spec->n_shared_paths, err);
    return rc ? rc : list_check("x-existing-paths", spec->existing_paths, spec->n_existing_paths, err);
}

/* ---- its policy ---- */

static struct spec_mount *mount_get(struct policy *policy, const char *path) {
    for (uint32_t i = 0; i < policy->mount_count; i++)
        if (!strcmp(policy->mounts[i].name, path)) return &policy->mounts[i];
    struct spec_mount *mounts = realloc(policy->mounts, (policy->mount_count + 1) * sizeof *mounts);
    CHECK(mounts);
    policy->mounts = mounts;
    memmove(mounts + 1, mounts, policy->mount_count++ * sizeof *mounts);
    *mounts = (struct spec_mount){.name = malloc(strlen(path) + 1), .shared = true};
    CHECK(mounts->name);
    memcpy(mounts->name, path, strlen(path) + 1);
    return mounts;
}

void policy_paths_add(struct policy *policy, const Conclave__Services__Spec *spec, bool stays, const char *remote) {
    char path[HOST_PATH_BYTES];
    for (size_t i = 0; i < spec->n_volumes && !spec->global; i++) {
        if (!spec_host_path(spec, i, path) || host_path_is_system(path) || spec_path_is_shared(spec, path) ||
            host_paths_have(remote, path))
            continue;
        struct spec_mount *mount = mount_get(policy, path);
        mount->writes |= stays && spec_mount_writes(spec, i);
        policy->writes |= mount->writes;
    }
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "agent/common/freezer.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>

#include "agent/common/cgroup.h"
#include "base/text_file.h"

#define PATH_BYTES      (CGROUP_PATH_MAX + 32)
#define GROUP_DEPTH_MAX 16

static const char *file_path(const char *group, const char *name, char ret[PATH_BYTES]) {
    (void)snprintf(ret, PATH_BYTES, "%.*s/%s", CGROUP_PATH_MAX, group, name);
    return ret;
}

const char *freezer_group(const struct spec *spec) {
    const char *prefix = spec->cgroup_version == 2 ? ":" : FREEZER_CONTROLLER ":";
    for (size_t i = 0; spec->prepare && i < spec->cgroup_n; i++)
        if (strncmp(spec->cgroups[i], prefix, strlen(prefix)) == 0) return spec->cgroups[i] + strlen(prefix);
    return NULL;
}

int freezer_set(const char *group, bool frozen) {
    char path[PATH_BYTES];
    int rc = text_file_write(file_path(group, "cgroup.freeze", path), frozen ? "1" : "0");
    if (rc != 0 && errno == ENOENT)
        rc = text_file_write(file_path(group, "freezer.state", path), frozen ? "FROZEN" : "THAWED");
    return rc == 0 ? 0 : errno;
}

enum freezer_state freezer_get(const char *group) {
    char path[PATH_BYTES], text[128];
    if (text_file_read(AT_FDCWD, file_path(group, "cgroup.freeze", path), text, sizeof text)) {
        if (*text != '1') return FREEZER_THAWED;
        (void)text_file_read(AT_FDCWD, file_path(group, "cgroup.events", path), text, sizeof text);
        return strstr(text, "frozen 1") ? FREEZER_FROZEN : FREEZER_FREEZING;
    }
    (void)text_file_read(AT_FDCWD, file_path(group, "freezer.state", path), text, sizeof text);
    if (strcmp(text, "FROZEN\n") == 0) return FREEZER_FROZEN;
    return strcmp(text, "FREEZING\n") == 0 ? FREEZER_FREEZING : FREEZER_THAWED;
}

static void members_visit(const char *group, unsigned depth, void (*visit)(void *ctx, long pid), void *ctx) {
    char path[PATH_MAX], line[24];
    if (snprintf(path, sizeof path, "%s/cgroup.procs", group) >= (int)sizeof path) return;
    FILE *members = fopen(path, "re");
    while (members && fgets(line, sizeof line, members))
        visit(ctx, strtol(line, NULL, 10));
    if (members) (void)fclose(members);
    DIR *children = depth < GROUP_DEPTH_MAX ? opendir(group) : NULL;
    if (!children) return;
    for (const struct dirent *e; (e = readdir(children)) != NULL;)
        if (e->d_type == DT_DIR && e->d_name[0] != '.' &&
            snprintf(path, sizeof path, "%s/%s", group, e->d_name) < (int)sizeof path)
            members_visit(path, depth + 1, visit, ctx);
    (void)closedir(children);
}

void freezer_members_visit(const char *group, void (*visit)(void *ctx, long pid), void *ctx) {
    members_visit(group, 0, visit, ctx);
}

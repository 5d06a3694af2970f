/* SPDX-License-Identifier: Apache-2.0
 * Resolves paths as a task will see them, before its volumes are mounted. */
#ifndef CONCLAVE_AGENT_PREPARE_ROOT_VIEW_H
#define CONCLAVE_AGENT_PREPARE_ROOT_VIEW_H

#include <jansson.h>

#include "agent/prepare/job.h"

struct task_root {
    const char *path;      /* the mounted image, or "" for a plain command */
    const json_t *process; /* from oci_process_make; NULL for a plain command */
    const json_t *volumes; /* from image_volumes_find, or NULL */
};

struct root_view {
    const char *root;
    json_t *mounts; /* resolved targets */
};

enum file_kind { FILE_UNKNOWN, FILE_MISSING, FILE_DIRECTORY, FILE_EXECUTABLE, FILE_OTHER };

/* The view has all mounts but `except`, which may be NULL. */
struct root_view root_view_make(const struct job *job, const struct task_root *root,
                                const struct container_volume *except);
/* Follows symbolic links inside the root. Returns NULL if the path leads through a mount, or cannot be resolved. */
const char *root_view_resolve(const struct root_view *view, const char *path);
enum file_kind root_view_kind(const struct root_view *view, const char *path);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The homes of host paths in stacks, from feature level 3 on. Pure.
 *
 * A host path that a single copy or a job writes gets the record of a volume, with the path as its name, and the slot
 * claims it like any other. That record only notes the machine. No agent hears of it, so nothing marks, moves or
 * deletes the files. It is always KEPT, and to abandon or remove it drops it. Whatever else in the stack mounts that
 * path, or one above or below it, follows (homes.h).
 *
 * Four fields of a version decide. A new version takes them over from the one before:
 *
 *   knows_paths        the service was put at this level, so its paths count, and missing directories are made
 *   stays_with_paths   it has had a single copy since. Further copies then share that one's home
 *   remote_paths       its agents have found these not to be files of their own (LABEL_HOST_PATHS)
 *   follows_guests     a service with volumes or paths shares its network, so it must run where those lie */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_HOST_PATHS_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_HOST_PATHS_H

#include "scheduler/state/volumes/volumes.h"
#include "wire/task_labels.h"

static inline bool state_keeps_paths(const struct state *state) {
    return state_config(state)->level >= HOST_PATHS_LEVEL;
}

/* Returns the next home of a path at, above or below this one that a service of the file has claimed, and does not call
 * shared. NULL begins, and is the end. */
const struct volume *path_home_after(const struct state *state, const char *role, const char *source, const char *path,
                                     const struct volume *volume);

/* Writes the value of LABEL_HOST_PATHS for a copy on that agent. False: it gets no such label. */
bool version_unmade_paths(const struct state *state, const struct version *version, const struct agent *agent,
                          char ret[HOST_PATHS_BYTES]);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The mount points that tasks have used through host paths. The preparer checks them (prepare/mount_guard.h), and the
 * agent raises the alarms (agent/mount_watch.h). KEY is a hash of the mount point.
 *
 *   meta/mounts/KEY             the identity of its file system, or one of the two words below
 *   meta/mounts/nested/KEY      the mount point, if it was found below a host path
 *   meta/mounts/rejected        the latest host paths that belong on one of the mount points
 *   meta/mounts/notes/KEY.KIND  the mount point, if a task has found a problem there
 *
 * A note counts while a task holds the lock of its name in CACHE_LOCKS. The shim keeps that file open, so the lock ends
 * with the task at the latest. */
#ifndef CONCLAVE_AGENT_COMMON_MOUNT_RECORDS_H
#define CONCLAVE_AGENT_COMMON_MOUNT_RECORDS_H

#include <limits.h>
#include <stdbool.h>

#include "base/err.h"

#define MOUNT_RECORDS "meta/mounts"
#define MOUNT_NOTES   MOUNT_RECORDS "/notes"
#define MOUNT_NESTED  MOUNT_RECORDS "/nested"

#define MOUNT_NOTE_MISSING ".missing" /* the task waits; the agent removes the note when the disk is back */
#define MOUNT_NOTE_REBOUND ".rebound" /* the task waits, and a directory of the underlying disk is mounted there */
#define MOUNT_NOTE_CHANGED ".changed" /* the task has started on another file system */
#define MOUNT_NOTE_BARE    ".bare"    /* the task has started although nothing is mounted there */

#define MOUNT_UNIDENTIFIED "mounted"  /* any file system matches */
#define MOUNT_ACCEPTED     "accepted" /* nothing needs to be mounted there */
#define MOUNT_RECORD_BYTES 160

struct mount_entry {
    char point[PATH_MAX], type[32]; /* both are empty for the root file system */
};

/* These read the mount table and never access the path, so a network file system or an automount cannot block them. */
void mount_table_find(const char *path, struct mount_entry *ret);
bool mount_table_has(const char *point);
/* Whether the type in the mount table is that of a local file system that survives a reboot. */
bool mount_type_is_disk(const char *type);

typedef void mount_point_fn(void *ctx, const char *point);
/* Visits the writable disks that are mounted below the directory, except for those in the agent's work directory. */
void mount_table_visit_below(const char *directory, const char *work, mount_point_fn *visit, void *ctx);

/* Whether the mount point may hold data that must survive a reboot. `in_memory`: it has a tmpfs. */
bool mount_point_holds_data(const char *point, bool in_memory);
/* Removes the last component of an absolute path. Returns false if only the root would remain. */
bool mount_path_ascend(char *path);

/* Returns false if the mount point has no record. */
bool mount_record_load(int work_fd, const char *point, char ret[MOUNT_RECORD_BYTES]);
/* The record is on disk when this returns 0. */
int mount_record_save(int work_fd, const char *point, const char *text, struct err *err);

/* A record does not contain its mount point, so those below a host path are also listed by name. */
void mount_nested_add(int work_fd, const char *point);
void mount_nested_visit(int work_fd, const char *directory, mount_point_fn *visit, void *ctx);

/* Remembers that a host path belongs on the disk at the mount point. When an operator accepts the mount point, its
 * paths are released: each may be created until the first task has mounted it. */
void mount_path_remember(int work_fd, const char *point, const char *path);
int mount_paths_release(int work_fd, const char *point, struct err *err);
bool mount_path_is_released(int work_fd, const char *path);
void mount_path_forget(int work_fd, const char *path);

/* For the preparer: creates and locks the note. Returns its descriptor, or -1. */
int mount_note_open(int work_fd, const char *point, const char *kind);
void mount_note_unlock(const char *point, const char *kind);
/* `name` is the note's file name. */
bool mount_note_is_locked(int work_fd, const char *name);
void mount_note_remove(int work_fd, const char *point, const char *kind);

#endif

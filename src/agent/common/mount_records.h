/* SPDX-License-Identifier: Apache-2.0
 * The mount points that tasks have used through host paths. The preparer checks them (prepare/mount_guard.h), and the
 * agent raises the alarms (agent/mount_watch.h). KEY is a hash of the mount point.
 *
 *   meta/mounts/KEY                the identity of its file system, or one of the two words below
 *   meta/mounts/notes/KEY.missing  the mount point; each waiting preparer holds a shared lock on this file, and
 *                                  the agent removes it when the disk is back
 *   meta/mounts/notes/KEY.changed  the mount point; a task has started on another file system there */
#ifndef CONCLAVE_AGENT_COMMON_MOUNT_RECORDS_H
#define CONCLAVE_AGENT_COMMON_MOUNT_RECORDS_H

#include <limits.h>
#include <stdbool.h>

#include "base/err.h"

#define MOUNT_RECORDS      "meta/mounts"
#define MOUNT_NOTES        MOUNT_RECORDS "/notes"
#define MOUNT_NOTE_MISSING ".missing"
#define MOUNT_NOTE_CHANGED ".changed"

#define MOUNT_UNIDENTIFIED "mounted"  /* any file system matches */
#define MOUNT_ACCEPTED     "accepted" /* nothing needs to be mounted there */
#define MOUNT_RECORD_BYTES 160

struct mount_entry {
    char point[PATH_MAX], type[32]; /* both are empty for the root file system */
};

/* These read the mount table and never access the path, so a network file system or an automount cannot block them. */
void mount_table_find(const char *path, struct mount_entry *ret);
bool mount_table_has(const char *point);

/* Whether the mount point may hold data that must survive a reboot. `in_memory`: it has a tmpfs. */
bool mount_point_holds_data(const char *point, bool in_memory);
/* Removes the last component of an absolute path. Returns false if only the root would remain. */
bool mount_path_ascend(char *path);

/* Returns false if the mount point has no record. */
bool mount_record_load(int work_fd, const char *point, char ret[MOUNT_RECORD_BYTES]);
/* The record is on disk when this returns 0. */
int mount_record_save(int work_fd, const char *point, const char *text, struct err *err);

/* Creates the note, and returns a descriptor that holds a shared lock on it, or -1. */
int mount_note_open(int work_fd, const char *point, const char *kind);
void mount_note_remove(int work_fd, const char *point, const char *kind);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/volumes/disk has what the agent, the preparer and the copier all know of named volumes: their
 * place on the disk, their rules (rules.h) and their locks (locks.h).
 *
 * A named volume on the disk. No volume's name begins with a dot, so the other names are free:
 *
 *   volumes/ROLE/NAME/        the data
 *   volumes/ROLE/.NAME/       notes about it:
 *     mark                    with a checksum (rules.h); written only for a leader that keeps volumes
 *     new/                    a directory that is being made, fetched or loaded
 *     unowned, blank          flag files: a new directory still needs its owner, and its seed
 *     unwritten               a flag file: it was only ever mounted read-only
 *     watched                 a flag file: it is mounted read-write, but stays `unwritten` while it is as shipped
 *     shipped, and others     shipped.h
 *     subpaths                the paths that were mounted separately (agent/prepare/subpaths.h)
 *     origin                  a hash of the image content that it was populated with (agent/prepare/volume_origin.h)
 *     seed.tmp/, seed/        the image's files while they are copied, and when they are whole
 *     restoring, restored-*   restore_intent.h
 *   volumes/ROLE/.@points/    point_place.h
 *   volumes/ROLE/..N/         what is being deleted
 *   volumes/.locks            locks.h
 *   volumes/.reserve-N        agent/volumes/trash.c
 *
 * A directory gets its mark while it is still `new`, and is then renamed. After a crash between these steps,
 * volume_recover finishes the second. The agent alone changes marks; a preparer reads them, and seeds. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_PLACE_H
#define CONCLAVE_AGENT_VOLUMES_DISK_PLACE_H

#include "agent/volumes/disk/rules.h"

#define VOLUMES_DIRECTORY "volumes"
#define VOLUME_PATH_BYTES 512
#define VOLUME_STAMP      "trusted.conclave.volume"
#define VOLUME_DISCARDED  ".." /* begins the name */
#define NOTE_MARK         "mark"
#define NOTE_NEW          "new"
#define NOTE_UNOWNED      "unowned"
#define NOTE_BLANK        "blank"
#define NOTE_UNWRITTEN    "unwritten"
#define NOTE_WATCHED      "watched"
#define NOTE_SHIPPED      "shipped"
#define NOTE_SUBPATHS     "subpaths"
#define NOTE_ORIGIN       "origin"
#define NOTE_DRAFT        "draft"    /* a one-off command has shipped files that were not deployed */
#define NOTE_BROUGHT      "brought-" /* and a hash of a service's name; a hash of the files that it shipped last */
#define NOTE_RESTORING    "restoring"
#define NOTE_SEED         "seed"
#define NOTE_SEED_TMP     "seed.tmp"

/* NOTE_SUBPATHS is a list of paths. Each has one of these letters in front, and ':' behind it. */
enum subpath_fact { SUBPATH_CREATED = 'c', SUBPATH_MOUNTED = 'm', SUBPATH_CLAIMED = 'o' };

struct volume_place {                  /* the paths of a volume */
    int work_fd;                       /* borrowed */
    char parent[VOLUME_PATH_BYTES];    /* these are relative to it */
    char directory[VOLUME_PATH_BYTES]; /* of the data */
    char notes[VOLUME_PATH_BYTES];
};

/* `role_directory` is the role as task_id_encode gives it. */
void volume_place_set(struct volume_place *ret, int work_fd, const char *role_directory, const char *name);
/* An error means that it is not known what is there. */
int volume_inspect(const struct volume_place *p, struct volume_state *ret, struct err *err);
/* These return a descriptor of a directory, or -1 with errno. They follow no link in its last part. */
int volume_directory_open(const struct volume_place *p);
int volume_notes_open(const struct volume_place *p);
bool directory_is_empty(int dir_fd);

/* Makes an empty directory, with a mark unless that is NULL. */
int volume_make(const struct volume_place *p, struct volume_mark *mark, bool unwritten, struct err *err);
/* Gives the directory this mark. */
int volume_mark_give(const struct volume_place *p, struct volume_mark *mark, struct err *err);
/* The same for the directory at `path`, which is about to be renamed into place. */
int volume_mark_give_to(const struct volume_place *p, const char *path, struct volume_mark *mark, struct err *err);
/* Writes the mark as it is, for whatever directory it names. */
int volume_mark_write(const struct volume_place *p, const struct volume_mark *mark, struct err *err);
void volume_note_drop(const struct volume_place *p, const char *note);
/* Drops the notes that describe the files of the previous directory. */
void volume_content_notes_drop(const struct volume_place *p);

/* Makes the empty directory NOTE_NEW, and returns its descriptor or an error. */
int volume_stage(const struct volume_place *p, struct err *err);
/* Puts that directory, whose files are on the disk, in the place of none, of an empty one, or of a placeholder.
 * `mark` may be NULL. */
int volume_install(const struct volume_place *p, struct volume_mark *mark, struct err *err);
/* Discards the directory NOTE_NEW, if there is one. */
void volume_unstage(const struct volume_place *p);
/* Finishes or undoes what a crash has interrupted. */
void volume_recover(const struct volume_place *p);
/* Moves the entries of a whole seed into the volume, and gives it the seed's owner and mode. Without a seed it does
 * nothing. The caller has locked the notes with flock. */
int volume_seed_finish(int notes_fd, int directory_fd, struct err *err);

/* ERR_BUSY if the directory is a mount point, which cannot be renamed. */
int volume_movable_check(const struct volume_place *p, struct err *err);
/* Renames the directory and then its notes, so that the agent deletes them for good in the background. */
int volume_discard(const struct volume_place *p, struct err *err);
/* The same for the notes alone. */
void volume_notes_discard(const struct volume_place *p);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Restore points on disk. They are stored beside the data that they came from, so that a rename never crosses a file
 * system. PARENT is volumes/ROLE, or replicas for the image of a replicated volume.
 *
 *   PARENT/.@points/ID/          an entry; ID has 12 hexadecimal digits
 *     point                      a sealed conclave.points.Point
 *     data/, notes/              the volume's directory, and the notes that describe its content (place.h)
 *     manifest                   of `data`, if that was copied and not renamed
 *     image                      instead of those three: an ext4 file system that contains data/ and notes/
 *   PARENT/.@points/new-ID/      an entry that is being written
 *   PARENT/.@points/restore-JOB-ITEM/   the complete data/ and notes/ for a restore
 *
 * A point exists when its entry has both the metadata and the data. The metadata is always written first, so a single
 * rename creates the point. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_POINT_PLACE_H
#define CONCLAVE_AGENT_VOLUMES_DISK_POINT_PLACE_H

#include <inttypes.h>

#include "agent/volumes/disk/place.h"
#include "conclave/points.pb-c.h"
#include "wire/arena.h"

#define POINTS_DIRECTORY     ".@points"
#define POINT_METADATA       "point"
#define POINT_DATA           "data"
#define POINT_NOTES          "notes"
#define POINT_MANIFEST       "manifest"
#define POINT_IMAGE          "image"
#define POINT_NEW_PREFIX     "new-"
#define POINT_RESTORE_PREFIX "restore-"
#define POINT_NAME_FORMAT    "%012" PRIx64
#define POINT_ID_MASK        ((UINT64_C(1) << 48) - 1)
#define POINT_FILE_MAGIC     0x50524e43u /* "CNRP" */
#define POINT_FILE_BYTES_MAX 8192
#define POINT_NOTE_BYTES_MAX (64u << 20)

struct point_file { /* the content of POINT_METADATA */
    uint64_t id;
    size_t len;
    uint8_t bytes[POINT_FILE_BYTES_MAX];
};

/* ERR_INVALID if point_file_decode would reject the result. */
int point_file_encode(const Conclave__Points__Point *point, struct point_file *ret, struct err *err);
/* Returns NULL if the file is damaged. The result is allocated from the arena. */
Conclave__Points__Point *point_file_decode(const uint8_t *file, size_t len, struct arena *arena);
bool point_name_parse(const char *name, uint64_t *ret_id);
uint64_t point_id_random(void);

/* Returns `ret`, which is relative to the work directory. `prefix` is "" or POINT_NEW_PREFIX. */
const char *point_path(const char *parent, const char *prefix, uint64_t id, char ret[VOLUME_PATH_BYTES]);
/* Creates the directory and its parents durably, unless they exist. Returns a descriptor, or an error. */
int point_directory_make(int work_fd, const char *path, struct err *err);
/* Renames the entry to PARENT/..N, which the agent deletes in the background. A missing entry is not an error. */
int point_directory_discard(int work_fd, const char *path, struct err *err);
/* Returns true also if the entry cannot be examined. */
bool point_has_data(int entry_fd);

/* Gives `to_fd` exactly those content notes that `from_fd` has, and syncs them. `from_fd` may be -1 for none. Finish an
 * interrupted seed first (volume_seed_finish). Existing notes of uploads stay, so that no task repeats its upload. */
int point_notes_copy(int from_fd, int to_fd, struct err *err);

/* Creates an entry that lacks only its data. Returns a descriptor, whose lock keeps the agent from cleaning up. */
int point_entry_make(int work_fd, const char *parent, const struct point_file *file, struct err *err);
/* The same for a volume's directory, with its notes. */
int point_entry_make_for(const struct volume_place *p, const struct point_file *file, struct err *err);
/* Like volume_discard, but the directory becomes a restore point. */
int volume_move_to_trash(const struct volume_place *p, const struct point_file *file, struct err *err);

#endif

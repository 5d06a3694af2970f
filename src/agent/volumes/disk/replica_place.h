/* SPDX-License-Identifier: Apache-2.0
 * Where one side of a replicated volume lies (agent/replicas/replicas.h), and how its file system is mounted.
 *
 *   WORK/replicas/KEY/note           what outlives the agent (agent/replicas/metadata.h)
 *   WORK/replicas/KEY/heartbeat      reveals a restored or hung disk (agent/replicas/heartbeat.h)
 *   WORK/replicas/KEY/current        is empty; it was last modified when the data was last known to be current
 *   WORK/replicas/KEY/image, meta    the device's data, and DRBD's metadata
 *   /run/conclave-replicas/ID/
 *     number                         a link whose text is the minor, from before that is made until it is gone
 *     drbd.conf, endpoints           what DRBD's helper reads, and the two addresses of the last connection
 *     LANE.lock                      held by the process of an action, and by its tools
 *     device                         a link to the device, while tasks may mount it
 *     needs-check                    a user has found errors recorded in the unmounted file system
 *     damaged                        the last e2fsck has failed
 *     mount/                         the mount point, which is never used in the host's namespace
 *
 * The file system has the volume's directory as `data`, and its notes (place.h) as `notes`. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_REPLICA_PLACE_H
#define CONCLAVE_AGENT_VOLUMES_DISK_REPLICA_PLACE_H

#include "agent/volumes/disk/place.h"

#define REPLICAS_DIRECTORY  "replicas"
#define REPLICAS_RUN        "/run/conclave-replicas"
#define REPLICA_KEY_BYTES   (VOLUME_NAME_BYTES + 17)
#define REPLICA_NOTE        "note"
#define REPLICA_HEARTBEAT   "heartbeat"
#define REPLICA_CURRENT     "current"
#define REPLICA_IMAGE       "image"
#define REPLICA_META        "meta"
#define REPLICA_NUMBER      "number"
#define REPLICA_DEVICE      "device"
#define REPLICA_NEEDS_CHECK "needs-check"
#define REPLICA_DAMAGED     "damaged"
#define REPLICA_MOUNT       "mount"
#define REPLICA_DATA        "data"
#define REPLICA_NOTES       "notes"

#define REPLICA_WRITE_CACHE_PATH "/sys/block/drbd%u/queue/write_cache"
#define REPLICA_WRITE_THROUGH    "write through\n"

struct replica_place {
    char key[REPLICA_KEY_BYTES];
    char id[17];
    char directory[sizeof REPLICAS_DIRECTORY + REPLICA_KEY_BYTES]; /* relative to the work directory */
    char run[sizeof REPLICAS_RUN + 17];
};

/* `role_directory` is the role as task_id_encode gives it. */
void replica_key_make(const char *role_directory, const char *name, char ret[REPLICA_KEY_BYTES]);
/* `work` is the absolute path of the work directory. */
void replica_place_set(struct replica_place *ret, const char *work, const char *key);
/* If that cannot be told, it has. */
bool replica_has_note(int work_fd, const struct replica_place *p);
/* Whether the kernel drops cache flushes for the minor (agent/replicas/worker/flushes.c). */
bool replica_writes_through(uint32_t number);

/* The functions below take the side's directory in /run, by its path or as a descriptor. */

/* Returns the minor that the side has taken in this boot, or 0. */
uint32_t replica_number(const char *run);
bool replica_is_open(int dir_fd, const char *run);
bool replica_needs_check(const char *run);
/* Gives the process a mount namespace of its own, from which no mount spreads. */
int replica_namespace_enter(struct err *err);
/* Mounts the device unless this namespace has it already, and sets the place of the volume in it. The caller closes
 * `ret->work_fd`. Any access may hang while DRBD holds writes up. */
int replica_mount(const char *run, struct volume_place *ret, struct err *err);
/* The same for a user of the volume. It looks for the link afterwards, and a demotion looks for mounts after it has
 * removed the link, so one of them sees the other. ERR_CLOSED: the side is not open, or must be checked first. */
int replica_mount_open(const char *run, struct volume_place *ret, struct err *err);
/* Stops the mounted file system from sending flushes, in all namespaces. The caller enters a new mount namespace. */
int replica_remount_without_barriers(const char *run, struct err *err);

#endif

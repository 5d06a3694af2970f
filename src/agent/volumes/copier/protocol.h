/* SPDX-License-Identifier: Apache-2.0
 * The directory agent/volumes/copier is the program that packs a volume into a stream, or unpacks one (tar.h). This
 * header is all that the agent knows of it. The agent's side is agent/volumes/copier.h.
 *
 * Its one argument is the mode. The stream is its standard input or output, and COPIER_FD_DIRECTORY is the directory.
 * When it has unpacked a stream, the hash was right and the files are on the disk. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_PROTOCOL_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_PROTOCOL_H

#define COPIER_FD_DIRECTORY 3
#define COPIER_FD_CACHE     4 /* to ask for room (agent/common/disk_room.h) */
#define COPIER_PACK         "pack"
#define COPIER_PACK_LIVE    "pack-live" /* files may vanish and shrink meanwhile */
#define COPIER_CAPTURE      "capture"   /* takes a snapshot (capture_protocol.h) */
/* With these two the directory is that of a replicated volume in /run (disk/replica_place.h). */
#define COPIER_PACK_SIDE           "pack-side"
#define COPIER_PACK_SIDE_LIVE      "pack-side-live"
#define COPIER_UNPACK              "unpack"
#define COPIER_UNPACK_UNPRIVILEGED "unpack-plain" /* no file gets a privilege: no set-user-ID bit, no capability */

/* For conclave cp the arguments are PLACE DIRECTION SOURCE DESTINATION OPTION, and the stream is a plain tar (cp.h).
 * In a container, COPIER_FD_DIRECTORY is its root, and the working directory belongs to its user. */
#define COPIER_CP_ARGS      6
#define COPIER_CP_CONTAINER "container"
#define COPIER_CP_LOCAL     "local"
#define COPIER_CP_SEND      "send"
#define COPIER_CP_RECEIVE   "receive"
#define COPIER_CP_FOLLOW    "follow" /* option of the sender: follow SOURCE if it is a symbolic link */
#define COPIER_CP_CHOWN     "chown"  /* option of the receiver: the container's user owns the files */

#define COPIER_ROLE_VARIABLE    "CONCLAVE_ROLE"    /* for whom it requests disk space */
#define COPIER_PURPOSE_VARIABLE "CONCLAVE_PURPOSE" /* and why: the digit of an enum disk_purpose */

enum copier_status {
    COPIER_DONE,
    COPIER_FAILED /* trying again would not help */,
    COPIER_CUT /* the stream was truncated or damaged */,
    /* Only the modes of point_protocol.h use these. */
    COPIER_DAMAGED,
    COPIER_NO_SPACE
};

#endif

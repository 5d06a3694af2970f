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
/* With these two the directory is that of a replicated volume in /run (disk/replica_place.h). */
#define COPIER_PACK_SIDE           "pack-side"
#define COPIER_PACK_SIDE_LIVE      "pack-side-live"
#define COPIER_UNPACK              "unpack"
#define COPIER_UNPACK_UNPRIVILEGED "unpack-plain" /* no file gets a privilege: no set-user-ID bit, no capability */

enum copier_status {
    COPIER_DONE,
    COPIER_FAILED /* trying again would not help */,
    COPIER_CUT /* the stream was truncated or damaged */
};

#endif

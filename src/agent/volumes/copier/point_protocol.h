/* SPDX-License-Identifier: Apache-2.0
 * The copier's modes for restore points. The agent and the copier are of one build, so they exchange plain structs. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_POINT_PROTOCOL_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_POINT_PROTOCOL_H

#include "agent/volumes/disk/restore_intent.h"

#define COPIER_POINT_PREFIX "point-"

/* In these modes the directory is the point's entry. The first two verify it before they write any output. */
#define COPIER_POINT_SAVE "point-save" /* packs the data */
#define COPIER_POINT_SEND "point-send" /* packs the data and the notes */
/* The name of the previous snapshot follows. The output is a struct point_sizes. */
#define COPIER_POINT_MEASURE "point-measure-"
/* The directory is the work directory, and the input is a struct restore_request. */
#define COPIER_POINT_RESTORE "point-restore"

struct point_sizes {
    uint64_t bytes, own_bytes;
};

enum restore_action {
    RESTORE_RESERVE,   /* frees `bytes` on the file system of `target` */
    RESTORE_VERIFY,    /* checks `source` */
    RESTORE_STAGE,     /* does both, and copies `source` to `target` */
    RESTORE_ADMIT,     /* checks and syncs `target`, which was downloaded from a backup */
    RESTORE_SEAL,      /* writes the manifest of `target`, which was fetched as a mirror, and syncs it */
    RESTORE_FIT,       /* checks that `source` fits into the replica, and the replica's files into `target` */
    RESTORE_SET_ASIDE, /* copies the replica to `target`; if it is half restored, writes no manifest */
    RESTORE_PROBE,     /* succeeds if this restore of the replica has already finished */
    RESTORE_INSTALL    /* replaces the replica's files with those of `source` */
};

struct restore_request {
    enum restore_action action;
    struct restore_intent intent;
    uint64_t bytes;                                            /* of the source, or 0 if that is not known */
    bool reflinks;                                             /* a copy of `source` takes almost no space */
    char source[VOLUME_PATH_BYTES], target[VOLUME_PATH_BYTES]; /* entries */
    char run[128];                                             /* the replica's directory in /run */
};

#endif

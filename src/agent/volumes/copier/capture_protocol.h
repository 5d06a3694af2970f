/* SPDX-License-Identifier: Apache-2.0
 * The messages between the agent and a copier in the mode COPIER_CAPTURE. Both are part of one binary, so the messages
 * are plain structs. They travel in both directions on the copier's standard output, which is a socket.
 *
 * The agent sends a capture_request, each capture_volume, and a group list with the cgroups for the pause guard.
 * A group list is a uint32_t count and each capture_group. COPIER_FD_DIRECTORY is the work directory. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_CAPTURE_PROTOCOL_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_CAPTURE_PROTOCOL_H

#include "agent/common/pause_guard.h"
#include "agent/volumes/copier/tree_copy.h"
#include "agent/volumes/disk/place.h"

struct capture_request {
    uint64_t max_pause_ms;
    uint64_t recheck_bytes; /* struct mirror_options */
    uint64_t volume_count;
    bool has_fallback; /* the agent tries again if space is short, so that raises no alarm */
};

struct capture_volume {               /* relative paths start at the work directory */
    struct volume_place place;        /* of a local volume */
    char run[VOLUME_PATH_BYTES];      /* of a replicated volume (replica_place.h); otherwise "" */
    char staged[VOLUME_PATH_BYTES];   /* the entry of the new snapshot */
    char previous[VOLUME_PATH_BYTES]; /* the entry of the previous one, or "" */
    uint64_t history;                 /* struct mirror_options */
};

enum capture_event {
    CAPTURE_LIST_WRITERS, /* the agent responds with a group list */
    CAPTURE_HOLD_WRITERS, /* likewise, and new writers wait until one of the next two events */
    CAPTURE_ABANDONED,    /* the attempt has failed, and another one may follow */
    CAPTURE_COPIED,       /* with the three times */
    CAPTURE_SEALED,       /* with `size`, once for each volume in order */
    CAPTURE_FAILED        /* with `failure`; the reason follows on standard error */
};

struct capture_report {
    enum capture_event event;
    int failure; /* a Progress.Failure */
    uint64_t wall_ms, pause_us;
    uint64_t resumed_ms; /* clock_mono_ms after the last read of a volume */
    struct tree_size size;
};

#endif

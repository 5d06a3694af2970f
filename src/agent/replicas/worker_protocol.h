/* SPDX-License-Identifier: Apache-2.0
 * The contract between the agent and the worker (worker/), which carries out one action of side.h and ends.
 *
 * Its standard input is a `struct worker_job`; both programs are of one build. It exits with 0, or prints one line with
 * the reason to stderr. After ACT_MEASURE that line is the number of bytes. It and its tools keep WORKER_FD_LOCK. */
#ifndef CONCLAVE_AGENT_REPLICAS_WORKER_PROTOCOL_H
#define CONCLAVE_AGENT_REPLICAS_WORKER_PROTOCOL_H

#include <limits.h>

#include "agent/replicas/side.h"
#include "agent/volumes/disk/point_place.h"
#include "agent/volumes/disk/replica_place.h"

#define WORKER_NAME    "conclave-drbd"
#define WORKER_FD_LOCK 3

/* The output of ACT_DISABLE_FLUSHES if it has changed nothing, because the image is not synchronous. */
#define WORKER_FLUSHES_REQUIRED "flushes required"

struct worker_job {
    enum side_action action;          /* ACT_NOTHING: it loads the kernel's modules, and needs nothing else */
    struct replica_metadata metadata; /* ACT_DOWN needs none */
    struct heartbeat_record heartbeat;
    uint8_t self[16];
    uint32_t advertised;     /* the agent's IPv4 address */
    uint32_t resync_rate_kb; /* per second, for ACT_LIMIT_RESYNC */
    char boot_id[64];
    char work[PATH_MAX];
    char key[REPLICA_KEY_BYTES];
    char role_directory[256];
    bool has_current_data;   /* for ACT_HEARTBEAT */
    bool keeps_points;       /* no restore point but a spare may be deleted to make space for the image */
    struct point_file trash; /* for the data that the action removes; empty: it is deleted */
};

#endif

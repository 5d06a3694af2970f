/* SPDX-License-Identifier: Apache-2.0
 * What masters and agents must agree on about a task: its states, the name of its launch, and its digest. Pure. */
#ifndef CONCLAVE_WIRE_TASK_STATE_H
#define CONCLAVE_WIRE_TASK_STATE_H

#include <stdbool.h>
#include <stdint.h>

#include "base/hash.h"

#define TASK_BYTES_MAX 65536 /* of a TaskInfo together with its view */
#define TASK_STATES    14    /* of enum task_state */

/* mesos.v1.TaskState, the numbers of the wire. */
enum task_state {
    TASK_STARTING = 0,
    TASK_RUNNING = 1,
    TASK_FINISHED = 2,
    TASK_FAILED = 3,
    TASK_KILLED = 4,
    TASK_LOST = 5,
    TASK_STAGING = 6,
    TASK_ERROR = 7,
    TASK_KILLING = 8,
    TASK_DROPPED = 9,
    TASK_UNREACHABLE = 10,
    TASK_GONE = 11,
    TASK_GONE_BY_OPERATOR = 12,
    TASK_UNKNOWN = 13
};
bool task_state_terminal(uint32_t state);    /* FINISHED FAILED KILLED LOST ERROR DROPPED GONE GONE_BY_OPERATOR */
const char *task_state_name(uint32_t state); /* "TASK_RUNNING"; "TASK_UNKNOWN" for what is none */

/* True if an agent may report this state: all but STAGING, UNREACHABLE, UNKNOWN and GONE_BY_OPERATOR, which only
 * masters give. */
bool task_state_reportable(uint32_t state);

struct launch_id { /* position of the ACCEPT and ordinal in it; index 0: none */
    uint64_t index;
    uint32_t n, k;
};

/* Returns one task's share of the digest in link.proto's Hello. */
struct hash128 task_digest(const char *framework_id, const char *task_id, struct launch_id launch, uint32_t state);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The secrets of the launch that comes next. They stay in memory, and reach its shim as a descriptor. */
#ifndef CONCLAVE_AGENT_ENGINE_HELD_PARCEL_H
#define CONCLAVE_AGENT_ENGINE_HELD_PARCEL_H

#include "agent/task/launch.h"

struct held_parcel { /* begins as all zeros */
    struct launch_id launch;
    int fd;             /* SHIM_FD_SECRETS; 0: none */
    bool pulls;         /* it has credentials of registries */
    struct err failure; /* why the launch cannot have them; code 0: it can */
};

/* Takes a frame SECRETS in the place of the one before. ERR_PARSE and its like: the frame is malformed. */
int held_parcel_take(struct held_parcel *held, const uint8_t *payload, size_t len, struct err *err);
/* Returns why the task cannot start with what is held, or NULL. A parcel of another launch is dropped. */
const char *held_parcel_judge(struct held_parcel *held, const struct launch_task *task);
void held_parcel_drop(struct held_parcel *held);

#endif

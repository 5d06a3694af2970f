/* SPDX-License-Identifier: Apache-2.0
 * How work that lacks room on the disk gets some: a pull, a fetch, the filling of a volume, a load or a move. Its
 * process asks the agent, which drops what is only kept for convenience (agent/engine/reclaim.h).
 *
 * Both speak by read locks on bytes of the directory CACHE_DIRECTORY. Those need no room, and end with their process.
 * `cache_fd` is any descriptor of that directory, and `disk_fd` is one on the file system that lacks room. */
#ifndef CONCLAVE_AGENT_COMMON_DISK_ROOM_H
#define CONCLAVE_AGENT_COMMON_DISK_ROOM_H

#include <stdbool.h>
#include <stdint.h>

#include "base/err.h"

#define DISK_NEARLY_FULL "the agent's disk is nearly full"

enum disk_signal {
    DISK_WANTED,   /* by work: it waits for room */
    DISK_EXHAUSTED /* by the agent: nothing is left to drop */
};

struct disk_room {
    uint64_t bytes, inodes; /* free */
    uint64_t reserve;       /* the bytes that a pull leaves to the agent and its tasks */
    bool few_inodes;
};

/* If that cannot be measured, there seems to be plenty. */
struct disk_room disk_room_of(int disk_fd);
/* Whether the difference is worth another attempt. */
bool disk_room_is_more(struct disk_room now, struct disk_room before);
/* Returns a descriptor that gives the signal until it is closed, or -1. */
int disk_signal_give(int cache_fd, enum disk_signal signal);
bool disk_signal_stands(int cache_fd, enum disk_signal signal);

/* Waits until the reserve is free. Returns whether it is. */
bool disk_reserve_await(int cache_fd, int disk_fd);
/* After a failure for lack of room, waits for about twice what is free now. Returns whether there is more, so that
 * another attempt makes sense. */
bool disk_room_grow(int cache_fd, int disk_fd);
/* Whether an error is for lack of room. That of another program is only known by its text. */
bool disk_room_lacked(const struct err *err);

#endif

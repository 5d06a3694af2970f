/* SPDX-License-Identifier: Apache-2.0
 * Keeps cached images locked for a while after their last task has ended. On a full machine, a copy stops before its
 * replacement starts. Its image must survive that gap, because the source may be unavailable. Locks need no disk space.
 * Only one thread may use the holds at a time. */
#ifndef CONCLAVE_AGENT_ENGINE_IMAGE_HOLDS_H
#define CONCLAVE_AGENT_ENGINE_IMAGE_HOLDS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

struct image_holds { /* private; all zero if nothing is held */
    bool is_open;
    int locks_fd;
    struct buf list;
};

/* Holds every entry of the image cache that is in use now, until the monotonic time `until_ms`. */
void image_holds_renew(struct image_holds *h, int work_fd, uint64_t until_ms);
/* Returns whether a hold has ended. UINT64_MAX ends all of them and frees their resources. */
bool image_holds_expire(struct image_holds *h, uint64_t now_ms);

#endif

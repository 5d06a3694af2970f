/* SPDX-License-Identifier: Apache-2.0
 * Keeps cached images locked after their last task has ended, if a copy is about to need them again. The source may be
 * unavailable, and a tight disk may have no space to unpack them once more. There are two cases:
 *
 *   - On a full machine, a copy stops before its replacement starts.
 *   - A copy has crashed. It restarts after a delay, and on a full machine only when that has room again.
 *
 * Tasks do not record their entries of the cache, so a crashed copy's entries are those that fell out of use at about
 * that time. A bit in the mode of such an entry lets a restarted agent hold it again. A reboot ends all copies and all
 * locks at once, so the entries that are in use while copies run have the bit too. Neither that bit nor a lock needs
 * disk space. Only one thread may use the holds at a time. All times are monotonic. */
#ifndef CONCLAVE_AGENT_ENGINE_IMAGE_HOLDS_H
#define CONCLAVE_AGENT_ENGINE_IMAGE_HOLDS_H

#include <stdbool.h>
#include <stdint.h>

#include "base/buf.h"

#define IMAGE_CRASH_WINDOW_MS 10000 /* "about that time" */

struct image_holds { /* private; begins as all zeros */
    bool is_open;
    int locks_fd;
    struct buf list;
};

struct image_needs {
    bool is_full;    /* the machine starts no tasks */
    bool has_copies; /* copies with images are running */
    bool of_copies;  /* running copies may have to stop before their replacements start */
    bool has_crash;  /* a copy has crashed since shortly before the last scan */
};

/* Notes which entries of the image cache are in use, and holds those that are needed. */
void image_holds_scan(struct image_holds *h, int work_fd, struct image_needs needs, uint64_t now_ms);
/* These two return whether a hold has ended. */
bool image_holds_expire(struct image_holds *h, bool is_full, uint64_t now_ms);
bool image_holds_release(struct image_holds *h);
void image_holds_done(struct image_holds *h);

#endif

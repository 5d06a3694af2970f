/* SPDX-License-Identifier: Apache-2.0
 * The kernel's locks on named volumes. They are locks on single bytes of one file, and belong to an open file
 * description. A preparer takes them on the description that its shim holds, so they last as long as the shim, whatever
 * becomes of the agent. They guard against containers that the agent does not know any more.
 *
 * Every user of a volume shares one lock. Each writer's name has another one, which is exclusive. */
#ifndef CONCLAVE_AGENT_VOLUMES_DISK_LOCKS_H
#define CONCLAVE_AGENT_VOLUMES_DISK_LOCKS_H

#include "agent/volumes/disk/place.h"

#define VOLUME_LOCKS VOLUMES_DIRECTORY "/.locks"

/* Takes the writer's lock, or with NULL that of users. Returns 0, or -1 with errno; EAGAIN: it is taken. */
int volume_lock(int locks_fd, const struct volume_place *p, const char *writer);
/* Whether a container holds the lock of users. If that cannot be told, one does. */
bool volume_is_locked(const struct volume_place *p);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Tells who is behind a service, secret, image or volume, by the rule in services/spec/authority.h. Pure.
 *
 * The users of a role share its secrets, images and volumes. A service with x-all-networks works for every role, so it
 * must not depend on what an unprivileged user of its own role has written. */
#ifndef CONCLAVE_SCHEDULER_STATE_AUTHORS_H
#define CONCLAVE_SCHEDULER_STATE_AUTHORS_H

#include "scheduler/state/volumes/volumes.h"

#define AUTHORS_LEVEL 6

/* Whether the user controls the hosts through this role now. A removed user does not. */
bool author_is_privileged(const struct state *state, const char *author, const char *role);
/* Whether a service with x-all-networks writes the volume, or was its last writer. */
bool volume_is_cluster_wide(const struct state *state, const struct volume *volume);

/* ---- for apply; these do nothing below AUTHORS_LEVEL ---- */

struct apply;

/* Stores the user of the current command in a record's field. Returns whether that user is privileged. */
bool author_record(const struct apply *a, const char *role, char **field);
/* Stores in the volumes of a service that is being removed whether it was cluster-wide. */
void last_writer_record(struct apply *a, const struct service *service);
/* Stores the time at which a user with these permissions loses them, if they made it a tenant of the default role. */
void tenant_departure_record(struct apply *a, const char *rights);

#endif

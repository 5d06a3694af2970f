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
/* Whether a privileged user is behind the service. A version without a recorded author is trusted. */
bool service_is_trusted(const struct state *state, const struct service *service);
/* Whether only privileged users may change the volumes of this name: a service with x-all-networks writes one of them,
 * or the name is that of the proxy's volume, and the cluster has had a proxy. */
bool volume_is_cluster_wide(const struct state *state, const char *role, const char *name);

/* ---- for apply; these do nothing below AUTHORS_LEVEL ---- */

struct apply;

/* Stores the user of the current command in a record's field. Returns whether that user is privileged. */
bool author_record(const struct apply *a, const char *role, char **field);
/* Permanently reserves the name of the proxy's volume if the command has changed the proxy. */
void proxy_record(struct apply *a);
/* Stores the time at which a user with these permissions loses them, if they made it a tenant of the default role. */
void tenant_departure_record(struct apply *a, const char *rights);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Notes on a quota or a reservation that was taken, but probably does not do what was meant. They ask the leader for
 * the roles, and say nothing if that fails. */
#ifndef CONCLAVE_CLI_CLUSTER_ROLE_NOTES_H
#define CONCLAVE_CLI_CLUSTER_ROLE_NOTES_H

#include "cli/client/options.h"
#include "conclave/roles.pb-c.h"
#include "wire/arena.h"

/* Returns all roles, or NULL. */
const Conclave__Roles__Roles *roles_ask(const struct options *o, struct arena *arena);
/* Returns NULL if there is no such role. `all` may be NULL. */
const Conclave__Roles__Role *roles_find(const Conclave__Roles__Roles *all, const char *name);

/* Names what the role's quota has of resources that no machine has. */
void role_amounts_note(const Conclave__Roles__Roles *all, const char *name);
/* Names a resource of which guarantees and reservations together need more than there is. */
void guarantees_note(const struct options *o);

#endif

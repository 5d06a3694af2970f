/* SPDX-License-Identifier: Apache-2.0
 * Finds the one agent, task or framework that a person names: by its id, by the host name of an agent, or by the
 * beginning of an id that no other one has. */
#ifndef CONCLAVE_CLI_CLIENT_LOOKUP_H
#define CONCLAVE_CLI_CLIENT_LOOKUP_H

#include "cli/client/api.h"

/* `noun` is "agent", "task" or "framework". Tasks and frameworks that are over are left out. `framework` is the id of a
 * task's framework, or NULL. Returns 0 with a row of admin.proto in the arena: Agent, Task or Framework. ERR_NOT_FOUND
 * and ERR_INVALID (several are meant) have a text that names candidates. */
int lookup(const struct options *o, const char *noun, const char *text, const char *framework, struct arena *arena,
           ProtobufCMessage **ret, struct err *err);
/* The same, but those that are over count too. */
int lookup_among_all(const struct options *o, const char *noun, const char *text, const char *framework,
                     struct arena *arena, ProtobufCMessage **ret, struct err *err);

/* Calls `each` at least for all that `begun` begins; the case of `noun` does not matter. It calls nothing for an
 * unknown noun, without a leader, or if there are too many to choose from. */
void lookup_each(const struct options *o, const char *noun, const char *begun,
                 void (*each)(void *ctx, const char *id, const char *state), void *ctx);

/* Returns a text of such a row, by the name of its field. */
const char *lookup_text(const ProtobufCMessage *row, const char *field);

/* Whether the agent's attribute `name` has this value. */
bool lookup_has_name(const Conclave__Admin__Agent *agent, const char *name);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * A stack is one name in one role, so a name alone may stand for several. This finds the roles whose stack a command
 * means, and leaves them in the client, which then passes over the services and volumes of all others. */
#ifndef CONCLAVE_CLI_SERVICE_STACK_ROLES_H
#define CONCLAVE_CLI_SERVICE_STACK_ROLES_H

#include "cli/service/client.h"

/* For a command that has only the name. Among several roles it takes the only one in which the caller may run.
 * ERR_EXISTS names the flag that chooses. */
int stack_roles_of_name(struct service_client *c, const char *stack);
/* For a command that has the file, whose services may name several roles. One that names none is of --role, or else of
 * the default role. If it exists in a third role, that one is *assumed*: the file may be the one that made it, or
 * another team's of the same name. */
int stack_roles_of_file(struct service_client *c, const struct compose_file *file);
/* ERR_EXISTS if a role is only assumed, which is not enough for a change. */
int stack_roles_sure(struct service_client *c, const char *stack);
/* For a change that has found no services. Fails if the caller could not have seen any, because "nothing to do" would
 * then be a false success. */
int stack_roles_visible(struct service_client *c, const char *stack);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Nobody has to declare a role, so a mistyped one is a new role, without the quota and the volumes of the one that was
 * meant. These ask the leader for the roles in use. They say nothing if that fails, as it does without the right. */
#ifndef CONCLAVE_CLI_SERVICE_ROLE_HINTS_H
#define CONCLAVE_CLI_SERVICE_ROLE_HINTS_H

#include "cli/client/options.h"
#include "wire/names.h"

enum role_use { ROLE_UNKNOWN, ROLE_IN_USE, ROLE_NEW };

/* For a new role, `ret_near` is one in use that may be meant, or "". */
enum role_use role_use_ask(const struct options *o, const char *role, char ret_near[ID_BYTES_MAX + 1]);
/* Prints a note if the role is new, once for each role in a row. `role` may be NULL. With `only_near` it is silent
 * unless another role may be meant. */
void role_new_report(const struct options *o, const char *role, bool only_near);

#endif

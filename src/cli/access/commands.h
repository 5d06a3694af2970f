/* SPDX-License-Identifier: Apache-2.0
 * The directory cli/access has the commands for users, logins, join tokens and certificates. */
#ifndef CONCLAVE_CLI_ACCESS_COMMANDS_H
#define CONCLAVE_CLI_ACCESS_COMMANDS_H

/* Warns about environment variables that take precedence over the context that has just become current. */
void context_overrides_warn(const char *name);

/* For the help of several commands. */
#define RIGHTS                                                                                                         \
    "RIGHT is a permission: admin, operate, host, view, 'view ROLE', logs, 'logs ROLE',\n'run ROLE in images' or "     \
    "'run ROLE as "                                                                                                    \
    "USER,...'. The default role is *."

#endif

/* SPDX-License-Identifier: Apache-2.0
 * conclave user import reads the file that a master of Mesos takes as --credentials. */
#ifndef CONCLAVE_CLI_ACCESS_USER_IMPORT_H
#define CONCLAVE_CLI_ACCESS_USER_IMPORT_H

#include "base/err.h"
#include "cli/client/options.h"
#include "mesos/v1/mesos.pb-c.h"
#include "wire/arena.h"

/* Reads JSON, or lines of a name and a secret, and changes the text. An error never quotes the file. Pure. */
int credentials_file_parse(char *text, struct arena *arena, Mesos__V1__Credentials **ret, struct err *err);
/* Adds the user, and says so. If its secret is missing or too weak, it prints a new one. ERR_EXISTS: it is there. */
int user_import_one(const struct options *o, const Mesos__V1__Credential *c, const char *rights, struct err *err);

#endif

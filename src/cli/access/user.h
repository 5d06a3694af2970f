/* SPDX-License-Identifier: Apache-2.0
 * conclave user: the principals of the cluster. Secrets are made here, and only their hashes are sent. */
#ifndef CONCLAVE_CLI_ACCESS_USER_H
#define CONCLAVE_CLI_ACCESS_USER_H

#include "cli/client/options.h"
#include "net/credential.h"
#include "wire/rights.h"

/* Adds a principal with this secret. A lifetime of 0 means that the secret does not expire. */
int user_add(const struct options *o, const char *name, const char *kind, const char *rights, const char *secret,
             uint64_t lifetime_ms, struct err *err);
/* Adds a principal with a new secret that does not expire. */
int user_create(const struct options *o, const char *name, const char *kind, const char *rights,
                char ret_secret[CREDENTIAL_SECRET_BYTES], struct err *err);
/* Tells the cluster that its principals were checked after the restore that began this incarnation. */
int users_confirm(const struct options *o, uint32_t incarnation, struct err *err);
/* Joins operands, each of which is one right, into a list. */
int user_rights_join(int argc, char **argv, char ret[RIGHTS_BYTES], struct err *err);
/* Prints a new secret. It stands alone on the standard output, so that a script can take it. */
void user_secret_print(const struct options *o, const char *name, const char *secret);

#endif

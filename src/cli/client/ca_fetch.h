/* SPDX-License-Identifier: Apache-2.0
 * Gets a cluster's CA from a master that cannot be trusted yet. A hash that came by another way proves it. */
#ifndef CONCLAVE_CLI_CLIENT_CA_FETCH_H
#define CONCLAVE_CLI_CLIENT_CA_FETCH_H

#include "cli/client/options.h"
#include "net/tls_authority.h"

#define CA_MEMORY_PATH_BYTES 32

/* Writes the path of a file in memory that has the bundle, and that lasts until the process ends. */
int ca_memory_file(const char *bundle, char ret[CA_MEMORY_PATH_BYTES], struct err *err);
/* Fetches the bundle, and compares its join_hash. From then on the connection (connection.h) trusts that CA, and has no
 * credentials. ERR_FORBIDDEN: the master has another CA. */
int ca_fetch(const char *host_port, const uint8_t hash[16], char ret_bundle[TLS_PEM_MAX], struct err *err);
/* Returns the master to pass to ca_fetch: one that responds, or else the first. Clears the credentials. */
const char *ca_source_choose(const struct options *o);

#endif

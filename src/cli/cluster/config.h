/* SPDX-License-Identifier: Apache-2.0
 * The keys of the cluster's configuration. */
#ifndef CONCLAVE_CLI_CLUSTER_CONFIG_H
#define CONCLAVE_CLI_CLUSTER_CONFIG_H

/* Calls `each` with every key and its description. */
void config_keys_each(void (*each)(void *ctx, const char *key, const char *about), void *ctx);

#endif

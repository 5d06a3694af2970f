/* SPDX-License-Identifier: Apache-2.0
 * conclave config set for webhook_url and heartbeat_url, which are secrets. No message repeats the value. */
#ifndef CONCLAVE_CLI_CLUSTER_CONFIG_URL_H
#define CONCLAVE_CLI_CLUSTER_CONFIG_URL_H

#include "cli/client/client.h"

/* `value` is the URL, "-" for a line of the standard input, or "" for none. Returns the exit status. */
int config_url_set(struct options *o, const char *key, const char *value);

#endif

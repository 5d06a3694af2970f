/* SPDX-License-Identifier: Apache-2.0
 * Asks the cluster whether a file that it has not run could run as a plain one. Nothing changes by that. */
#ifndef CONCLAVE_CLI_SERVICE_PLAIN_TRIAL_H
#define CONCLAVE_CLI_SERVICE_PLAIN_TRIAL_H

#include "cli/service/client.h"

/* *ret is true if the cluster refuses one of the services, as it does for the name or the volume of another file, or
 * if there are agents and none offers its fixed ports. A lack of capacity, of agents or of rights does not count.
 * `source` is what the cluster calls the file, or NULL. With `take_over`, the names of other files are free. */
int plain_trial_fails(struct service_client *c, const struct compose_file *file, const char *source, bool take_over,
                      bool *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Removes services, for conclave down and for what conclave up leaves behind. */
#ifndef CONCLAVE_CLI_SERVICE_DOWN_H
#define CONCLAVE_CLI_SERVICE_DOWN_H

#include "cli/service/wait.h"

/* Removes those that exist, and waits for their end. All are checked before the first one goes. With a `source`, a
 * service of another file is refused. Returns what service_wait does. */
int services_remove(struct service_client *c, const struct waiting *how, const char *source, const char *const *names,
                    size_t count, bool tells_volumes);

#endif

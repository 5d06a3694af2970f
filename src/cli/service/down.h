/* SPDX-License-Identifier: Apache-2.0
 * Removes services, for conclave down and for what conclave up leaves behind. */
#ifndef CONCLAVE_CLI_SERVICE_DOWN_H
#define CONCLAVE_CLI_SERVICE_DOWN_H

#include "cli/service/intent.h"
#include "cli/service/wait.h"

/* Removes those that exist, and waits for their end. All are checked before the first one goes. With a `source`, a
 * service of another file is refused. Returns what service_wait does. */
int services_remove(struct service_client *c, const struct waiting *how, const char *source, const char *const *names,
                    size_t count, bool tells_volumes);
/* The same as part of an intent, which may have a grace period and volumes. The caller awaits the volumes. */
int services_remove_with(struct intent *intent, const char *const *names, size_t count);
/* Waits for services that a deployment has removed. If `before` is given, it names the volumes that they leave. */
int removals_await(struct service_client *c, const struct waiting *how, const char *const *names,
                   const ServiceView *const *before, size_t count);

#endif

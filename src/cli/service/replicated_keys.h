/* SPDX-License-Identifier: Apache-2.0
 * Settles x-replicated before a service is compared with the stored one. */
#ifndef CONCLAVE_CLI_SERVICE_REPLICATED_KEYS_H
#define CONCLAVE_CLI_SERVICE_REPLICATED_KEYS_H

#include "cli/service/client.h"

/* A volume without the key keeps its stored entry, with a note. `false` is left out where it would change nothing, so
 * that it restarts no copy, and older masters take the service. `before` may be NULL. */
void replicated_keys_settle(struct service_client *c, struct compose_service *service, const ServiceView *before);
/* Keeps the stored sizes if the new ones change no volume, and nothing else differs. The leader does the same
 * (unchanged_puts.h), but the plan must not announce an update, or restart the service's dependents. */
void replicated_sizes_keep(struct service_client *c, struct compose_service *service, const ServiceView *before);

#endif

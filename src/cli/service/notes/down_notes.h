/* SPDX-License-Identifier: Apache-2.0
 * Reports the side effects of `down` on a stack: interrupted jobs, running dependents and deleted secrets. */
#ifndef CONCLAVE_CLI_SERVICE_NOTES_DOWN_NOTES_H
#define CONCLAVE_CLI_SERVICE_NOTES_DOWN_NOTES_H

#include "cli/service/client.h"

/* Call this before the services are removed. An entry may be NULL. A failed request only omits its notes. */
void down_notes_print(struct service_client *c, ServiceView *const *services, size_t count);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What `up` does about the host paths of a stack while the cluster, or the stored version, gives them no home. */
#ifndef CONCLAVE_CLI_SERVICE_NOTES_PATH_NOTES_H
#define CONCLAVE_CLI_SERVICE_NOTES_PATH_NOTES_H

#include "cli/service/client.h"

/* Below the feature level of host paths this drops their keys, which older masters refuse, and prints a note for a
 * writer. `before` may be NULL. */
void host_paths_settle(struct service_client *c, struct compose_service *service, const ServiceView *before);
/* Prints that note for an unchanged service whose version is from below that level. */
void host_paths_unchanged_note(const struct service_client *c, const struct compose_service *service,
                               const ServiceView *before);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What the plan of `up` says about a service beside its changes. */
#ifndef CONCLAVE_CLI_SERVICE_NOTES_PLAN_NOTES_H
#define CONCLAVE_CLI_SERVICE_NOTES_PLAN_NOTES_H

#include "cli/service/client.h"
#include "services/proxy/urls.h"

void plan_urls_find(const struct compose_service *service, struct proxy_urls *ret);
/* Prints a note if the change replaces the copies of a service that is up, and leaves it without any meanwhile.
 * `unbuilt` says that its image may change, although the change does not show that. */
void plan_downtime_note(const struct service_client *c, const struct service_change *change, bool unbuilt);
/* Warns if a service that writes a volume returns to an image that was deployed before its current one. */
void plan_downgrade_warn(const struct service_change *change);
/* Whether a put of an existing service creates a new version. A change of the count alone does not. */
bool plan_makes_version(const struct service_change *change);

#endif

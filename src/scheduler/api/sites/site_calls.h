/* SPDX-License-Identifier: Apache-2.0
 * What the handlers for sites share. Each function has answered the call if it fails. */
#ifndef CONCLAVE_SCHEDULER_API_SITES_SITE_CALLS_H
#define CONCLAVE_SCHEDULER_API_SITES_SITE_CALLS_H

#include "scheduler/api/call.h"
#include "scheduler/sites/sites.h"

/* Reads the name in the path, in lowercase and without a trailing dot. */
bool call_site_name(const struct call *call, char ret[CERTIFICATE_NAME_MAX + 1]);
/* Only a leader that has read the routes knows the sites. */
const struct site_context *call_sites(const struct call *call);

void api_acme_challenge(struct call *call);

#endif

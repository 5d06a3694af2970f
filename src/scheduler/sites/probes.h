/* SPDX-License-Identifier: Apache-2.0
 * The checks of sites, in the worker process. Each has two steps: a request to a proxy, and a lookup of the name with a
 * request to its addresses. No request follows a redirect or carries a credential, and none goes to a loopback or
 * link-local address that a name resolves to. */
#ifndef CONCLAVE_SCHEDULER_SITES_PROBES_H
#define CONCLAVE_SCHEDULER_SITES_PROBES_H

#include <stdbool.h>
#include <sys/socket.h>

#include "conclave/site_work.pb-c.h"
#include "wire/arena.h"

#define PROBES_MS           20000 /* for all checks of a request, which run in parallel */
#define ACME_CHALLENGE_PATH "/.well-known/acme-challenge"

/* Leaves the threads of unfinished checks running, so the process must exit afterwards. */
void probes_run(const Conclave__SiteWork__Request *request, struct arena *arena, Conclave__SiteWork__Result *ret);
bool probe_may_contact(const struct sockaddr *address);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Orders one certificate with uacme, in the worker process. uacme gets only a signing request, and reads the account's
 * key from a file in memory, so no private key reaches a file system. */
#ifndef CONCLAVE_SCHEDULER_SITES_ACME_CLIENT_H
#define CONCLAVE_SCHEDULER_SITES_ACME_CLIENT_H

#include <stdbool.h>

#include "conclave/site_work.pb-c.h"
#include "wire/arena.h"

#define ACME_PROGRAM        "uacme"
#define ACME_DEFAULT_SERVER "https://acme-v02.api.letsencrypt.org/directory"
#define ACME_FAILURE(name)  CONCLAVE__SITE_WORK__ISSUE__FAILURE__##name

/* The result lives in the arena. The process may have a mount namespace of its own afterwards. */
Conclave__SiteWork__Issue *acme_client_order(const Conclave__SiteWork__Order *order, struct arena *arena);
/* Sets the failure and the error from what a failed uacme has printed. */
void acme_client_explain(const char *output, struct arena *arena, Conclave__SiteWork__Issue *ret);
bool acme_client_is_installed(void);

#endif

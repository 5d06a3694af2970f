/* SPDX-License-Identifier: Apache-2.0
 * Keeps the proxy from losing its key x-proxy. Without it, Traefik would start, and return 404 for every site. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_PROXY_KEY_H
#define CONCLAVE_SCHEDULER_API_SERVICES_PROXY_KEY_H

#include "base/err.h"
#include "conclave/services.pb-c.h"

/* Clients before 0.6.0 drop x-proxy from the specifications that they send back. If a proxy still reads its routes from
 * the agent's directory, this restores the key from `stored`, which may be NULL, or else returns ERR_EXISTS. Other
 * services pass. */
int proxy_key_restore(const Conclave__Services__Spec *stored, Conclave__Services__Spec *spec, struct err *err);

#endif

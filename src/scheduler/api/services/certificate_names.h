/* SPDX-License-Identifier: Apache-2.0
 * Protects the unused names of a tenant's certificate. The proxy must stop serving a certificate that has a name of
 * another role, so a colleague who took such a name would break the tenant's sites. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_CERTIFICATE_NAMES_H
#define CONCLAVE_SCHEDULER_API_SERVICES_CERTIFICATE_NAMES_H

#include "scheduler/api/call.h"

/* Returns ERR_EXISTS if the rules of `spec` have a name that is in a served certificate of another role. */
int certificate_names_check(const struct call *call, const char *role, const Conclave__Services__Spec *spec,
                            struct err *err);

#endif

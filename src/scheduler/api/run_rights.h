/* SPDX-License-Identifier: Apache-2.0
 * Whether a caller may run something: in this role, as this user, and with this power over the host.
 * What is marked as confined is taken to be so (confinement.h).
 * Each function returns 0, or ERR_FORBIDDEN with a text that names the right that is missing. */
#ifndef CONCLAVE_SCHEDULER_API_RUN_RIGHTS_H
#define CONCLAVE_SCHEDULER_API_RUN_RIGHTS_H

#include "mesos/v1/mesos.pb-c.h"
#include "scheduler/state/services/services.h"
#include "wire/rights.h"

int run_rights_framework(const struct caller *caller, const Mesos__V1__FrameworkInfo *info, struct err *err);
int run_rights_task(const struct caller *caller, const char *role, const char *framework_user,
                    const Mesos__V1__TaskInfo *task, struct err *err);
int run_rights_spec(const struct caller *caller, const char *role, const Conclave__Services__Spec *spec,
                    struct err *err);
/* For any change of a service. The versions that it may start count, and with `any_version` all of them. */
int run_rights_service(const struct caller *caller, const struct state *state, const struct service *service,
                       bool any_version, struct err *err);

#endif

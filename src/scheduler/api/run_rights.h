/* SPDX-License-Identifier: Apache-2.0
 * Whether a caller may run something: in this role, as this user, and with this power over the host.
 * What is marked as confined is taken to be so (confinement.h).
 * Each function returns 0, or ERR_FORBIDDEN with a text that names the least right that is missing. */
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
/* ERR_INVALID names the first thing that the specification would have to give up to be confined. */
int run_rights_confinable(const Conclave__Services__Spec *spec, struct err *err);

/* The next two are for what is stored, and runs as its author wrote it. For that `run ROLE in images` is enough if it
 * could be confined. Whatever brings the caller's own commands, files or builds into it needs run_rights_spec. */
int run_rights_stored(const struct caller *caller, const char *role, const Conclave__Services__Spec *spec,
                      struct err *err);
/* For any change of a service. The versions that it may start count, and with `any_version` all of them. */
int run_rights_service(const struct caller *caller, const struct state *state, const struct service *service,
                       bool any_version, struct err *err);

#endif

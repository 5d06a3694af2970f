/* SPDX-License-Identifier: Apache-2.0
 * The right `run ROLE in images`. What a caller's other rights do not permit is confined (wire/task_container.h), and
 * refused if it cannot be. Both functions return 0, or an error for the caller. */
#ifndef CONCLAVE_SCHEDULER_API_CONFINEMENT_H
#define CONCLAVE_SCHEDULER_API_CONFINEMENT_H

#include "scheduler/api/run_rights.h"
#include "wire/arena.h"

/* Takes the place of run_rights_task. A task that names no network gets the bridge, with its ports forwarded. */
int confinement_of_task(const struct caller *caller, const char *role, const char *framework_user,
                        Mesos__V1__TaskInfo *task, struct arena *arena, struct err *err);
/* Sets spec->confined, unless the caller has. Call it before run_rights_spec. A service that is confined stays so until
 * somebody says x-confined: false, or an administrator who corrects a team's file would free its image. `stored` is the
 * service's wanted version, or NULL. */
int confinement_of_spec(const struct caller *caller, const char *role, const Conclave__Services__Spec *stored,
                        Conclave__Services__Spec *spec, struct err *err);

#endif

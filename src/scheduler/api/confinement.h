/* SPDX-License-Identifier: Apache-2.0
 * The right `run ROLE in images`. What a caller's other rights do not permit is confined (wire/task_container.h), and
 * refused if it cannot be. What somebody else has started unconfined stays so until the caller makes a version of
 * its own. An int is 0, or an error for the caller. */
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
/* Whether the service runs unconfined, and a version that this caller makes could not. */
bool confinement_awaits(const struct caller *caller, const struct state *state, const struct service *service);
/* Whether the put makes no new version, so that there is nothing to confine. It is then bound to this revision. */
bool confinement_spares(const struct state *state, const struct service *service, Conclave__Log__ServicePut *put);

#endif

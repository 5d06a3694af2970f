/* SPDX-License-Identifier: Apache-2.0
 * Services as Marathon's API sees them. Each service that is no job is an app there, whoever made it. The desired
 * states of a service (state/services/desired.h) are the versions of its app, and a pending desired state is a
 * deployment. */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_APPS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_APPS_H

#include "services/body/compose.h"
#include "scheduler/state/sight.h"
#include "scheduler/state/services/desired.h"
#include "services/spec/app_variables.h"

#define DEPLOYMENT_ID_BYTES 37

static inline const Conclave__Services__Spec *app_spec(const struct state *state, const struct service *service) {
    return state_version(state, service->version)->parsed;
}

char *app_id(const struct state *state, const struct service *service, char ret[APP_ID_BYTES]);
/* Returns the app of this id, or NULL. One that is being removed is none. */
const struct service *app_find(const struct state *state, const char *id);
/* Walks the apps that the caller sees in a group, at any depth. NULL begins, and NULL is the end. */
const struct service *app_after(const struct state *state, const struct caller *caller, const char *group,
                                const struct service *service);

/* Returns the desired state that is in force. Its time is the app's `version`. */
struct desired_state app_desired(const struct state *state, const struct service *service);
/* Finds the desired state that was in force at that time, or with `exact` was made then. False: the service has
 * forgotten it or its version, or is younger. */
bool app_desired_at(const struct state *state, const struct service *service, uint64_t wall_ms, bool exact,
                    struct desired_state *ret);
/* Returns the service as that desired state had it. It borrows from the state. */
struct compose_service app_stored(const struct state *state, const struct service *service,
                                  struct desired_state desired);

/* Writes a deployment's number in the shape of a UUID. Returns `ret`. */
char *deployment_id(const struct state *state, uint64_t number, char ret[DEPLOYMENT_ID_BYTES]);

void member_app_time(struct json_writer *w, const char *key, uint64_t wall_ms);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Writes who has changed a service (services/spec/service_history.h). */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_SERVICE_PAST_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_SERVICE_PAST_H

#include "scheduler/state/services/services.h"
#include "wire/json_write.h"

/* Writes the member `user`, if that is known. */
void version_user_write(struct json_writer *w, const struct state *state, const struct version *version);
/* Writes the member `changes`. */
void service_changes_write(struct json_writer *w, const struct service *service);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Notes who has changed a service (services/spec/service_history.h), whichever command did it. */
#ifndef CONCLAVE_SCHEDULER_APPLY_SERVICES_APPLY_SERVICE_HISTORY_H
#define CONCLAVE_SCHEDULER_APPLY_SERVICES_APPLY_SERVICE_HISTORY_H

#include "scheduler/apply/services/apply_services.h"

/* Call it once, after all else that the command changes in services. `version_last` is the state's from before. */
void service_history_follow(struct apply *a, const Conclave__Log__Command *command, uint64_t version_last);

#endif

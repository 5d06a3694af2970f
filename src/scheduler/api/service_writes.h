/* SPDX-License-Identifier: Apache-2.0
 * Turns a request that changes a service or a job into a command of the log. Only the leader gets here. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICE_WRITES_H
#define CONCLAVE_SCHEDULER_API_SERVICE_WRITES_H

#include "scheduler/api/call.h"

/* `name` is valid, and `verb` is what follows it in the path, or "". The answer follows the commit. */
void service_change_serve(struct call *call, const char *name, const char *verb);
/* Answers PUT services, which changes several services in one command. */
void services_put_serve(struct call *call);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Restarts copies of a service without creating a new version.
 *
 * No single log command does that at the released feature levels. So the leader proposes a sequence in one turn of its
 * loop: stop the service, retire the chosen slots, and start it again. Such commands share a log entry, so the planner
 * does not act on the stop, and the other copies are unaffected. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_RELAUNCH_H
#define CONCLAVE_SCHEDULER_API_SERVICES_RELAUNCH_H

#include "scheduler/api/call.h"
#include "scheduler/state/services/services.h"

enum relaunch { RELAUNCH_NONE, RELAUNCH_ALL, RELAUNCH_UNSUCCESSFUL /* copies that failed or were lost for good */ };

/* Returns the version that the copies would run. Stopping a service abandons an unfinished update. */
const struct version *relaunch_version(const struct state *state, const struct service *service);
/* Behaves like call_propose. The response has the outcome of the last command. */
void relaunch_propose(const struct call *call, const struct service *service, enum relaunch which,
                      const ProtobufCMessage *draft);

#endif

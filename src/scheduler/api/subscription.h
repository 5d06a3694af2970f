/* SPDX-License-Identifier: Apache-2.0
 * SUBSCRIBE and UPDATE_FRAMEWORK. Both set a framework's info, roles and offer rules, with the same checks and the same
 * command. The call is answered when that command is applied. */
#ifndef CONCLAVE_SCHEDULER_API_SUBSCRIPTION_H
#define CONCLAVE_SCHEDULER_API_SUBSCRIPTION_H

#include "scheduler/api/call.h"

/* `encoding` is that of the stream, and `arena` that of the parsed call. */
void subscription_begin(struct call *call, const Mesos__V1__Scheduler__Call *c, enum encoding encoding,
                        struct arena *arena);
void subscription_update(struct call *call, const Mesos__V1__Scheduler__Call__UpdateFramework *update,
                         const struct framework *f, struct arena *arena);
/* Whether the caller may speak for a framework of this principal. If not, the call is answered 400, as in Mesos. */
bool subscription_owner_is(const struct call *call, const char *principal);

#endif

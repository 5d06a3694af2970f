/* SPDX-License-Identifier: Apache-2.0
 * The alarms of this master: every module adds its own, and this one asks them all. */
#ifndef CONCLAVE_SCHEDULER_API_ALARMS_H
#define CONCLAVE_SCHEDULER_API_ALARMS_H

#include "base/alarms.h"
#include "conclave/admin.pb-c.h"
#include "scheduler/api/call.h"

/* Collects the warnings too, which have `only_warns`. */
void api_alarms_collect(const struct call *call, struct alarms *ret);
/* Fills in ret->alarms and ret->warnings, with memory of the call's arena. 0 or ERR_LIMIT. */
int api_alarms(const struct call *call, Conclave__Admin__Status *ret);

#endif

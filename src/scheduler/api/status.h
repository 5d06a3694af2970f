/* SPDX-License-Identifier: Apache-2.0
 * How this master sees the cluster: the answer to GET /conclave/v1/status, for others that pass it on. */
#ifndef CONCLAVE_SCHEDULER_API_STATUS_H
#define CONCLAVE_SCHEDULER_API_STATUS_H

#include "conclave/admin.pb-c.h"
#include "scheduler/api/call.h"

/* Of the call it uses parts, lead, server and the arena, in which *ret lives. ERR_LIMIT: the arena is full. */
int admin_status_make(const struct call *call, Conclave__Admin__Status *ret);

#endif

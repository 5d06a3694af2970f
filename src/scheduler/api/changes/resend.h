/* SPDX-License-Identifier: Apache-2.0
 * Recognizes a resent change before its handler runs, whose checks would see the change's own effect. */
#ifndef CONCLAVE_SCHEDULER_API_CHANGES_RESEND_H
#define CONCLAVE_SCHEDULER_API_CHANGES_RESEND_H

#include "scheduler/api/call.h"

/* Returns true if it responds to the call, now or later. The caller must be authenticated. */
bool resend_serve(const struct call *call);

#endif

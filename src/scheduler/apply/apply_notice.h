/* SPDX-License-Identifier: Apache-2.0
 * What a change of the webhook's URL does to the notices (state/notices.h). */
#ifndef CONCLAVE_SCHEDULER_APPLY_APPLY_NOTICE_H
#define CONCLAVE_SCHEDULER_APPLY_APPLY_NOTICE_H

#include "scheduler/apply/apply.h"

/* A new URL gets one message, so that its owner sees that it works. It also gets what the old one was owed. */
void notices_greet(struct apply *a);
void notices_clear(struct apply *a);

#endif

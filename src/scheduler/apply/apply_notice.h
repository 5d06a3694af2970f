/* SPDX-License-Identifier: Apache-2.0
 * What other commands do to the notices (state/notices.h). */
#ifndef CONCLAVE_SCHEDULER_APPLY_APPLY_NOTICE_H
#define CONCLAVE_SCHEDULER_APPLY_APPLY_NOTICE_H

#include "scheduler/apply/apply.h"

/* A new URL gets one message, so that its owner sees that it works. It also gets what the old one was owed. */
void notices_greet(struct apply *a);
void notices_clear(struct apply *a);
/* Selects grouped alerts for a cluster that had no webhook, unless an operator has chosen. */
void notices_default_to_grouping(struct apply *a);
/* Queues both messages of an alarm that could not be sent while it was active, if there is a webhook. */
void notices_add_past_alarm(struct apply *a, const char *code, const char *text, uint64_t begun_wall_ms,
                            uint64_t ended_wall_ms);

#endif

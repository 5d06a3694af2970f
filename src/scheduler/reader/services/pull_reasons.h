/* SPDX-License-Identifier: Apache-2.0
 * Reports the images that are pulled before a service's running copies are stopped (planner/prepulls.h). */
#ifndef CONCLAVE_SCHEDULER_READER_SERVICES_PULL_REASONS_H
#define CONCLAVE_SCHEDULER_READER_SERVICES_PULL_REASONS_H

#include "scheduler/reader/view.h"

/* Appends a sentence about the service's first pre-pull in this state. Returns false if there is none. */
bool prepull_say(const struct view *view, const struct service *service, enum prepull_state state, struct buf *ret);
/* Whether a pre-pull delays the stop of one of the service's copies. */
bool prepull_blocks(const struct view *view, const struct service *service);
/* Writes the member `prepulls` of a service's row. */
void prepulls_write(struct json_writer *w, const struct view *view, const struct service *service);
/* Appends the reason and returns true if the service has been waiting for an image push (planner/waits/push_wait.h). */
bool late_push_say(const struct view *view, const struct service *service, struct buf *ret);

#endif

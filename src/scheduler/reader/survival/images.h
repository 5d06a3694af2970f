/* SPDX-License-Identifier: Apache-2.0
 * Whether the machine that would take over a copy has its image (planner/standby_images.h). */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_IMAGES_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_IMAGES_H

#include "scheduler/reader/survival/outage.h"

/* Like room_search, but it prefers a machine that has the image, as the leader does. */
struct place image_room_search(struct rooms *rooms, const struct version *version, bool thorough);
/* Completes an outage whose successor has a place. The outage becomes endless if the image is known to be unavailable
 * there, or if the service has x-failover, which must not depend on a registry. */
void image_judge(const struct view *view, const struct version *version, struct outage *outage);

#endif

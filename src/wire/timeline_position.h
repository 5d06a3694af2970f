/* SPDX-License-Identifier: Apache-2.0
 * Identifies one entry of one history of the replicated log. Pure.
 *
 * Masters that restart from earlier disks reuse terms and indexes for different entries. A position therefore has a
 * term ID, which also depends on when the term began. Agents store positions, and the leader checks them against its
 * own history (scheduler/state/timeline.h). */
#ifndef CONCLAVE_WIRE_TIMELINE_POSITION_H
#define CONCLAVE_WIRE_TIMELINE_POSITION_H

#include "conclave/link.pb-c.h"

struct timeline_position {
    uint64_t term_id;
    uint64_t index; /* 0: no position */
};

/* Returns NULL if there is no position. */
static inline Conclave__Link__TimelinePosition *timeline_position_write(struct timeline_position position,
                                                                        Conclave__Link__TimelinePosition *ret) {
    conclave__link__timeline_position__init(ret);
    ret->term_id = position.term_id;
    ret->index = position.index;
    return position.index ? ret : NULL;
}

/* `message` may be NULL. */
static inline struct timeline_position timeline_position_read(const Conclave__Link__TimelinePosition *message) {
    if (!message || !message->index) return (struct timeline_position){0};
    return (struct timeline_position){message->term_id, message->index};
}

#endif

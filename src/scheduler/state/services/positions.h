/* SPDX-License-Identifier: Apache-2.0
 * A slot has two numbers. Its index names it: in the ids of its tasks, its claims on volumes, and its lock. Its
 * position says whether it is wanted, which the first `count` are. So scaling down ends the last positions.
 *
 * The two are equal until somebody chooses which copies are to end, as Marathon's API allows. The chosen slots then
 * exchange positions with the last ones, and no copy changes its name or its data. Pure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_POSITIONS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_POSITIONS_H

#include "base/bits.h"
#include "scheduler/state/services/services.h"

#define POSITIONS_LEVEL    3
#define SURPLUS_CHOSEN_MAX 1000 /* slots in one edit */

/* Each wanted slot among `numbers` exchanges positions with the first surplus slot that is not among them, as long as
 * there is one. Numbers of other services' slots are passed over. Returns whether anything has changed. */
bool slots_make_surplus(struct state *state, const struct service *service, const uint64_t *numbers, size_t count);

struct free_indices { /* those above `last` that are not taken */
    uint64_t last;
    struct bits taken; /* the caller clears it */
};
void free_indices_find(const struct service *service, struct free_indices *ret);
/* Gives a new slot the next position and the lowest free index, so that it finds the volumes of an earlier one. */
void slot_append(const struct service *service, struct slot *slot, struct free_indices *indices);

/* Sorts the slots by position, after a snapshot has brought them by number. */
void slots_arrange(struct service *service);
/* Returns NULL, or what is wrong with the positions and indices of the service's slots. */
const char *positions_fault(const struct service *service);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Judges from the sync times and round trips that the masters report whether a failover will be slow. Pure. */
#ifndef CONCLAVE_WIRE_FAILOVER_H
#define CONCLAVE_WIRE_FAILOVER_H

#include "conclave/admin.pb-c.h"
#include "wire/arena.h"

/* From here on, either adds more to a failover than the whole of it takes on fast disks in one data centre. */
#define FAILOVER_SLOW_SYNC_MS       25
#define FAILOVER_SLOW_ROUND_TRIP_MS 75

/* Sets `slow_failover` of the merged status and adds a note, if a failover will be slow. `views` are the masters' own,
 * which have their round trips. */
void failover_judge(Conclave__Admin__Status *merged, Conclave__Admin__Status *const *views, size_t view_count,
                    struct arena *arena);

#endif

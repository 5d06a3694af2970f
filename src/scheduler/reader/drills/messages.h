/* SPDX-License-Identifier: Apache-2.0
 * The messages of drills, which are built in an arena of DRILL_ARENA_BYTES. */
#ifndef CONCLAVE_SCHEDULER_READER_DRILLS_MESSAGES_H
#define CONCLAVE_SCHEDULER_READER_DRILLS_MESSAGES_H

#include "conclave/drill.pb-c.h"
#include "wire/builder/message_builder.h"

#define DRILL_ARENA_BYTES (256u << 20)

typedef Conclave__DrillApi__Drill DrillReport; /* a plan is a report without measurements */
typedef Conclave__DrillApi__Check DrillCheck;
typedef Conclave__Drill__Progress DrillProgress;

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Compares the plan of a drill with its measurements. The leader's verdict and the API's report both come from here.
 * No I/O. All results live in the arena, and may borrow from the record and the progress. */
#ifndef CONCLAVE_SCHEDULER_DRILLS_REPORT_H
#define CONCLAVE_SCHEDULER_DRILLS_REPORT_H

#include "scheduler/node/drill_target.h"
#include "scheduler/reader/drills/messages.h"
#include "scheduler/state/drills.h"

/* Both return an empty message if the record's bytes are not valid. */
DrillReport *drill_plan_load(const struct drill *drill, struct arena *arena);
DrillProgress *drill_progress_load(const struct drill *drill, struct arena *arena);
/* Returns which flags make a cut outlast an outage of this length. */
char *drill_duration_advice(uint64_t allowed_ms, struct arena *arena);

/* Returns the result that the drill would have if it finished with this progress. */
enum drill_result drill_judge(const struct state *state, const struct drill *drill, const DrillProgress *progress,
                              struct arena *arena, char **ret_summary);
DrillReport *drill_report(const struct drill *drill, struct arena *arena);
/* The same with only the fields of the record, for lists. */
DrillReport *drill_report_brief(const struct drill *drill, struct arena *arena);

#endif

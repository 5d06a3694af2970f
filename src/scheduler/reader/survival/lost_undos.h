/* SPDX-License-Identifier: Apache-2.0
 * Finds the replicated volumes that would lose restore points with a machine or zone, including removed ones. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_LOST_UNDOS_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_LOST_UNDOS_H

#include "scheduler/reader/view.h"

/* Writes the member lost_undos, unless it would be empty. If `zone` is not empty, all of its machines are lost. */
void lost_undos_write(struct json_writer *w, const struct view *view, const struct agent *agent, const char *zone);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Explains where restored data is older than the secrets or the image of the services that write it. */
#ifndef CONCLAVE_SCHEDULER_API_POINTS_RESTORE_NOTES_H
#define CONCLAVE_SCHEDULER_API_POINTS_RESTORE_NOTES_H

#include "scheduler/state/points/volume_jobs.h"
#include "wire/json_write.h"

/* Writes the member `notes` of a job, unless there are none. */
void restore_notes_write(struct json_writer *w, const struct state *state, const struct volume_job *job);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The JSON shapes that the legacy read endpoints share: ids are plain strings,
 * agents are "slaves", times are seconds. */
#ifndef CONCLAVE_SCHEDULER_READER_LEGACY_H
#define CONCLAVE_SCHEDULER_READER_LEGACY_H

#include "scheduler/reader/view.h"

void legacy_task(struct json_writer *w, const struct view *view, const struct task *task);
void legacy_slave(struct json_writer *w, const struct view *view, const struct agent *agent);
void legacy_framework(struct json_writer *w, const struct view *view, const struct framework *f, bool full);
/* "TASK_STAGING":n ... over all tasks, completed ones too. */
void legacy_counts(struct json_writer *w, const struct state *state);
/* "version":.., and how the program was built. */
void legacy_version(struct json_writer *w);
void legacy_seconds(struct json_writer *w, const char *key, uint64_t wall_ms);
void legacy_attributes(struct json_writer *w, const struct agent *agent); /* the member of that name */

#endif

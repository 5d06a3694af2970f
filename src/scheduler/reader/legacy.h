/* SPDX-License-Identifier: Apache-2.0
 * Records in the JSON of Mesos' old addresses. wire/legacy_json.h has the shapes that agents use too. */
#ifndef CONCLAVE_SCHEDULER_READER_LEGACY_H
#define CONCLAVE_SCHEDULER_READER_LEGACY_H

#include "scheduler/reader/mesos_view.h"
#include "wire/legacy_json.h"

/* These write whole objects. */
void legacy_task_record(struct json_writer *w, const struct view *view, const struct task *task);
void legacy_slave(struct json_writer *w, const struct view *view, const struct agent *agent);
void legacy_framework(struct json_writer *w, const struct view *view, const struct framework *f);

/* These write members of an object. */
void legacy_slave_summary(struct json_writer *w, const struct view *view, const struct agent *agent);
void legacy_framework_summary(struct json_writer *w, const struct view *view, const struct framework *f);
void legacy_slave_attributes(struct json_writer *w, const struct agent *agent);

#endif

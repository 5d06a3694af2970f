/* SPDX-License-Identifier: Apache-2.0
 * The members that 5b80e55 had in the JSON of `state show` and `log show`, and whose facts stand elsewhere today.
 * Programs may still read them, so they are printed beside the new ones. Pure. */
#ifndef CONCLAVE_CLI_LOG_OLD_JSON_H
#define CONCLAVE_CLI_LOG_OLD_JSON_H

#include "cli/log/records.h"
#include "conclave/log.pb-c.h"
#include "wire/json_write.h"

/* The field `flags` of a task, here and in the state of 5b80e55. */
enum old_task_flag { OLD_CONFIRMED = 1, OLD_HOLDS = 2, OLD_KILL_WANTED = 4, OLD_UNACKED = 8, OLD_FLAGS = 15 };

/* Adds members to the open object "record" of a record of this state. */
void old_json_record(struct json_writer *w, const struct state *state, const struct record *record);

/* Appends the array "tasks" of an ACCEPT, without its key. */
int old_json_tasks(const Conclave__Log__Accept *accept, struct buf *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The files that a local restart (local_restart.h) needs in a container's directory.
 *
 *   restart        the copy's restart policy and counts, as one line of text; it contains no secret
 *   reserve        disk space that is set aside for a restart on a full disk
 *   started.last   the start marker of the previous run (PREPARER_RESTARTED) */
#ifndef CONCLAVE_AGENT_LIFECYCLE_RESTART_FILES_H
#define CONCLAVE_AGENT_LIFECYCLE_RESTART_FILES_H

#include "agent/store/store.h"
#include "agent/store/task_table.h"
#include "agent/task/restart_rule.h"

struct restart_record {
    bool has_policy; /* false in a record from an earlier boot of the host */
    struct restart_policy policy;
    bool needs_storage_rules; /* fabric_task_storage_rules */
    bool is_setup_step;       /* the last evidence of step_check.h */
    uint32_t failures;        /* consecutive ones, before the latest run */
    uint32_t unreported;      /* restarts that no status update has counted yet */
};

int restart_record_write(const struct store *store, const struct instance *task, const struct restart_record *record,
                         struct err *err);
/* Returns an empty record if the file is missing or damaged. */
struct restart_record restart_record_read(const struct store *store, const struct instance *task);

/* Sets aside as much space as it can get, up to what a restart needs. Returns whether it got all of that. */
bool restart_space_reserve(const struct store *store, const struct instance *task);

/* Lets a new shim start from the directory. No process of the task may be left. The sandbox and the output stay,
 * and the reserved space is released. */
int restart_files_reset(const struct store *store, const struct instance *task, struct err *err);
/* For an agent that resumes a task. Returns whether the task was ever restarted. If the previous agent died during a
 * restart, this keeps a shim that is still coming up from starting the command unobserved. */
bool restart_files_resume(const struct store *store, const struct instance *task);

#endif

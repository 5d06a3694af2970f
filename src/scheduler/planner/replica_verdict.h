/* SPDX-License-Identifier: Apache-2.0
 * Decides whether the log accounts for a replica that an agent reports. Pure.
 *
 * Only a logged removal, move or conversion of that very volume lets the leader delete or overwrite a replica. A
 * missing or outdated record never does, because all masters may have restarted from earlier disks. "After a rollback"
 * in docs/internals/DESIGN-REPLICAS.md gives the reasons. */
#ifndef CONCLAVE_SCHEDULER_PLANNER_REPLICA_VERDICT_H
#define CONCLAVE_SCHEDULER_PLANNER_REPLICA_VERDICT_H

#include "scheduler/planner/replica_plan.h"

enum replica_verdict {
    REPLICA_NEEDED,   /* the volume uses it, or may still need it */
    REPLICA_OBSOLETE, /* the log has removed or replaced it, so its agent deletes it */
    REPLICA_UNKNOWN   /* it may hold the only copy of some writes, so it stays until an operator removes it */
};

enum replica_verdict replica_verdict(const struct state *state, const struct agent *agent,
                                     const struct replica_view *view);
/* Whether the history of the record includes the view, so that a replica with that view may be overwritten. */
bool volume_accounts_for(const struct state *state, const struct volume *v, const struct replica_view *view);
/* Whether a backup has replaced the volume, so that the agent's replica only keeps the new one off that machine. */
bool volume_was_recovered_without(const struct state *state, const struct volume *v, const struct agent *agent);
/* Whether the primary or the secondary contradicts the record. The leader then sends no order and proposes no step. */
bool volume_is_disputed(const struct replica_scene *scene, const struct volume *v);
/* Writes the views for the agent's AgentInventory.adopted, and returns their number. */
size_t replica_adoptions_find(const struct replica_scene *scene, const struct agent *agent,
                              struct replica_view ret[AGENT_REPLICAS_MAX]);

#endif

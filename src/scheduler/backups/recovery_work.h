/* SPDX-License-Identifier: Apache-2.0
 * Runs the recovery that the state describes (state/backups/recovery.h). Each step follows from the state and from the
 * connected agents, so a new leader continues where the previous one stopped. */
#ifndef CONCLAVE_SCHEDULER_BACKUPS_RECOVERY_WORK_H
#define CONCLAVE_SCHEDULER_BACKUPS_RECOVERY_WORK_H

#include "scheduler/backups/image_restores.h"
#include "scheduler/state/points/lost_volumes.h"

#define RECOVERY_RECONNECT_MS 10000 /* a shorter absence may be a restart or an election */

struct recovery_work {         /* zeros at the start of a term */
    uint64_t recovery;         /* to which the rest applies */
    uint64_t volume;           /* the volumes up to this number have been handled */
    uint64_t waiting_since_ms; /* for agents to report their data; 0: it is not waiting */
    bool has_settled;          /* it no longer waits for agents to reconnect */
};

/* Proposes the next step, if one is due. Call it only when all proposals of the context have been applied. */
void recovery_work_tick(struct recovery_work *work, struct backup_context *context, const struct image_restores *images,
                        uint64_t now_ms);

/* The recovery plan uses these too, so that it predicts what the leader does. */
struct loss_preview recovery_preview(const struct agents *agents);
/* Whether the agent may be about to report data that makes a restore unnecessary. */
bool recovery_agent_may_reconnect(struct agents *agents, const struct agent *agent);
bool recovery_image_is_missing(struct agents *agents, const struct image *image);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Carries the frames of backup_link.proto for scheduler/backups, which is a layer above the agents' links. */
#ifndef CONCLAVE_SCHEDULER_AGENTS_BACKUP_FRAMES_H
#define CONCLAVE_SCHEDULER_AGENTS_BACKUP_FRAMES_H

#include "conclave/backup_link.pb-c.h"
#include "scheduler/agents/agents.h"
#include "wire/arena.h"

typedef void (*agents_backup_report_take)(void *ctx, uint32_t agent, const Conclave__BackupLink__Report *report);

void agents_on_backup_report(struct agents *a, agents_backup_report_take take, void *ctx);
void agents_backup_report(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena);

/* An older agent would write to the repositories of the first recovery key. */
bool agent_knows_key_generations(const struct agent *agent);
/* Whether the agent is connected, supports backups, and is not blocked by its disk. */
bool agents_can_back_up(struct agents *a, uint32_t agent);
/* Both add the fence. They drop the frame if the agent is not connected. */
void agents_send_backup_orders(struct agents *a, uint32_t agent, Conclave__BackupLink__Orders orders);
void agents_send_backup_lease(struct agents *a, uint32_t agent, Conclave__BackupLink__Lease lease);

/* Returns NULL if the frame is malformed. */
const Conclave__BackupLink__Report *backup_report_parse(const uint8_t *payload, size_t len, struct arena *arena);

#endif

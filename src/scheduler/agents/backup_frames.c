/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/agents/backup_frames.h"

#include "scheduler/agents/points.h"
#include "scheduler/state/backups/backups.h"
#include "services/spec/authority.h"
#include "wire/protobuf.h"

#define REPORT_ORDERS_MAX 64

void agents_on_backup_report(struct agents *a, agents_backup_report_take take, void *ctx) {
    a->backup_report_take = take;
    a->backup_ctx = ctx;
}

const Conclave__BackupLink__Report *backup_report_parse(const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__BackupLink__Report *report =
        protobuf_load(&conclave__backup_link__report__descriptor, payload, len, arena);
    return report && report->n_orders <= REPORT_ORDERS_MAX ? report : NULL;
}

void agents_backup_report(struct agents *a, uint32_t agent, const uint8_t *payload, size_t len, struct arena *arena) {
    const Conclave__BackupLink__Report *report = backup_report_parse(payload, len, arena);
    if (report && a->backup_report_take) a->backup_report_take(a->backup_ctx, agent, report);
}

/* Generations came with the same release as this capability. */
bool agent_knows_key_generations(const struct agent *agent) {
    return agent->capabilities & CAPABILITY_SERVES_PROXY;
}

bool agents_can_back_up(struct agents *a, uint32_t agent) {
    const struct volume_job_scene scene = agents_point_scene(a);
    const struct agent *record = state_agent(scene.state, agent);
    const struct backup_target *target = state_backup_target(scene.state);
    if (record && target && *target->generation && !agent_knows_key_generations(record)) return false;
    return record && scene.reporter_of(scene.ctx, record).connected;
}

static void frame_send(struct agents *a, uint32_t agent, enum link_lane lane, uint16_t type,
                       const ProtobufCMessage *message) {
    const struct agent_link *l = agents_link_of(a, agent);
    if (l && l->link) (void)agents_send(a, l->link, lane, type, message);
}

void agents_send_backup_orders(struct agents *a, uint32_t agent, Conclave__BackupLink__Orders orders) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    orders.fence = &fence;
    frame_send(a, agent, LINK_BULK, FRAME(BACKUP_ORDERS), &orders.base);
}

void agents_send_backup_lease(struct agents *a, uint32_t agent, Conclave__BackupLink__Lease lease) {
    Conclave__Link__Fence fence = agents_fence(a->lead);
    lease.fence = &fence;
    frame_send(a, agent, LINK_CONTROL, FRAME(BACKUP_LEASE), &lease.base);
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/planner/volumes/volume_space.h"

#include "scheduler/state/points/points.h"
#include "scheduler/state/volumes/replicas.h"

#define ROUNDING_BYTES (UINT64_C(16) << 20) /* Agents round their space down by less than this, or than one part in: */
#define ROUNDING_PARTS 32

uint64_t volume_space_needed(const struct volume *volume) {
    return volume_replicated(volume) ? volume->size : volume->bytes;
}

/* A replicated volume is restored as a directory, and then copied into its device. */
uint64_t point_space_needed(const struct point *point) {
    return point ? point->bytes + point->replicated_bytes : 0;
}

uint64_t version_space_needed(const struct state *state, const struct version *version, const struct agent *agent) {
    const struct policy *policy = &version->policy;
    const char *role = service_role(state, state_service(state, version->service));
    uint64_t bytes = 0;
    for (uint32_t i = 0; agent_replicates(agent) && i < policy->mount_count; i++) {
        const struct spec_mount *mount = &policy->mounts[i];
        if (mount->writes && mount->replicated_bytes && !state_volume_at(state, role, mount->name, agent->uuid))
            bytes += mount->replicated_bytes;
    }
    return bytes;
}

static uint64_t promised_bytes(const struct state *state, const struct agent *agent) {
    uint64_t bytes = 0;
    for (const struct volume *v = NULL; (v = neighbour_after(state_volumes_of(state, agent), v));) {
        if (v->restore_job) bytes += point_space_needed(state_point(state, v->restored_from));
        if (v->phase == VOLUME_KEPT && v->stage == STAGE_FILLING && !v->converted_bytes) bytes += v->size;
    }
    for (const struct volume *v = NULL; (v = state_moving_after(state, v));)
        if (uuid_same(v->target, agent->uuid) && !volume_replicated(v) && v->copied < v->bytes)
            bytes += v->bytes - v->copied;
    return bytes;
}

bool space_may_fit(uint64_t bytes, uint64_t reported) {
    return bytes <= reported || bytes - reported < ROUNDING_BYTES || bytes - reported < reported / ROUNDING_PARTS;
}

uint64_t space_shortfall(const struct state *state, const struct agent *agent, uint64_t reported, uint64_t bytes) {
    if (!bytes || reported == SPACE_UNKNOWN) return 0;
    bytes += promised_bytes(state, agent);
    return bytes > reported ? bytes - reported : 0;
}

uint64_t space_lacking(const struct state *state, const struct agent *agent, uint64_t reported, uint64_t bytes) {
    const uint64_t shortfall = space_shortfall(state, agent, reported, bytes);
    return shortfall && !space_may_fit(reported + shortfall, reported) ? shortfall : 0;
}

/* SPDX-License-Identifier: Apache-2.0 */
#include "scheduler/state/backups/restored_state.h"

#include <string.h>

#include "base/check.h"
#include "scheduler/state/backups/backup_change.h"
#include "scheduler/state/state_private.h"

void state_relocate_backup_target(struct state *state, const Conclave__Log__BackupTargetSet *location) {
    const struct backup_target *found = state_backup_target(state);
    CHECK(found && location->key_id.len == sizeof found->key_id);
    struct backup_target *target = tally_touch(state, RECORD_BACKUP_TARGET, found->number);
    text_set(&target->url, location->url);
    memcpy(target->key_id, location->key_id.data, sizeof target->key_id);
    bytes_set(&target->sealed, location->sealed.data, location->sealed.len);
    state_settle(state);
}

void state_list_cluster_backups(struct state *state, Conclave__Backup__Entry *const *entries, size_t count) {
    cluster_backups_clear(state);
    for (size_t i = count < CLUSTER_BACKUPS_MAX ? count : CLUSTER_BACKUPS_MAX; i-- > 0;) {
        struct cluster_backup *backup = record_put(state, RECORD_CLUSTER_BACKUP, ++state->cluster_backup_last);
        text_set(&backup->snapshot, entries[i]->snapshot);
        backup->incarnation = entries[i]->incarnation;
        backup->index = entries[i]->index;
        backup->wall_ms = entries[i]->wall_ms;
        backup->volumes = entries[i]->volumes;
        backup->images = entries[i]->images;
        backup->bytes = entries[i]->bytes;
    }
    state_settle(state);
}

void state_begin_rehearsal(struct state *state, uint32_t incarnation) {
    uint8_t seed[sizeof state->cluster_id + 8];
    memcpy(seed, state->cluster_id, sizeof state->cluster_id);
    store_u64(seed + sizeof state->cluster_id, incarnation);
    hash_store(hash128_of(seed, sizeof seed), state->cluster_id);
    state_name_cluster(state);
    state->rehearsal = true;
    text_set(&state->leader.http, "");
    text_set(&state->leader.link, "");
    for (const struct agent *found = NULL; (found = state_agent_next(state, found ? found->number : 0));) {
        struct agent *agent = agent_get(state, found->number);
        CHECK(agent_given_up(agent));
        agent_touch(state, agent);
        text_set(&agent->http, "");
    }
    state_settle(state);
}

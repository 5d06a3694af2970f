/* SPDX-License-Identifier: Apache-2.0
 * Tells the operator what a key rotation will leave behind. */
#include <inttypes.h>

#include "base/hash.h"
#include "scheduler/agents/agents.h"
#include "scheduler/agents/backup_frames.h"
#include "scheduler/node/keyring.h"
#include "scheduler/operations/keys/key_rotation.h"
#include "scheduler/state/backups/backup_holds.h"
#include "scheduler/state/backups/backup_status.h"
#include "scheduler/state/keys/sealed_walk.h"
#include "scheduler/state/points/lost_volumes.h"

/* Only the state knows which backup belongs to a lost volume, and a new recovery key drops those records. */
const char *recovery_key_obstacle(const struct state *state, struct arena *arena) {
    if (!state_backup_target(state)) return NULL;
    if (backups_suspension(state)) return backups_suspension(state);
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));)
        if (volume_is_presumed_lost(state, v) && volume_backup(state, v))
            return builder_text(arena,
                                "volume %.100s has not been restored yet: first run conclave backup restore --missing, "
                                "or give up its data with conclave volume %s",
                                v->name, volume_persistent(v) ? "rm" : "abandon");
    for (const struct agent *a = NULL; (a = state_agent_next(state, a ? a->number : 0));)
        if (!agent_given_up(a) && a->capabilities && !agent_knows_key_generations(a))
            return builder_text(arena, "agent %.100s is too old for a new recovery key: upgrade it first", a->hostname);
    return NULL;
}

static const char *backup_obstacle(const struct master_parts *parts, const struct volume *v, struct arena *arena) {
    const struct state *state = parts->lead->state;
    const struct agent *agent = volume_agent(state, v);
    char error[BACKUP_ERROR_MAX + 1];
    (void)volume_backup_progress(state, v, error);
    if (*error) return builder_text(arena, "%.150s", error);
    if (agent && !agents_here(parts->agents, agent->number))
        return builder_text(arena, "%.60s is not connected", agent->hostname);
    return agents_snapshot_space(parts->agents, v) < v->bytes ? "its disk has no space for the snapshot" : NULL;
}

struct backup_gaps backup_gaps_find(const struct master_parts *parts, struct arena *arena) {
    const struct state *state = parts->lead->state;
    struct backup_gaps gaps = {0};
    size_t count = 0;
    for (const struct volume *v = NULL; (v = state_volume_next(state, v ? v->number : 0));) {
        if (!volume_is_backed_up(state, v) || !volume_backup(state, v)) continue;
        const char *obstacle = backup_obstacle(parts, v, arena);
        if (!obstacle) continue;
        gaps.digest += hash64_of(&v->number, sizeof v->number);
        if (count++ == 0) gaps.text = builder_text(arena, "volume %.60s cannot be backed up (%s)", v->name, obstacle);
    }
    if (count > 1) gaps.text = builder_text(arena, "%s, like %zu more", gaps.text, count - 1);
    return gaps;
}

static void masters_note(const struct leader *lead, struct arena *arena, RotationPlan *plan) {
    struct replica_status status;
    struct name_list off = {0};
    replica_status(lead->replica, &status);
    for (const struct replica_peer_status *p = status.peers; p < status.peers + status.peer_count; p++)
        if (p->id != status.node_id && !p->connected) name_list_add(&off, "%" PRIu64 " (%s)", p->id, p->address);
    if (off.count)
        FIELD_APPEND(arena, plan, notes,
                     builder_text(arena, "these masters are off, and replace their key when they return: %s",
                                  name_list_text(&off, arena)));
}

static void lost_values_note(const struct leader *lead, struct arena *arena, RotationPlan *plan) {
    struct secret value;
    size_t lost = 0;
    for (struct sealed_place place = {0}; sealed_value_next(lead->state, &place, &value);)
        lost += !keys_find(keyring_keys(lead->keyring), value.key_id);
    if (lost)
        FIELD_APPEND(arena, plan, notes,
                     builder_text(arena,
                                  "%zu stored values stay as they are, because the masters have lost their key; see "
                                  "conclave secret ls",
                                  lost));
}

static size_t kept_backups_count(const struct state *state) {
    size_t count = 0;
    for (const struct point *p = NULL; (p = state_point_next(state, p ? p->number : 0));)
        count += point_is_backup(p) && (p->pinned || backup_is_held(state, p));
    return count;
}

void key_rotation_plan(const struct master_parts *parts, struct arena *arena, RotationPlan *ret,
                       const char **ret_refusal, const char **ret_question) {
    const struct leader *lead = parts->lead;
    const size_t kept = kept_backups_count(lead->state);
    FIELD_SET(ret, has_backups, state_backup_target(lead->state) != NULL);
    *ret_refusal = recovery_key_obstacle(lead->state, arena);
    masters_note(lead, arena, ret);
    lost_values_note(lead, arena, ret);
    FIELD_APPEND(arena, ret, notes,
                 (char *)"the masters delete the old secrets.key; snapshots that you have saved need your copy of it");
    FIELD_APPEND(
        arena, ret, notes,
        (char *)"the masters erase the old values of secrets from their log and archive. The history stays, but "
                "a state from before the rotation that is rebuilt from it has no secrets");
    FIELD_APPEND(arena, ret, notes,
                 (char *)"the masters delete the data that earlier repairs, restores and upgrades have set aside "
                         "(aside-*, damaged-*, before-*): copy what you still need");
    if (!ret->has_backups) return;
    FIELD_APPEND(arena, ret, notes,
                 (char *)"all data is uploaded again, into new repositories at the same target. The existing backups "
                         "stay there until their retention ends, and only the old recovery key opens them: "
                         "make sure that you have it (conclave backup key)");
    FIELD_APPEND(arena, ret, notes,
                 builder_text(arena,
                              "volume restore will need the old recovery key for the existing backups, including "
                              "those of removed volumes%s; pass it with --key-file",
                              kept ? builder_text(arena, " and %zu that are pinned or held", kept) : ""));
    const struct backup_gaps gaps = backup_gaps_find(parts, arena);
    if (gaps.text)
        FIELD_APPEND(
            arena, ret, notes,
            builder_text(arena, "when this was planned, %s; that halts the rotation before the switch", gaps.text));
    if (kept)
        *ret_question = builder_text(
            arena,
            "%zu pinned or held backups stay in the old repositories, and will need the old recovery key. Continue?",
            kept);
}

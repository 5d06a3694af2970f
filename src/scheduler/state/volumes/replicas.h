/* SPDX-License-Identifier: Apache-2.0
 * Replicated volumes in the state, from feature level 3 on. Pure. docs/internals/DESIGN-REPLICAS.md gives the reasons.
 *
 * Such a volume is one record. Its home is its primary, so its copies start there. Unlike that of a plain volume, this
 * home changes: SWAP gives each side the role of the other, and only while the secondary is current.
 *
 *   PLAIN -> FILLING -> READY -> EMPTYING -> PLAIN      a launch that asks for it begins each, and TURNED ends it
 *
 * Every ReplicaStep names an epoch and raises it. So of two steps that compete, apply takes only the first. It keeps
 * the invariants synced_writes_stay and one_primary. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_REPLICAS_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_REPLICAS_H

#include "scheduler/state/volumes/volumes.h"
#include "wire/replica.h"

#define REPLICAS_LEVEL       3
#define REPLICA_CARE_LEVEL   4 /* scheduled verifies, repairs, the previous secondary, and rollbacks in the log */
#define REPLICA_ADOPT_LEVEL  5 /* replicas are adopted after a rollback of the masters */
#define REPLICA_SIZES_LEVEL  5 /* the log has usable sizes, and the progress of growth and conversions */
#define REPLICA_GROUP_LEVEL  5 /* a current secondary moves to those of the volumes that are mounted with it */
#define REPLICA_IMAGES_LEVEL 6 /* both replicas go to the trash, and a choice keeps the replica that it discards */
#define PRIMARY_LIST_LEVEL   6 /* a volume's record lists its latest primaries */
#define PRIMARY_LIST_MAX     16
#define PRIMARY_ENTRY_BYTES  24 /* the first epoch at which it is known to be the primary (8), and its uuid (16) */
#define EPOCH_BITS           32 /* below those of the incarnation */
#define STATE_REPLICATED_MAX 1000
#define REPLICA_UNHEARD_MS   2000   /* beyond the end of its link: then a primary's agent counts as dead */
#define REPLICA_REPLACE_MS   600000 /* a secondary that stays away for so long is replaced */

#define CAPABILITY_REPLICATES    134217728 /* as in link.proto */
#define CAPABILITY_SHARES_KERNEL 268435456

#define REPLICA_STEP(what) CONCLAVE__LOG__REPLICA_STEP__WHAT__##what
/* The log has released names for these two. */
#define STEP_CONVERTED         REPLICA_STEP(TURNED)
#define STEP_CONVERSION_FAILED REPLICA_STEP(UNTURNED)

#define VERIFY_INTERVAL_MS (UINT64_C(30) * 24 * 3600 * 1000) /* what a volume_verify_ms of 0 stands for */

enum verify_mode {
    VERIFY_MANUAL,
    VERIFY_SCHEDULED, /* throttled, and only one at a time on each machine */
    VERIFY_REPAIR     /* differences make the secondary stale, so that it is resynced */
};

/* Why a volume cannot grow now. The values are in the log. */
enum growth_wait {
    GROWTH_READY,
    GROWTH_PRIMARY_DOWN,
    GROWTH_PRIMARY_FULL,
    GROWTH_SECONDARY_FULL,
    GROWTH_SECONDARY_SILENT, /* its replica is still current, but its agent cannot enlarge it */
    GROWTH_SYNCING,
    GROWTH_OLD_AGENT /* the primary's agent cannot grow a volume without the secondary */
};

enum replica_choice { CHOICE_PRIMARY, CHOICE_SECONDARY, CHOICE_PREVIOUS };

static inline bool state_cares_for_replicas(const struct state *state) {
    return state_config(state)->level >= REPLICA_CARE_LEVEL;
}
static inline bool state_keeps_replica_images(const struct state *state) {
    return state_config(state)->level >= REPLICA_IMAGES_LEVEL;
}
/* Whether the leader has logged that this replica cannot replace the primary, whose machine is dead. */
static inline bool volume_side_is_unusable(const struct volume *volume, enum replica_choice side) {
    return (volume->unusable >> side & 1) != 0;
}
/* Whether the primary may lack writes that the secondary has. */
static inline bool volume_is_in_doubt(const struct volume *v) {
    return v->waits || v->unconfirmed || (uuid_is_set(v->rolled_back) && uuid_same(v->rolled_back, v->home));
}
/* A SWAP that names the secondary's agent changes no role yet. It begins a move to it (planner/failback.h). */
static inline bool replica_step_fails_back(const struct state *state, const Conclave__Log__ReplicaStep *step) {
    return step->what == REPLICA_STEP(SWAP) && step->has_agent && state_cares_for_replicas(state);
}
/* What users are shown. While the primary is away, nobody can tell the log that a restored secondary is stale. */
static inline bool volume_secondary_is_current(const struct volume *volume) {
    return volume->secondary_current && !uuid_same(volume->rolled_back, volume->secondary);
}

static inline bool volume_replicated(const struct volume *volume) {
    return volume->stage != STAGE_PLAIN;
}
static inline bool volume_is_managed(const struct volume *v) {
    return volume_replicated(v) && (v->phase <= VOLUME_MOVING || v->phase == VOLUME_ASIDE);
}
/* Whether its files lie in the device, and in no plain directory. */
static inline bool volume_on_device(const struct volume *volume) {
    return volume->stage >= STAGE_READY;
}
/* The size that it has once it has grown. A role's limit counts this. */
static inline uint64_t volume_size_wanted(const struct volume *volume) {
    return volume->size + volume->growth;
}
/* The size that applications can use now. */
static inline uint64_t volume_size_usable(const struct volume *volume) {
    return volume->usable_size && volume->usable_size < volume->size ? volume->usable_size : volume->size;
}
static inline bool volume_is_growing(const struct volume *volume) {
    return volume_size_usable(volume) < volume_size_wanted(volume);
}
/* Whether nine tenths of its device are in use. */
static inline bool volume_is_nearly_full(const struct volume *volume) {
    return volume->stage == STAGE_READY && volume->bytes >= volume_size_usable(volume) / 10 * 9;
}
static inline bool agent_replicates(const struct agent *agent) {
    return (agent->capabilities & CAPABILITY_REPLICATES) != 0;
}

uint64_t state_replicated_count(const struct state *state);
const struct volume *state_replicated_next(const struct state *state, uint64_t number); /* 0 begins */
/* NULL begins, and is the end. */
const struct volume *state_replicated_after(const struct state *state, const struct volume *volume);
/* Returns NULL if it has no secondary, or the cluster does not know that agent. */
const struct agent *volume_secondary(const struct state *state, const struct volume *volume);
/* Returns the volume of this name whose secondary is on the agent, or NULL. A machine has one side of a name. */
const struct volume *volume_standing_by(const struct state *state, const char *role, const char *name,
                                        const struct agent *agent);
/* Returns the agent of that side, or NULL. */
const struct agent *volume_side_agent(const struct state *state, const struct volume *volume, enum replica_choice side);
bool volume_has_side_on(const struct volume *volume, const struct agent *agent);
/* Returns the uuid of the primary at an epoch before the present one, or NULL if the record does not go back so far. */
const uint8_t *volume_primary_at(const struct volume *volume, uint64_t epoch);
bool agent_has_sides(const struct state *state, const struct agent *agent);
/* Whether there are sides whose links need the encrypted tunnel. */
bool state_tunnels_replicas(const struct state *state);
/* Returns the record, replicated or not, that the view is of; or NULL. */
const struct volume *volume_of_view(const struct state *state, const struct replica_view *view);

uint64_t state_origin(const struct state *state); /* ReplicaView.origin */
void volume_view(const struct state *state, const struct volume *volume, struct replica_view *ret);
/* Whether the view can become the volume's record: it is newer, and no record that is known to be right conflicts. */
bool view_fits_state(const struct state *state, const struct replica_view *view);
/* Whether an AgentInventory with this view among its `replicas` would change the state. */
bool view_is_news(const struct state *state, const struct replica_view *view);

/* Whether the step is of the volume's epoch. */
bool replica_step_is_timely(const struct volume *volume, const Conclave__Log__ReplicaStep *step);
bool volume_may_swap(const struct state *state, const struct volume *volume);
/* Returns the first of the volume and its companions that keeps their sides from changing roles, or NULL. That one is
 * plain, has no current secondary, or has it on another machine. */
const struct volume *volume_swap_hindrance(const struct state *state, const struct volume *volume);
/* Whether the move stops its copies now. It does not while a replicated volume is still being copied to its target. */
bool move_is_due(const struct state *state, uint64_t move);

/* Returns by how many bytes a launch of the version on the agent would raise the sizes of replicated volumes. */
uint64_t version_replicated_growth(const struct state *state, const struct version *version, const struct agent *agent);
/* In quota.c. Returns the role of that name, or one above it, whose limit of disk has no headroom for so many bytes; or
 * NULL. */
const struct role *quota_replicated_full(const struct state *state, const char *role, uint64_t bytes);
/* Counts the volume's size in (1) or out (-1). */
void quota_replicated_note(struct state *state, const struct volume *volume, int by);

/* The word for Replication.state in catalog.proto. */
const char *replication_state_name(const struct volume *volume);

#endif

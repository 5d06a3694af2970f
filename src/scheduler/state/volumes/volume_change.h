/* SPDX-License-Identifier: Apache-2.0
 * The only functions that make, change and drop volumes and claims. They keep indexes and counters in step.
 * Like state_private.h, this is for the files of the pure core only. */
#ifndef CONCLAVE_SCHEDULER_STATE_VOLUMES_VOLUME_CHANGE_H
#define CONCLAVE_SCHEDULER_STATE_VOLUMES_VOLUME_CHANGE_H

#include "scheduler/state/state_private.h"
#include "scheduler/state/volumes/replicas.h"

/* Puts an empty record into its table. The caller fills it in, and then lets it join. */
void *volume_put(struct state *state, uint64_t number);
void volume_join(struct state *state, struct volume *volume);
void claim_join(struct state *state, struct claim *claim);

/* Makes the record of a KEPT volume on the agent, with a mark that no other volume has. There is none of that name. */
struct volume *volume_add(struct apply *a, const char *role, const char *name, const struct agent *agent);
/* The same for an agent that the cluster need not know. */
struct volume *volume_add_at(struct apply *a, const char *role, const char *name, const uint8_t home[16]);
/* Sets a phase in which the volume is not current, and records when it stopped being so. */
void volume_retire(struct apply *a, const struct volume *volume, enum volume_phase phase);
/* These two change a record that is touched. There is no other volume of that name at the new home. */
void volume_stage_set(struct state *state, struct volume *volume, enum replica_stage stage, uint64_t size,
                      uint64_t growth);
void volume_home_set(struct state *state, struct volume *volume, const uint8_t home[16]);
/* Stops all decisions about a touched replicated volume until its sides have reported. */
void volume_unconfirm(struct volume *volume);
/* Returns the record, touched. Its phase changes only by volume_phase_set. */
struct volume *volume_change(struct state *state, const struct volume *volume);
/* A volume that stops being current must have no claims. */
void volume_phase_set(struct state *state, const struct volume *volume, enum volume_phase phase);
/* The flag is cleared when the volume becomes current again. */
void volume_recovered_set(struct state *state, struct volume *volume, bool recovered);
/* Drops a record without claims that this command has not changed. */
void volume_drop(struct state *state, const struct volume *volume);
/* The same for one of many. Returns whether the caller must restock its agent. */
bool volume_drop_from_stock(struct state *state, const struct volume *volume);

/* The slot of that service and index writes this volume from now on. `slot` is its number, or 0 for a dormant claim. */
void claim_set(struct state *state, const struct volume *volume, const struct service *service, uint64_t index,
               uint64_t slot);
void claims_transfer(struct state *state, const struct volume *from, const struct volume *to);
/* Drops the volume's claims, which this command has not changed. */
void claims_drop(struct state *state, const struct volume *volume);
/* The slot goes, and its claims become dormant. Those of a one-off job go too, because its name never returns. */
void claims_release(struct state *state, struct slot *slot);

/* Lets a drain try again to move the agent's volumes, and forgets which ones an earlier drain had to move. */
void volumes_forget_failures(struct state *state, const struct agent *agent);
/* Ends moves and removals in a restored cluster, and makes every agent report before it gets a volume's task. */
void volumes_begin_incarnation(struct state *state);
/* Frees the groups that a volume is the last member of. Only for a state that is being freed. */
void volume_release_groups(void *record);

/* ---- volumes.c: the indexes ---- */
uint64_t family_hash(const char *role, const char *name);
uint64_t home_hash(const uint8_t home[16]);
uint64_t place_hash(const char *role, const char *name, const uint8_t home[16]);
uint64_t claim_hash(const char *role, const char *name, const char *service, uint64_t index);
struct volume_list *family_find(const struct state *state, const char *role, const char *name);
struct volume_list *neighbours_find(const struct state *state, const uint8_t home[16]);

/* ---- volume_invariants.c: NULL, or what is wrong ---- */
/* Checks the records of a snapshot and lets them join, after those of services have. */
const char *volumes_link(struct state *state);
/* Checks all records, and derives their indexes and counters anew. */
const char *volumes_fault(const struct state *state);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * The only functions that make, change and drop the records of services. They keep indexes and counters in step.
 * Like state_private.h, this is for the files of the pure core only. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_SERVICE_CHANGE_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_SERVICE_CHANGE_H

#include "scheduler/state/state_private.h"

/* The initialiser of an array with all tasks that a slot has; 0 stands for none. */
#define SLOT_TASKS(slot)                                                                                               \
    { (slot)->task, (slot)->old_task, (slot)->end0, (slot)->end1, (slot)->end2 }

static inline uint64_t number_hash(uint64_t number) {
    return hash64_of(&number, sizeof number);
}

/* Returns cluster time as slots note it: never 0, because that stands for no time. */
static inline uint64_t slot_time(uint64_t cluster_ms) {
    return cluster_ms ? cluster_ms : 1;
}

/* Each puts an empty record into its table. The caller fills it in, and then lets it join. */
void *service_put(struct state *state, uint64_t number);
void *slot_put(struct state *state, uint64_t number);
/* Derives `parsed` and `policy`. False: the specification is not valid. */
bool version_parse(struct version *version);
/* Derives the policy again after the version has learned of a written file, an image's volume or a host path. The order
 * of its mounts must not depend on when it learned what, because a master that loads a snapshot cannot know that. */
void version_mounts_derive(struct version *version);
void service_join(struct state *state, struct service *service);
void version_join(struct state *state, struct version *version);
void slot_join(struct state *state, struct slot *slot);

/* Each returns the record, touched, so that it may be changed. A change of a slot ends with slot_changed. */
struct service *service_change(struct state *state, uint64_t number);
struct version *version_change(struct state *state, uint64_t number);
struct slot *slot_change(struct state *state, uint64_t number);
void slot_changed(struct state *state, struct slot *slot);
/* Whether the slot's copy has worked until now and is being stopped on purpose, which ends a row of failures. */
bool slot_stop_ends_failures(const struct state *state, const struct slot *slot);

/* Counts a slot in (1) or out (-1). */
void slot_counts_add(struct slot_counts *counts, const struct slot *slot, int by);

/* Gives the slot a copy that was just launched. Call it between slot_change and slot_changed. */
void slot_take(struct state *state, struct slot *slot, uint64_t task);
/* Records the task as the slot's newest ended one, and drops the oldest. It also needs slot_change first. */
void slot_end_add(struct state *state, struct slot *slot, uint64_t task);

/* Each drops a record that this command has not changed, and that nothing uses. A service takes its versions along. */
void slot_drop(struct state *state, uint64_t number);
void version_drop(struct state *state, uint64_t number);
void service_drop(struct state *state, uint64_t number);

/* Keeps open runs from starting in a restored cluster. The lost cluster may have started them after the backup. */
void services_begin_incarnation(struct state *state);
/* These free the derived members of a record. */
void service_release(void *record);
void version_release(void *record);

/* ---- service_invariants.c: NULL, or what is wrong ---- */
bool slot_label_valid(const char *label);
/* Checks the records of a snapshot and lets them join, before its tasks do. */
const char *services_link(struct state *state);
/* Checks all records, and derives their indexes and counters anew. */
const char *services_fault(const struct state *state);

#endif

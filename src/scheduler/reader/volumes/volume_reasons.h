/* SPDX-License-Identifier: Apache-2.0
 * Says in words how a volume is doing, and why a slot waits for its volumes. None of it is stored. */
#ifndef CONCLAVE_SCHEDULER_READER_VOLUMES_VOLUME_REASONS_H
#define CONCLAVE_SCHEDULER_READER_VOLUMES_VOLUME_REASONS_H

#include "scheduler/planner/placement.h"
#include "scheduler/reader/view.h"

/* An unreachable machine usually still has its data, so advice offers to abandon a volume only after an operator has
 * given the machine up. */
#define UNREACHABLE_CHECK                                                                                              \
    "check journalctl -u conclave-agent on that machine for a stopped agent, a changed address or an expired "         \
    "certificate"
#define UNREACHABLE_ADVICE UNREACHABLE_CHECK ". If the machine is permanently lost, see docs/VOLUMES.md"

/* Returns the host name of the volume's agent, also of one that the cluster has forgotten. */
const char *volume_machine(const struct state *state, const struct volume *volume);
/* Appends a sentence, or nothing if all is well. True: somebody should look at the volume. `ret` may be NULL. */
bool volume_say(const struct state *state, const struct volume *volume, struct buf *ret);
/* Returns another current volume of the same name if this one has no claim while that one has, or if neither has. */
const struct volume *volume_split_from(const struct volume *volume);
/* Whether the agent's program will never report volumes. Any later one does so a moment after it has registered. */
bool agent_too_old_for_volumes(const struct state *state, const struct agent *agent);

enum home_wait {
    HOME_WAIT_NONE,
    HOME_WAIT_PASSES, /* it ends by itself */
    HOME_WAIT_STUCK   /* it ends when a machine returns, or an operator acts */
};

/* Says whether the slot's volumes hold up its next copy. If so, it appends to `ret` what follows "The copy waits ".
 * `ret` may be NULL. */
enum home_wait home_wait_say(const struct view *view, const struct slot *slot, const struct home *home,
                             struct buf *ret);
/* Whether the slot needs a new copy, or would stop its old one for it, and its volumes hold that up. */
bool slot_is_homebound(const struct view *view, const struct slot *slot, const struct home *home);
/* The same for a slot that a restore holds (slot_is_held). */
enum home_wait hold_say(const struct state *state, const struct slot *slot, struct buf *ret);
/* Says why a copy that writes does not leave its machine. */
const char *home_stay_text(const struct policy *policy);
/* Whether a service that writes the volume asks for it to be replicated. */
bool volume_wants_replication(const struct state *state, const struct volume *v);

#endif

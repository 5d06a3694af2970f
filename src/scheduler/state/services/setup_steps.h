/* SPDX-License-Identifier: Apache-2.0
 * Recognizes setup steps: services that others need to be healthy, and that then exit with status 0. Pure.
 *
 * A file cannot distinguish such a step from a database, so the agent supplies the evidence (LABEL_SETUP_STEP). It
 * prevents a restart only if the restart policy has x-implied and no condition. Older masters read that policy as
 * `any`.
 *
 * From SETUP_STEPS_LEVEL on, apply marks the slot as finished. Below it the slot stays open but is *withheld*: the
 * leader launches no copy, and readers show it as finished. There, an exit during an update would still fail the
 * update, so the leader gives the later versions of a known step the condition on-failure. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_SETUP_STEPS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_SETUP_STEPS_H

#include "scheduler/state/services/services.h"

#define SETUP_STEPS_LEVEL 5

/* Returns the value of LABEL_SETUP_STEP for the slot's next copy, or NULL. */
const char *setup_step_label(const struct state *state, const struct slot *slot);
/* Whether apply finishes the slot after this copy, although its policy would restart a server. */
bool setup_step_finishes(const struct state *state, const struct slot *slot, const struct task *copy);
bool slot_is_withheld(const struct state *state, const struct slot *slot);
/* Returns the slot's result, or SLOT_FINISHED if it is withheld. Not for apply. */
enum slot_result slot_outcome(const struct state *state, const struct slot *slot);
/* Returns the number of wanted slots that have finished, or are withheld, after running as a setup step. */
uint32_t setup_steps_completed(const struct state *state, const struct service *service);
/* Whether a new version of the service with this specification needs the condition on-failure. */
bool setup_step_needs_condition(const struct state *state, const struct service *service,
                                const Conclave__Services__Spec *spec);

#endif

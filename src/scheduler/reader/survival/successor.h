/* SPDX-License-Identifier: Apache-2.0
 * Says when a copy would get a successor if its machine lost power now. It follows unreachable_step in
 * state/services/service_steps.c, and the waits of agents/absent.c and agents/lease_book.h. */
#ifndef CONCLAVE_SCHEDULER_READER_SURVIVAL_SUCCESSOR_H
#define CONCLAVE_SCHEDULER_READER_SURVIVAL_SUCCESSOR_H

#include "scheduler/reader/survival/outage.h"

#define LINK_END_MS  5000  /* a link ends after so long without a frame, and silence counts from then */
#define SWAP_MS      10000 /* that, REPLICA_UNHEARD_MS, and the promotion */
#define SECONDARY_MS 5000  /* until a primary has missed its peer, and the log lets it go on */

/* It does not look for room. If only one machine can take the successor, `place.agent` is that one. */
struct outage successor_wait(const struct view *view, const struct slot *slot, const struct task *copy);

/* Returns where the next run of a job would start. */
struct home job_home(const struct state *state, const struct service *job);
/* The same as successor_wait for the next run of a job, if the machine of `volume`, its home, is lost. */
struct outage job_wait(const struct state *state, const struct service *job, const struct volume *volume);

#endif

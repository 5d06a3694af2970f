/* SPDX-License-Identifier: Apache-2.0
 * The arithmetic of leases, on which masters and agents must agree. Pure.
 *
 * An agent counts a lease from the moment at which it asked, and the leader from the moment at which it granted. The
 * first is always the earlier one. So no two clocks are ever compared, and only their rates matter. */
#ifndef CONCLAVE_BASE_LEASE_H
#define CONCLAVE_BASE_LEASE_H

#include <stdint.h>

#define LEASE_USUAL_MS 15000
#define LEASE_LEAST_MS 2000
#define LEASE_MOST_MS  60000 /* A restored cluster waits for this, so it cannot grow without a new feature level. */
#define LEASE_KILL_MS  1000  /* from the end of a lease until no process of its task runs */

/* Returns when a lease ends that has come at `now_ms`, on the agent's clock. 0: nobody can have asked at that time. */
uint64_t lease_until_ms(uint64_t asked_ms, uint64_t now_ms, uint64_t lease_ms);

/* Returns how long after a grant its task has certainly ended, on a clock beside which the agent's is 10% slow. */
uint64_t lease_wait_ms(uint64_t lease_ms);

#endif

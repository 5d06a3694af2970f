/* SPDX-License-Identifier: Apache-2.0
 * Chooses the machine for one copy, at a cost that does not grow with the cluster.
 *
 * The demand's own rank counts first, which spreads the copies of a service. Next, a machine is better if no offer has
 * to be rescinded. Of the rest, a copy that states its size takes the machine where it strands the fewest devices, and
 * then the one that it leaves fullest (best fit). Any other copy takes the one with the lowest measured load.
 *
 * The search scans the index from the tightest bucket up, and ends after a few ideal machines. A demand remembers the
 * others, so its next search goes on behind them. It is unschedulable when a whole scan has found nothing.
 *
 * The tasks of batches are many and short, so they compare fewer machines, and none where nothing could be gained. */
#ifndef CONCLAVE_SCHEDULER_POOL_PACKING_H
#define CONCLAVE_SCHEDULER_POOL_PACKING_H

#include "base/bits.h"
#include "scheduler/pool/demand.h"
#include "scheduler/pool/role_reservations.h"

struct machine_load {                  /* private */
    uint32_t busy_milli, memory_milli; /* the measured use of processors and memory, in thousandths */
    uint32_t unmeasured;               /* the copies that are too new to show in it */
    uint64_t unmeasured_until_ms;
};

struct demand_packing {  /* private */
    struct bits visited; /* the agents that the current scan has passed */
    bool visited_all_unfit;
    bool blocked_by_offer;
    bool crowded; /* The last search found no machine without a copy of the service. */
};

struct packing {            /* private */
    uint64_t spread_cursor; /* the agent at which the last search by load has ended */
};

struct packing_terms {
    struct machine *seed; /* a machine that is known to take the copy, or NULL */
    bool at_once;         /* Do not choose a machine whose offers would have to end first. */
    bool beyond_quota;    /* The role has no headroom, so only its reservations can take the copy. */
};

struct choice {
    struct machine *machine; /* NULL if the copy fits nowhere */
    bool offered;            /* It fits only when the offers of that machine have ended. */
};

/* Makes the next search go on to the machines that earlier ones have passed. */
static inline void packing_restart(struct demand_packing *packing) {
    packing->visited_all_unfit = false;
}

/* Whether the scan has passed a machine that would take the copy, but for an offer that outranks it. */
static inline bool packing_blocked_by_offer(const struct demand_packing *packing) {
    return packing->blocked_by_offer;
}

static inline void packing_done(struct demand_packing *packing) {
    bits_clear(&packing->visited);
}

/* Returns false if it has to go on in the next cycle. */
bool packing_choose(struct pool *pool, struct demand *demand, struct packing_terms terms, struct choice *ret);
/* Notes that a copy starts on the machine, which adds to its load before that is measured. */
void packing_note_start(const struct pool *pool, struct machine *m);
/* Whether a copy fits without an offer being rescinded. */
bool demand_fits(const struct pool *pool, const struct demand *demand, const struct machine *m,
                 enum resource_scope scope);
/* Whether so much is reserved for the role on this machine that the rest of a copy lies within the role's headroom. */
bool demand_fits_role_reservation(struct pool *pool, const struct demand *demand, const struct machine *m,
                                  bool with_offers);

#endif

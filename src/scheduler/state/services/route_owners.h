/* SPDX-License-Identifier: Apache-2.0
 * Decides which stack owns a route (route_keys.h) that several stacks of a role define. Pure.
 *
 * Each stack has a rank for the route, and the highest rank owns it. Ranks other than 0 are stored in the `route_ranks`
 * of the stack's services. A stack that gains a route ranks below the others if one of them is running, and above them
 * otherwise. A service with `takes_routes` moves to the top once it is healthy. Starting, stopping and updating a
 * service never change a rank. Duplicates from before ROUTE_RANKS_LEVEL all have rank 0.
 *
 * A negative rank means that the stack was deployed behind a running one. Such a standby receives the requests while
 * the owner is stopped, and standbys that have never started come last. Only readers use this rule. */
#ifndef CONCLAVE_SCHEDULER_STATE_SERVICES_ROUTE_OWNERS_H
#define CONCLAVE_SCHEDULER_STATE_SERVICES_ROUTE_OWNERS_H

#include "scheduler/state/services/services.h"
#include "services/spec/route_keys.h"

#define ROUTE_RANKS_LEVEL 4
#define ROUTE_RANK_BYTES  25 /* of one entry: the key and the rank in hexadecimal, and a space */
#define ROUTE_RANKS_BYTES (2 * SPEC_ROUTES_MAX * ROUTE_RANK_BYTES) /* for the wanted and the previous version */

struct route_holder {              /* a stack that defines a route */
    const struct service *service; /* NULL: there is no such stack */
    const char *stack;
    int32_t rank;
    bool running;
};

struct route_contest { /* one route from the point of view of one stack */
    struct route_holder own;
    struct route_holder rival;   /* the highest other stack of the role */
    struct route_holder active;  /* the highest of those that are running */
    struct route_holder foreign; /* a stack of another role */
    struct route_holder standby; /* the highest running stack of the role with a negative rank; may be `own` */
    int32_t lowest_rank;         /* of the other stacks of the role; at most 0 */
};

struct route_table { /* private; begins as all zeros */
    const struct state *state;
    struct route_entry *entries;
    size_t entry_count, capacity;
    struct map by_key;
};

enum route_scope {
    ROUTES_ALL,
    ROUTES_WANTED,       /* only those of route_table_want */
    ROUTES_WANTED_BEFORE /* the same, as they were before the command that is being applied */
};

void route_table_want(struct route_table *table, const struct ingress *ingress);
/* Passes once over all services. A service that is being updated also holds the routes of its previous version. */
void route_table_fill(struct route_table *table, const struct state *state, enum route_scope scope);
void route_table_done(struct route_table *table);
struct route_contest route_contest_of(const struct route_table *table, uint64_t key, uint32_t framework,
                                      const char *stack);
/* Returns the other stack that receives the requests instead of `own`, or NULL. */
const struct route_holder *route_winning_rival(const struct route_contest *contest);
/* Of two equal ranks, a running stack precedes a stopped one. */
bool route_holder_precedes(const struct route_holder *a, const struct route_holder *b);

int32_t service_route_rank(const struct service *service, uint64_t key);
/* Writes one entry of `route_ranks` and a NUL, unless the rank is 0. Returns the end of the text. */
char *route_rank_write(uint64_t key, int32_t rank, char *at);

#endif

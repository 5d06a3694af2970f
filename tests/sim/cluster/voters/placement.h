/* SPDX-License-Identifier: Apache-2.0
 * Mode o: whole masters in zones, with standbys, lasting failures, an operator and bit rot (rot.h). It uses the network
 * and the HTTP client of the health checker, but no agents.
 *
 * The judge shares no code with the voter policy, and knows each master's health from the injected faults:
 *
 *   not-best           While a quorum exists, the voters reach the expected number and the best possible set.
 *   tolerance-lowered  No automatic change lowers the number of master failures that are tolerated at that moment.
 *   change-early       A voter is replaced only after voter_replace_ms, and a healthy one only by a steady standby.
 *   change-forbidden   No automatic change overrides an operator, guesses a zone, or happens while it is turned off.
 *   restless           The best set does not change.
 *   zone-alarm         VOTERS_NOT_SPREAD fires if a replacement has made a zone fatal, and never without such a zone.
 *   voters-setup       The cluster has a leader, also after a power cut, and serves the operator's requests. */
#ifndef CONCLAVE_TESTS_CLUSTER_VOTERS_PLACEMENT_H
#define CONCLAVE_TESTS_CLUSTER_VOTERS_PLACEMENT_H

#include "../health.h"

#define PLACEMENT_REPLACE_MS 8000u
#define PLACEMENT_ZONES_MAX  5u

/* In a set, bit i stands for c->hosts[i]. */
struct placement_run {
    unsigned zones[HOSTS_MAX]; /* from 1; 0: it declares none */
    unsigned level;
    bool replaces;   /* voter_replace_ms is not 0 */
    unsigned voters; /* the number that the operator expects */
    uint32_t faulty;
    uint64_t changed_ms[HOSTS_MAX]; /* when it last failed or recovered */
    uint64_t calm_ms;               /* when the cluster last had no fault and its full tolerance */
    uint32_t promoted, demoted;     /* by the operator */
    uint64_t operator_id;           /* the master whose role the operator is changing */
    unsigned changes;               /* automatic ones so far */
    unsigned ambush_at;             /* the leader loses power after this change; 0: never */
};

extern struct placement_run placement; /* each seed has its own process */

static inline uint32_t host_bit(const struct host *h) {
    return 1u << host_place(h);
}

static inline unsigned hosts_count(uint32_t set) {
    return (unsigned)__builtin_popcount(set);
}

/* ---- placement.c ---- */

struct master_config;
void placement_configure(const struct host *h, struct master_config *config);

/* ---- placement_judge.c: the sets are those of the newest committed configuration ---- */

uint32_t placement_members(const struct cluster *c);
uint32_t placement_voters(const struct cluster *c);
bool placement_has_quorum(const struct cluster *c);
/* Whether all voters have a zone, and a quorum remains without any one zone. */
bool placement_is_spread(const struct cluster *c);
bool placement_has_fatal_zone(const struct cluster *c);
bool placement_is_best(struct cluster *c);

#endif

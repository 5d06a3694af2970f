/* SPDX-License-Identifier: Apache-2.0
 * What is no fault and does not heal: how long each master's syncs take, how far apart the masters are, what the way
 * between them loses, and a link that is broken. Each seed draws them, its faults strike under them, and progress is
 * judged under them. A red seed names the rule that it broke:
 *
 *   needless-election  While nothing fails, the leader stays. Only a slow one hands over, and only to a fast majority.
 *   slow-failover      After the leader is killed or frozen, a command is acknowledged within 2 s, 12 syncs and 10
 *                      round trips. */
#ifndef CONCLAVE_TESTS_CLUSTER_CONDITIONS_H
#define CONCLAVE_TESTS_CLUSTER_CONDITIONS_H

#include "cluster.h"

void conditions_draw(struct cluster *c);
/* The same for all masters. */
void conditions_set_syncs(struct cluster *c, uint64_t ms);
void conditions_set_distance(struct cluster *c, uint64_t round_trip_ms, unsigned loss_permille);
/* Slows the syncs of the leader, and of just enough voters that no majority is fast. */
void conditions_slow_leader(struct cluster *c, uint64_t ms);
/* Cuts the broken link again, after the faults of the network have changed. */
void conditions_keep_broken(struct cluster *c);
/* The election timeout that the conditions justify. */
uint64_t conditions_election_ms(const struct cluster *c);

/* A command must be acknowledged within the time of slow-failover. `away` is asked for none, and may be NULL. */
void conditions_await_write(struct cluster *c, const struct host *away, const char *after);
/* Clients work for `ms`, under needless-election. */
void conditions_calm(struct cluster *c, uint64_t ms);
/* Kills or freezes the leader for good, under slow-failover. Returns it. */
struct host *conditions_failover(struct cluster *c, bool freeze);
/* The end of a seed, when all faults are healed: a calm time and a failover. */
void conditions_judge(struct cluster *c);

#endif

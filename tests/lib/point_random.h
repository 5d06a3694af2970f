/* SPDX-License-Identifier: Apache-2.0
 * Random commands about restore points: reports of agents that may say anything, users' snapshots, restores and
 * rollbacks, and a careless leader. The rest come from volume_random.h and stack_random.h. */
#ifndef CONCLAVE_TESTS_LIB_POINT_RANDOM_H
#define CONCLAVE_TESTS_LIB_POINT_RANDOM_H

#include "service_random.h"

struct made point_random(struct draw *draw, const struct state *state);

#endif

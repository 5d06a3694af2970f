/* SPDX-License-Identifier: Apache-2.0
 * Random commands about maintenance and fault domains, good and bad, for a cluster at feature level 2. */
#ifndef CONCLAVE_TESTS_MAINTENANCE_RANDOM_H
#define CONCLAVE_TESTS_MAINTENANCE_RANDOM_H

#include "service_random.h"

struct made maintenance_random(struct draw *draw, const struct state *state, const struct agent *agent);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Random commands about services and jobs: those of operators, of a careless planner, and reports on copies.
 * Half of the commands are those of command_random.h, which bring agents and their faults. */
#ifndef CONCLAVE_TESTS_SERVICE_RANDOM_H
#define CONCLAVE_TESTS_SERVICE_RANDOM_H

#include "command_random.h"

struct made service_random(struct draw *draw, const struct state *state);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Random submissions, steps and cancellations of deployments, from a careless leader. The other commands come from
 * stack_random.h, and some of them carry a step. */
#ifndef CONCLAVE_TESTS_LIB_DEPLOYMENT_RANDOM_H
#define CONCLAVE_TESTS_LIB_DEPLOYMENT_RANDOM_H

#include "command_random.h"

struct made deployment_random(struct draw *draw, const struct state *state);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Random commands about drills, from a careless leader. The rest come from command_random.h. */
#ifndef CONCLAVE_TESTS_LIB_DRILL_RANDOM_H
#define CONCLAVE_TESTS_LIB_DRILL_RANDOM_H

#include "command_random.h"

struct made drill_random(struct draw *draw, const struct state *state);

#endif

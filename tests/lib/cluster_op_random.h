/* SPDX-License-Identifier: Apache-2.0
 * Random commands about operations, from a careless leader. The rest come from drill_random.h. */
#ifndef CONCLAVE_TESTS_LIB_CLUSTER_OP_RANDOM_H
#define CONCLAVE_TESTS_LIB_CLUSTER_OP_RANDOM_H

#include "command_random.h"

struct made cluster_op_random(struct draw *draw, const struct state *state);

#endif

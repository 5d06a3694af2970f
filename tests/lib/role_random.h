/* SPDX-License-Identifier: Apache-2.0
 * The commands of volume_random.h, and among them weights, guarantees and limits for the roles that those use. */
#ifndef CONCLAVE_TESTS_ROLE_RANDOM_H
#define CONCLAVE_TESTS_ROLE_RANDOM_H

#include "volume_random.h"

struct made role_random(struct draw *draw, const struct state *state);

#endif

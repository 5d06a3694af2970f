/* SPDX-License-Identifier: Apache-2.0
 * Random commands about the certificates of sites, some of them malformed. The rest come from command_random.h. */
#ifndef CONCLAVE_TESTS_LIB_CERTIFICATE_RANDOM_H
#define CONCLAVE_TESTS_LIB_CERTIFICATE_RANDOM_H

#include "command_random.h"

struct made certificate_random(struct draw *draw, const struct state *state);

#endif

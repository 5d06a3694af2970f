/* SPDX-License-Identifier: Apache-2.0
 * Random commands about secrets and the order of services, among those of service_random.h. */
#ifndef CONCLAVE_TESTS_SECRET_RANDOM_H
#define CONCLAVE_TESTS_SECRET_RANDOM_H

#include "service_random.h"

struct made secret_random(struct draw *draw, const struct state *state);

#endif

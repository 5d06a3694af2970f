/* SPDX-License-Identifier: Apache-2.0
 * Random commands about volumes: services that mount them, what operators want, and reports of agents that may say
 * anything. Most commands are those of service_random.h. A cluster begins at feature level 1, and is raised later. */
#ifndef CONCLAVE_TESTS_VOLUME_RANDOM_H
#define CONCLAVE_TESTS_VOLUME_RANDOM_H

#include "service_random.h"

struct made volume_random(struct draw *draw, const struct state *state);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Random commands about the networks of stacks: services that join them and publish ports, the tunnels of agents, and
 * pools that are too small. Most commands are those of service_random.h. */
#ifndef CONCLAVE_TESTS_NETWORK_RANDOM_H
#define CONCLAVE_TESTS_NETWORK_RANDOM_H

#include "service_random.h"

struct made network_random(struct draw *draw, const struct state *state);

#endif

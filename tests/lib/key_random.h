/* SPDX-License-Identifier: Apache-2.0
 * Random commands of key rotations, between commands that store every kind of sealed value. */
#ifndef CONCLAVE_TESTS_KEY_RANDOM_H
#define CONCLAVE_TESTS_KEY_RANDOM_H

#include "command_random.h"

struct made key_random(struct draw *draw, const struct state *state);

#endif

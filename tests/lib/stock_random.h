/* SPDX-License-Identifier: Apache-2.0
 * Random commands about reservations, persistent volumes and operations, among those of volume_random. */
#ifndef CONCLAVE_TESTS_STOCK_RANDOM_H
#define CONCLAVE_TESTS_STOCK_RANDOM_H

#include "command_random.h"

struct made stock_random(struct draw *draw, const struct state *state);

/* Draws some of the parts of `pool` that serve the role: a volume whole, and of the others a little. */
void stock_draw_some(struct draw *draw, const struct resources *pool, const char *role, struct resources *ret);
/* Draws a conversion of what is in `pool`, and returns its type; or 0 if none came up. Both sets are initialised. */
uint32_t stock_draw_conversion(struct draw *draw, const struct resources *pool, const char *role,
                               struct resources *ret_from, struct resources *ret_to);

#endif

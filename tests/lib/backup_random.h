/* SPDX-License-Identifier: Apache-2.0
 * Random commands about backups, from users and a careless leader. The rest come from point_random.h. */
#ifndef CONCLAVE_TESTS_LIB_BACKUP_RANDOM_H
#define CONCLAVE_TESTS_LIB_BACKUP_RANDOM_H

#include "service_random.h"

struct made backup_random(struct draw *draw, const struct state *state);

#endif

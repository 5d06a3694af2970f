/* SPDX-License-Identifier: Apache-2.0
 * The judge in quotas.c, for the files that know the pool's machines and so cannot include world.h. */
#ifndef CONCLAVE_TESTS_CLUSTER_JUDGE_QUOTAS_H
#define CONCLAVE_TESTS_CLUSTER_JUDGE_QUOTAS_H

#include "scheduler/pool/pool.h"

/* A master has applied a command with these effects. */
void judge_launches(const struct pool *pool, const struct effects *effects);

#endif

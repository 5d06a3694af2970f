/* SPDX-License-Identifier: Apache-2.0
 * Reads the values of options as sbatch(1) has them. Each function returns false for any other text. Pure. */
#ifndef CONCLAVE_CLI_SLURM_VALUES_H
#define CONCLAVE_CLI_SLURM_VALUES_H

#include "base/buf.h"

#define SLURM_COUNT_MAX 10000 /* of nodes, tasks, processors or GPUs; their products with a size then fit 64 bits */

/* M, M:S, H:M:S, D-H, D-H:M or D-H:M:S, rounded up to minutes. 0 is no limit. */
bool slurm_minutes(const char *text, uint64_t *ret);
/* "500", "4G" or "64gb", rounded up. At most 16 TB. */
bool slurm_megabytes(const char *text, uint64_t *ret);
/* Appends the names that "a,n[01-03,7]" stands for, each with a terminator. False also if there are more than `max`. */
bool slurm_hosts(const char *text, unsigned max, struct buf *ret);
/* Appends how many tasks each node gets if they are spread evenly, in Slurm's form: "3,2(x4)". */
void slurm_counts_append(uint64_t tasks, uint64_t nodes, struct buf *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Decides whether a script depends on an environment variable being set. Pure.
 *
 * It recognizes the common idioms of shells, Python, Perl and R, and does not parse these languages. */
#ifndef CONCLAVE_CLI_SLURM_READS_H
#define CONCLAVE_CLI_SLURM_READS_H

#include <stdbool.h>

/* Whether the script reads the variable without a default, before it has assigned it or tested whether it is set. */
bool slurm_script_requires(const char *script, const char *name);
/* Whether the script mentions a common way to count the usable CPUs, or asks srun to bind them. */
bool slurm_script_counts_cpus(const char *script);

#endif

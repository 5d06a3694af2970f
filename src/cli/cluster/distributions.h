/* SPDX-License-Identifier: Apache-2.0
 * The features that each Linux distribution supports. docs/INSTALL.md has the output of distributions_print. */
#ifndef CONCLAVE_CLI_CLUSTER_DISTRIBUTIONS_H
#define CONCLAVE_CLI_CLUSTER_DISTRIBUTIONS_H

#include "cli/cluster/findings.h"

/* Prints the table and its notes. In JSON, each cell is a row. */
void distributions_print(enum output output);
/* Notes the agents whose distribution has limitations, or is not in the table. */
void distributions_check(const struct survey *s, struct findings *f);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * What the tasks of `conclave batch run` get of the caller's environment. Nothing here prints a value. */
#ifndef CONCLAVE_CLI_BATCH_ENVIRONMENT_H
#define CONCLAVE_CLI_BATCH_ENVIRONMENT_H

#include "services/body/batch.h"

bool environment_has_functions(void);
/* Gives the batch, which has its specification, the environment that a value of --export stands for. */
int environment_export(struct compose_batch *batch, const char *list, struct arena *arena, struct err *err);
/* For the batch of a script for Slurm: names on stderr what that uses and will not get. `list` may be NULL. */
void environment_unmet_report(const struct compose_batch *batch, const char *script, const char *list);
/* Adds a new random key, with which the members of a multi-node job authenticate each other. */
void environment_key_add(struct compose_batch *batch, struct arena *arena);

#endif

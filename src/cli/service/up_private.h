/* SPDX-License-Identifier: Apache-2.0
 * What the files behind up.h share. */
#ifndef CONCLAVE_CLI_SERVICE_UP_PRIVATE_H
#define CONCLAVE_CLI_SERVICE_UP_PRIVATE_H

#include "cli/service/up.h"

/* up_plan.c: plans again, and then runs `step` (may be NULL), for as long as `rc` is a conflict with a command that
 * began earlier. */
int up_stale_plan_retry(struct up *u, int rc, int (*step)(struct up *u));
/* up_submit.c: up_apply from feature level 6 on. */
int up_submit(struct up *u);
/* up_sequence.c: up_apply below that level, and for a dry run. */
int up_sequence(struct up *u);
/* Returns whether the command line names the service. */
bool up_names(const struct up *u, const struct compose_service *service);

#endif

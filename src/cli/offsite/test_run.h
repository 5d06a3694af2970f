/* SPDX-License-Identifier: Apache-2.0
 * Deploys the temporary stack of conclave backup test, and waits for the verdict on it. */
#ifndef CONCLAVE_CLI_OFFSITE_TEST_RUN_H
#define CONCLAVE_CLI_OFFSITE_TEST_RUN_H

#include "cli/offsite/test_stack.h"

/* Returns 0 if every service has become healthy, an error, or EXIT_INTERRUPTED. Calls `on_poll` while it waits. */
int test_stack_run(struct service_client *c, const struct test_stack *stack, void (*on_poll)(void *ctx), void *ctx);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Runs another program for a conversion. */
#ifndef CONCLAVE_CLI_CONVERT_HELPER_RUN_H
#define CONCLAVE_CLI_CONVERT_HELPER_RUN_H

#include "base/err.h"

/* Runs argv[0], looked up in PATH, to its end. Its errors go to our stderr, and its output nowhere. ERR_IO unless it
 * exits with 0; ERR_CORRUPT if it exits as Conclave does for damaged data. */
int helper_run(const char *const *argv, struct err *err);

#endif

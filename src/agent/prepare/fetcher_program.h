/* SPDX-License-Identifier: Apache-2.0
 * The preparer carries the fetcher's program, which alone loads libcurl and libarchive. */
#ifndef CONCLAVE_AGENT_PREPARE_FETCHER_PROGRAM_H
#define CONCLAVE_AGENT_PREPARE_FETCHER_PROGRAM_H

#include "base/err.h"

#define FETCHER_NAME       "conclave-fetch"
#define FETCHER_DECOMPRESS "decompress" /* as its only argument: it decompresses its stdin to its stdout */
#define FETCHER_UNPACK     "unpack" /* before a digest: it applies the layer on its stdin to its working directory */

/* Replaces this process by the fetcher, or returns an error. */
int fetcher_exec(const char *const *argv, struct err *err);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Reads one URI into a file: from this host, by libcurl, or by the hadoop client. It runs as the task's user.
 * The table of schemes is in wire/uri.c, because masters check URIs too. */
#ifndef CONCLAVE_AGENT_PREPARE_DOWNLOAD_H
#define CONCLAVE_AGENT_PREPARE_DOWNLOAD_H

#include "agent/prepare/attempts.h"
#include "agent/prepare/budget.h"
#include "wire/uri.h"

/* Makes one attempt. `to` is an empty file that can also be read, because what has arrived is checked (damage.h). */
int download(const struct uri *uri, int to, struct budget *budget, struct failure *ret_failure, struct err *err);

#endif

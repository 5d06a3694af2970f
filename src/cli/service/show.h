/* SPDX-License-Identifier: Apache-2.0
 * Shows services and jobs: conclave ps, why, history, job ls and job history. */
#ifndef CONCLAVE_CLI_SERVICE_SHOW_H
#define CONCLAVE_CLI_SERVICE_SHOW_H

#include "cli/service/client.h"

void service_copies_print(const ServiceView *view);
/* Writes "2026-01-02T03:04:05Z". */
const char *service_time_text(uint64_t wall_ms, char ret[32]);
/* Asks one starting copy for the path of its health check, because agents report no failure during start_period.
 * Prints the status and returns true if that is an error. */
bool service_health_tell(const struct service_client *c, const ServiceView *view);

#endif

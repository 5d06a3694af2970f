/* SPDX-License-Identifier: Apache-2.0
 * conclave why SERVICE --at TIME compares the minute around that time with the hours before it, and lists what could
 * have slowed the service. */
#ifndef CONCLAVE_CLI_STATS_WHY_AT_H
#define CONCLAVE_CLI_STATS_WHY_AT_H

struct service_client;
int why_at(struct service_client *c, const char *name, const char *when);

#endif

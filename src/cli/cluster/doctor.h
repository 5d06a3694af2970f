/* SPDX-License-Identifier: Apache-2.0
 * The checks of conclave doctor. They look for faults of hosts and network before these cause an alarm. Pure. */
#ifndef CONCLAVE_CLI_CLUSTER_DOCTOR_H
#define CONCLAVE_CLI_CLUSTER_DOCTOR_H

#include "cli/cluster/findings.h"

extern const struct check doctor_checks[];

/* Notes the warnings of the status. */
void doctor_warnings(const struct survey *s, struct findings *f);
/* Notes the masters and agents that run another version than this program. */
void doctor_versions(const struct survey *s, struct findings *f);
/* Notes machines with public addresses in a cluster without encryption. */
void doctor_encryption(const struct survey *s, struct findings *f);
/* Counts the connected agents that run another version. Sets *ret_first only if there is one. */
size_t doctor_other_agents(const struct survey *s, const Conclave__Admin__Agent **ret_first);
/* Returns the first agent that has no link to the leader although its timeout has not passed, or NULL. */
const Conclave__Admin__Agent *doctor_silent_agent(const struct survey *s, size_t *ret_count);

/* ---- doctor_backups.c ---- */
void doctor_backups(const struct survey *s, struct findings *f);

/* ---- doctor_ports.c ---- */
void doctor_public_ports(const struct survey *s, struct findings *f);
/* Notes IPv6-only agents, and the IPv6 addresses of public ports. */
void doctor_ipv6(const struct survey *s, struct findings *f);

/* ---- doctor_scrub.c ---- */
/* Has every master scrub its files, and waits for the results. Unlike the other checks, it sends requests. */
void doctor_scrub(const struct survey *s, struct findings *f);

/* ---- doctor_sites.c ---- */
void doctor_sites(const struct survey *s, struct findings *f);

/* ---- doctor_zones.c ---- */
void doctor_zones(const struct survey *s, struct findings *f);

#endif

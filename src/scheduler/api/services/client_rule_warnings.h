/* SPDX-License-Identifier: Apache-2.0
 * Warns about Traefik labels that select clients by an address that a forwarding machine hides. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_CLIENT_RULE_WARNINGS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_CLIENT_RULE_WARNINGS_H

#include "scheduler/api/volumes/volume_advice.h"

void client_rules_warn(const struct state *state, const Conclave__Services__Spec *spec, struct volume_notes *ret);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Keeps the public ports of stacks apart from the ports that others listen at: those of the masters, and those that
 * tasks of another role have as resources. pool/public_ports.h sees to the tasks that start later. */
#ifndef CONCLAVE_SCHEDULER_API_SERVICES_PORT_CLAIMS_H
#define CONCLAVE_SCHEDULER_API_SERVICES_PORT_CLAIMS_H

#include "scheduler/node/leader.h"

/* ERR_EXISTS: a put asks for such a port. One that its service has already stays its own. */
int port_claims_check(const struct leader *lead, Conclave__Log__ServicePut *const *puts, size_t count, struct err *err);

#endif

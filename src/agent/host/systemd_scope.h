/* SPDX-License-Identifier: Apache-2.0
 * A scope of systemd, delegated to this program: a unit whose processes systemd did not start and does not restart. It
 * is asked for with systemd's own commands, which need neither a bus nor a library. */
#ifndef CONCLAVE_AGENT_HOST_SYSTEMD_SCOPE_H
#define CONCLAVE_AGENT_HOST_SYSTEMD_SCOPE_H

#include <stdbool.h>
#include <stddef.h>

#include "agent/task/halt.h"
#include "base/err.h"

bool systemd_runs(void);
/* The service to which a process in `group` belongs, or NULL. `group` is a path below systemd's hierarchy, and the
 * name is a part of it that ends at the next slash. Pure. */
const char *systemd_service_of(const char *group);

/* Finds or creates the scope `unit`. A sleeping process stays in it, because systemd removes an empty scope.
 * `directory` must stay mounted as long as the process runs. *ret_group: its path below the hierarchies' roots. Waits
 * for systemd at most SCOPE_WAIT_MS for each of three commands. */
#define SCOPE_WAIT_MS 10000
int systemd_scope_open(const char *unit, const char *directory, char *ret_group, size_t size, struct err *err);

/* A scope has no ExecStop, and systemd would signal all its processes at once. So a service without a process stands
 * before it: it is stopped with the scope, and before the scope, the agent, the master and the network are. Its
 * ExecStop is `conclave stop-tasks` (agent/halt/request.h), which may take any time. */
struct scope_stopper {
    const char *unit, *scope;
    const char *agent;     /* the unit of this process */
    const char *work, *id; /* of the work directory */
};
/* Finds or creates it. It is active as soon as the agent has told systemd that it is ready. */
int systemd_stopper_open(const struct scope_stopper *stopper, struct err *err);

/* Whether the unit is being stopped, or waits for that. False if systemd does not answer. */
bool systemd_unit_stops(const char *unit);
/* Whether this host shuts down or reboots: HALT_NONE if it does neither, or if systemd does not answer. */
enum halt systemd_halt(void);

#endif

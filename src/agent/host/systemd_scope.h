/* SPDX-License-Identifier: Apache-2.0
 * A scope of systemd, delegated to this program: a unit whose processes systemd did not start and does not restart. It
 * is asked for with systemd's own commands, which need neither a bus nor a library. */
#ifndef CONCLAVE_AGENT_HOST_SYSTEMD_SCOPE_H
#define CONCLAVE_AGENT_HOST_SYSTEMD_SCOPE_H

#include <stdbool.h>
#include <stddef.h>

#include "base/err.h"

bool systemd_runs(void);
/* Whether a process in `group`, a path below systemd's hierarchy, belongs to a service of it. Pure. */
bool systemd_service_is(const char *group);

/* Finds or creates the scope `unit`. A sleeping process stays in it, because systemd removes an empty scope.
 * `directory` must stay mounted as long as the process runs. *ret_group: its path below the hierarchies' roots. Waits
 * for systemd at most SCOPE_WAIT_MS for each of three commands. */
#define SCOPE_WAIT_MS 10000
int systemd_scope_open(const char *unit, const char *directory, char *ret_group, size_t size, struct err *err);

#endif

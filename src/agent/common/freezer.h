/* SPDX-License-Identifier: Apache-2.0
 * Freezes and thaws the cgroup of one task, which contains its command, health checks and exec sessions, but neither
 * its shim nor its lease watchdog. On cgroups v1, only a task that writes a named volume has a freezer group, and a
 * frozen process does not die of SIGKILL until it is thawed. */
#ifndef CONCLAVE_AGENT_COMMON_FREEZER_H
#define CONCLAVE_AGENT_COMMON_FREEZER_H

#include "agent/common/spec.h"

#define FREEZER_CONTROLLER "freezer"
/* Replaces that name in the spec of other tasks. They get no group, but the last shim must still remove the parent. */
#define FREEZER_UNUSED "freezer-unused"

enum freezer_state { FREEZER_THAWED /* or the group does not exist */, FREEZER_FREEZING, FREEZER_FROZEN };

/* Returns the task's group, which is borrowed from the spec, or NULL if the task cannot be frozen. */
const char *freezer_group(const struct spec *spec);
/* Requests the state and does not wait for it. Returns 0 or an errno. */
int freezer_set(const char *group, bool frozen);
enum freezer_state freezer_get(const char *group);
/* Calls `visit` for each process in the group and in those below it. */
void freezer_members_visit(const char *group, void (*visit)(void *ctx, long pid), void *ctx);

#endif

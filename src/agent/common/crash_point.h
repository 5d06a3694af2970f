/* SPDX-License-Identifier: Apache-2.0
 * Marks each durable write and each exec of the agent and its programs, so that a test can kill processes there.
 *
 * If the agent's environment names a Unix socket in CONCLAVE_CRASH_POINTS, a process connects to it at each mark. It
 * sends the mark's name and waits until the test hangs up. Otherwise a mark costs two calls that do nothing.
 * tools/check_crash_points.py finds calls that lack their mark. */
#ifndef CONCLAVE_AGENT_COMMON_CRASH_POINT_H
#define CONCLAVE_AGENT_COMMON_CRASH_POINT_H

#include <stddef.h>

/* Makes the call and yields its result, with errno intact. */
#define CRASH_POINT(name, call)                                                                                        \
    (crash_point_pass("before", (name), 0), (__typeof__(call))crash_point_pass("after", (name), (call)))

/* Returns `result`. */
long crash_point_pass(const char *when, const char *name, long result);
/* Returns "CONCLAVE_CRASH_POINTS=..." for the environment of a child, or NULL. */
char *crash_point_variable(void);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Checks whether a copy listens on the ports that the proxy connects to (wire/routed_port.h). The check reads the
 * socket table of the copy's network namespace, so the application sees no connection. */
#ifndef CONCLAVE_AGENT_LIFECYCLE_PORT_CHECK_H
#define CONCLAVE_AGENT_LIFECYCLE_PORT_CHECK_H

#include "agent/store/task_table.h"

void port_check_init(struct instance *task, const uint32_t *ports, size_t count);
/* Also reports PORT_UNOPENED and PORT_OPENED for these ports and those of the image, and PORT_NONE, unless the image
 * has a health check. */
void port_check_expose(struct instance *task, const uint32_t *ports, size_t count);
/* Call this before TASK_RUNNING is reported, so that the first report already covers the image's ports. */
void port_check_begin(struct instance *task, int work_fd);
/* Runs the check if it is due. Returns whether it ran. */
bool port_check_run(struct instance *task, int work_fd, uint64_t now_ms);
/* Returns the report for a status with this state. A copy that has exited keeps only PORT_UNOPENED. */
struct port_report port_check_report(const struct instance *task, uint32_t state);
/* Returns true once after each change of the report. */
bool port_check_take_change(struct instance *task);

#endif

/* SPDX-License-Identifier: Apache-2.0
 * Takes a snapshot of several volumes at one instant (capture_protocol.h).
 *
 * It mirrors the volumes while their writers run, until the passes stop getting faster. If the last pass was within the
 * pause limit, it freezes the writers for one more. Sealing and syncing happen after the thaw. */
#ifndef CONCLAVE_AGENT_VOLUMES_COPIER_CAPTURE_H
#define CONCLAVE_AGENT_VOLUMES_COPIER_CAPTURE_H

#include "base/err.h"

/* Leaves memory and descriptors to the exit of the process. */
int capture_run(int work_fd, int agent_fd, struct err *err);

#endif

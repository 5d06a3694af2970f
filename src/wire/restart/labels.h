/* SPDX-License-Identifier: Apache-2.0
 * The status labels with which an agent reports that it has restarted a copy while it had no leader. Each restart is
 * counted in exactly one status update, so the masters add the counts up. */
#ifndef CONCLAVE_WIRE_RESTART_LABELS_H
#define CONCLAVE_WIRE_RESTART_LABELS_H

#define LABEL_LOCAL_RESTARTS "conclave/local_restarts" /* the restarts since the previous update */
#define LABEL_LOCAL_FAILURES "conclave/local_failures" /* the consecutive failures before the copy's latest run */

#endif
